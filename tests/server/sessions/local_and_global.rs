//! Local and global sessions in an ensemble. A session that ends must disappear from all members,
//! even across kills.

use std::collections::BTreeSet;
use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Result, bail, ensure};
use harness::client::{Session, create_body};
use harness::ensemble::{Ensemble, Id, TIMEOUT};
use harness::{Kind, Release, Settings, load, ours, retry};
use wire::{Acl, CreateMode, CreateRequest, OpCode, Perms, WriteRequest};

/// Returns the root's children at `member` after a `sync`.
fn names(ensemble: &Ensemble, member: Id) -> Result<BTreeSet<String>> {
    let mut session = Session::open(ensemble.addr(member), 30_000)?;
    session.sync("/")?;
    let names = session.children("/", false)?.into_iter().collect();
    session.close()?;
    Ok(names)
}

/// Waits until the root has exactly the `expected` children on all members. A member that
/// disconnects during an election is retried.
fn wait_for_children(ensemble: &Ensemble, expected: &BTreeSet<String>) -> Result<()> {
    retry(&format!("all members have {expected:?}"), TIMEOUT, || {
        for member in 1..=3 {
            let found = names(ensemble, member)?;
            ensure!(found == *expected, "server {member} has {found:?}");
        }
        Ok(())
    })
}

/// Sessions are closed or expire while the leader is killed. No server may keep their ephemerals.
#[test]
fn fault_25_4541_4837_5010_dead_sessions_leave_nothing_anywhere() -> Result<()> {
    let settings = |folder: &Path| load::settings(folder).line("tickTime=300");
    let mut ensemble = Ensemble::of(&ours(3)).settings(settings).start()?;
    let mut expected = BTreeSet::from(["zookeeper".to_owned()]);
    for round in 0..6 {
        let leader = ensemble.leader()?;
        let mut owners = Vec::new();
        for n in 0..12 {
            let timeout_ms = if n == 0 { 60_000 } else { 1_000 };
            let mut owner =
                Session::open(ensemble.addr(ensemble.ids_from(leader)[n % 3]), timeout_ms)?;
            owner.create(&format!("/{round}-{n}"), b"", CreateMode::Ephemeral)?;
            owners.push(owner);
        }
        expected.insert(format!("{round}-0"));
        for owner in &mut owners[1..9] {
            owner.queue(OpCode::CloseSession, &[]);
            owner.connection.flush()?;
        }
        ensemble[leader].respawn()?;
        ensemble.wait_until_ready()?;
        wait_for_children(&ensemble, &expected)?;
    }
    Ok(())
}

/// An ephemeral created in a revived session would never be deleted.
#[test]
fn fault_23_2355_no_server_accepts_a_closed_session() -> Result<()> {
    let ensemble = Ensemble::of(&ours(3)).start()?;
    let session = Session::open(ensemble.addr(1), 30_000)?;
    let (id, password) = (session.id, session.password);
    session.close()?;
    for member in 1..=3 {
        let mut connection = harness::client::Connection::open(ensemble.addr(member))?;
        let reply = connection.handshake(&harness::client::connect_request(id, &password))?;
        ensure!(
            reply.is_none_or(|reply| reply.timeout_ms == 0),
            "member {member} resumed the closed session"
        );
    }
    Ok(())
}

/// A local session pipelines an ephemeral create, a multi with more ephemerals, and its close.
#[test]
fn fault_26_3471_2725_3113_a_session_becomes_global_while_it_writes_and_ends() -> Result<()> {
    let ensemble = Ensemble::of(&ours(3)).settings(local_session_settings).start()?;
    let owned = |path: &'static str| {
        let acl = Some(vec![Acl::world(Perms::ALL)]);
        let (op, flags) = (OpCode::Create, CreateMode::Ephemeral as i32);
        WriteRequest::Create(CreateRequest {
            op,
            path: path.into(),
            data: None,
            acl,
            flags,
            ttl_ms: 0,
        })
    };
    let mut multi = Vec::new();
    WriteRequest::Multi(vec![owned("/second"), owned("/third")]).write(&mut multi);
    for round in 0..60 {
        let mut session = Session::open(ensemble.addr(ensemble.ids()[round % 3]), 30_000)?;
        let first = create_body("/first", None, CreateMode::Ephemeral);
        let requests = [(OpCode::Create, &first[..]), (OpCode::Multi, &multi)];
        // In every other round, the multi triggers the upgrade to a global session.
        for (op, body) in requests.iter().cycle().skip(round % 2).take(2) {
            session.queue(*op, body);
        }
        session.queue(OpCode::CloseSession, &[]);
        session.connection.flush()?;
        for _ in 0..3 {
            session.reply()?.into_body()?;
        }
        for member in 1..=3 {
            let names = names(&ensemble, member)?;
            ensure!(names.len() == 1, "round {round}: server {member} has {names:?}");
        }
    }
    Ok(())
}

/// The bucket holds two global sessions, or six local ones, and is never refilled.
#[test]
fn the_connection_throttle_is_spent_only_on_sessions_and_by_their_weight() -> Result<()> {
    let throttled = |folder: &Path| {
        let settings = local_session_settings(folder).line("connection_throttle_tokens=2");
        let settings = settings.line("connection_throttle_weight_enabled=true");
        settings.line("connection_throttle_fill_time=3600000")
    };
    let mut ensemble = Ensemble::of(&ours(2)).settings(throttled).start()?;
    ensemble[2].kill9()?;
    ensemble[1].respawn()?;
    ensemble[1].wait_for_log("looking for a leader")?;
    for _ in 0..10 {
        ensure!(
            Session::open(ensemble.addr(1), 30_000).is_err(),
            "the member serves without a quorum"
        );
    }
    ensemble[2].respawn()?;
    ensemble.leader()?;
    ensemble[1].wait_for_log("serves clients")?;
    let admitted = (0..10).filter(|_| Session::open(ensemble.addr(1), 30_000).is_ok()).count();
    ensure!(admitted == 6, "{admitted} sessions were admitted");
    Ok(())
}

fn local_session_settings(folder: &Path) -> Settings {
    let settings = load::settings(folder).line("localSessionsEnabled=true");
    settings.line("localSessionsUpgradingEnabled=true")
}

/// A local session needs no transaction and cannot move to another server, until it owns an
/// ephemeral.
#[test]
fn a_session_is_local_until_it_owns_a_node() -> Result<()> {
    check_session_upgrade(&ours(3))
}

/// Runs with each implementation as the leader of the other.
#[test]
fn a_session_is_local_among_both_kinds() -> Result<()> {
    let (rookeeper, java) = (Kind::rookeeper(), Kind::Java(Release::V3_9));
    check_session_upgrade(&[java.clone(), rookeeper.clone(), rookeeper.clone()])?;
    check_session_upgrade(&[rookeeper, java.clone(), java])
}

fn check_session_upgrade(kinds: &[Kind]) -> Result<()> {
    let ensemble = Ensemble::of(kinds).settings(local_session_settings).start()?;
    // Connect through the leader and through each follower.
    for at in 1..=3 {
        let (here, elsewhere) = (ensemble.addr(at), ensemble.addr(ensemble.next(at)));
        let mut session = Session::open(here, 30_000)?;
        let (path, owned) = (format!("/{at}"), format!("/{at}/owned"));
        session.create(&path, b"", CreateMode::Persistent)?;
        ensure!(session.reconnect(elsewhere).is_err(), "a local session moved to another server");
        let mut session = session.reconnect(here)?;
        session.create(&owned, b"", CreateMode::Ephemeral)?;
        let mut session = session.reconnect_with_retry(elsewhere)?;
        ensure!(
            session.exists(&owned, false)?.is_some_and(|it| it.ephemeral_owner == session.id.0)
        );
        session.close()?;
        let mut after = Session::open(here, 30_000)?;
        after.sync("/")?;
        ensure!(after.exists(&owned, false)?.is_none(), "the ephemeral outlived its session");
        after.close()?;
    }
    Ok(())
}

/// A client that moves to another server may leave a half-open connection behind.
#[test]
fn follower_closes_an_idle_connection() -> Result<()> {
    let of_member = |it: &Path| load::settings(it).line("tickTime=500");
    let ensemble = Ensemble::of(&ours(3)).settings(of_member).start()?;
    let leader = ensemble.leader()?;
    let mut left = Session::open(ensemble.addr(ensemble.next(leader)), 4000)?;
    let mut session = left.reconnect_with_retry(ensemble.addr(ensemble.previous(leader)))?;
    left.connection.set_timeout(Duration::from_millis(50))?;
    let end = Instant::now() + Duration::from_secs(30);
    loop {
        session.ping()?;
        match left.connection.next_frame() {
            Ok(None) => return Ok(()),
            Err(_) if Instant::now() < end => {}
            other => bail!("the old connection is still open: {other:?}"),
        }
    }
}

/// The session must end regardless of how much of the close the killed server had received.
#[test]
fn fault_23_2355_a_session_ends_on_a_server_that_dies_meanwhile() -> Result<()> {
    let mut ensemble = Ensemble::of(&ours(3)).start()?;
    for round in 0..6 {
        let leader = ensemble.leader()?;
        let (victim, other) = (ensemble.next(leader), ensemble.previous(leader));
        let mut owner = Session::open(ensemble.addr(other), 30_000)?;
        let owned = format!("/owned{round}");
        owner.create(&owned, b"", CreateMode::Ephemeral)?;
        owner.queue(OpCode::CloseSession, &[]);
        owner.connection.flush()?;
        ensemble[victim].kill9()?;
        owner.reply()?.into_body()?;
        ensemble[victim].respawn()?;
        ensemble.wait_until_ready()?;
        for member in 1..=3 {
            let mut session = Session::open(ensemble.addr(member), 30_000)?;
            session.sync("/")?;
            ensure!(session.exists(&owned, false)?.is_none(), "server {member} has {owned}");
        }
    }
    Ok(())
}
