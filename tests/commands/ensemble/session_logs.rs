//! The lines of the default log that name a client (C-197).

use anyhow::Result;
use harness::client::{Session, create_body};
use harness::ensemble::{Change, Ensemble};
use harness::{Server, Workspace, ours, slow_disk};
use wire::{CreateMode, OpCode};

use crate::commands::ensemble::sessions_and_top::{guarded, owner};

/// Waits for a line with `event`, and checks that it has all `parts`.
#[track_caller]
fn assert_line(server: &Server, event: &str, parts: &[&str]) {
    server.wait_for_log(event).unwrap();
    let log = server.log();
    let line = log.lines().find(|line| line.contains(event)).unwrap();
    assert!(parts.iter().all(|part| line.contains(part)), "{parts:?} in\n{line}");
}

#[test]
fn an_expiry_and_a_rejected_reconfig_name_the_client_of_a_follower() -> Result<()> {
    let lines = "tickTime=500\nreconfigEnabled=true\nstandaloneEnabled=true";
    let ensemble = Ensemble::of(&ours(2)).settings(|it| guarded(it).line(lines)).start()?;
    let order = ensemble.leader_first()?;
    let (leader, follower) = (&ensemble[order[0]], &ensemble[order[1]]);
    let id = owner(follower.addr(), "ann", 3000)?.id;
    let mut session = owner(follower.addr(), "bob", 60_000)?;
    for (change, reason) in [
        (Change::remove(&[1]), "a single participant needs standaloneEnabled=false"),
        (Change::add(&["server.3=127.0.0.1".into()]), "write host:quorumPort"),
        (Change::remove(&[3]).if_version(7), "the configuration does not have the expected"),
        (Change::remove(&[3]), "the client may not write /zookeeper/config"),
    ] {
        assert!(change.send(&mut session).is_err());
        let event = format!("reconfig rejected reason=\"{reason}");
        assert_line(leader, &event, &["peer=127.0.0.1", "identity=\"digest:bob\""]);
    }
    let client = format!("identity=\"digest:ann\" member={} idle_ms=", order[1]);
    assert_line(leader, &format!("session expired session={id}"), &["peer=127.0.0.1 ", &client]);
    let event = format!("session expired; its client was on this member session={id}");
    assert_line(follower, &event, &["peer=127.0.0.1:", &client]);
    Ok(())
}

#[test]
fn a_client_with_a_newer_zxid_is_named() -> Result<()> {
    let workspace = Workspace::new();
    let server = workspace.server.as_ref().unwrap();
    let mut session = Session::open(server.addr(), 30_000)?;
    session.last_zxid.0 = 0x999;
    assert!(session.reconnect(server.addr()).is_err());
    let zxids = format!("session={} client_zxid=0x999 server_zxid=0x", session.id);
    assert_line(
        server,
        "refusing a client that has seen a newer zxid",
        &["peer=127.0.0.1:", &zxids],
    );
    Ok(())
}

#[test]
fn a_slow_disk_is_blamed_in_one_line_for_many_requests() -> Result<()> {
    let workspace = Workspace::with(|it| slow_disk::with_fsync_delay(it, 300_000));
    let server = workspace.server.as_ref().unwrap();
    let mut session = Session::open(server.addr(), 30_000)?;
    session.auth_digest("ann:secret")?;
    for n in 0..50 {
        session.queue(OpCode::Create, &create_body(&format!("/{n}"), None, CreateMode::Persistent));
    }
    session.connection.flush()?;
    (0..50).try_for_each(|_| session.reply().map(drop))?;
    assert_line(
        server,
        "slow request peer=127.0.0.1:",
        &[r#"identity="digest:ann" op=create path="/0""#],
    );
    let log = server.log();
    let disk_ms = log.split_whitespace().find_map(|field| field.strip_prefix("disk_ms="));
    assert!(disk_ms.unwrap().parse::<u64>()? >= 299, "{log}");
    assert!(log.matches("slow request").count() < 25, "{log}");
    Ok(())
}
