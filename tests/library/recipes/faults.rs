//! Recipes under broken connections, expired sessions and killed leaders.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use harness::connection_cutter::{ConnectionCutter, Cut};
use harness::ensemble::Ensemble;
use harness::library::recipes::{block_on, expect, start, within};
use harness::{Server, Settings, ours, workspace};
use rookeeper_client::{Client, Retry};
use rookeeper_recipes::{
    Error, Mutex as Lock, PersistentNode, Queue, ReadWriteLock, Semaphore, Sessions,
};
use tokio::sync::watch;
use tokio::task::JoinSet;
use wire::OpCode;

const WORKERS: usize = 4;
/// Lock acquisitions per worker.
const ROUNDS: usize = 150;
const ITEMS: usize = 200;
const FAULTS: usize = 24;

const LOCK: &str = "/lock";
const QUEUE: &str = "/queue";

/// An external resource. It remembers the highest fencing token and rejects lower ones.
#[derive(Debug, Default)]
struct FencedCounter {
    fence: i64,
    count: usize,
}

impl FencedCounter {
    fn check_token(&mut self, fence: i64) -> bool {
        self.fence = self.fence.max(fence);
        self.fence == fence
    }
}

/// The results of all workers.
#[derive(Debug)]
struct SharedState {
    counter: Mutex<FencedCounter>,
    counted: watch::Sender<usize>,
    taken: Mutex<BTreeSet<Vec<u8>>>,
    /// Items whose removal was confirmed to a worker.
    done: Mutex<BTreeSet<Vec<u8>>>,
    is_empty: watch::Sender<bool>,
}

fn locked<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

#[test]
fn locks_exclude_and_queues_lose_nothing_under_faults() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let settings = |folder: &std::path::Path| {
        Settings::new(folder).line("tickTime=500").line("minSessionTimeout=1000")
    };
    let mut ensemble = Ensemble::of(&ours(3)).folder(&folder).settings(settings).start()?;
    let servers = ensemble.connect_string();
    block_on(async {
        let sessions = Sessions::open(Client::connect(&servers)).await?;
        let queue = Queue::new(&sessions, QUEUE);
        let items: BTreeSet<Vec<u8>> = (0..ITEMS).map(|n| n.to_string().into_bytes()).collect();
        for item in &items {
            queue.put(item).await?;
        }
        let shared = Arc::new(SharedState {
            counter: Mutex::default(),
            counted: watch::Sender::new(0),
            taken: Mutex::default(),
            done: Mutex::default(),
            is_empty: watch::Sender::new(false),
        });
        let (mut cutters, mut workers) = (Vec::new(), JoinSet::new());
        for number in 0..WORKERS {
            let cutter = ConnectionCutter::default();
            let client = Client::connect(&servers).session_timeout(Duration::from_secs(1));
            let client = client.runtime(Arc::new(cutter.clone()));
            let worker = Sessions::open(client).await?;
            cutters.push(cutter);
            workers.spawn(count(worker.clone(), shared.clone()));
            workers.spawn(drain_queue(worker, shared.clone(), number));
        }
        let mut faults =
            FaultInjector { ensemble: &mut ensemble, cutters, random_state: workspace::seed()? };
        for number in 0..FAULTS {
            let progress = number * WORKERS * ROUNDS / FAULTS;
            let mut counted = shared.counted.subscribe();
            within("progress", counted.wait_for(|count| *count >= progress)).await??;
            faults.inject(number, &sessions).await.with_context(|| format!("fault {number}"))?;
        }
        within("an empty queue", wait_until_empty(&sessions, QUEUE)).await??;
        shared.is_empty.send_replace(true);
        while let Some(worker) = within("a worker's exit", workers.join_next()).await? {
            worker??;
        }

        expect("count", &locked(&shared.counter).count, &*shared.counted.borrow())?;
        ensure!(*locked(&shared.taken) == items, "some items were never taken");
        for folder in [LOCK.to_owned(), format!("{QUEUE}-claims")] {
            within(&format!("an empty {folder}"), wait_until_empty(&sessions, &folder)).await??;
        }
        Ok(())
    })
}

/// Repeatedly acquires the lock and increments the counter while holding it.
async fn count(sessions: Sessions, shared: Arc<SharedState>) -> Result<()> {
    let lock = Lock::new(&sessions, LOCK);
    let mut rounds = 0;
    while rounds < ROUNDS {
        // The ensemble may be unavailable for a long time.
        let Ok(held) = lock.acquire().await else { continue };
        let fence = held.fencing_token().0;
        let counted = held.run(async {
            let seen = {
                let mut counter = locked(&shared.counter);
                counter.check_token(fence).then_some(counter.count)?
            };
            // A round trip gives other workers a chance to interleave if exclusion is broken.
            let _ = sessions.client().exists(LOCK).await;
            let mut counter = locked(&shared.counter);
            counter.check_token(fence).then(|| counter.count = seen + 1)
        });
        match counted.await {
            Ok(Some(())) => {
                rounds += 1;
                shared.counted.send_modify(|count| *count += 1);
            }
            Ok(None) => within("the loss of the lock", held.lost()).await?,
            Err(error) => ensure!(matches!(error, Error::Lost { .. }), "{error}"),
        }
        // If the outcome of the release is unknown, the lock is released eventually.
        let _ = held.release().await;
    }
    Ok(())
}

/// Takes items until the queue is empty.
async fn drain_queue(sessions: Sessions, shared: Arc<SharedState>, number: usize) -> Result<()> {
    let _alive = PersistentNode::new(&sessions, &format!("/alive/{number}"), b"");
    let queue = Queue::new(&sessions, QUEUE);
    let mut is_empty = shared.is_empty.subscribe();
    loop {
        let taken = tokio::select! {
            biased;
            _ = is_empty.wait_for(|is_empty| *is_empty) => return Ok(()),
            taken = queue.take() => taken,
        };
        let Ok(taken) = taken else { continue };
        let item = taken.items()[0].clone();
        locked(&shared.taken).insert(item.clone());
        // If the claim was lost or the outcome is unknown, the final check of the queue decides.
        if taken.done().await.is_ok() {
            let is_first = locked(&shared.done).insert(item.clone());
            ensure!(is_first, "two workers removed {item:?}");
        }
    }
}

async fn wait_until_empty(sessions: &Sessions, folder: &str) -> Result<()> {
    loop {
        let client = sessions.client();
        match Retry::exponential().run(&client, || client.children_and_watch(folder)).await {
            Err(rookeeper_client::ReadError::NoNode) => return Ok(()),
            children => {
                let (children, mut change) = children?;
                if children.names.is_empty() {
                    return Ok(());
                }
                change.next().await;
            }
        }
    }
}

struct FaultInjector<'e> {
    ensemble: &'e mut Ensemble,
    cutters: Vec<ConnectionCutter>,
    random_state: u64,
}

impl FaultInjector<'_> {
    fn below(&mut self, count: usize) -> usize {
        // A linear congruential generator with Knuth's multiplier; only the upper bits are used.
        self.random_state =
            self.random_state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
        usize::try_from(self.random_state >> 33).unwrap_or(0) % count
    }

    /// Injects one fault. Six of eight break a connection within a request or reply.
    async fn inject(&mut self, number: usize, sessions: &Sessions) -> Result<()> {
        let victim = self.below(WORKERS);
        match number % 8 {
            6 => self.end_session(victim, sessions).await,
            7 => {
                let leader = self.ensemble.leader()?;
                self.ensemble[leader].respawn()
            }
            _ => {
                let bytes = self.below(200);
                let cut = [Cut::Written(bytes), Cut::Read(bytes)][number % 2];
                self.cutters[victim].cut(cut);
                Ok(())
            }
        }
    }

    /// Blocks a worker's connections until its session expires.
    async fn end_session(&mut self, victim: usize, sessions: &Sessions) -> Result<()> {
        let (client, path) = (sessions.client(), format!("/alive/{victim}"));
        self.cutters[victim].set_blocked(true);
        let gone = async {
            loop {
                // This client's server may be in an election.
                let looked = Retry::exponential().run(&client, || client.exists_and_watch(&path));
                let (stat, mut change) = looked.await?;
                if stat.is_none() {
                    return Ok::<(), anyhow::Error>(());
                }
                change.next().await;
            }
        };
        let gone = within("session expiry", gone).await;
        self.cutters[victim].set_blocked(false);
        gone?
    }
}

/// Returns sessions of which the first is closed when it sends its first delete.
async fn sessions_expiring_on_delete(server: &Server) -> Result<Sessions> {
    let cutter = ConnectionCutter::default();
    let client = Client::connect(&server.addr().to_string()).runtime(Arc::new(cutter.clone()));
    let sessions = Sessions::open(client).await?;
    cutter.kill_session_on((server.addr(), OpCode::Delete));
    Ok(sessions)
}

#[test]
fn semaphore_returns_no_lease_of_an_expired_session() -> Result<()> {
    let server = start()?;
    block_on(async {
        let semaphore = Semaphore::new(&sessions_expiring_on_delete(&server).await?, "/leases", 1);
        let _lease = within("a lease", semaphore.acquire()).await??;
        let others = harness::library::recipes::sessions(&server).await?;
        expect("leases in use", &Semaphore::new(&others, "/leases", 1).leases_in_use().await?, &1)
    })
}

#[test]
fn downgrade_fails_if_the_session_expires() -> Result<()> {
    let server = start()?;
    block_on(async {
        let writing =
            ReadWriteLock::new(&sessions_expiring_on_delete(&server).await?, LOCK).write().await?;
        let reading = within("the answer", writing.downgrade()).await?;
        ensure!(matches!(reading, Err(Error::Lost { .. })), "{reading:?}");
        Ok(())
    })
}
