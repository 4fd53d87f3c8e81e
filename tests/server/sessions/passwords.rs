//! Only its owner can resume a session, and neither switch of the passwords ends one (C-252).

use std::fs;
use std::net::SocketAddr;

use anyhow::{Context, Result, ensure};
use harness::client::{Connection, Session, connect_request};
use harness::ensemble::{Ensemble, TIMEOUT};
use harness::{JAVA, Kind, Outcome, Runner, Server, Settings, ours, wait_until};
use storage::SECRET_FILE;
use wire::{CreateMode, session_password};

use crate::server::limits::refusals::Library;

const NOTE: &str = "session passwords are Java's";

fn switch(server: &Server, kind: &str) -> Outcome {
    let mut command = Runner::rookeeper();
    command.args(["cluster", "passwords", kind, "--config"]).arg(server.folder().join("zoo.cfg"));
    command.run()
}

fn switch_to(server: &Server, kind: &str) -> Result<()> {
    let outcome = switch(server, kind);
    ensure!(outcome.code == Some(0), "{outcome:?}\n{}", server.log_tail());
    Ok(())
}

fn has_secret_password(session: &Session) -> bool {
    session.password != session_password(session.id)
}

fn open(address: SocketAddr) -> Result<Session> {
    Session::open(address, 40_000)
}

/// Checks that the server gives neither the session nor the answer "expired".
fn ensure_unanswered(address: SocketAddr, owner: &Session, password: &[u8]) -> Result<()> {
    let reply = Connection::open(address)?.handshake(&connect_request(owner.id, password))?;
    ensure!(reply.is_none(), "{reply:?}");
    Ok(())
}

fn check_lock_stays(addresses: &[SocketAddr]) -> Result<()> {
    let mut owner = open(addresses[0])?;
    owner.create("/lock", b"", CreateMode::Ephemeral)?;

    for address in addresses {
        // Opening a session brings the server up to date.
        let stat = open(*address)?.exists("/lock", false)?.context("the lock is gone")?;
        ensure!(stat.ephemeral_owner == owner.id.0);
        ensure_unanswered(*address, &owner, &session_password(owner.id))?;
        owner.ping()?;
    }

    addresses.iter().try_for_each(|address| owner.reconnect_with_retry(*address).map(drop))
}

#[test]
fn javas_password_does_not_open_a_session() -> Result<()> {
    let server = Server::plain(Kind::rookeeper())?;
    check_lock_stays(&[server.addr()])
}

#[test]
fn javas_password_opens_no_session_on_any_kind_of_member() -> Result<()> {
    let ensemble = Ensemble::of(&ours(4)).observers(1).start()?;
    check_lock_stays(&ensemble.socket_addrs(&ensemble.ids()))?;

    let secret = |id| fs::read_to_string(ensemble[id].files().join(SECRET_FILE));
    let text = secret(1)?;
    ensure!((2..=4).all(|id| secret(id).is_ok_and(|other| other == text)));

    let key = text.lines().find_map(|line| line.strip_prefix("secret=")).context("no key")?;
    let archive = ensemble.folder(1).join("backup.tar");
    let mut backup = Runner::rookeeper();
    backup.args(["backup", "--config"]).arg(ensemble.folder(1).join("zoo.cfg")).arg(&archive);
    ensure!(backup.run().code == Some(0));
    let mut shown = String::from_utf8_lossy(&fs::read(archive)?).into_owned();
    for server in ensemble.servers.values() {
        shown +=
            &(server.log() + &server.four_letter("srvrcause")? + &server.four_letter("conf")?);
    }
    ensure!(!shown.contains(key));
    Ok(())
}

#[test]
fn a_standalone_server_returns_to_java_with_its_sessions() -> Result<()> {
    let mut server = Server::plain(Kind::rookeeper())?;
    let mut client = Library::Kazoo.start(&server.addr().to_string(), server.folder())?;
    let session = client.call("session")?;

    switch_to(&server, "java")?;
    server.restart_as(JAVA)?;

    wait_until("the client is back", TIMEOUT, || Ok(client.call("watch")? == "0"))?;
    ensure!(client.call("session")? == session);
    Ok(())
}

#[test]
fn migrated_data_keeps_javas_passwords_until_the_switch() -> Result<()> {
    let mut server = Server::plain(JAVA)?;
    let before = open(server.addr())?;
    server.restart_as(Kind::rookeeper())?;

    let status = server.run(["status"]);
    ensure!(status.code == Some(0) && status.stdout.contains(NOTE), "{status:?}");
    let mut during = open(server.addr())?;
    ensure!(!has_secret_password(&during));

    switch_to(&server, "secret")?;
    during.ping()?;
    let after = open(server.addr())?;
    ensure!(has_secret_password(&after) && !server.run(["status"]).stdout.contains(NOTE));

    server.restart()?;
    ensure_unanswered(server.addr(), &after, &session_password(after.id))?;
    [before, during, after].iter().try_for_each(|it| it.reconnect(server.addr()).map(drop))
}

#[test]
fn only_an_operator_switches() -> Result<()> {
    let server = Server::plain(Kind::rookeeper())?;

    let refused = server.run(["cluster", "passwords", "java"]);

    ensure!(refused.code == Some(1) && refused.stderr.contains("--config"), "{refused:?}");
    ensure!(has_secret_password(&open(server.addr())?));
    Ok(())
}

#[test]
fn the_return_waits_for_a_client_that_is_away() -> Result<()> {
    let mut ensemble = Ensemble::of(&ours(3)).start()?;
    let [leader, follower, other] = ensemble.leader_first()?[..] else { unreachable!() };
    let away = open(ensemble.addr(other))?;

    let mut command = Runner::rookeeper();
    command.args(["cluster", "passwords", "java", "--wait", "3", "--config"]);
    let early = command.arg(ensemble.folder(follower).join("zoo.cfg")).run();
    ensure!(early.code == Some(1) && early.stderr.contains("not complete"), "{early:?}");

    // The next leader goes on with it.
    ensemble.kill(&[leader])?;
    ensemble.wait_for_write(follower)?;
    let mut back = away.reconnect_with_retry(ensemble.addr(follower))?;
    ensure!(!has_secret_password(&back));
    back.ping()?;
    switch_to(&ensemble[other], "java")?;

    // A session that has seen both switches holds Java's password.
    let key = |id| {
        fs::read_to_string(ensemble[id].files().join(SECRET_FILE)).map(|it| it[..71].to_owned())
    };
    let old_key = key(other)?;
    switch_to(&ensemble[other], "secret")?;
    ensure!(key(other)? != old_key, "the key from beside Java has stayed");
    back.reconnect_with_retry(ensemble.addr(other))?;
    ensure!(has_secret_password(&open(ensemble.addr(follower))?));
    Ok(())
}

#[test]
fn a_java_member_stays_out_until_the_return() -> Result<()> {
    // Among equal histories, the Java member has the best vote.
    let mut ensemble = Ensemble::of(&ours(3)).start()?;
    ensemble.wait_for_write(3)?;
    ensemble.kill_all()?;
    let settings =
        Settings { port: Some(ensemble.addr(3).port()), ..ensemble[3].settings().clone() };
    ensemble[3] = Server::spawn(JAVA, &settings)?;
    ensemble.wait_until_not_serving(&[3])?;
    ensemble.respawn(&[1, 2])?;
    ensemble.wait_for_write(1)?;

    wait_until("status names the command", TIMEOUT, || {
        Ok(ensemble[1].run(["status"]).stdout.contains("cluster passwords java"))
    })?;
    ensure!(ensemble.mode(3).is_none());

    switch_to(&ensemble[1], "java")?;
    ensemble.wait_for_write(3)?;

    let refused = switch(&ensemble[1], "secret");
    ensure!(refused.code == Some(1) && refused.stderr.contains("server 3"), "{refused:?}");
    ensure!(!has_secret_password(&open(ensemble.addr(2))?));
    Ok(())
}

#[test]
fn a_member_follows_a_java_quorum_with_javas_passwords() -> Result<()> {
    let mut ensemble = Ensemble::of(&ours(3)).start()?;
    ensemble.wait_for_write(1)?;
    ensemble.kill_all()?;

    for id in [2, 3] {
        let port = Some(ensemble.addr(id).port());
        ensemble[id] = Server::spawn(JAVA, &Settings { port, ..ensemble[id].settings().clone() })?;
    }
    ensemble.wait_for_write(2)?;
    ensemble[1].restart()?;

    open(ensemble.addr(1))?.reconnect_with_retry(ensemble.addr(2)).map(drop)
}

#[test]
fn sessions_outlive_the_loss_of_all_but_one_file() -> Result<()> {
    let mut ensemble = Ensemble::of(&ours(3)).start()?;
    let session = open(ensemble.addr(1))?;
    ensemble.assert_same_tree(&[1, 2, 3])?;
    ensemble.kill_all()?;

    for (lost, kept) in [(3, 1), (1, 3)] {
        fs::remove_file(ensemble[lost].files().join(SECRET_FILE))?;
        ensemble.respawn(&[1, 3])?;
        ensemble.wait_until_serving(&[1, 3])?;
        session.reconnect_with_retry(ensemble.addr(lost))?;

        // A running member writes it again.
        let file = ensemble[kept].files().join(SECRET_FILE);
        fs::remove_file(&file)?;
        wait_until("the file is back", TIMEOUT, || Ok(file.exists()))?;
        ensemble.kill_all()?;
    }
    Ok(())
}

#[test]
fn a_server_that_has_lost_the_secret_does_not_report_an_expiry() -> Result<()> {
    let mut server = Server::plain(Kind::rookeeper())?;
    let session = open(server.addr())?;
    server.kill9()?;
    fs::write(server.files().join(SECRET_FILE), "damaged")?;

    server.restart()?;

    ensure_unanswered(server.addr(), &session, &session.password)?;
    ensure!(server.run(["status"]).stdout.contains(NOTE));
    Ok(())
}

/// Each client has an ephemeral znode from before the switch to secret passwords, or from after it.
#[test]
fn real_clients_keep_their_sessions_through_both_switches_and_the_way_back() -> Result<()> {
    const LIBRARIES: [Library; 3] = [Library::Java("3.9"), Library::Kazoo, Library::C];
    let patient = |_, settings: Settings| settings.line("minSessionTimeout=30000");
    let mut ensemble = Ensemble::of(&ours(3)).open_to([&JAVA]).customize(patient).start()?;
    let (folder, servers) = (tempfile::tempdir()?, ensemble.connect_string());
    let mut setup = open(ensemble.addr(1))?;
    for path in ["/app", "/app/tree", "/app/tree/a", "/app/tree/b"] {
        setup.create(path, b"", CreateMode::Persistent)?;
    }
    setup.close()?;

    let mut clients = Vec::new();
    for kind in ["java", "secret"] {
        switch_to(&ensemble[1], kind)?;
        for library in LIBRARIES {
            let mut client =
                library.start(&servers, tempfile::tempdir_in(&folder)?.keep().as_path())?;
            ensure!(client.call("lock")? == "0");
            clients.push((client.call("session")?, client));
        }
    }
    let mut curator = Library::Curator.start(&servers, folder.path())?;
    curator.call("start")?;
    let ephemerals = |ensemble: &mut Ensemble, id| -> Result<Vec<String>> {
        let paths = ensemble.read(id)?.into_keys();
        Ok(paths.filter(|path| path.contains("lock-") || path.contains("latch-")).collect())
    };
    wait_until("Curator has its znode", TIMEOUT, || Ok(ephemerals(&mut ensemble, 1)?.len() == 7))?;

    // A restart of each member makes each client use its password.
    let mut roll = |ensemble: &mut Ensemble, kind: Kind| {
        for id in ensemble.leader_first()?.into_iter().rev() {
            ensemble[id].terminate()?;
            ensemble[id].restart_as(kind.clone())?;
        }
        clients.iter_mut().try_for_each(|(session, client)| {
            wait_until("the client is back", TIMEOUT, || Ok(client.call("watch")? == "0"))?;
            ensure!(client.call("session")? == *session, "a session has changed");
            Ok(())
        })
    };
    let owners = |ensemble: &Ensemble| -> Result<Vec<i64>> {
        let mut session = open(ensemble.addr(1))?;
        let mut owners = Vec::new();
        for name in session.children("/app/latch", false)? {
            let stat = session.exists(&format!("/app/latch/{name}"), false)?;
            owners.extend(stat.map(|stat| stat.ephemeral_owner));
        }
        session.close().map(|()| owners)
    };
    let curators = owners(&ensemble)?;

    roll(&mut ensemble, Kind::rookeeper())?;
    switch_to(&ensemble[2], "java")?;
    roll(&mut ensemble, JAVA)?;

    wait_until("Curator leads again", TIMEOUT, || Ok(curator.call("state")? == "active"))?;
    ensure!(owners(&ensemble)? == curators && ephemerals(&mut ensemble, 1)?.len() == 7);
    Ok(())
}
