//! Lock safety under fast failover (C-125). A client gives up a silent connection after two thirds
//! of its session timeout, so its last answer must precede the session's expiry by that much.

use std::fs;
use std::path::Path;
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use harness::client::Session;
use harness::ensemble::{Ensemble, Id, TIMEOUT};
use harness::quorum_proxy::QuorumProxy;
use harness::slow_disk::{STALL_FILE, with_fsync_delay};
use harness::{ours, ports, wait_until};
use wire::{CreateMode, ErrorCode};

use crate::ensemble::failover::held_connections::settings;

const SESSION_TIMEOUT_MS: u16 = 3000;

#[test]
fn a_follower_that_is_cut_off_stops_answering_before_its_locks_move() -> Result<()> {
    let ensemble = Ensemble::of(&ours(3)).settings(settings).proxied().start()?;
    let members = ensemble.leader_first()?;
    check_locks(&ensemble, &members[1..2], &members[..1])
}

#[test]
fn fast_failover_is_off_while_a_voter_has_other_timeouts() -> Result<()> {
    let mut ensemble = Ensemble::of(&ours(3)).settings(settings).start()?;
    let [leader, other, _] = ensemble.leader_first()?[..] else { unreachable!() };
    let has_failover = |ensemble: &mut Ensemble| -> Result<bool> {
        ensemble.wait_for_write(other)?;
        let log = ensemble[other].log();
        let line = log.lines().rfind(|line| line.contains("state changed to FOLLOWING"));
        Ok(line.context("it has not followed")?.contains("failover_timeout_ms"))
    };

    let original = ensemble[other].settings().clone();
    for line in ["tickTime=1999", "syncLimit=77", "maxSessionTimeout=777777"] {
        ensemble[other].respawn_with(|_| original.clone().line(line))?;
        ensure!(!has_failover(&mut ensemble)?, "it is on with {line}");
    }
    wait_until("the leader names the cause", TIMEOUT, || {
        Ok(ensemble[leader].run(["status"]).stdout.contains("[timeouts-differ]"))
    })?;

    ensemble[other].respawn_with(|_| original)?;
    ensure!(has_failover(&mut ensemble)?);
    Ok(())
}

/// A lease counts from when its renewal was sent, so a late acknowledgment grants nothing.
#[test]
fn a_follower_that_lags_stops_answering_before_its_locks_move() -> Result<()> {
    let ensemble = Ensemble::of(&ours(3)).settings(settings).proxied().start()?;
    let members = ensemble.leader_first()?;
    let (leader, follower) = (members[0], members[1]);
    check_locks_under(&ensemble, &[follower], leader, |proxy| {
        proxy.hold(&[(leader, follower)]);
        thread::sleep(Duration::from_millis(SESSION_TIMEOUT_MS.into()) / 2);
        proxy.hold(&[(follower, leader)]);
    })
}

#[test]
fn learners_on_slow_links_keep_their_clients() -> Result<()> {
    let ensemble = Ensemble::of(&ours(4)).settings(settings).observers(1).proxied().start()?;
    let (leader, proxy) = (ensemble.leader()?, ensemble.proxy.as_ref().context("no proxy")?);
    let mut locks = Vec::new();
    for learner in [leader % 3 + 1, 4] {
        proxy.limit_bandwidth((leader, learner), 1_000_000);
        let mut holder = Session::open(ensemble.addr(learner), 8000)?;
        locks.push((holder.create(&format!("/{learner}"), b"", CreateMode::Ephemeral)?, holder));
    }
    let mut job = Session::open(ensemble.addr(leader), 30_000)?;
    // The lag is longer than a session.
    (0..20).try_for_each(|_| job.set_data("/", &vec![7; 500_000]).map(drop))?;
    job.create("/done", b"", CreateMode::Persistent)?;
    wait_until("the learners have caught up", TIMEOUT, || {
        let done = locks.iter_mut().map(|(_, holder)| holder.exists("/done", false));
        Ok(done.collect::<Result<Vec<_>>>()?.iter().all(Option::is_some))
    })
    .with_context(|| ensemble.logs())?;
    ensure!(ensemble.logs().contains("replication lag exceeds"), "{}", ensemble.logs());
    locks.iter_mut().try_for_each(|(path, holder)| holder.set_data(path, b"").map(drop))
}

/// The observer still hears its master, which is cut off from the other voters.
#[test]
fn an_observer_stops_answering_before_its_locks_move() -> Result<()> {
    let port = ports::free(1);
    // The lowest id does not win the first election.
    let settings = |folder: &Path| match folder.ends_with("1") || folder.ends_with("4") {
        true => settings(folder).line(format!("observerMasterPort={port}")),
        false => settings(folder),
    };
    let ensemble = Ensemble::of(&ours(4)).settings(settings).observers(1).proxied().start()?;
    ensure!(ensemble[1].metric("zk_synced_observers")? == 1, "server 1 is no master");
    check_locks(&ensemble, &[4, 1], &[2, 3])
}

#[test]
fn a_leader_with_a_minority_stops_answering_before_its_locks_move() -> Result<()> {
    // After a silent leader, the timeouts of unclaimed sessions begin only at `syncLimit`.
    let settings = |folder: &Path| settings(folder).line("syncLimit=40");
    let ensemble = Ensemble::of(&ours(5)).settings(settings).proxied().start()?;
    let members = ensemble.leader_first()?;
    check_locks(&ensemble, &members[..2], &members[2..])
}

/// Under backpressure, the follower reads no renewals. Its clients must leave while their sessions
/// are alive.
#[test]
fn a_follower_whose_disk_stalls_lets_its_clients_move_in_time() -> Result<()> {
    // With this limit, the follower stops reading at 1 MiB of unwritten proposals.
    let settings =
        |folder: &Path| with_fsync_delay(settings(folder).line("rookeeper.memoryLimit=64m"), 0);
    let ensemble = Ensemble::of(&ours(3)).settings(settings).start()?;
    let members = ensemble.leader_first()?;
    let Lock { path, mut holder, mut contender } =
        Lock::acquire(&ensemble, members[1], members[0])?;
    fs::write(ensemble[members[1]].settings().folder.join(STALL_FILE), "")?;
    let mut moved = thread::scope(|scope| {
        let mover = scope.spawn(|| {
            read_until_disconnected(&mut holder, &path)?;
            holder.reconnect(ensemble.addr(members[0]))
        });
        (0..30).try_for_each(|_| contender.set_data("/", &vec![7; 100_000]).map(drop))?;
        mover.join().expect("the client does not panic")
    })
    .with_context(|| ensemble.logs())?;
    ensure!(moved.exists(&path, false)?.is_some_and(|it| it.ephemeral_owner == holder.id.0));
    Ok(())
}

/// A client at each member of `cut_off` holds a lock, and keeps reading it. Those members lose
/// their links to `others`, where another client takes the locks.
fn check_locks(ensemble: &Ensemble, cut_off: &[Id], others: &[Id]) -> Result<()> {
    let pairs = cut_off.iter().flat_map(|a| others.iter().flat_map(|b| [(*a, *b), (*b, *a)]));
    let links: Vec<_> = pairs.collect();
    check_locks_under(ensemble, cut_off, others[0], |proxy| proxy.hold(&links))
}

fn check_locks_under(
    ensemble: &Ensemble,
    holders_at: &[Id],
    contender_at: Id,
    fault: impl FnOnce(&QuorumProxy),
) -> Result<()> {
    let proxy = ensemble.proxy.as_ref().context("no proxy")?;
    let locks = holders_at.iter().map(|member| Lock::acquire(ensemble, *member, contender_at));
    let mut locks = locks.collect::<Result<Vec<_>>>()?;
    thread::scope(|scope| {
        let (mut readers, mut takers) = (Vec::new(), Vec::new());
        for Lock { path, holder, contender } in &mut locks {
            let path = path.as_str();
            readers.push(scope.spawn(move || read_until_disconnected(holder, path)));
            takers.push(scope.spawn(move || take(contender, path)));
        }
        fault(proxy);
        let taken: Vec<_> =
            takers.into_iter().map(|it| it.join().expect("the client does not panic")).collect();
        // A holder that is still connected is disconnected when its member learns of the expiry.
        proxy.hold(&[]);
        let timeout = Duration::from_millis(SESSION_TIMEOUT_MS.into());
        for (reader, taken) in readers.into_iter().zip(taken) {
            let (sent, read) = reader.join().expect("the client does not panic")?;
            let taken = taken?;
            let gaps = [sent, read].map(|it| taken.saturating_duration_since(it));
            // The second limit finds a withheld answer that is sent late. It allows for a delay of
            // the reading thread.
            let is_safe = gaps[0] >= timeout * 2 / 3 && gaps[1] >= timeout / 2;
            ensure!(is_safe, "the lock moved {gaps:?} after the last request and its answer");
        }
        Ok(())
    })
    .with_context(|| ensemble.logs())
}

struct Lock {
    path: String,
    holder: Session,
    contender: Session,
}

impl Lock {
    fn acquire(ensemble: &Ensemble, holder_at: Id, contender_at: Id) -> Result<Lock> {
        let contender = Session::open(ensemble.addr(contender_at), 30_000)?;
        let mut holder = Session::open(ensemble.addr(holder_at), SESSION_TIMEOUT_MS.into())?;
        let path = holder.create(&format!("/lock{holder_at}"), b"", CreateMode::Ephemeral)?;
        Ok(Lock { path, holder, contender })
    }
}

/// Returns when the last answered request was sent, and when its answer was read.
fn read_until_disconnected(holder: &mut Session, path: &str) -> Result<(Instant, Instant)> {
    let mut last = None;
    wait_until("the holder is disconnected", TIMEOUT, || {
        let sent = Instant::now();
        match holder.exists(path, false) {
            Ok(_) => last = Some((sent, Instant::now())),
            Err(error) if error.to_string() == "the server disconnected" => return Ok(true),
            Err(error) => return Err(error),
        }
        Ok(false)
    })?;
    last.context("the holder got no answer within its lease")
}

/// Returns when the contender had the lock.
fn take(contender: &mut Session, path: &str) -> Result<Instant> {
    wait_until("the lock is free", TIMEOUT, || {
        match contender.create(path, b"", CreateMode::Ephemeral) {
            Err(error) if error.downcast_ref() == Some(&ErrorCode::NodeExists) => Ok(false),
            created => created.map(|_| true),
        }
    })?;
    Ok(Instant::now())
}
