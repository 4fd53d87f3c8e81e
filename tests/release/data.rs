//! Data stored by a release loads completely and stays usable.

use std::fs;

use anyhow::{Context, Result, ensure};
use harness::client::Session;
use harness::ensemble::{Change, Ensemble, Id};
use harness::release::{self, Expected, FOLDER, ROOTS, Records, SESSION_TIMEOUT_MS, effects, tree};
use harness::{Kind, Runner, Server, wait_until, workspace};
use rookeeper_client::SessionId;
use wire::{CreateMode, ErrorCode};

use crate::release::{RELEASES, TIMEOUT, fixture_tests, fixtures, start_server};

fixture_tests! {
    commit_f674c75 = "f674c75", "data", check_directory:
    standalone_stopped standalone_killed member_stopped member_killed
    snapshot_gz snapshot_snappy separate_log_dir
    staged_uncommitted staged_committed staged_log_installed staged_epoch_pending
    staged_keeping_old_files
}

fixture_tests! {
    commit_3c3acd05 = "3c3acd05", "data", check_directory:
    standalone_killed member_killed separate_log_dir
}

fixture_tests! {
    commit_b3b9f331 = "b3b9f331", "data", check_directory:
    standalone_killed member_killed separate_log_dir member_with_history
}

fixture_tests! {
    commit_a1484c5b = "a1484c5b", "data", check_directory:
    standalone_stopped standalone_killed member_stopped member_killed member_with_history
    snapshot_gz snapshot_snappy separate_log_dir
    staged_uncommitted staged_committed staged_log_installed staged_epoch_pending
    staged_keeping_old_files
}

fixture_tests! {
    commit_d6ddecb3 = "d6ddecb3", "data", check_directory:
    standalone_stopped standalone_killed member_stopped member_killed member_with_history
    snapshot_gz snapshot_snappy separate_log_dir
    staged_uncommitted staged_committed staged_log_installed staged_epoch_pending
    staged_keeping_old_files member_run_standalone
}

fixture_tests! {
    commit_cddd42b3 = "cddd42b3", "data", check_directory:
    standalone_stopped standalone_killed member_stopped member_killed member_with_history
    snapshot_gz snapshot_snappy separate_log_dir
    staged_uncommitted staged_committed staged_log_installed staged_epoch_pending
    staged_keeping_old_files member_run_standalone standalone_with_limits member_with_lost_writes
}

fixture_tests! {
    commit_29a49f18 = "29a49f18", "data", check_directory:
    standalone_stopped standalone_killed member_stopped member_killed member_with_history
    snapshot_gz snapshot_snappy separate_log_dir
    staged_uncommitted staged_committed staged_log_installed staged_epoch_pending
    staged_keeping_old_files member_run_standalone standalone_with_limits member_with_lost_writes
}

#[test]
fn limits_lost_writes_quarantines_and_secure_ports_keep_their_effect() -> Result<()> {
    let check = |release| effects::check_all(&workspace::binary(), &fixtures(release));
    RELEASES[5..].iter().try_for_each(|it| check(it).context(*it))
}

#[test]
fn ensemble_id_history_and_writers_stay_readable() -> Result<()> {
    for commit in &RELEASES[2..] {
        let fixture = fixtures(commit).join("data/member_with_history");
        let folder = tempfile::tempdir()?;
        let server = release::open(&Kind::rookeeper(), &fixture, folder.path())?;
        let found = Records::collect(&workspace::binary(), &server)?;
        assert_eq!(found, Records::read(&fixture)?, "{commit}");
    }
    Ok(())
}

#[test]
fn standalone_runs_that_changed_no_znode_are_undone() -> Result<()> {
    RELEASES[4..].iter().try_for_each(|it| check_standalone_run(it).context(*it))
}

#[test]
fn saved_tails_stay_readable_until_a_purge() -> Result<()> {
    RELEASES[4..].iter().try_for_each(|it| check_saved_tail(it).context(*it))
}

#[test]
fn exports_import() -> Result<()> {
    RELEASES.into_iter().try_for_each(|it| check_export(it).context(it))
}

#[test]
fn backup_archives_restore() -> Result<()> {
    RELEASES[1..].iter().try_for_each(|it| check_backup(it).context(*it))
}

#[test]
fn dynamic_configurations_stay_active() -> Result<()> {
    RELEASES[1..].iter().try_for_each(|it| check_dynamic(it).context(*it))
}

fn check_directory(release: &str, name: &str) -> Result<()> {
    let fixture = fixtures(release).join("data").join(name);
    let expected = Expected::read(&fixture)?;
    let folder = tempfile::tempdir()?;
    let mut server = release::open(&Kind::rookeeper(), &fixture, folder.path())?;
    tree::ensure_equal(&expected.tree, &tree::read(server.addr())?).context("after opening")?;

    let mut session = Session::open(server.addr(), SESSION_TIMEOUT_MS)?;
    session.create("/new", b"written after the upgrade", CreateMode::Persistent)?;
    let epoch = session.last_zxid.0 >> 32;
    ensure!(epoch >= expected.epoch, "wrote in epoch {epoch}, before {}", expected.epoch);
    let written = tree::read(server.addr())?;
    server.restart()?;
    tree::ensure_equal(&written, &tree::read(server.addr())?).context("after a restart")?;

    for root in ROOTS {
        check_hidden_state(&server, root).with_context(|| format!("below {root}"))?;
    }
    check_kept_files(&server, &release::file_names(&fixture.join("data/version-2"))?)?;
    check_expiry(server)
}

/// Checks the state that reading znodes does not show: sessions, quotas and ACL enforcement.
fn check_hidden_state(server: &Server, root: &str) -> Result<()> {
    let mut session = Session::open(server.addr(), SESSION_TIMEOUT_MS)?;
    let code = |error: anyhow::Error| error.downcast::<ErrorCode>().ok();

    let acl = format!("{root}/acl");
    let refused = session.get_data(&acl, false).err().and_then(code);
    ensure!(refused == Some(ErrorCode::NoAuth), "anonymous read returned {refused:?}");
    session.auth_digest("alice:secret")?;
    session.get_data(&acl, false).context("read with credentials")?;

    let created = session.create(&format!("{root}/multi/child"), b"", CreateMode::Persistent);
    let refused = created.err().and_then(code);
    ensure!(refused == Some(ErrorCode::QuotaExceeded), "create over quota returned {refused:?}");

    let ephemeral = format!("{root}/ephemeral");
    let owner = session.get_data(&ephemeral, false)?.1.ephemeral_owner;
    Session::reconnect_by_id(server.addr(), SessionId(owner))
        .context("resuming the session")?
        .close()?;
    ensure!(session.exists(&ephemeral, false)?.is_none(), "{ephemeral} outlived its session");
    Ok(())
}

/// Checks that `replaced.*` files, which may hold the only copy of some writes, are not removed.
fn check_kept_files(server: &Server, before: &[String]) -> Result<()> {
    let after = release::file_names(&server.files())?;
    let lost = before.iter().find(|name| name.starts_with("replaced.") && !after.contains(name));
    ensure!(lost.is_none(), "{lost:?} was removed");
    Ok(())
}

/// Checks that container and TTL znodes kept their type, which their stats do not show.
fn check_expiry(mut server: Server) -> Result<()> {
    let mut session = Session::open(server.addr(), SESSION_TIMEOUT_MS)?;
    for root in ROOTS {
        session.delete(&format!("{root}/container/child"))?;
        // A TTL counts from the last write, so this makes the recorder's clock irrelevant.
        session.set_data(&format!("{root}/ttl-short"), b"")?;
        session.set_data(&format!("{root}/ttl-long"), b"")?;
    }
    server.terminate()?;
    let settings = server.settings().clone().property("znode.container.checkIntervalMs=20");
    let server = Server::start(Kind::rookeeper(), &settings)?;
    let mut session = Session::open(server.addr(), SESSION_TIMEOUT_MS)?;
    for root in ROOTS {
        for path in ["container", "ttl-short"].map(|name| format!("{root}/{name}")) {
            let is_gone = || Ok(session.exists(&path, false)?.is_none());
            wait_until(&format!("{path} is deleted"), TIMEOUT, is_gone)?;
        }
        ensure!(session.exists(&format!("{root}/ttl-long"), false)?.is_some(), "expired early");
    }
    Ok(())
}

/// A member that cannot read the line in `rookeeper.standalone` keeps the run, with its session.
fn check_standalone_run(release: &str) -> Result<()> {
    let fixture = fixtures(release).join("data/member_run_standalone");
    let id = SessionId(fs::read_to_string(fixture.join("session_id"))?.trim().parse()?);

    let folder = tempfile::tempdir()?;
    release::copy_dir(&fixture, folder.path())?;
    let standalone = Server::start(Kind::rookeeper(), &release::settings(folder.path()))?;
    Session::reconnect_by_id(standalone.addr(), id).context("resuming on a standalone server")?;

    let folder = tempfile::tempdir()?;
    let member = release::open(&Kind::rookeeper(), &fixture, folder.path())?;
    ensure!(Session::reconnect_by_id(member.addr(), id).is_err(), "the run was not undone");
    tree::ensure_equal(&Expected::read(&fixture)?.tree, &tree::read(member.addr())?)
}

/// Checks that a start keeps `truncated.log.*`, `txnlog` reads it, and a purge recognizes it.
fn check_saved_tail(release: &str) -> Result<()> {
    let fixture = fixtures(release).join("data/member_run_standalone");
    let names = release::file_names(&fixture.join("data/version-2"))?;
    let zxids = names.iter().find_map(|name| name.strip_prefix("truncated.log.")?.split_once('-'));
    let (first, last) = zxids.context("the fixture has no tail")?;

    let folder = tempfile::tempdir()?;
    release::copy_dir(&fixture, folder.path())?;
    let settings = release::single_member(release::settings(folder.path())).line("snapCount=2");
    let server = Server::start(Kind::rookeeper(), &settings)?;
    let tail = server.files().join(format!("truncated.log.{first}-{last}"));

    let output = Runner::rookeeper().args(["txnlog", "-d"]).arg(&tail).output()?;
    ensure!(output.status.success(), "txnlog failed: {}", String::from_utf8_lossy(&output.stderr));
    let dump = String::from_utf8_lossy(&output.stdout);
    for txn in [format!("0x{first} createSession"), format!("0x{last} closeSession")] {
        ensure!(dump.contains(&txn), "no {txn} in {dump}");
    }

    // A purge removes the tail once every snapshot that it keeps is newer.
    let mut session = Session::open(server.addr(), SESSION_TIMEOUT_MS)?;
    let mut purge = Runner::rookeeper();
    purge.arg("purge").arg(server.data_dir()).args(["-n", "3"]);
    wait_until("the tail is purged", TIMEOUT, || {
        session.set_data("/", b"")?;
        let output = purge.output()?;
        ensure!(output.status.success(), "purge failed: {output:?}");
        Ok(!tail.exists())
    })
}

fn check_export(release: &str) -> Result<()> {
    let fixture = fixtures(release).join("export");
    let server = start_server()?;
    let output = Runner::rookeeper()
        .args(["shell", "-server", &server.addr().to_string(), "import"])
        .arg(fixture.join("export.json"))
        .arg("/imported")
        .output()?;
    ensure!(output.status.success(), "import failed: {}", String::from_utf8_lossy(&output.stderr));
    let imported = tree::read_without_stats(server.addr(), "/imported")?;
    tree::ensure_equal(&Expected::read(&fixture)?.tree, &imported)
}

fn check_backup(release: &str) -> Result<()> {
    let fixture = fixtures(release).join("backup");
    let expected = Expected::read(&fixture)?;
    let (restored, folder) = (tempfile::tempdir()?, tempfile::tempdir()?);
    release::restore(&workspace::binary(), &fixture.join("backup.tar"), restored.path())?;
    let server = release::open(&Kind::rookeeper(), restored.path(), folder.path())?;
    tree::ensure_equal(&expected.tree, &tree::read(server.addr())?)?;
    let epoch = release::superuser_session(server.addr())?.set_data("/", b"")?.mzxid.0 >> 32;
    ensure!(epoch >= expected.epoch, "wrote in epoch {epoch}, before {}", expected.epoch);
    Ok(())
}

/// Starts both members from the files that the release has rewritten, and changes them again.
fn check_dynamic(release: &str) -> Result<()> {
    let fixture = fixtures(release).join("dynamic");
    let expected = Expected::read(&fixture)?;
    let mut ensemble = release::dynamic_ensemble()?;
    for id in [1, 2] {
        release::copy_dir(&fixture.join(id.to_string()), &ensemble.folder(id))?;
        relocate(&ensemble, id)?;
    }
    let recorded = ensemble.stored_config(1)?;
    ensure!(recorded.version >> 32 == expected.epoch, "the fixture has {recorded:?}");
    for id in [1, 2] {
        ensemble.spawn(id, &Kind::rookeeper())?;
    }
    ensemble.wait_until_serving(&[1, 2])?;
    ensemble.wait_until_active(&[1, 2], &recorded)?;
    for id in [1, 2] {
        tree::ensure_equal(&expected.tree, &tree::read(ensemble.addr(id))?)
            .with_context(|| format!("server {id}"))?;
    }
    let changed = ensemble.reconfig(ensemble.leader()?, &Change::add(&[ensemble.observer(3)]))?;
    ensure!(changed.version > recorded.version, "the version went back: {changed:?}");
    ensemble.wait_until_active(&[1, 2], &changed)
}

/// Puts this run's folder and ports into a member's configuration files.
fn relocate(ensemble: &Ensemble, id: Id) -> Result<()> {
    let folder = ensemble.folder(id);
    let relocate_line = |line: &str| {
        let member = line.strip_prefix("server.").and_then(|it| it.split('=').next()?.parse().ok());
        match member {
            Some(member) => ensemble.voter(member),
            None => line.replace(FOLDER, &folder.to_string_lossy()),
        }
    };
    for name in release::file_names(&folder)?.iter().filter(|it| it.starts_with("zoo.cfg")) {
        let path = folder.join(name);
        let lines: Vec<String> = fs::read_to_string(&path)?.lines().map(relocate_line).collect();
        fs::write(path, lines.join("\n") + "\n")?;
    }
    Ok(())
}
