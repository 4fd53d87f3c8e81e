//! An operator can follow a failover and a session's expiry in the logs.

use anyhow::{Result, ensure};
use harness::client::Session;
use harness::ensemble::Ensemble;
use harness::{Kind, load, ours, wait_until};
use regex_lite::Regex;
use std::io::Write;
use std::net::TcpStream;
use std::path::Path;
use std::time::Duration;

#[test]
fn state_changes_syncs_and_expiry_are_logged() -> Result<()> {
    let of_member = |folder: &Path| {
        let mut settings = load::settings(folder).line("tickTime=500");
        settings.env.push(("RUST_LOG".into(), "debug".into()));
        settings
    };
    let mut ensemble = Ensemble::of(&ours(3)).settings(of_member).start()?;
    let old = ensemble.leader()?;
    ensemble[old].kill9()?;
    let new = ensemble.leader()?;
    let third = 1 + 2 + 3 - old - new;
    let (leader, follower) = (&ensemble[new], &ensemble[third]);
    leader.wait_for_log(&format!("LEADING; this server serves clients myid={new} from=LOOKING"))?;
    leader.wait_for_log(&format!("syncing learner myid={new} server={third} mode="))?;
    let log = follower.log();
    let lost = log.lines().find(|line| line.contains("from=FOLLOWING")).unwrap_or_default();
    for part in ["state changed to LOOKING", &format!("leader={old}"), "epoch=", "zxid=", "why="] {
        ensure!(lost.contains(part), "no {part} in\n{log}");
    }
    ensure!(log.contains(" phrase=\"FOLLOWING - LEADER ELECTION TOOK - "), "{log}");
    ensure!(!log.lines().any(|line| line.ends_with(" LOOKING")), "a bare state in\n{log}");

    let session = Session::open(leader.addr(), 1000)?;
    leader.wait_for_log(&format!("session expired session={} timeout_ms=1000", session.id))?;
    leader.wait_for_log("session established")
}

/// C-224
#[test]
fn in_javas_layout_javas_words_begin_the_message() -> Result<()> {
    let of_member = |folder: &Path| {
        load::settings(folder).line("tickTime=500").line("rookeeper.logFormat=zookeeper")
    };
    let builder = Ensemble::of(&vec![Kind::rookeeper(); 4]).observers(1);
    let mut ensemble = builder.settings(of_member).start()?;
    let leader = ensemble.leader()?;
    let (follower, observer) = (leader % 3 + 1, 4);

    let mut session = Session::open(ensemble.addr(leader), 1000)?;
    session.last_zxid.0 = i64::MAX;
    ensure!(session.reconnect(ensemble.addr(leader)).is_err());
    TcpStream::connect(ensemble.addr(leader))?.write_all(&[0xff; 8])?;

    let expect = |ensemble: &Ensemble, id, message: &str| {
        let pattern =
            Regex::new(&format!(r"(?m)^\S+ \S+ \[myid:{id}\] - \w+ +\[\S+\] - {message}"))?;
        let is_logged = || Ok(pattern.is_match(&ensemble[id].log()));
        wait_until(&format!("server {id} logs {message}"), Duration::from_secs(30), is_logged)
    };
    for (id, message) in [
        (leader, "LOOKING$"),
        (leader, "LEADING$"),
        (follower, "FOLLOWING$"),
        (observer, "OBSERVING$"),
        (leader, r"LEADING - LEADER ELECTION TOOK - \d+ MS; state changed to LEADING.* epoch=1"),
        (follower, r"FOLLOWING - LEADER ELECTION TOOK - \d+ MS"),
        (leader, "Refusing session request for client"),
        (leader, "Len error"),
        (leader, "Expiring session 0x[0-9a-f]+, timeout of 1000ms exceeded"),
    ] {
        expect(&ensemble, id, message)?;
    }

    ensemble[leader].kill9()?;
    expect(&ensemble, follower, &format!("Cannot open channel to {leader} at election address"))?;
    ensure!(!ensemble.logs().contains("phrase="), "{}", ensemble.logs());
    Ok(())
}
