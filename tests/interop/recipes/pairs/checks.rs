//! What it means for two participants to share a path, for each layout.

use std::thread;
use std::time::Duration;

use anyhow::{Result, anyhow, bail, ensure};
use harness::library::recipes::expect;
use harness::{retry, wait_until};
use rookeeper_client::{DeleteError, Stat};

use super::Check;
use super::participant::{Action, Bench, DEADLINE, Participant};
use super::table::Entry;

/// How long a participant that has to wait is observed. No event shows that it keeps waiting.
const OBSERVATION: Duration = Duration::from_millis(200);

pub fn for_layout(layout: &str) -> Result<Check> {
    Ok(match layout.trim_start_matches("kazoo's ") {
        "lock" | "read/write lock" | "semaphore" | "election" | "latch election" => take_turns,
        "queue" | "priority queue" | "delay queue" | "queue with ids" | "locking queue"
        | "simple queue" => pass_items,
        "barrier" => open_barrier,
        "double barrier" => meet,
        "counter" | "64-bit counter" | "32-bit counter" | "shared value" => count,
        "unique ids" => allocate,
        "group" | "services" => see_each_other,
        "recreated znode" => recreate,
        "renewed znode" => renew,
        _ => bail!("no scenario for the layout {layout:?}"),
    })
}

/// Checks that `action` blocks until `unblock` runs, and completes then. `has_arrived` returns once
/// the waiter has done all that can be seen of it.
fn expect_blocked(
    waiter: &mut dyn Participant,
    action: Action,
    has_arrived: impl FnOnce() -> Result<()>,
    unblock: impl FnOnce() -> Result<String>,
) -> Result<()> {
    thread::scope(|scope| {
        let waiting = scope.spawn(|| waiter.perform(action));
        let arrival = has_arrived();
        thread::sleep(OBSERVATION);
        let is_early = waiting.is_finished();

        let unblocked = unblock();
        waiting.join().map_err(|_| anyhow!("the waiter panicked"))??;
        ensure!(!is_early, "{action:?} did not wait for the other participant");
        arrival.and(unblocked.map(drop))
    })
}

fn wait_for_more_ephemerals(bench: &Bench, path: &str, before: usize) -> Result<()> {
    wait_until("the waiter has a znode", DEADLINE, || Ok(bench.count_ephemerals(path)? > before))
}

/// The second holds a lock only after the first, unless both are readers.
fn take_turns(bench: &Bench, path: &str, first: &Entry, second: &Entry) -> Result<()> {
    let (mut holder, mut waiter) = bench.pair(path, first, second);
    holder.perform(Action::Acquire)?;

    if first.is_reader() && second.is_reader() {
        waiter.perform(Action::Acquire)?;
        holder.perform(Action::Release)?;
    } else {
        let before = bench.count_ephemerals(path)?;
        let has_arrived = || wait_for_more_ephemerals(bench, path, before);
        let release = || holder.perform(Action::Release);
        expect_blocked(&mut *waiter, Action::Acquire, has_arrived, release)?;
    }
    waiter.perform(Action::Release).map(drop)
}

/// The second takes the items of both in the queue's order, but not one that the first works on.
fn pass_items(bench: &Bench, path: &str, first: &Entry, second: &Entry) -> Result<()> {
    let (mut one, mut other) = bench.pair(path, first, second);
    let layout = first.layout.as_str();
    let has_priorities = layout == "priority queue" || layout.starts_with("kazoo's");
    let has_claims = !["simple queue", "kazoo's queue"].contains(&layout);

    let mut expected = ["early", "late"];
    if has_claims {
        one.perform(Action::Put(1, "claimed"))?;
        one.perform(Action::Acquire)?;
    }
    one.perform(Action::Put(20, "early"))?;
    other.perform(Action::Put(3, "late"))?;
    if has_priorities {
        expected.reverse();
    }

    expect("items", &other.perform(Action::Take(2))?, &expected.join(" "))?;
    if has_claims {
        one.perform(Action::Release)?;
    }
    Ok(())
}

/// The second waits at the first's barrier, and can remove one too.
fn open_barrier(bench: &Bench, path: &str, first: &Entry, second: &Entry) -> Result<()> {
    let (mut one, mut other) = bench.pair(path, first, second);
    one.perform(Action::SetBarrier)?;
    let remove = || one.perform(Action::RemoveBarrier);
    expect_blocked(&mut *other, Action::AwaitBarrier, || Ok(()), remove)?;

    one.perform(Action::SetBarrier)?;
    other.perform(Action::RemoveBarrier)?;
    one.perform(Action::AwaitBarrier).map(drop)
}

/// The first can neither enter nor leave before the second.
fn meet(bench: &Bench, path: &str, first: &Entry, second: &Entry) -> Result<()> {
    let (mut one, mut other) = bench.pair(path, first, second);
    let has_arrived = || wait_for_more_ephemerals(bench, path, 0);
    expect_blocked(&mut *one, Action::Acquire, has_arrived, || other.perform(Action::Acquire))?;
    expect_blocked(&mut *one, Action::Release, || Ok(()), || other.perform(Action::Release))
}

/// Returns the numbers that the first, the second and the first again get.
fn increment_in_turn(bench: &Bench, path: &str, first: &Entry, second: &Entry) -> Result<[u64; 3]> {
    let (mut one, mut other) = bench.pair(path, first, second);
    Ok([
        one.perform(Action::Increment)?.parse()?,
        other.perform(Action::Increment)?.parse()?,
        one.perform(Action::Increment)?.parse()?,
    ])
}

fn count(bench: &Bench, path: &str, first: &Entry, second: &Entry) -> Result<()> {
    expect("values", &increment_in_turn(bench, path, first, second)?, &[1, 2, 3])
}

/// Each id comes from a new batch, so it is greater than all earlier ones.
fn allocate(bench: &Bench, path: &str, first: &Entry, second: &Entry) -> Result<()> {
    let ids = increment_in_turn(bench, path, first, second)?;
    ensure!(ids.is_sorted_by(|earlier, later| earlier < later), "ids: {ids:?}");
    Ok(())
}

/// Each lists both, and the second sees the first leave.
fn see_each_other(bench: &Bench, path: &str, first: &Entry, second: &Entry) -> Result<()> {
    let wait_for_list = |participant: &mut dyn Participant, names: &str| {
        retry("the list is right", DEADLINE, || {
            expect("names", &participant.perform(Action::List)?, &names)
        })
    };

    let (mut one, mut other) = bench.pair(path, first, second);
    one.perform(Action::Acquire)?;
    other.perform(Action::Acquire)?;
    wait_for_list(&mut *one, "first second")?;
    wait_for_list(&mut *other, "first second")?;

    one.perform(Action::Release)?;
    wait_for_list(&mut *other, "second")?;
    other.perform(Action::Release).map(drop)
}

fn stat(bench: &Bench, path: &str) -> Result<Option<Stat>> {
    bench.block_on(async { Ok(bench.sessions.client().exists(path).await?) })
}

/// The second keeps recreating the znode after the first has stopped.
fn recreate(bench: &Bench, path: &str, first: &Entry, second: &Entry) -> Result<()> {
    let (mut one, mut other) = bench.pair(path, first, second);
    one.perform(Action::Acquire)?;
    other.perform(Action::Acquire)?;
    one.perform(Action::Release)?;

    let client = bench.sessions.client();
    bench.block_on(async {
        match client.delete(path).await {
            // The first has deleted it on its way out.
            Err(DeleteError::NoNode) => Ok(()),
            deleted => Ok(deleted?),
        }
    })?;
    wait_until("the znode is back", DEADLINE, || Ok(stat(bench, path)?.is_some()))?;
    other.perform(Action::Release).map(drop)
}

/// The znode outlasts its TTL while only the second renews it, and expires after that.
fn renew(bench: &Bench, path: &str, first: &Entry, second: &Entry) -> Result<()> {
    let (mut one, mut other) = bench.pair(path, first, second);
    one.perform(Action::Acquire)?;
    other.perform(Action::Acquire)?;
    one.perform(Action::Release)?;

    // A renewal comes every half TTL.
    let renewals = || anyhow::Ok(stat(bench, &format!("{path}/touch"))?.map_or(0, |it| it.version));
    let last = renewals()? + 3;
    wait_until("the second renews the znode", DEADLINE, || Ok(renewals()? >= last))?;

    other.perform(Action::Release)?;
    wait_until("the znode expires", DEADLINE, || Ok(stat(bench, path)?.is_none()))
}
