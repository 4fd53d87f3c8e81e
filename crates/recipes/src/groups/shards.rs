//! Distribution of a fixed set of shards among live workers.
//!
//! Each worker computes its share from the sorted list of workers. A lock per shard ensures
//! exclusion while their views differ.

use std::collections::BTreeSet;
use std::future::Future;
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use futures_util::future::select_all;
use futures_util::{Stream, StreamExt};
use tokio::sync::{mpsc, oneshot, watch};

use crate::cache::Cache;
use crate::error::Error;
use crate::internal::failures::Failures;
use crate::internal::task::Task;
use crate::locks::mutex::{LockGuard, Mutex};
use crate::nodes::persistent::PersistentNode;
use crate::sessions::{Sessions, join, name_of};

/// Delay after a failed attempt to lock a shard.
const RETRY_DELAY: Duration = Duration::from_secs(1);

/// Distributes a fixed set of shards among the live workers.
///
/// This serves the purpose of kazoo's `SetPartitioner`, but uses its own znode layout.
///
/// # Examples
/// ```
#[doc = include_str!("../../examples/recipes/shards.rs")]
/// ```
///
/// # Guarantees
/// Each shard has at most one holder ([`LockGuard`]). Shares differ by at most one, once workers
/// have released their excess. When workers join, [`Shard::release_requested`] asks holders to
/// hand shards over.
///
/// # Losing a shard
/// [`Shard::run`] stops the work and returns [`Error::Lost`]. If the shard is still assigned to
/// this worker, it is delivered again.
#[derive(Debug)]
#[must_use = "dropping the value leaves the workers"]
pub struct Shards {
    receiver: mpsc::Receiver<Shard>,
    node: PersistentNode,
    worker_failures: Failures,
    lock_failures: Failures,
    _tasks: Vec<Task>,
}

impl Shards {
    /// Joins the workers at `path`. `worker` must be unique, and all workers must pass the same
    /// `shards`.
    pub fn join(sessions: &Sessions, path: &str, worker: &str, shards: &[&str]) -> Shards {
        let workers = join(path, "workers");
        let node = PersistentNode::new(sessions, &join(&workers, worker), b"");
        let (share, assigned) = watch::channel(BTreeSet::new());
        let (sender, receiver) = mpsc::channel(shards.len().max(1));
        let names: BTreeSet<String> = shards.iter().map(|name| (*name).to_owned()).collect();

        let workers = Cache::children(sessions, &workers);
        let worker_failures = workers.failures.clone();
        let follow = follow(workers, worker.to_owned(), names.clone(), share);
        let mut tasks = vec![Task::spawn(sessions, follow)];

        let lock_failures = Failures::default();
        for name in names {
            let lock = Mutex::new(sessions, &join(&join(path, "locks"), &name));
            let shard_task = ShardTask {
                name,
                lock,
                assigned: assigned.clone(),
                sender: sender.clone(),
                failures: lock_failures.clone(),
            };
            tasks.push(Task::spawn(sessions, shard_task.run()));
        }
        Shards { receiver, node, worker_failures, lock_failures, _tasks: tasks }
    }

    /// Waits for the next shard that this worker acquires. Returns `None` once the client is
    /// closed.
    pub async fn next(&mut self) -> Option<Shard> {
        StreamExt::next(self).await
    }

    /// Waits for an error that retrying alone does not cure, such as a missing permission. The
    /// worker keeps trying unless the client is closed.
    pub fn failed(&self) -> impl Future<Output = Error> + Send + use<> {
        let all = [&self.node.failures, &self.worker_failures, &self.lock_failures];
        let waits = all.map(Failures::clone).map(|it| Box::pin(async move { it.wait().await }));
        async { select_all(waits).await.0 }
    }
}

impl Stream for Shards {
    type Item = Shard;

    fn poll_next(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Shard>> {
        loop {
            // The session may have been lost while the shard waited in the channel.
            match ready!(self.receiver.poll_recv(cx)) {
                Some(shard) if shard.held.node().owned.check_session().is_err() => {}
                shard => return Poll::Ready(shard),
            }
        }
    }
}

/// Publishes this worker's share: among n workers, every n-th shard, starting at its own index.
async fn follow(
    workers: Cache,
    me: String,
    shards: BTreeSet<String>,
    share: watch::Sender<BTreeSet<String>>,
) {
    let mut changes = workers.later_changes();
    loop {
        let entries = workers.entries();
        let below = entries.iter().filter(|entry| entry.path != workers.root());
        let names: Vec<&str> = below.map(|entry| name_of(&entry.path)).collect();

        let index = names.iter().position(|name| *name == me);
        let mine =
            index.map(|index| shards.iter().skip(index).step_by(names.len()).cloned().collect());
        let mine: BTreeSet<String> = mine.unwrap_or_default();

        share.send_if_modified(|share| {
            let has_changed = *share != mine;
            *share = mine;
            has_changed
        });

        if changes.next().await.is_none() {
            return;
        }
    }
}

/// Acquires one shard whenever it is assigned to this worker.
struct ShardTask {
    name: String,
    lock: Mutex,
    assigned: watch::Receiver<BTreeSet<String>>,
    sender: mpsc::Sender<Shard>,
    failures: Failures,
}

impl ShardTask {
    async fn run(mut self) {
        let mut unassigned = self.assigned.clone();
        while self.assigned.wait_for(|mine| mine.contains(&self.name)).await.is_ok() {
            let held = tokio::select! {
                biased;
                changed = unassigned.wait_for(|mine| !mine.contains(&self.name)) => match changed {
                    Ok(_) => continue,
                    // The assignment task has stopped.
                    Err(_) => return,
                },
                held = self.lock.acquire() => held,
            };

            let held = match held {
                Ok(held) => held,
                Err(error) => {
                    self.failures.report(&error);
                    if error.is_final() {
                        return;
                    }
                    self.lock.sleep(RETRY_DELAY).await;
                    self.failures.clear();
                    continue;
                }
            };

            let (back, released) = oneshot::channel();
            let shard = Shard {
                name: self.name.clone(),
                held,
                assigned: self.assigned.clone(),
                _back: back,
            };
            if self.sender.send(shard).await.is_err() {
                return;
            }

            // Wait until the `Shard` is dropped.
            let _ = released.await;
        }
    }
}

/// A shard that this worker holds. Dropping it releases the shard.
#[derive(Debug)]
#[must_use = "dropping the shard releases it immediately"]
pub struct Shard {
    name: String,
    held: LockGuard,
    assigned: watch::Receiver<BTreeSet<String>>,
    /// Notifies the shard's task when dropped.
    _back: oneshot::Sender<()>,
}

impl Shard {
    /// Returns the shard's name.
    #[must_use]
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Returns the guard of the shard's lock, which provides the fencing token.
    pub fn held(&self) -> &LockGuard {
        &self.held
    }

    /// Waits until the shard is no longer assigned to this worker, for example because others
    /// joined.
    pub async fn release_requested(&self) {
        let _ = self.assigned.clone().wait_for(|mine| !mine.contains(&self.name)).await;
    }

    /// Runs `work` until it finishes, a release is requested, or the shard is lost, and then
    /// releases the shard.
    ///
    /// Returns the output of `work`, or `None` if a release was requested first.
    ///
    /// # Errors
    /// Returns [`Error::Lost`] if another worker may have acquired the shard.
    pub async fn run<T>(self, work: impl Future<Output = T>) -> Result<Option<T>, Error> {
        let done = tokio::select! {
            biased;
            () = self.release_requested() => None,
            done = self.held.run(work) => Some(done?),
        };
        self.held.give_up().await?;
        Ok(done)
    }
}
