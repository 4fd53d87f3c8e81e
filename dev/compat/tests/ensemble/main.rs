//! Ensemble tests. The main ones kill the leader, followers or all members under load, and check
//! that no acknowledged write is lost and all members converge.

mod addresses;
mod backups;
mod catch_up;
mod clickhouse;
mod curator;
mod deployments;
mod digests;
mod failover;
mod given_up;
mod handshakes;
mod heavy_clients;
mod identity;
mod keeper_multis;
mod leases;
mod logs;
mod operators;
mod outages;
mod peers;
mod pipelines;
mod reads;
mod remedies;
mod restores;
mod resync;
mod sessions;
mod undo;
mod walk;

use std::fs;
use std::iter;
use std::net::SocketAddr;
use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use base::{Prng, SessionId, Zxid};
use compat::client::{Connection, Session, connect_request, encoded};
use compat::ensemble::{Ensemble, Id, TIMEOUT};
use compat::load::{self, BurstEnd, Load};
use compat::network::Network;
use compat::{Kind, Release, Server, ours, wait_until, workspace};
use rustix::process::Signal;
use wire::{
    ConnectRequest, ConnectResponse, CreateMode, DeleteRequest, ErrorCode, OpCode, PathRequest,
    session_password,
};

/// Default number of kills. `ROOKEEPER_KILLS` overrides it.
const KILLS: usize = 12;

/// Fewer kills, because Apache servers take seconds to start.
const KILLS_BESIDE_JAVA: usize = 6;

const WORKERS: u64 = 8;

/// Writes that are acknowledged before each kill.
const ACKNOWLEDGED: usize = 1000;

#[test]
fn three_servers_keep_acknowledged_writes_through_kills() -> Result<()> {
    check_kills_on_hosts("three_servers_keep_acknowledged_writes_through_kills", &ours(3))
}

#[test]
fn five_servers_keep_acknowledged_writes_through_kills() -> Result<()> {
    check_kills_on_hosts("five_servers_keep_acknowledged_writes_through_kills", &ours(5))
}

fn check_kills_on_hosts(test: &str, kinds: &[Kind]) -> Result<()> {
    Network::run_isolated(test, kinds.len(), |network| {
        check_kills(Ensemble::of(kinds).network(network).start()?, kinds, kills(KILLS)?)
    })
}

fn kills(usually: usize) -> Result<usize> {
    Ok(std::env::var("ROOKEEPER_KILLS").map_or(Ok(usually), |given| given.parse())?)
}

/// One member is an Apache server, which follows, leads and is killed like the others.
///
/// It takes no snapshots under load, because 3.9.6 can lose a znode when it replays its log over a
/// fuzzy one: if the log deletes the parent and creates it again, a child that the snapshot already
/// has counts as existing, and is not added to the new parent.
#[test]
fn mixed_ensemble_keeps_acknowledged_writes_through_kills() -> Result<()> {
    let kinds = [Kind::rookeeper(), Kind::Java(Release::V3_9), Kind::rookeeper()];
    let builder = Ensemble::of(&kinds).customize(|id, settings| match id {
        2 => settings.property("zookeeper.snapCount=1000000000"),
        _ => settings,
    });
    check_kills(builder.start()?, &kinds, kills(KILLS_BESIDE_JAVA)?)
}

/// Runs `kills` rounds of kills under load. Each round kills either a minority, with or without the
/// leader, or all members.
fn check_kills(mut ensemble: Ensemble, kinds: &[Kind], kills: usize) -> Result<()> {
    let seed = workspace::seed()?;
    let (mut prng, count, ids) = (Prng::new(seed), kinds.len(), ensemble.ids());
    let mut any = |count: usize| usize::try_from(prng.below(count as u64)).unwrap_or(0);
    // The member that the clients connect to.
    let mut at = ids[any(count)];
    let mut load = Load::new(ensemble.addr(at), WORKERS, seed)?.led_by(kinds);
    let (begun, mut acknowledged, mut outstanding) = (Instant::now(), 0, 0);
    for kill in 0..kills {
        let leader = ensemble.leader()?;
        let address = ensemble.addr(at);
        let goal = ACKNOWLEDGED + any(1000);
        let others = ids.iter().copied().filter(|member| *member != leader && *member != at);
        let victims: Vec<Id> = match kill % 4 {
            0 | 1 => iter::once(leader).chain(others).take((count - 1) / 2).collect(),
            2 => others.take((count - 1) / 2).collect(),
            _ => ids.clone(),
        };
        // Clients notice nothing if their server and the leader both survive.
        let how = match (victims.contains(&at), victims.contains(&leader)) {
            (true, _) => BurstEnd::Interrupted,
            (false, true) => BurstEnd::LeaderLost,
            (false, false) => BurstEnd::Drained,
        };
        let burst = load.burst(address, goal, how, || ensemble.kill(&victims));
        let burst = burst.with_context(|| {
            format!("seed {seed}, kill {kill}: {victims:?} of leader {leader}\n{}", ensemble.logs())
        })?;
        ensemble.respawn(&victims)?;
        if how == BurstEnd::Drained {
            // The killed members rejoin under load.
            load.burst(address, goal, how, || Ok(())).with_context(|| ensemble.logs())?;
        }
        ensemble.wait_until_ready()?;
        ensemble
            .assert_converged(&mut load)
            .with_context(|| format!("seed {seed}, kill {kill}"))?;
        if how != BurstEnd::Drained {
            at = ids[any(count)];
            load.resume(ensemble.addr(at))
                .with_context(|| format!("seed {seed}, kill {kill}\n{}", ensemble.logs()))?;
        }
        acknowledged += burst.acknowledged;
        outstanding += burst.outstanding;
    }
    let lists = ids.iter().copied().map(|at| {
        let mut session = Session::open(ensemble.addr(at), 30_000)?;
        Ok(session.get_data("/zookeeper/config", false)?.0.unwrap_or_default())
    });
    let lists: Vec<Vec<u8>> = lists.collect::<Result<_>>()?;
    let first = format!("server.1={}:", ensemble.addr(1).ip());
    ensure!(lists[0].starts_with(first.as_bytes()), "{lists:?}");
    ensure!(lists.iter().all(|list| *list == lists[0]), "the member lists differ: {lists:?}");
    println!(
        "{kills} kills in {} s: {acknowledged} writes acknowledged, {outstanding} unanswered",
        begun.elapsed().as_secs(),
    );
    Ok(())
}

/// Only the leader knows what was acknowledged elsewhere, so a follower must not answer a `sync` on
/// its own.
#[test]
fn a_sync_waits_for_the_leader() -> Result<()> {
    check_sync_blocks(1, &[0])
}

/// The other members may have elected a new leader and committed writes in the meantime.
#[test]
fn a_sync_waits_until_a_majority_has_confirmed_the_leader() -> Result<()> {
    check_sync_blocks(0, &[1, 2])
}

/// Checks that a `sync` at member `at` blocks while the `paused` members are stopped. Members are
/// counted from the leader.
fn check_sync_blocks(at: usize, paused: &[usize]) -> Result<()> {
    let mut ensemble = Ensemble::of(&ours(3)).start()?;
    let members = ensemble.leader_first()?;
    let address = ensemble.addr(members[at]);
    let (mut reader, mut other) =
        (Session::open(address, 30_000)?, Session::open(address, 30_000)?);
    let mut signal =
        |signal| paused.iter().try_for_each(|it| ensemble[members[*it]].signal(signal));
    signal(Signal::STOP)?;
    reader.queue(OpCode::Sync, &encoded(&PathRequest { path: "/".into() }));
    reader.connection.flush()?;
    other.ping()?;
    reader.connection.set_timeout(Duration::from_millis(100))?;
    let answer = reader.connection.next_frame();
    ensure!(answer.is_err(), "{answer:?} while the members are paused");
    signal(Signal::CONT)?;
    reader.connection.set_timeout(Duration::from_secs(30))?;
    reader.reply()?.into_body()?;
    Ok(())
}

/// With `readonlymode.enabled`, a server without a leader serves read-only clients.
#[test]
fn read_only_mode_serves_reads_without_a_leader() -> Result<()> {
    let read_only_settings =
        |folder: &Path| load::settings(folder).property("readonlymode.enabled=true");
    let mut ensemble = Ensemble::of(&ours(3)).settings(read_only_settings).start()?;
    let alone = ensemble.addr(1);
    Session::open(alone, 30_000)?.create("/a", b"1", CreateMode::Persistent)?;
    ensemble.kill(&[2, 3])?;
    wait_for_four_letter_reply(&ensemble[1], "isro", "ro")?;
    let mut reader = Session::open_read_only(alone, 30_000)?;
    ensure!(reader.is_read_only);
    ensure!(reader.get_data("/a", false)?.0 == Some(b"1".to_vec()));
    for (op, body) in [
        (OpCode::Delete, encoded(&DeleteRequest { path: "/a".into(), version: -1 })),
        (OpCode::Sync, encoded(&PathRequest { path: "/a".into() })),
    ] {
        let refused = reader.call(op, &body)?.header.err;
        ensure!(refused == ErrorCode::NotReadOnly.code(), "{op:?} returned {refused}");
    }
    ensure!(Session::open(alone, 30_000).is_err(), "a read-write client was served");
    let renewed = reader.reconnect(alone);
    ensure!(renewed.is_err(), "a read-write client resumed a session");
    ensure!(
        reconnect_unknown_session(alone, Zxid::ZERO)?.is_some(),
        "an expired session was not reported"
    );
    ensure!(
        reconnect_unknown_session(alone, Zxid(i64::MAX))?.is_none(),
        "a possibly live session was reported as expired"
    );
    ensemble.respawn(&[2, 3])?;
    wait_for_four_letter_reply(&ensemble[1], "isro", "rw")?;
    let mut writer = Session::open_read_only(alone, 30_000)?;
    ensure!(!writer.is_read_only);
    writer.delete("/a")
}

/// Returns the response to a read-only client whose session is unknown to the server.
fn reconnect_unknown_session(
    address: SocketAddr,
    last_zxid_seen: Zxid,
) -> Result<Option<ConnectResponse>> {
    let session = SessionId(0x0200_0000_0000_0001);
    let password = session_password(session);
    Connection::open(address)?.handshake(&ConnectRequest {
        last_zxid_seen,
        read_only: Some(true),
        ..connect_request(session, &password)
    })
}

fn wait_for_four_letter_reply(server: &Server, word: &str, answer: &str) -> Result<()> {
    let what = format!("{word} returns {answer}");
    wait_until(&what, TIMEOUT, || Ok(server.four_letter(word)? == answer))
        .with_context(|| server.log_tail())
}

/// The new leader continues with its in-memory tree, however large, without writing a snapshot
/// first.
#[test]
fn an_election_takes_no_snapshot() -> Result<()> {
    let mut ensemble = Ensemble::of(&ours(3)).start()?;
    Session::open(ensemble.addr(1), 30_000)?.create("/n", b"", CreateMode::Persistent)?;
    let old = ensemble.leader()?;
    let others = [ensemble.next(old), ensemble.previous(old)];
    let folders = others.map(|other| ensemble[other].files());
    let snapshots =
        || folders.iter().map(|files| names(files, "snapshot.")).collect::<Result<Vec<_>>>();
    let before = snapshots()?;
    ensemble[old].kill9()?;
    let new = ensemble.leader()?;
    Session::open(ensemble.addr(new), 30_000)?.set_data("/n", b"more")?;
    ensure!(snapshots()? == before, "the snapshots changed from {before:?} to {:?}", snapshots()?);
    Ok(())
}

/// Returns the file names that start with `prefix`, in zxid order.
fn names(files: &Path, prefix: &str) -> Result<Vec<String>> {
    let mut names = Vec::new();
    for entry in fs::read_dir(files)? {
        let name = entry?.file_name().to_string_lossy().into_owned();
        names.extend(name.starts_with(prefix).then_some(name));
    }
    names.sort_by_key(|name| (name.len(), name.clone()));
    Ok(names)
}
