//! Recipes while connections break, sessions end and leaders die.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use compat::ensemble::Ensemble;
use compat::knife::{Cut, Knife};
use compat::workspace;
use compat::{Kind, Server, Settings};
use rookeeper_client::{Client, Retry};
use rookeeper_recipes::{
    Error, Mutex as Lock, PersistentNode, Queue, ReadWriteLock, Semaphore, Sessions,
};
use tokio::sync::watch;
use tokio::task::JoinSet;
use wire::OpCode;

use crate::{block_on, expect, start, within};

const WORKERS: usize = 4;
/// How often each of them has the lock.
const ROUNDS: usize = 150;
const ITEMS: usize = 200;
const FAULTS: usize = 24;

const LOCK: &str = "/lock";
const QUEUE: &str = "/queue";

/// Something outside of the tree. It remembers the greatest number that it was shown, and refuses whoever comes with a lesser one.
#[derive(Debug, Default)]
struct Ledger {
    fence: i64,
    count: usize,
}

impl Ledger {
    fn admits(&mut self, fence: i64) -> bool {
        self.fence = self.fence.max(fence);
        self.fence == fence
    }
}

/// What all workers have done.
#[derive(Debug)]
struct Books {
    ledger: Mutex<Ledger>,
    counted: watch::Sender<usize>,
    taken: Mutex<BTreeSet<Vec<u8>>>,
    /// Items that somebody has taken out, and knows it.
    done: Mutex<BTreeSet<Vec<u8>>>,
    is_empty: watch::Sender<bool>,
}

fn locked<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

#[test]
fn nothing_is_lost_and_nobody_is_let_in_twice() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let settings = |folder: &std::path::Path| {
        Settings::new(folder).line("tickTime=500").line("minSessionTimeout=1000")
    };
    let mut ensemble = Ensemble::start_with(&vec![Kind::under_test(); 3], folder.path(), settings)?;
    let servers: Vec<String> = (0..3).map(|n| ensemble.addr(n).to_string()).collect();
    let servers = servers.join(",");
    block_on(async {
        let sessions = Sessions::open(Client::connect(&servers)).await?;
        let queue = Queue::new(&sessions, QUEUE);
        let items: BTreeSet<Vec<u8>> = (0..ITEMS).map(|n| n.to_string().into_bytes()).collect();
        for item in &items {
            queue.put(item).await?;
        }
        let books = Arc::new(Books {
            ledger: Mutex::default(),
            counted: watch::Sender::new(0),
            taken: Mutex::default(),
            done: Mutex::default(),
            is_empty: watch::Sender::new(false),
        });
        let (mut knives, mut workers) = (Vec::new(), JoinSet::new());
        for number in 0..WORKERS {
            let knife = Knife::default();
            let client = Client::connect(&servers).session_timeout(Duration::from_secs(1));
            let client = client.runtime(Arc::new(knife.clone()));
            let worker = Sessions::open(client).await?;
            knives.push(knife);
            workers.spawn(count(worker.clone(), books.clone()));
            workers.spawn(empty(worker, books.clone(), number));
        }
        let mut faults = Faults { ensemble: &mut ensemble, knives, chance: workspace::seed()? };
        for number in 0..FAULTS {
            let progress = number * WORKERS * ROUNDS / FAULTS;
            let mut counted = books.counted.subscribe();
            within("progress", counted.wait_for(|count| *count >= progress)).await??;
            faults.bring(number, &sessions).await.with_context(|| format!("fault {number}"))?;
        }
        within("an empty queue", until_empty(&sessions, QUEUE)).await??;
        books.is_empty.send_replace(true);
        while let Some(worker) = within("the end of a worker", workers.join_next()).await? {
            worker??;
        }

        expect("count", &locked(&books.ledger).count, &*books.counted.borrow())?;
        ensure!(*locked(&books.taken) == items, "some items were never taken");
        for folder in [LOCK.to_owned(), format!("{QUEUE}-claims")] {
            within(&format!("nobody at {folder}"), until_empty(&sessions, &folder)).await??;
        }
        Ok(())
    })
}

/// Has the lock again and again, and counts while it does.
async fn count(sessions: Sessions, books: Arc<Books>) -> Result<()> {
    let lock = Lock::new(&sessions, LOCK);
    let mut rounds = 0;
    while rounds < ROUNDS {
        // There may be no server for long.
        let Ok(held) = lock.acquire().await else { continue };
        let fence = held.fence().0;
        let counted = held.run(async {
            let seen = {
                let mut ledger = locked(&books.ledger);
                ledger.admits(fence).then_some(ledger.count)?
            };
            // Others may come in here, if they can.
            let _ = sessions.client().exists(LOCK).await;
            let mut ledger = locked(&books.ledger);
            ledger.admits(fence).then(|| ledger.count = seen + 1)
        });
        match counted.await {
            Ok(Some(())) => {
                rounds += 1;
                books.counted.send_modify(|count| *count += 1);
            }
            Ok(None) => within("word of a loss", held.lost()).await?,
            Err(error) => ensure!(matches!(error, Error::Lost { .. }), "{error}"),
        }
        // If nobody knows whether it was given back, it will be.
        let _ = held.release().await;
    }
    Ok(())
}

/// Takes items until there are no more.
async fn empty(sessions: Sessions, books: Arc<Books>, number: usize) -> Result<()> {
    let _alive = PersistentNode::new(&sessions, &format!("/alive/{number}"), b"");
    let queue = Queue::new(&sessions, QUEUE);
    let mut is_empty = books.is_empty.subscribe();
    loop {
        let taken = tokio::select! {
            biased;
            _ = is_empty.wait_for(|is_empty| *is_empty) => return Ok(()),
            taken = queue.take() => taken,
        };
        let Ok(taken) = taken else { continue };
        let item = taken.items()[0].clone();
        locked(&books.taken).insert(item.clone());
        // If somebody else has it, or nobody knows, the queue tells in the end.
        if taken.done().await.is_ok() {
            let is_first = locked(&books.done).insert(item.clone());
            ensure!(is_first, "two have taken {item:?} out");
        }
    }
}

async fn until_empty(sessions: &Sessions, folder: &str) -> Result<()> {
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

struct Faults<'e> {
    ensemble: &'e mut Ensemble,
    knives: Vec<Knife>,
    chance: u64,
}

impl Faults<'_> {
    fn below(&mut self, count: usize) -> usize {
        // Knuth's multiplier: its upper bits are as good as any.
        self.chance = self.chance.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
        usize::try_from(self.chance >> 33).unwrap_or(0) % count
    }

    /// Six of eight are connections that break within a request or an answer.
    async fn bring(&mut self, number: usize, sessions: &Sessions) -> Result<()> {
        let victim = self.below(WORKERS);
        match number % 8 {
            6 => self.end_session(victim, sessions).await,
            7 => {
                let leader = self.ensemble.leader()?;
                self.ensemble.servers[leader].kill9()?;
                self.ensemble.servers[leader].begin_again()
            }
            _ => {
                let bytes = self.below(200);
                let cut = [Cut::Written(bytes), Cut::Read(bytes)][number % 2];
                self.knives[victim].cut(cut);
                Ok(())
            }
        }
    }

    /// Lets a worker have no connection until its session is over.
    async fn end_session(&mut self, victim: usize, sessions: &Sessions) -> Result<()> {
        let (client, path) = (sessions.client(), format!("/alive/{victim}"));
        self.knives[victim].close(true);
        let gone = async {
            loop {
                // Its own server may be looking for a leader.
                let looked = Retry::exponential().run(&client, || client.exists_and_watch(&path));
                let (stat, mut change) = looked.await?;
                if stat.is_none() {
                    return Ok::<(), anyhow::Error>(());
                }
                change.next().await;
            }
        };
        let gone = within("the end of a session", gone).await;
        self.knives[victim].close(false);
        gone?
    }
}

/// Sessions of which the first ends when it first gives something back.
async fn doomed(server: &Server) -> Result<Sessions> {
    let knife = Knife::default();
    let client = Client::connect(&server.addr().to_string()).runtime(Arc::new(knife.clone()));
    let sessions = Sessions::open(client).await?;
    knife.doom((
        server.addr(),
        sessions.client().status().session.context("it has a session")?,
        OpCode::Delete,
    ));
    Ok(sessions)
}

#[test]
fn no_lease_is_handed_out_whose_session_ended_while_its_turn_was_given_back() -> Result<()> {
    let (_folder, server) = start()?;
    block_on(async {
        let semaphore = Semaphore::new(&doomed(&server).await?, "/leases", 1);
        let _lease = within("a lease", semaphore.acquire()).await??;
        let others = crate::sessions(&server).await?;
        expect("leases given", &Semaphore::new(&others, "/leases", 1).given().await?, &1)
    })
}

#[test]
fn a_writer_whose_session_ends_while_it_steps_down_is_no_reader() -> Result<()> {
    let (_folder, server) = start()?;
    block_on(async {
        let writing = ReadWriteLock::new(&doomed(&server).await?, LOCK).write().await?;
        let reading = within("the answer", writing.downgrade()).await?;
        ensure!(matches!(reading, Err(Error::Lost { .. })), "{reading:?}");
        Ok(())
    })
}
