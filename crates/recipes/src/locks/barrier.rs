//! Barriers and double barriers.

use rookeeper_client::{EventKind, ReadError};

use crate::error::{At, Error};
use crate::internal::named_ephemeral::NamedEphemeral;
use crate::internal::owned_node::OwnedNode;
use crate::sessions::{SessionHandle, Sessions, join};

/// A barrier that blocks all waiters until it is removed.
///
/// Compatible with Curator's `DistributedBarrier` and kazoo's `Barrier`.
///
/// # Examples
/// ```
#[doc = include_str!("../../examples/recipes/barrier.rs")]
/// ```
///
/// # Guarantees
/// The barrier stays set if the process that set it dies. A slow waiter may miss a removal if the
/// barrier is set again immediately.
#[derive(Clone, Debug)]
pub struct Barrier {
    sessions: Sessions,
    path: String,
}

impl Barrier {
    /// Returns a handle to the barrier at `path`.
    #[must_use]
    pub fn new(sessions: &Sessions, path: &str) -> Barrier {
        Barrier { sessions: sessions.clone(), path: path.to_owned() }
    }

    /// Sets the barrier. Does nothing if it is already set.
    ///
    /// # Errors
    /// Returns an error if the znode cannot be created.
    pub async fn set(&self) -> Result<(), Error> {
        let session = self.sessions.current();
        session.create_if_absent(&self.path, session.name.as_bytes()).await
    }

    /// Removes the barrier. Does nothing if it is not set.
    ///
    /// # Errors
    /// Returns an error if the znode cannot be deleted.
    pub async fn remove(&self) -> Result<(), Error> {
        self.sessions.current().remove(&self.path).await
    }

    /// Returns `true` if the barrier is set.
    ///
    /// # Errors
    /// Returns an error if the znode cannot be read.
    pub async fn is_set(&self) -> Result<bool, Error> {
        Ok(self.sessions.current().get(&self.path).await?.is_some())
    }

    /// Waits until the barrier is not set.
    ///
    /// # Errors
    /// Returns an error if the znode cannot be read.
    pub async fn wait(&self) -> Result<(), Error> {
        self.sessions
            .run_across_sessions(|session| Box::pin(wait_for(session, self.path.clone(), false)))
            .await
    }
}

/// Waits until the znode exists or, if `should_exist` is false, does not exist.
async fn wait_for(session: SessionHandle, path: String, should_exist: bool) -> Result<(), Error> {
    loop {
        let lookup = session.with_retry(|| session.client.exists_and_watch(&path)).await;
        let (stat, mut change) = lookup.at(&path)?;
        if stat.is_none() {
            session.confirm_absence(&path).await?;
        }
        if stat.is_some() == should_exist {
            return Ok(());
        }
        change.next().await;
    }
}

/// A barrier that makes a fixed number of participants start and finish together.
///
/// Compatible with Curator's `DistributedDoubleBarrier` and kazoo's `DoubleBarrier`.
///
/// # Examples
/// ```
#[doc = include_str!("../../examples/recipes/double_barrier.rs")]
/// ```
///
/// # Guarantees
/// Use each path for one round only, because a participant that is slow to leave could disturb the
/// next round. A participant that dies counts as having left, and one that cancels `enter` deletes
/// its znode. [`BarrierGuard::lost`] reports when the others may consider a live participant gone.
#[derive(Clone, Debug)]
pub struct DoubleBarrier {
    sessions: Sessions,
    dir: String,
    count: usize,
}

impl DoubleBarrier {
    /// Returns a handle to the barrier at `path` for `count` participants.
    #[must_use]
    pub fn new(sessions: &Sessions, path: &str, count: usize) -> DoubleBarrier {
        DoubleBarrier { sessions: sessions.clone(), dir: path.to_owned(), count }
    }

    fn ready(&self) -> String {
        join(&self.dir, "ready")
    }

    /// Joins as `name`, which must be unique, and waits until all participants have entered.
    ///
    /// # Errors
    /// Returns an error if the name is in use, or no server is reachable within the retry period.
    ///
    /// Also fails if the session expires meanwhile. The others may have counted this participant
    /// and finished the round, which leaves no trace, so another `enter` could wait forever.
    pub async fn enter(&self, name: &str) -> Result<BarrierGuard, Error> {
        loop {
            let data_losses = self.sessions.data_losses();
            match Box::pin(self.enter_in(self.sessions.current(), name)).await {
                // The servers have lost the round, so all of its waiting participants enter again.
                Err(error) if error.has_expired() && self.sessions.data_losses() > data_losses => {}
                outcome => return outcome,
            }
        }
    }

    async fn enter_in(&self, session: SessionHandle, name: &str) -> Result<BarrierGuard, Error> {
        let ready = self.ready();
        let path = join(&self.dir, name);

        // The watch is set first, and its event is enough: kazoo deletes `ready` as soon as one
        // participant starts to leave.
        let lookup = session.with_retry(|| session.client.exists_and_watch(&ready)).await;
        let (stat, mut change) = lookup.at(&ready)?;
        let node =
            NamedEphemeral::create(&session, &path, session.name.as_bytes()).await.at(&path)?;

        if stat.is_none() {
            // Like Curator, this counts `ready` too.
            if session.children(&self.dir).await?.len() >= self.count {
                session.create_if_absent(&ready, session.name.as_bytes()).await?;
            } else if change.next().await.is_none_or(|event| event.kind != EventKind::Created) {
                wait_for(session, ready, true).await?;
            }
        }
        Ok(BarrierGuard { node, barrier: self.clone() })
    }
}

/// A participant that has entered a [`DoubleBarrier`]. Dropping it leaves without waiting.
#[derive(Debug)]
#[must_use = "dropping the guard leaves the barrier"]
pub struct BarrierGuard {
    node: NamedEphemeral,
    barrier: DoubleBarrier,
}

impl BarrierGuard {
    /// Waits until the others may consider this participant gone, because its session was lost or
    /// its znode was deleted.
    pub async fn lost(&self) {
        self.node.owned.lost().await;
    }

    /// Leaves the barrier and waits until all participants have left.
    ///
    /// # Errors
    /// Returns an error if no server is reachable within the retry period. The participant's znode
    /// is then deleted in the background.
    pub async fn leave(self) -> Result<(), Error> {
        let BarrierGuard { node, barrier } = self;
        let OwnedNode { session, path } = &node.owned;
        let ready = barrier.ready();

        loop {
            let mut others: Vec<String> = session
                .children(&barrier.dir)
                .await?
                .iter()
                .map(|name| join(&barrier.dir, name))
                .filter(|child| *child != ready)
                .collect();
            others.sort();

            let lowest = others.first().is_some_and(|first| first == path);
            let watched = match others.as_slice() {
                [] => break,
                // The lowest participant leaves last.
                [.., last] if lowest && last != path => last.clone(),
                [first, ..] => {
                    session.remove(path).await?;
                    first.clone()
                }
            };

            match session.with_retry(|| session.client.get_and_watch(&watched)).await {
                Ok((_, mut change)) => drop(change.next().await),
                Err(ReadError::NoNode) => {}
                Err(error) => return Err(error).at(&watched),
            }
        }

        session.remove(&ready).await
    }
}
