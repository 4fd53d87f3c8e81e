//! A distributed read-write lock.

use std::ops::Deref;

use crate::error::Error;
use crate::layout::Layout;
use crate::locks::kind::LockKind;
use crate::locks::mutex::{LockGuard, WaitQueue};
use crate::locks::waiter::WaiterNode;
use crate::sessions::Sessions;

/// A fair distributed read-write lock: many readers or one writer, in arrival order.
///
/// Compatible with Curator's `InterProcessReadWriteLock`.
///
/// # Examples
/// ```
#[doc = include_str!("../../examples/recipes/read_write_lock.rs")]
/// ```
///
/// # Guarantees
/// The guarantees are those of [`Mutex`](crate::Mutex). A read lock cannot be upgraded, because
/// two readers that tried would deadlock.
#[derive(Clone, Debug)]
pub struct ReadWriteLock {
    sessions: Sessions,
    dir: String,
    layout: Layout,
}

impl ReadWriteLock {
    /// Returns a handle to the lock at `path`. Do not use the path for anything else.
    #[must_use]
    pub fn new(sessions: &Sessions, path: &str) -> ReadWriteLock {
        let sessions = sessions.clone();
        let dir = path.to_owned();
        ReadWriteLock { sessions, dir, layout: Layout::default() }
    }

    /// Selects the znode layout, to share the lock with clients of another library.
    #[must_use]
    pub fn layout(mut self, layout: Layout) -> ReadWriteLock {
        self.layout = layout;
        self.sessions = layout.sessions(self.sessions);
        self
    }

    /// Acquires a read lock, waiting for all earlier writers.
    ///
    /// # Errors
    /// Returns [`Error::Failed`] if no server is reachable within the retry period, or the server
    /// rejects a request, for example because of an ACL.
    pub async fn read(&self) -> Result<LockGuard, Error> {
        self.read_queue().acquire(&self.sessions).await
    }

    /// Acquires a read lock, or returns `None` if a writer holds the lock or waits for it.
    ///
    /// # Errors
    /// Returns [`Error::Failed`] if no server is reachable within the retry period, or the server
    /// rejects a request, for example because of an ACL.
    pub async fn try_read(&self) -> Result<Option<LockGuard>, Error> {
        self.read_queue().try_acquire(&self.sessions).await
    }

    /// Acquires the write lock, waiting for all earlier readers and writers.
    ///
    /// # Errors
    /// Returns [`Error::Failed`] if no server is reachable within the retry period, or the server
    /// rejects a request, for example because of an ACL.
    pub async fn write(&self) -> Result<WriteGuard, Error> {
        let held = self.write_queue().acquire(&self.sessions).await?;
        Ok(WriteGuard { held, lock: self.clone() })
    }

    /// Acquires the write lock, or returns `None` if another client holds the lock or waits for it.
    ///
    /// # Errors
    /// Returns [`Error::Failed`] if no server is reachable within the retry period, or the server
    /// rejects a request, for example because of an ACL.
    pub async fn try_write(&self) -> Result<Option<WriteGuard>, Error> {
        let held = self.write_queue().try_acquire(&self.sessions).await?;
        Ok(held.map(|held| WriteGuard { held, lock: self.clone() }))
    }

    fn read_queue(&self) -> WaitQueue<'_> {
        let marker = self.layout.read();
        WaitQueue { dir: &self.dir, kind: self.kind(), marker, waits_for: [self.layout.write(); 2] }
    }

    fn write_queue(&self) -> WaitQueue<'_> {
        let marker = self.layout.write();
        let waits_for = [self.layout.read(), marker];
        WaitQueue { dir: &self.dir, kind: self.kind(), marker, waits_for }
    }

    fn kind(&self) -> LockKind {
        match self.layout {
            Layout::Curator => LockKind::ReadWrite,
            Layout::Kazoo => LockKind::KazooLock,
        }
    }
}

/// A guard for a held write lock. Dropping it releases the lock.
#[derive(Debug)]
#[must_use = "dropping the guard releases it immediately"]
pub struct WriteGuard {
    held: LockGuard,
    lock: ReadWriteLock,
}

impl WriteGuard {
    /// Converts the write lock into a read lock, with no other writer in between.
    ///
    /// # Errors
    /// Returns [`Error::Lost`] if the lock was lost, or another error if no server is reachable
    /// within the retry period.
    pub async fn downgrade(self) -> Result<LockGuard, Error> {
        let WriteGuard { held, lock } = self;
        let writing = held.node();
        // Reuse the queue position, so that waiting writers stay after this reader.
        let marker = lock.layout.read();
        let node = WaiterNode::create_at_same_position(writing, &lock.dir, marker).await?;
        held.release().await?;
        // If the write lock ended with the session, so did the read lock.
        node.owned.check_session()?;
        Ok(LockGuard::new(node))
    }

    /// Releases the lock and waits for confirmation.
    ///
    /// # Errors
    /// See [`LockGuard::release`].
    pub async fn release(self) -> Result<(), Error> {
        self.held.release().await
    }
}

impl Deref for WriteGuard {
    type Target = LockGuard;

    fn deref(&self) -> &LockGuard {
        &self.held
    }
}
