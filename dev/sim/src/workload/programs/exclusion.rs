//! Programs for mutual exclusion: locks, semaphores, leader election and shards.

use rookeeper_client::Runtime;
use rookeeper_recipes::{
    LeaderLatch, LeaderSelector, LockGuard, Mutex, ReadWriteLock, Role, Semaphore, Shards,
};

use super::{AccessMode, Participant, Tree};
use crate::checkers::Violation;

/// The parent of all locked resources.
const ROOT: &str = "/held";

/// Works while holding the lock, and then drops or explicitly releases it.
async fn hold_and_release(
    participant: &Participant,
    guard: LockGuard,
    resource: &str,
    mode: AccessMode,
) {
    let holder = participant.enter(resource, mode, guard.fencing_token());
    let work = async {
        let _holder = holder;
        participant.sleep_random(300).await;
    };
    if guard.run(work).await.is_ok() {
        participant.record_progress();
    }
    if participant.one_in(4) {
        drop(guard);
    } else {
        // If the release fails, the recipe retries it in the background.
        let _ = guard.release().await;
    }
}

pub(super) async fn lock(participant: Participant) {
    let lock = Mutex::new(&participant.sessions, &format!("{ROOT}/lock"));
    while participant.has_time_left() {
        let guard = match participant.one_in(5) {
            true => lock.try_acquire().await,
            false => lock.acquire().await.map(Some),
        };
        if let Ok(Some(guard)) = guard {
            hold_and_release(&participant, guard, "lock", AccessMode::Alone).await;
        }
        participant.sleep_random(200).await;
    }
}

pub(super) async fn read_write(participant: Participant) {
    let lock = ReadWriteLock::new(&participant.sessions, &format!("{ROOT}/lock"));
    while participant.has_time_left() {
        if participant.one_in(2) {
            if let Ok(guard) = lock.read().await {
                hold_and_release(&participant, guard, "lock", AccessMode::Reading).await;
            }
        } else if let Ok(write_guard) = lock.write().await {
            let holder = participant.enter("lock", AccessMode::Alone, write_guard.fencing_token());
            let work = async {
                let _holder = holder;
                participant.sleep_random(200).await;
            };
            if write_guard.run(work).await.is_ok() {
                participant.record_progress();
                if let Ok(guard) = write_guard.downgrade().await {
                    hold_and_release(&participant, guard, "lock", AccessMode::Reading).await;
                }
            }
        }
        participant.sleep_random(200).await;
    }
}

pub(super) async fn semaphore(participant: Participant) {
    let leases = Semaphore::new(&participant.sessions, &format!("{ROOT}/leases"), 2);
    while participant.has_time_left() {
        if let Ok(guard) = leases.acquire().await {
            hold_and_release(&participant, guard, "leases", AccessMode::OneOf(2)).await;
        }
        participant.sleep_random(200).await;
    }
}

pub(super) async fn election(participant: Participant) {
    let path = format!("{ROOT}/office");
    let id = participant.number.to_string();
    // Test both recipes, on separate paths because they do not exclude each other.
    if participant.number.is_multiple_of(2) {
        let selector = LeaderSelector::new(&participant.sessions, &format!("{path}/a"), &id);
        while participant.has_time_left() {
            let term = selector.lead(|leadership| {
                let participant = participant.clone();
                async move {
                    let _holder =
                        participant.enter("a", AccessMode::Alone, leadership.fencing_token());
                    participant.sleep_random(300).await;
                }
            });
            if term.await.is_ok() {
                participant.record_progress();
            }
            participant.sleep_random(200).await;
        }
        return;
    }
    while participant.has_time_left() {
        let mut latch = LeaderLatch::new(&participant.sessions, &format!("{path}/b"), &id);
        if latch.leading().await.is_err() {
            return;
        }
        if let Role::Leading(fence) = latch.role() {
            let holder = participant.enter("b", AccessMode::Alone, fence);
            tokio::select! {
                biased;
                _ = latch.changed() => {}
                () = participant.sleep_random(300) => participant.record_progress(),
            }
            drop(holder);
        }
        drop(latch);
        participant.sleep_random(200).await;
    }
}

pub(super) async fn shards(participant: Participant) {
    let id = participant.number.to_string();
    let path = format!("{ROOT}/shards");
    while participant.has_time_left() {
        let mut mine = Shards::join(
            &participant.sessions,
            &path,
            &id,
            &["a", "b", "c", "d", "e", "f", "g", "h"],
        );
        // Workers leave and rejoin at random.
        let leave_at = participant.runtime.now()
            + std::time::Duration::from_millis(participant.runtime.random() % 8000);
        while participant.has_time_left() && participant.runtime.now() < leave_at {
            let next = tokio::select! {
                biased;
                next = mine.next() => next,
                () = participant.sleep_random(500) => continue,
            };
            let Some(shard) = next else { return };
            let name = shard.name().to_owned();
            let holder = participant.enter(&name, AccessMode::Alone, shard.held().fencing_token());
            let worker = participant.clone();
            let work = async move {
                let _holder = holder;
                worker.sleep_random(300).await;
            };
            if shard.run(work).await.is_ok() {
                participant.record_progress();
            }
        }
    }
}

/// Checks that no holder or waiter node remains at the end.
pub(super) fn check(tree: &Tree) -> Result<(), Violation> {
    let left =
        tree.iter().find(|(path, (_, stat))| path.starts_with(ROOT) && stat.ephemeral_owner != 0);
    match left {
        Some((path, _)) => Err(Violation::new("orphan", format!("{path} was not deleted"))),
        None => Ok(()),
    }
}
