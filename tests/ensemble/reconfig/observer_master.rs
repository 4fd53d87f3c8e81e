//! Observers that are served by a follower (`observerMasterPort`).
//!
//! All members share that port, so each voter has a loopback address of its own.

use std::net::TcpListener;
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use harness::client::{Session, create_body, encoded, watch_body};
use harness::ensemble::{Change, Ensemble, Id, TIMEOUT};
use harness::faults::port_forwarder::PortForwarder;
use harness::{JAVA, Kind, Settings, ports, wait_until};
use wire::{CreateMode, ErrorCode, OpCode};

/// A voter that only some tests start.
const SPARE: Id = 1;
const MASTER: Id = 2;
const LEADER: Id = 3;
const OBSERVER: Id = 4;
const SECOND_OBSERVER: Id = 5;

/// Moves a server line to the host `127.0.0.<id>`. The client address stays.
fn on_own_host(id: Id, line: &str) -> String {
    line.replacen("=127.0.0.1:", &format!("=127.0.0.{id}:"), 1)
}

fn lines(ensemble: &Ensemble) -> Vec<String> {
    let voters = [SPARE, MASTER, LEADER].map(|id| on_own_host(id, &ensemble.voter(id)));
    let observers = [OBSERVER, SECOND_OBSERVER].map(|id| on_own_host(id, &ensemble.observer(id)));
    [&voters[..], &observers].concat()
}

/// Starts [`LEADER`] and [`MASTER`].
fn start_voters(leader: &Kind, master: &Kind, port: u16) -> Result<Ensemble> {
    let customize = |_, settings: Settings| {
        settings.line(format!("observerMasterPort={port}")).property("zookeeper.commitLogCount=500")
    };
    let mut ensemble = Ensemble::dynamic(&[]).customize(customize).open_to([&JAVA]).start()?;
    let lines = lines(&ensemble);
    ensemble.launch(LEADER, leader, &lines)?;
    ensemble.launch(MASTER, master, &lines)?;
    ensemble.wait_until_serving(&[LEADER, MASTER])?;
    assert_eq!(ensemble.leader()?, LEADER);
    Ok(ensemble)
}

fn add(ensemble: &mut Ensemble, id: Id, kind: &Kind) -> Result<()> {
    ensemble.launch(id, kind, &lines(ensemble))?;
    ensemble.wait_until_serving(&[id])
}

fn start(leader: &Kind, master: &Kind, observer: &Kind) -> Result<Ensemble> {
    let mut ensemble = start_voters(leader, master, ports::free(1))?;
    add(&mut ensemble, OBSERVER, observer)?;
    Ok(ensemble)
}

fn wait_for_master(ensemble: &Ensemble, master: Id) -> Result<()> {
    ensemble.wait_for_metric(OBSERVER, "zk_observer_master_id", master.into())
}

/// Creates `count` sequential znodes, without waiting for each.
fn fill(session: &mut Session, count: usize) -> Result<()> {
    let body = create_body("/n", Some(b"data"), CreateMode::PersistentSequential);
    (0..count).for_each(|_| _ = session.queue(OpCode::Create, &body));
    session.connection.flush()?;
    (0..count).try_for_each(|_| session.reply()?.into_body().map(drop))
}

fn assert_same_children(ensemble: &Ensemble, one: Id, other: Id) -> Result<()> {
    let children = |id| {
        let mut children = ensemble.session(id)?.children("/", false)?;
        children.sort();
        anyhow::Ok(children)
    };
    assert_eq!(children(one)?, children(other)?);
    Ok(())
}

/// Pipelines writes, `sync` and reads at the master and at the observer, whose `sync` replies share
/// the link from the leader.
fn check_request_order(ensemble: &Ensemble) -> Result<()> {
    let mut sessions = [ensemble.session(OBSERVER)?, ensemble.session(MASTER)?];
    let mut direct = ensemble.session(LEADER)?;
    for round in 0..20 {
        let path = format!("/direct-{round}");
        direct.create(&path, b"", CreateMode::Persistent)?;
        let mut xids = Vec::new();
        for (index, session) in sessions.iter_mut().enumerate() {
            let own = format!("/own-{round}-{index}");
            xids.push([
                session.queue(OpCode::Sync, &encoded(&wire::PathRequest { path: "/".into() })),
                session.queue(OpCode::Exists, &watch_body(&path, false)),
                session.queue(OpCode::Create, &create_body(&own, None, CreateMode::Persistent)),
                session.queue(OpCode::Exists, &watch_body(&own, false)),
            ]);
            session.connection.flush()?;
        }
        for (session, xids) in sessions.iter_mut().zip(xids) {
            for xid in xids {
                let reply = session.reply()?;
                assert_eq!((reply.header.xid, reply.header.err), (xid, 0), "round {round}");
            }
        }
    }
    Ok(())
}

/// A session moves to the observer, lives on its pings there, and expires without them.
fn check_session_lifetime(ensemble: &Ensemble) -> Result<()> {
    const TIMEOUT_MS: u16 = 2000;
    let mut direct = ensemble.session(LEADER)?;
    let mut session = Session::open(ensemble.addr(LEADER), TIMEOUT_MS.into())?;
    session.create("/alive", b"", CreateMode::Ephemeral)?;
    let mut session = session.reconnect_with_retry(ensemble.addr(OBSERVER))?;
    session.set_data("/alive", b"moved")?;
    let end = Instant::now() + Duration::from_millis(TIMEOUT_MS.into()) * 3 / 2;
    while Instant::now() < end {
        session.ping()?;
        thread::sleep(Duration::from_millis(50));
    }
    assert!(direct.exists("/alive", false)?.is_some(), "the pings did not reach the leader");
    wait_until("the session expires", TIMEOUT, || Ok(direct.exists("/alive", false)?.is_none()))?;
    // An observer that has yet to apply the expiry would just close the connection.
    ensemble.session(OBSERVER)?;
    let error = session.reconnect(ensemble.addr(OBSERVER)).err().context("the session lives")?;
    assert_eq!(error.to_string(), "the session is not valid");
    Ok(())
}

fn observer_is_served(leader: &Kind, master: &Kind, observer: &Kind) -> Result<()> {
    let mut ensemble = start_voters(leader, master, ports::free(1))?;
    let mut direct = ensemble.session(LEADER)?;
    // More than a server retains in memory, so that the observer needs a snapshot.
    fill(&mut direct, 1200)?;
    ensemble.session(MASTER)?;
    add(&mut ensemble, OBSERVER, observer)?;
    wait_for_master(&ensemble, MASTER)?;
    ensemble.wait_for_metric(MASTER, "zk_synced_observers", 1)?;
    ensemble.wait_for_metric(MASTER, "zk_snap_count", 1)?;
    assert_eq!(ensemble.metric(LEADER, "zk_synced_observers")?, 0);
    assert_eq!(ensemble.metric(LEADER, "zk_learners")?, 1);
    check_request_order(&ensemble)?;
    check_session_lifetime(&ensemble)?;

    ensemble.kill(&[OBSERVER])?;
    ensemble.wait_for_metric(MASTER, "zk_synced_observers", 0)?;
    fill(&mut direct, 10)?;
    ensemble.respawn(&[OBSERVER])?;
    assert_same_children(&ensemble, OBSERVER, LEADER)?;
    assert_eq!(ensemble.metric(MASTER, "zk_snap_count")?, 1, "DIFF suffices");
    Ok(())
}

#[test]
fn a_follower_serves_an_observer() -> Result<()> {
    let ours = Kind::under_test();
    observer_is_served(&ours, &ours, &ours)
}

#[test]
fn a_follower_serves_a_java_observer() -> Result<()> {
    observer_is_served(&Kind::under_test(), &Kind::under_test(), &JAVA)
}

#[test]
fn a_follower_of_a_java_leader_serves_a_java_observer() -> Result<()> {
    observer_is_served(&JAVA, &Kind::under_test(), &JAVA)
}

#[test]
fn a_java_follower_serves_an_observer() -> Result<()> {
    observer_is_served(&Kind::under_test(), &JAVA, &Kind::under_test())
}

#[test]
fn a_java_follower_of_a_java_leader_serves_an_observer() -> Result<()> {
    observer_is_served(&JAVA, &JAVA, &Kind::under_test())
}

#[test]
fn an_observer_fails_over_when_its_master_dies_or_leads() -> Result<()> {
    let ours = Kind::under_test();
    let mut ensemble = start(&ours, &ours, &ours)?;
    let mut session = ensemble.session(OBSERVER)?;
    session.create("/mine", b"", CreateMode::Ephemeral)?;
    add(&mut ensemble, SPARE, &ours)?;
    ensemble.kill(&[MASTER])?;
    wait_for_master(&ensemble, SPARE)?;
    let mut session = session.reconnect_with_retry(ensemble.addr(OBSERVER))?;
    session.set_data("/mine", b"1")?;

    // The spare voter has the longer log, so it is elected.
    ensemble.kill(&[LEADER])?;
    ensemble.respawn(&[MASTER])?;
    wait_for_master(&ensemble, MASTER)?;
    assert_eq!(ensemble.leader()?, SPARE);
    session.reconnect_with_retry(ensemble.addr(OBSERVER))?.set_data("/mine", b"2")?;
    Ok(())
}

fn observer_follows_reconfigurations(master: &Kind, observer: &Kind) -> Result<()> {
    const JOINER: Id = 6;
    let ours = Kind::under_test();
    let mut ensemble = start(&ours, master, observer)?;
    let mut session = ensemble.session(OBSERVER)?;
    let joiner = on_own_host(JOINER, &ensemble.voter(JOINER));
    ensemble.launch(JOINER, &ours, &[lines(&ensemble), vec![joiner.clone()]].concat())?;
    ensemble.wait_until_serving(&[JOINER])?;
    let (config, _) = Change::add(&[joiner]).and_remove(&[SPARE]).send(&mut session)?;
    ensemble.wait_until_active(&[OBSERVER], &config)?;
    session.create("/still-connected", b"", CreateMode::Persistent)?;

    ensemble.kill(&[MASTER])?;
    wait_for_master(&ensemble, JOINER)?;
    // The observer turns into a follower without a vote, which needs the leader itself.
    ensemble.reconfig(LEADER, &Change::remove(&[OBSERVER]))?;
    ensemble.wait_for_mode(OBSERVER, "follower")?;
    ensemble.wait_for_metric(LEADER, "zk_synced_non_voting_followers", 1)?;
    assert_same_children(&ensemble, OBSERVER, LEADER)
}

#[test]
fn an_observer_follows_reconfigurations_through_a_java_master() -> Result<()> {
    observer_follows_reconfigurations(&JAVA, &Kind::under_test())
}

#[test]
fn a_java_observer_follows_reconfigurations_through_its_master() -> Result<()> {
    observer_follows_reconfigurations(&Kind::under_test(), &JAVA)
}

/// Moves a session among a master and its two observers, which are all one owner to the leader
/// (C-101). A write on the previous connection fails with `expected`.
fn stale_writes_fail(leader: &Kind, observer: &Kind, expected: ErrorCode) -> Result<()> {
    let ours = Kind::rookeeper();
    let mut ensemble = start(leader, &ours, observer)?;
    add(&mut ensemble, SECOND_OBSERVER, &ours)?;
    let mut session = ensemble.session(OBSERVER)?;
    session.create("/owner", b"", CreateMode::Persistent)?;
    for next in [SECOND_OBSERVER, MASTER, OBSERVER] {
        let moved = session.reconnect_with_retry(ensemble.addr(next))?;
        let mut stale = std::mem::replace(&mut session, moved);
        let error = stale.set_data("/owner", b"stale").err().context("a stale write succeeded")?;
        // A server may also close the connection instead of replying.
        assert!(error.downcast_ref().is_none_or(|code: &ErrorCode| *code == expected), "{error}");
        session.set_data("/owner", b"current")?;
    }
    assert_eq!(session.get_data("/owner", false)?.1.version, 3);
    Ok(())
}

#[test]
fn a_session_that_has_moved_behind_one_master_cannot_write_on_its_old_connection() -> Result<()> {
    stale_writes_fail(&Kind::rookeeper(), &Kind::rookeeper(), ErrorCode::SessionMoved)
}

#[test]
fn a_java_leader_does_not_execute_a_stale_write_from_a_java_observer() -> Result<()> {
    stale_writes_fail(&JAVA, &JAVA, ErrorCode::BadArguments)
}

/// A Java follower would leave its leader again and again (C-100).
#[test]
fn a_follower_keeps_serving_while_its_port_is_taken() -> Result<()> {
    let (ours, port) = (Kind::rookeeper(), ports::free(1));
    let taken = TcpListener::bind((format!("127.0.0.{MASTER}"), port))?;
    let mut ensemble = start_voters(&ours, &ours, port)?;
    let mut session = ensemble.session(MASTER)?;
    ensemble[MASTER].wait_for_log("cannot bind observerMasterPort")?;
    session.create("/before", b"", CreateMode::Persistent)?;
    drop(taken);
    add(&mut ensemble, OBSERVER, &ours)?;
    wait_for_master(&ensemble, MASTER)?;
    session.create("/after", b"", CreateMode::Persistent).map(drop)
}

/// A Java observer would never serve (C-100).
#[test]
fn an_observer_connects_to_the_leader_if_no_follower_serves_it() -> Result<()> {
    let (ours, port) = (Kind::rookeeper(), ports::free(1));
    let customize = |id, settings: Settings| match id {
        OBSERVER => settings.line(format!("observerMasterPort={port}")).line("initLimit=10"),
        _ => settings,
    };
    let mut ensemble = Ensemble::dynamic(&[]).customize(customize).start()?;
    let lines = lines(&ensemble);
    [LEADER, MASTER, OBSERVER].iter().try_for_each(|id| ensemble.launch(*id, &ours, &lines))?;
    wait_for_master(&ensemble, LEADER)
}

/// The observer dials [`SPARE`]'s host, where a forwarder leads to [`MASTER`].
#[test]
fn a_session_moves_to_an_observer_behind_a_port_forwarder() -> Result<()> {
    let (ours, port, forwarded) = (Kind::rookeeper(), ports::free(1), ports::free(1));
    let _forwarder = PortForwarder::start(forwarded, format!("127.0.0.{MASTER}:{port}").parse()?)?;
    let customize = |id, settings: Settings| {
        let port = if id == OBSERVER { forwarded } else { port };
        settings.line(format!("observerMasterPort={port}"))
    };
    let mut ensemble = Ensemble::dynamic(&[]).customize(customize).start()?;
    ensemble.launch(LEADER, &ours, &lines(&ensemble))?;
    // Fast failover is on only once every voter has joined.
    [MASTER, SPARE, OBSERVER].iter().try_for_each(|id| add(&mut ensemble, *id, &ours))?;
    wait_for_master(&ensemble, SPARE)?;
    ensemble.wait_for_metric(MASTER, "zk_synced_observers", 1)?;

    for from in [LEADER, SPARE, MASTER] {
        let session = ensemble.session(from)?;
        ensemble.session(OBSERVER)?.sync("/")?;
        let moved = session.reconnect(ensemble.addr(OBSERVER));
        let mut moved = moved.with_context(|| format!("the move from server {from}"))?;
        moved.create(&format!("/from-{from}"), b"", CreateMode::Ephemeral)?;
    }
    Ok(())
}
