//! The directory of a running server is copied file by file, as `rsync`, `cp -a` and `tar` do
//! (C-131). The tests write between two files, so that the race is not left to chance.

use std::fs;
use std::path::Path;

use anyhow::{Result, ensure};
use harness::ensemble::Ensemble;
use harness::{Kind, Runner, Server, process, wait_until};

use crate::server::data_directory::support::{
    TIMEOUT, Written, count_written, dirs, settings, sh, with_log_dir,
};

on_both!(copy_starts_in_either_order_of_files, copy_with_a_log_directory_starts);

const CP: &str = r#"cp -a "$1/$2" "$3""#;
const TAR: &str = r#"tar -C "$1" -cf - "$2" | tar -C "$3" -xf -"#;

/// Copies the files in the order of their names, which is that of `rsync`, or in reverse. Calls
/// `meanwhile` after each.
fn copy_dir(
    (from, to): (&Path, &Path),
    (script, is_reversed): (&str, bool),
    mut meanwhile: impl FnMut() -> Result<()>,
) -> Result<()> {
    fs::create_dir_all(to)?;
    let names = fs::read_dir(from)?.map(|entry| Ok(entry?.file_name()));
    let mut names = names.collect::<Result<Vec<_>>>()?;
    names.sort();
    if is_reversed {
        names.reverse();
    }
    names.iter().try_for_each(|name| {
        sh(script, &[from, Path::new(name), to])?;
        meanwhile()
    })
}

/// Checks that the copy has what was written before it began. Rookeeper must warn only at its first
/// start.
fn check_copy(mut copy: Server, before: Written, is_short: bool) -> Result<()> {
    before.check(&copy)?;
    if let Kind::Rookeeper(_) = copy.kind() {
        let count = count_written(&copy)?;
        copy.restart()?;
        assert_eq!(count_written(&copy)?, count);
        let (log, warnings) = (copy.log(), usize::from(is_short));
        assert_eq!(log.matches("[live-copy]").count(), warnings, "{log}");
    }
    Ok(())
}

fn copy_starts_in_either_order_of_files(kind: &Kind) -> Result<()> {
    let (folder, mut written) = (tempfile::tempdir()?, Written::default());
    let server = Server::start(kind.clone(), &settings(folder.path()))?;
    written.add(server.addr(), 10, 10)?;
    for (script, is_reversed) in [(CP, false), (TAR, false), (CP, true)] {
        let (before, target) = (written, tempfile::tempdir()?);
        let places = (&*dirs(&server)[0], &*target.path().join("data/version-2"));
        copy_dir(places, (script, is_reversed), || written.add(server.addr(), 3, 10))?;
        check_copy(Server::start(kind.clone(), &settings(target.path()))?, before, !is_reversed)?;
    }
    Ok(())
}

/// Snapshots are frequent, so the copy also has some that are newer than its log.
fn copy_with_a_log_directory_starts(kind: &Kind) -> Result<()> {
    let (folder, target) = (tempfile::tempdir()?, tempfile::tempdir()?);
    let server = Server::start(kind.clone(), &with_log_dir(folder.path()).line("snapCount=20"))?;
    let mut written = Written::default();
    written.add(server.addr(), 10, 10)?;
    let (before, [snapshots, logs]) = (written, dirs(&server));
    let places = (&*logs, &*target.path().join("logs/version-2"));
    copy_dir(places, (CP, false), || written.add(server.addr(), 15, 10))?;
    fs::create_dir_all(target.path().join("data/version-2"))?;
    // A snapshot that is being written may vanish under the copy.
    let script = r#"cd "$1"; cp -a $(ls | grep -v '^unfinished') "$2/data/version-2""#;
    sh(script, &[&snapshots, target.path()])?;
    before.check(&Server::start(kind.clone(), &with_log_dir(target.path()))?)
}

#[test]
fn older_logs_that_are_copied_back_in_place_are_refused() -> Result<()> {
    let (folder, mut written) = (tempfile::tempdir()?, Written::default());
    let mut server = Server::start(Kind::rookeeper(), &settings(folder.path()))?;
    let [dir, _] = dirs(&server);
    written.add(server.addr(), 10, 10)?;
    sh(r#"cp -a "$1"/log.* "$2""#, &[&dir, folder.path()])?;
    written.add(server.addr(), 10, 10)?;
    server.terminate()?;
    // Neither a rename of the directory nor new permissions make the watermark a copy.
    let script = r#"mv "$2"/log.* "$1"; mv "$1" "$2/moved"; mv "$2/moved" "$1"; chmod -R g+w "$1""#;
    sh(script, &[&dir, folder.path()])?;
    ensure!(
        server.restart().is_err() && server.log().contains("[synced-lost]"),
        "{}",
        server.log()
    );
    Ok(())
}

#[test]
fn member_on_a_short_copy_has_no_vote_until_it_is_resynced_or_accepted() -> Result<()> {
    for is_accepted in [false, true] {
        let (folder, mut written) = (tempfile::tempdir()?, Written::default());
        let kinds = vec![Kind::rookeeper(); 3];
        let mut ensemble = Ensemble::of(&kinds).folder(&folder).settings(settings).start()?;
        let (address, [dir, _]) = (ensemble.addr(1), dirs(&ensemble[1]));
        let copy = folder.path().join("copy");
        written.add(address, 10, 10)?;
        // Member 1 must log each write itself, because member 2 is its only peer.
        ensemble[3].kill9()?;
        ensemble.wait_for_write(1)?;
        copy_dir((&dir, &copy), (CP, false), || written.add(address, 3, 10))?;
        ensemble.kill_all()?;
        sh(r#"rm -r "$1"; mv "$2" "$1""#, &[&dir, &copy])?;

        ensemble.respawn(&[1, 2])?;
        ensemble[1].wait_for_log("this server does not vote")?;
        ensemble.wait_until_not_serving(&[1, 2])?;
        let mut status = Runner::rookeeper();
        let status = status.args(["status", "--timeout=30", "--server", &address.to_string()]);
        wait_until("status names the cause", TIMEOUT, || {
            Ok(String::from_utf8(status.output()?.stdout)?.contains("so it has no vote"))
        })?;
        if is_accepted {
            ensemble[1].kill9()?;
            let mut accept = Runner::rookeeper();
            accept.args(["recover", "accept-restored"]).arg(folder.path().join("1/zoo.cfg"));
            process::run_quiet(&mut accept, TIMEOUT)?;
        }
        ensemble[if is_accepted { 1 } else { 3 }].restart()?;
        ensemble[1].wait_until_ready()?;
        written.check(&ensemble[1])?;
    }
    Ok(())
}
