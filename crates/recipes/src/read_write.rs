use std::ops::Deref;

use crate::error::Error;
use crate::layout::Layout;
use crate::lock::{LockGuard, WaitQueue};
use crate::sessions::Sessions;
use crate::waiter::WaiterNode;

/// A lock that many hold who read, or one who writes, in the order in which they came. Curator calls it `InterProcessReadWriteLock`.
///
/// ```
#[doc = include_str!("../examples/recipes/read_write_lock.rs")]
/// ```
///
/// It guarantees what [`Mutex`](crate::Mutex) does. There is no way from reading to writing: two who tried would wait for each other for ever.
#[derive(Clone, Debug)]
pub struct ReadWriteLock {
    sessions: Sessions,
    dir: String,
    layout: Layout,
}

impl ReadWriteLock {
    /// The lock at this path. All who use it use the path for nothing else.
    #[must_use]
    pub fn new(sessions: &Sessions, path: &str) -> ReadWriteLock {
        let (sessions, dir) = (sessions.clone(), path.to_owned());
        ReadWriteLock { sessions, dir, layout: Layout::default() }
    }

    /// Shares it with programs on another library.
    #[must_use]
    pub fn layout(mut self, layout: Layout) -> ReadWriteLock {
        self.layout = layout;
        self.sessions = layout.sessions(self.sessions);
        self
    }

    /// Waits until nobody writes who came before.
    ///
    /// # Errors
    /// When no server is to be found for a while, or something is forbidden.
    pub async fn read(&self) -> Result<LockGuard, Error> {
        self.read_queue().acquire(&self.sessions).await
    }

    /// Takes it for reading if nobody writes or waits to write.
    ///
    /// # Errors
    /// When no server is to be found for a while, or something is forbidden.
    pub async fn try_read(&self) -> Result<Option<LockGuard>, Error> {
        self.read_queue().try_acquire(&self.sessions).await
    }

    /// Waits until nobody reads or writes who came before.
    ///
    /// # Errors
    /// When no server is to be found for a while, or something is forbidden.
    pub async fn write(&self) -> Result<WriteGuard, Error> {
        let held = self.write_queue().acquire(&self.sessions).await?;
        Ok(WriteGuard { held, lock: self.clone() })
    }

    /// Takes it for writing if nobody has it or waits for it.
    ///
    /// # Errors
    /// When no server is to be found for a while, or something is forbidden.
    pub async fn try_write(&self) -> Result<Option<WriteGuard>, Error> {
        let held = self.write_queue().try_acquire(&self.sessions).await?;
        Ok(held.map(|held| WriteGuard { held, lock: self.clone() }))
    }

    fn read_queue(&self) -> WaitQueue<'_> {
        let marker = self.layout.read();
        WaitQueue { dir: &self.dir, marker, waits_for: [self.layout.write(); 2] }
    }

    fn write_queue(&self) -> WaitQueue<'_> {
        let marker = self.layout.write();
        WaitQueue { dir: &self.dir, marker, waits_for: [self.layout.read(), marker] }
    }
}

/// A lock that is held for writing.
#[derive(Debug)]
#[must_use = "what is dropped is given back"]
pub struct WriteGuard {
    held: LockGuard,
    lock: ReadWriteLock,
}

impl WriteGuard {
    /// Holds it for reading from now on: others may read too, and nobody has written in between.
    ///
    /// # Errors
    /// [`Error::Lost`] if it was lost meanwhile; when no server is to be found for a while.
    pub async fn downgrade(self) -> Result<LockGuard, Error> {
        let WriteGuard { held, lock } = self;
        let writing = held.node();
        // In its own place: writers who wait stay behind it.
        let marker = lock.layout.read();
        let node = WaiterNode::create_at_same_position(writing, &lock.dir, marker).await?;
        held.release().await?;
        // If that was given back with its session, this one was, too.
        node.owned.check_session()?;
        Ok(LockGuard::new(node))
    }

    /// Gives it back, and waits until that is done.
    ///
    /// # Errors
    /// When nobody knows whether it was given back. It will be, at the latest with the session.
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
