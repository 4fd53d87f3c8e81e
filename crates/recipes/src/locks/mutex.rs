//! The distributed mutex, and the guard that all lock-like recipes return.

use std::future::Future;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt;
use rookeeper_client::{State, Status, Zxid};

use crate::error::{At, Error};
use crate::layout::Layout;
use crate::locks::kind::LockKind;
use crate::locks::kind_check::KindCheck;
use crate::locks::waiter::{WaiterNode, in_order};
use crate::sessions::{SessionHandle, Sessions, join};

/// The data that Curator writes to a lock's znode to request its release.
const REVOKE: &[u8] = b"__REVOKE__";

/// A fair distributed lock: one holder at a time, in arrival order.
///
/// Compatible with Curator's `InterProcessMutex` and kazoo's `Lock`.
///
/// # Examples
/// ```
#[doc = include_str!("../../examples/recipes/mutex.rs")]
/// ```
///
/// # Guarantees
/// At most one live session holds the lock. A holder that is paused or partitioned for a whole
/// session timeout loses the lock, and may not notice at once. [`LockGuard::run`] and
/// [`LockGuard::lost`] react as soon as a loss is possible, and [`LockGuard::fencing_token`] lets
/// the protected resource reject a stale holder.
///
/// # Losing the lock
/// Another client may now use the protected resource. [`LockGuard::run`] has already stopped the
/// work. Acquire the lock again to continue.
#[derive(Clone, Debug)]
pub struct Mutex {
    sessions: Sessions,
    pub(super) dir: String,
    pub(super) layout: Layout,
}

impl Mutex {
    /// Returns a handle to the lock at `path`. Do not use the path for anything else.
    #[must_use]
    pub fn new(sessions: &Sessions, path: &str) -> Mutex {
        Mutex { sessions: sessions.clone(), dir: path.to_owned(), layout: Layout::default() }
    }

    /// Selects the znode layout, to share the lock with clients of another library.
    #[must_use]
    pub fn layout(mut self, layout: Layout) -> Mutex {
        self.layout = layout;
        self.sessions = layout.sessions(self.sessions);
        self
    }

    /// Waits for the lock. Dropping the future leaves the wait queue.
    ///
    /// # Errors
    /// Returns [`Error::Failed`] if no server is reachable within the retry period, or the server
    /// rejects a request, for example because of an ACL.
    pub async fn acquire(&self) -> Result<LockGuard, Error> {
        self.wait_queue().acquire(&self.sessions).await
    }

    /// Acquires the lock if it is free, and returns `None` otherwise.
    ///
    /// # Errors
    /// Returns [`Error::Failed`] if no server is reachable within the retry period, or the server
    /// rejects a request, for example because of an ACL.
    pub async fn try_acquire(&self) -> Result<Option<LockGuard>, Error> {
        self.wait_queue().try_acquire(&self.sessions).await
    }

    /// Sleeps on the client's runtime.
    pub(crate) async fn sleep(&self, time: Duration) {
        self.sessions.current().sleep(time).await;
    }

    fn wait_queue(&self) -> WaitQueue<'_> {
        WaitQueue::of_lock(&self.dir, self.layout)
    }

    /// Returns the znode paths of the holder and all waiters, in queue order.
    ///
    /// # Errors
    /// Returns an error if the znodes cannot be listed.
    pub async fn participants(&self) -> Result<Vec<String>, Error> {
        let names = self.sessions.current().children(&self.dir).await?;
        let waiters = in_order(&names, &[self.layout.lock()]);
        Ok(waiters.iter().map(|waiter| join(&self.dir, &waiter.name)).collect())
    }

    /// Asks a participant to release the lock. The holder observes this with
    /// [`LockGuard::revoked`].
    ///
    /// # Errors
    /// Returns an error if the participant's znode cannot be written.
    pub async fn revoke(&self, participant: &str) -> Result<(), Error> {
        let session = self.sessions.current();
        session
            .with_retry(|| session.client.set(participant, REVOKE))
            .await
            .at(participant)
            .map(drop)
    }
}

/// The wait queue of a lock.
#[derive(Clone, Copy, Debug)]
pub(crate) struct WaitQueue<'l> {
    pub(crate) dir: &'l str,
    pub(crate) kind: LockKind,
    /// The text before the sequence number in this waiter's znode name.
    pub(crate) marker: &'static str,
    /// The markers of the earlier waiters that block this one.
    pub(crate) waits_for: [&'static str; 2],
}

impl<'l> WaitQueue<'l> {
    /// Returns the wait queue of a mutex, which a `LeaderSelector` shares.
    pub(crate) fn of_lock(dir: &'l str, layout: Layout) -> WaitQueue<'l> {
        let kind = match layout {
            Layout::Curator => LockKind::Mutex,
            Layout::Kazoo => LockKind::KazooLock,
        };
        WaitQueue { dir, kind, marker: layout.lock(), waits_for: layout.lock_waits_for() }
    }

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
        let kind_check = KindCheck::new(self.dir, self.kind);
        WaiterNode::create(session, self.dir, self.marker, session.name.as_bytes(), kind_check)
            .await
    }
}

/// A guard for a held lock, semaphore lease or leadership.
///
/// Clones share the hold, which is released when the last clone is dropped. Clone the guard to use
/// a lock reentrantly.
#[derive(Clone, Debug)]
#[must_use = "dropping the guard releases it immediately"]
pub struct LockGuard(Arc<WaiterNode>);

impl LockGuard {
    pub(crate) fn new(node: WaiterNode) -> LockGuard {
        LockGuard(Arc::new(node))
    }

    pub(crate) fn node(&self) -> &WaiterNode {
        &self.0
    }

    /// Returns the path of the znode that represents the hold.
    #[must_use]
    pub fn path(&self) -> &str {
        &self.0.owned.path
    }

    /// Returns a token that is greater than that of every earlier holder.
    ///
    /// A protected resource can remember the greatest token that it has seen and reject smaller
    /// ones. A holder that has lost the lock without noticing then does no harm. Tokens restart if
    /// the servers lose their data, and the resource must then forget its token.
    #[must_use]
    pub fn fencing_token(&self) -> Zxid {
        self.0.fencing_token
    }

    /// Waits until another client may hold the lock.
    ///
    /// This happens when the session is out of contact for its whole timeout, ends or moves to a
    /// read-only server, or when the znode is deleted.
    ///
    /// Meanwhile, this logs a warning if a participant of another [`LockKind`] appears on the path.
    pub async fn lost(&self) {
        let WaiterNode { owned, kind_check, .. } = self.node();
        tokio::select! {
            biased;
            () = owned.lost() => {}
            never = Box::pin(kind_check.warn_of_others(&owned.session)) => match never {},
        }
    }

    /// Waits until another client requests a release ([`Mutex::revoke`]), or the znode is gone.
    pub async fn revoked(&self) {
        self.0.owned.watch_data(|data| data == REVOKE).await;
    }

    /// Runs `work` while the lock is held.
    ///
    /// `work` is not polled while the session is disconnected. It resumes after a reconnect, and is
    /// dropped as soon as another client may hold the lock. The clock decides that before each poll
    /// and at the end, so blocking work and a paused process are noticed too.
    ///
    /// # Errors
    /// Returns [`Error::Lost`] if the lock was lost before `work` finished.
    pub async fn run<T>(&self, work: impl Future<Output = T>) -> Result<T, Error> {
        let mut work = pin!(work);
        let mut lost = pin!(self.lost());
        let mut status = self.0.owned.session.client.status_watch();
        let is_connected = |status: Status| status.state == State::Connected;

        loop {
            tokio::select! {
                biased;
                () = &mut lost => break,
                _ = status.wait_for(|status| !is_connected(status)) => {}
                done = &mut work => match lost.as_mut().now_or_never() {
                    Some(()) => break,
                    None => return Ok(done),
                },
            }

            tokio::select! {
                biased;
                () = &mut lost => break,
                _ = status.wait_for(is_connected) => {}
            }
        }

        Err(Error::Lost { path: self.0.owned.path.clone() })
    }

    /// Releases the lock and waits for confirmation. If clones exist, they keep holding it.
    ///
    /// # Errors
    /// Returns [`Error::Lost`] if another client may have held the lock already. Returns another
    /// error if the release cannot be confirmed. It is retried in the background, and happens at
    /// the latest when the session ends.
    pub async fn release(self) -> Result<(), Error> {
        let owned = &self.0.owned;
        let lost = Error::Lost { path: owned.path.clone() };

        // Closing the session was a release too.
        if owned.session.client.status().state == State::Closed {
            return Ok(());
        }
        owned.check_session()?;

        if self.give_up().await? { Ok(()) } else { Err(lost) }
    }

    /// Releases a lock whose loss no longer matters. Returns false if it was lost.
    pub(crate) async fn give_up(self) -> Result<bool, Error> {
        match Arc::into_inner(self.0) {
            Some(node) => node.delete().await,
            None => Ok(true),
        }
    }
}
