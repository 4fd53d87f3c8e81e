use std::future::Future;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::select_all;
use rookeeper_client::{State, Status, Zxid};

use crate::error::{At, Error};
use crate::layout::Layout;
use crate::sessions::{SessionHandle, Sessions, join};
use crate::waiter::{WaiterNode, in_order};

/// What Curator writes into the znode of a lock that it wants back.
const REVOKE: &[u8] = b"__REVOKE__";

/// A lock that one holds at a time, in the order in which they came. Curator calls it `InterProcessMutex`, kazoo `Lock`.
///
/// ```
#[doc = include_str!("../examples/recipes/mutex.rs")]
/// ```
///
/// # What it guarantees
/// While a session lives that holds it, no other does. A holder that stands still or is cut off for a whole session timeout loses it without
/// noticing at once: [`Held::run`] and [`Held::lost`] tell as soon as it can have happened, and [`Held::fence`] lets whatever is written to
/// refuse who comes too late.
///
/// # When it is lost
/// Whatever it protects is somebody else's. [`Held::run`] has stopped the work already; all that is left is to ask for the lock again.
#[derive(Clone, Debug)]
pub struct Mutex {
    sessions: Sessions,
    dir: String,
    marker: &'static str,
}

impl Mutex {
    /// The lock at this path. All who use it use the path for nothing else.
    #[must_use]
    pub fn new(sessions: &Sessions, path: &str) -> Mutex {
        let marker = Layout::Curator.lock();
        Mutex { sessions: sessions.clone(), dir: path.to_owned(), marker }
    }

    /// Shares it with programs on another library.
    #[must_use]
    pub fn layout(mut self, layout: Layout) -> Mutex {
        self.marker = layout.lock();
        self.sessions = layout.sessions(self.sessions);
        self
    }

    /// Waits for it. Whoever drops this before it is there has given up waiting.
    ///
    /// # Errors
    /// When no server is to be found for a while, or something is forbidden.
    pub async fn acquire(&self) -> Result<LockGuard, Error> {
        self.wait_queue().acquire(&self.sessions).await
    }

    /// Takes it if it is free.
    ///
    /// # Errors
    /// When no server is to be found for a while, or something is forbidden.
    pub async fn try_acquire(&self) -> Result<Option<LockGuard>, Error> {
        self.wait_queue().try_acquire(&self.sessions).await
    }

    /// Before it is tried again.
    pub(crate) async fn sleep(&self, time: Duration) {
        self.sessions.current().sleep(time).await;
    }

    fn wait_queue(&self) -> WaitQueue<'_> {
        WaitQueue { dir: &self.dir, marker: self.marker, waits_for: [self.marker; 2] }
    }

    /// The znodes of all who hold it or wait for it, in their order.
    ///
    /// # Errors
    /// When they cannot be listed.
    pub async fn participants(&self) -> Result<Vec<String>, Error> {
        let names = self.sessions.current().children(&self.dir).await?;
        let waiters = in_order(&names, &[self.marker]);
        Ok(waiters.iter().map(|waiter| join(&self.dir, &waiter.name)).collect())
    }

    /// Asks a participant to give it back; [`Held::revoked`] tells it there.
    ///
    /// # Errors
    /// When it cannot be told.
    pub async fn revoke(&self, participant: &str) -> Result<(), Error> {
        let session = self.sessions.current();
        session
            .with_retry(|| session.client.set(participant, REVOKE))
            .await
            .at(participant)
            .map(drop)
    }
}

/// The line for a lock.
#[derive(Clone, Copy, Debug)]
pub(crate) struct WaitQueue<'l> {
    pub(crate) dir: &'l str,
    /// What stands in a znode's name before its number.
    pub(crate) marker: &'static str,
    /// The words of those for whom one has to wait.
    pub(crate) waits_for: [&'static str; 2],
}

impl WaitQueue<'_> {
    pub(crate) async fn acquire(self, sessions: &Sessions) -> Result<LockGuard, Error> {
        sessions.run_across_sessions(|session| Box::pin(self.wait(session))).await
    }

    async fn wait(self, session: SessionHandle) -> Result<LockGuard, Error> {
        loop {
            let node = self.join(&session).await?;
            match node.wait_until_first(&self.waits_for).await {
                Err(Error::Lost { .. }) => {}
                waited => return waited.map(|()| LockGuard::new(node)),
            }
        }
    }

    pub(crate) async fn try_acquire(self, sessions: &Sessions) -> Result<Option<LockGuard>, Error> {
        sessions.run_across_sessions(|session| Box::pin(self.try_once(session))).await
    }

    async fn try_once(self, session: SessionHandle) -> Result<Option<LockGuard>, Error> {
        let node = self.join(&session).await?;
        if node.is_first(&self.waits_for).await? {
            return Ok(Some(LockGuard::new(node)));
        }
        node.delete().await?;
        Ok(None)
    }

    async fn join(self, session: &SessionHandle) -> Result<WaiterNode, Error> {
        WaiterNode::create(session, self.dir, self.marker, session.name.as_bytes()).await
    }
}

/// Something that is held: a lock, a lease, an office. Clones hold the same, and it is given back with the last of them: so whoever holds a lock may
/// take it again.
#[derive(Clone, Debug)]
#[must_use = "what is dropped is given back"]
pub struct LockGuard(Arc<WaiterNode>);

impl LockGuard {
    pub(crate) fn new(node: WaiterNode) -> LockGuard {
        LockGuard(Arc::new(node))
    }

    pub(crate) fn node(&self) -> &WaiterNode {
        &self.0
    }

    /// Its znode.
    #[must_use]
    pub fn path(&self) -> &str {
        &self.0.owned.path
    }

    /// Greater than that of everybody who held it before. Whatever is protected can remember the greatest that it was shown, and refuse lesser ones: then
    /// somebody who has lost it without noticing does no harm.
    #[must_use]
    pub fn fencing_token(&self) -> Zxid {
        self.0.fencing_token
    }

    /// Waits until others may have it: its session was not heard for its whole timeout, or is over, or somebody has deleted its znode.
    pub async fn lost(&self) {
        self.0.owned.lost().await;
    }

    /// Waits until somebody asks for it back ([`Mutex::revoke`]), or it is gone.
    pub async fn revoked(&self) {
        self.0.owned.watch_data(|data| data == REVOKE).await;
    }

    /// Does something for as long as it is held. While the session is without a server the work stands still: it goes on where it was when there is a server
    /// again, and is dropped when others may have taken over.
    ///
    /// # Errors
    /// [`Error::Lost`]; the work was begun, and did not come to its end.
    pub async fn run<T>(&self, work: impl Future<Output = T>) -> Result<T, Error> {
        let (mut work, mut lost) = (pin!(work), pin!(self.lost()));
        let mut status = self.0.owned.session.client.status_watch();
        let is_connected = |status: Status| status.state == State::Connected;
        loop {
            tokio::select! {
                biased;
                () = &mut lost => break,
                _ = status.wait_for(|status| !is_connected(status)) => {}
                done = &mut work => return Ok(done),
            }
            tokio::select! {
                biased;
                () = &mut lost => break,
                _ = status.wait_for(is_connected) => {}
            }
        }
        Err(Error::Lost { path: self.0.owned.path.clone() })
    }

    /// Gives it back, and waits until that is done; if there are clones, they go on holding it.
    ///
    /// # Errors
    /// When nobody knows whether it was given back. It will be, at the latest with the session.
    pub async fn release(self) -> Result<(), Error> {
        match Arc::into_inner(self.0) {
            Some(node) => node.delete().await,
            None => Ok(()),
        }
    }
}

/// Takes several locks, or none. They are taken in the order of their paths, so that two who want the same ones do not wait for each other; a program on
/// Curator's `InterProcessMultiLock` has to name them in that order.
///
/// ```
#[doc = include_str!("../examples/recipes/acquire_all.rs")]
/// ```
///
/// # Errors
/// That of the first which cannot be taken; those before it are given back.
pub async fn acquire_all(locks: &[Mutex]) -> Result<Vec<LockGuard>, Error> {
    let mut locks: Vec<&Mutex> = locks.iter().collect();
    locks.sort_by(|one, other| one.dir.cmp(&other.dir));
    loop {
        if let Some(held) = acquire_in_order(&locks).await? {
            return Ok(held);
        }
    }
}

/// Takes one after the other; none if one that was there is lost meanwhile.
async fn acquire_in_order(locks: &[&Mutex]) -> Result<Option<Vec<LockGuard>>, Error> {
    let mut held: Vec<LockGuard> = Vec::new();
    let mut last: Option<&Mutex> = None;
    for lock in locks {
        let is_same = last.is_some_and(|last| (&last.dir, last.marker) == (&lock.dir, lock.marker));
        // Whoever has it may take it again.
        let again = held.last().filter(|_| is_same).cloned();
        let next = match again {
            Some(again) => again,
            None if held.is_empty() => lock.acquire().await?,
            None => tokio::select! {
                biased;
                _ = select_all(held.iter().map(|held| Box::pin(held.lost()))) => return Ok(None),
                next = lock.acquire() => next?,
            },
        };
        held.push(next);
        last = Some(lock);
    }
    Ok(Some(held))
}
