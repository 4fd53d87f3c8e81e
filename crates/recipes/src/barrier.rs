use rookeeper_client::{EventKind, ReadError};

use crate::error::{At, Error};
use crate::named_ephemeral::NamedEphemeral;
use crate::owned_node::OwnedNode;
use crate::sessions::{SessionHandle, Sessions, join};

/// Holds everybody up until somebody removes it. Curator calls it `DistributedBarrier`, kazoo `Barrier`.
///
/// ```
#[doc = include_str!("../examples/recipes/barrier.rs")]
/// ```
///
/// It stays when whoever has set it dies. Whoever is slow may miss that it was removed if it is set again at once.
#[derive(Clone, Debug)]
pub struct Barrier {
    sessions: Sessions,
    path: String,
}

impl Barrier {
    /// The barrier at this path.
    #[must_use]
    pub fn new(sessions: &Sessions, path: &str) -> Barrier {
        Barrier { sessions: sessions.clone(), path: path.to_owned() }
    }

    /// Puts it up, if it is not.
    ///
    /// # Errors
    /// When it cannot be.
    pub async fn set(&self) -> Result<(), Error> {
        let session = self.sessions.current();
        session.create_if_absent(&self.path, session.name.as_bytes()).await
    }

    /// Takes it away, if it is there.
    ///
    /// # Errors
    /// When it cannot be.
    pub async fn remove(&self) -> Result<(), Error> {
        self.sessions.current().remove(&self.path).await
    }

    /// Whether it is up.
    ///
    /// # Errors
    /// When it cannot be looked at.
    pub async fn is_set(&self) -> Result<bool, Error> {
        Ok(self.sessions.current().get(&self.path).await?.is_some())
    }

    /// Waits until there is none.
    ///
    /// # Errors
    /// When it cannot be looked at.
    pub async fn wait(&self) -> Result<(), Error> {
        self.sessions
            .run_across_sessions(|session| Box::pin(wait_for(session, self.path.clone(), false)))
            .await
    }
}

/// Waits until a znode is there, or is not.
async fn wait_for(session: SessionHandle, path: String, should_exist: bool) -> Result<(), Error> {
    loop {
        let lookup = session.with_retry(|| session.client.exists_and_watch(&path)).await;
        let (stat, mut change) = lookup.at(&path)?;
        if stat.is_some() == should_exist {
            return Ok(());
        }
        change.next().await;
    }
}

/// Lets people begin together, and end together. Curator calls it `DistributedDoubleBarrier`, kazoo `DoubleBarrier`.
///
/// ```
#[doc = include_str!("../examples/recipes/double_barrier.rs")]
/// ```
///
/// A path is for one round: who is slow to leave could disturb the next. Who dies inside has left. Whoever gives up waiting to enter takes its znode back.
/// [`Inside::lost`] tells when the others may take somebody for gone who is not.
#[derive(Clone, Debug)]
pub struct DoubleBarrier {
    sessions: Sessions,
    dir: String,
    count: usize,
}

impl DoubleBarrier {
    /// The barrier at this path, for so many.
    #[must_use]
    pub fn new(sessions: &Sessions, path: &str, count: usize) -> DoubleBarrier {
        DoubleBarrier { sessions: sessions.clone(), dir: path.to_owned(), count }
    }

    fn ready(&self) -> String {
        join(&self.dir, "ready")
    }

    /// Waits until all are here. Nobody else may have this name.
    ///
    /// # Errors
    /// When no server is to be found for a while, or the name is taken.
    pub async fn enter(&self, name: &str) -> Result<BarrierGuard, Error> {
        let (session, ready) = (self.sessions.current(), self.ready());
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

/// Somebody inside a [`DoubleBarrier`].
#[derive(Debug)]
#[must_use = "who drops it has left"]
pub struct BarrierGuard {
    node: NamedEphemeral,
    barrier: DoubleBarrier,
}

impl BarrierGuard {
    /// Waits until the others take it for one who has left: its session was not heard for too long, or is over.
    pub async fn lost(&self) {
        self.node.owned.lost().await;
    }

    /// Waits until all have left.
    ///
    /// # Errors
    /// When no server is to be found for a while; it has left then, or will have.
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
                // The others go while the lowest is still there.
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
