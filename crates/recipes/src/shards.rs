use std::collections::BTreeSet;
use std::future::Future;
use std::time::Duration;

use tokio::sync::{mpsc, oneshot, watch};

use crate::cache::Cache;
use crate::error::Error;
use crate::lock::{LockGuard, Mutex};
use crate::node::PersistentNode;
use crate::sessions::{Sessions, join, name_of};
use crate::task::Task;

/// After a lock that could not be had.
const RETRY_DELAY: Duration = Duration::from_secs(1);

/// Parts of some work, shared among the workers that are there. It does what kazoo's `SetPartitioner` does, with a tree of its own.
///
/// ```
#[doc = include_str!("../examples/recipes/shards.rs")]
/// ```
///
/// # What it guarantees
/// Nobody else has a shard as long as a worker holds it ([`Held`]); each has its share, give or take one, once those who have too many have let go. Whoever has a shard is asked for it
/// when workers come: [`Shard::wanted_back`].
///
/// # When a shard is lost
/// [`Shard::run`] has stopped the work, and says [`Error::Lost`]. If it is still this worker's, it comes again.
#[derive(Debug)]
pub struct Shards {
    receiver: mpsc::Receiver<Shard>,
    _node: PersistentNode,
    _tasks: Vec<Task>,
}

impl Shards {
    /// Joins those who share the work at this path. Nobody else may have this name, and all must name the same shards.
    #[must_use]
    pub fn join(sessions: &Sessions, path: &str, worker: &str, shards: &[&str]) -> Shards {
        let workers = join(path, "workers");
        let node = PersistentNode::new(sessions, &join(&workers, worker), b"");
        let (share, assigned) = watch::channel(BTreeSet::new());
        let (sender, receiver) = mpsc::channel(shards.len().max(1));
        let names: BTreeSet<String> = shards.iter().map(|name| (*name).to_owned()).collect();
        let follow =
            follow(Cache::children(sessions, &workers), worker.to_owned(), names.clone(), share);
        let mut tasks = vec![Task::spawn(sessions, follow)];
        for name in names {
            let lock = Mutex::new(sessions, &join(&join(path, "locks"), &name));
            let shard_task =
                ShardTask { name, lock, assigned: assigned.clone(), sender: sender.clone() };
            tasks.push(Task::spawn(sessions, shard_task.run()));
        }
        Shards { receiver, _node: node, _tasks: tasks }
    }

    /// The next shard that this worker gets. None once the client is closed.
    pub async fn next(&mut self) -> Option<Shard> {
        self.receiver.recv().await
    }
}

/// Finds out which shards are this worker's: every n-th from its own place among n on.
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

/// Gets one shard whenever it is this worker's.
struct ShardTask {
    name: String,
    lock: Mutex,
    assigned: watch::Receiver<BTreeSet<String>>,
    sender: mpsc::Sender<Shard>,
}

impl ShardTask {
    async fn run(mut self) {
        let mut unassigned = self.assigned.clone();
        while self.assigned.wait_for(|mine| mine.contains(&self.name)).await.is_ok() {
            let held = tokio::select! {
                biased;
                changed = unassigned.wait_for(|mine| !mine.contains(&self.name)) => match changed {
                    Ok(_) => continue,
                    // Nobody says any more what is whose.
                    Err(_) => return,
                },
                held = self.lock.acquire() => held,
            };
            let held = match held {
                Ok(held) => held,
                Err(error) if error.is_final() => return,
                Err(_) => {
                    self.lock.sleep(RETRY_DELAY).await;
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
            // Until it was given back, whatever the reason.
            let _ = released.await;
        }
    }
}

/// A part of the work that this worker has. Dropped, it is given back.
#[derive(Debug)]
#[must_use = "what is dropped is given back"]
pub struct Shard {
    name: String,
    held: LockGuard,
    assigned: watch::Receiver<BTreeSet<String>>,
    /// Tells the seeker that it is gone.
    _back: oneshot::Sender<()>,
}

impl Shard {
    /// Which part it is.
    #[must_use]
    pub fn name(&self) -> &str {
        &self.name
    }

    /// What holds it: with a number for those who have to tell earlier holders from later ones.
    pub fn held(&self) -> &LockGuard {
        &self.held
    }

    /// Waits until it should go to another worker, since some have come.
    pub async fn release_requested(&self) {
        let _ = self.assigned.clone().wait_for(|mine| !mine.contains(&self.name)).await;
    }

    /// Works on it until that is done, the shard is wanted back, or it is lost; then gives it back. What the work has returned, if it came to its end.
    ///
    /// # Errors
    /// [`Error::Lost`] if another may have had it meanwhile.
    pub async fn run<T>(self, work: impl Future<Output = T>) -> Result<Option<T>, Error> {
        let done = tokio::select! {
            biased;
            () = self.release_requested() => None,
            done = self.held.run(work) => Some(done?),
        };
        self.held.release().await?;
        Ok(done)
    }
}
