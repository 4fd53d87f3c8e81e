//! A distributed counting semaphore.
//!
//! A contender takes an internal mutex, creates a lease znode, and keeps the mutex until the number
//! of leases is within the limit.

use rookeeper_client::ReadError;

use crate::error::{At, Error};
use crate::layout::Layout;
use crate::locks::kind::LockKind;
use crate::locks::kind_check::KindCheck;
use crate::locks::mutex::{LockGuard, Mutex};
use crate::locks::waiter::WaiterNode;
use crate::sessions::{SessionHandle, Sessions, join, name_of};

/// A fair distributed semaphore: a fixed number of leases, granted in arrival order.
///
/// Compatible with Curator's `InterProcessSemaphoreV2`. With one lease, it is Curator's
/// `InterProcessSemaphoreMutex`, a non-reentrant lock.
///
/// # Examples
/// ```
#[doc = include_str!("../../examples/recipes/semaphore.rs")]
/// ```
///
/// # Guarantees
/// Each lease has the guarantees of a [`Mutex`]. All clients must use the same number of leases.
#[derive(Clone, Debug)]
pub struct Semaphore {
    sessions: Sessions,
    path: String,
    kind: LockKind,
    /// Held by the contender that is next in line for a lease.
    turn: Mutex,
    leases: String,
    leases_max: usize,
}

impl Semaphore {
    /// Returns a handle to the semaphore at `path`, with `leases_max` leases.
    #[must_use]
    pub fn new(sessions: &Sessions, path: &str, leases_max: usize) -> Semaphore {
        let turn = Mutex::new(sessions, &join(path, "locks"));
        let sessions = sessions.clone();
        let path = path.to_owned();
        let leases = join(&path, "leases");
        Semaphore { sessions, path, kind: LockKind::Semaphore, turn, leases, leases_max }
    }

    /// Selects the znode layout, to share the semaphore with clients of another library.
    #[must_use]
    pub fn layout(self, layout: Layout) -> Semaphore {
        let Semaphore { sessions, path, leases_max, .. } = self;
        match layout {
            Layout::Curator => Semaphore::new(&sessions, &path, leases_max),
            Layout::Kazoo => {
                let turn = Mutex::new(&sessions, &format!("{path}-__lock__")).layout(layout);
                let sessions = layout.sessions(sessions);
                let leases = path.clone();
                let kind = LockKind::KazooSemaphore;
                Semaphore { sessions, path, kind, turn, leases, leases_max }
            }
        }
    }

    /// Waits for a lease.
    ///
    /// # Errors
    /// Returns [`Error::Failed`] if no server is reachable within the retry period, or the server
    /// rejects a request, for example because of an ACL.
    pub async fn acquire(&self) -> Result<LockGuard, Error> {
        self.sessions.run_across_sessions(|session| Box::pin(self.acquire_in(session))).await
    }

    async fn acquire_in(&self, session: SessionHandle) -> Result<LockGuard, Error> {
        self.reject_other_kinds(&session).await?;

        loop {
            let turn = self.turn.acquire().await?;
            let lease = self.create_lease(&session).await?;
            match self.wait_for(&session, &lease).await {
                Err(Error::Lost { .. }) => {}
                waited => {
                    waited?;
                    turn.give_up().await?;
                    // If the mutex ended with the session, so did the lease.
                    if lease.owned.check_session().is_ok() {
                        return Ok(LockGuard::new(lease));
                    }
                }
            }
        }
    }

    /// Acquires a lease, or returns `None` if none is free or another client is waiting.
    ///
    /// # Errors
    /// Returns [`Error::Failed`] if no server is reachable within the retry period, or the server
    /// rejects a request, for example because of an ACL.
    pub async fn try_acquire(&self) -> Result<Option<LockGuard>, Error> {
        self.sessions.run_across_sessions(|session| Box::pin(self.try_acquire_in(session))).await
    }

    async fn try_acquire_in(&self, session: SessionHandle) -> Result<Option<LockGuard>, Error> {
        self.reject_other_kinds(&session).await?;

        let Some(turn) = self.turn.try_acquire().await? else { return Ok(None) };
        let lease = self.create_lease(&session).await?;
        let is_free = session.children(&self.leases).await?.len() <= self.leases_max;
        if !is_free {
            lease.delete().await?;
            return turn.give_up().await.map(|_| None);
        }
        turn.give_up().await?;
        Ok(lease.owned.check_session().is_ok().then(|| LockGuard::new(lease)))
    }

    /// Runs before any znode is created. The parent of the leases would outlast a failed attempt,
    /// and make the rightful users of the path fail in turn.
    async fn reject_other_kinds(&self, session: &SessionHandle) -> Result<(), Error> {
        KindCheck::new(&self.path, self.kind).list_and_reject_others(session).await
    }

    async fn create_lease(&self, session: &SessionHandle) -> Result<WaiterNode, Error> {
        let kind_check = KindCheck::new(&self.path, self.kind);
        let data = session.name.as_bytes();
        WaiterNode::create(session, &self.leases, "lease-", data, kind_check).await
    }

    /// Waits until the number of leases is within the limit.
    async fn wait_for(&self, session: &SessionHandle, lease: &WaiterNode) -> Result<(), Error> {
        loop {
            let read = session.with_retry(|| session.client.children_and_watch(&self.leases)).await;
            let (children, mut change) = match read {
                Err(ReadError::NoNode) => {
                    return Err(Error::Lost { path: lease.owned.path.clone() });
                }
                read => read.at(&self.leases)?,
            };

            if !children.names.iter().any(|name| name == name_of(&lease.owned.path)) {
                return Err(Error::Lost { path: lease.owned.path.clone() });
            }
            if children.names.len() <= self.leases_max {
                return Ok(());
            }
            change.next().await;
        }
    }

    /// Returns the number of lease znodes. This includes that of the first waiter, if there is one.
    ///
    /// # Errors
    /// Returns an error if the leases cannot be listed.
    pub async fn leases_in_use(&self) -> Result<usize, Error> {
        Ok(self.sessions.current().children(&self.leases).await?.len())
    }
}
