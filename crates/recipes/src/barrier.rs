use rookeeper_client::{EventKind, ReadError};

use crate::error::{At, Error};
use crate::named::Named;
use crate::sessions::{Access, Sessions, join};
use crate::stake::Stake;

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
        let access = self.sessions.access();
        access.make(&self.path, access.name.as_bytes()).await
    }

    /// Takes it away, if it is there.
    ///
    /// # Errors
    /// When it cannot be.
    pub async fn remove(&self) -> Result<(), Error> {
        self.sessions.access().remove(&self.path).await
    }

    /// Whether it is up.
    ///
    /// # Errors
    /// When it cannot be looked at.
    pub async fn is_set(&self) -> Result<bool, Error> {
        Ok(self.sessions.access().get(&self.path).await?.is_some())
    }

    /// Waits until there is none.
    ///
    /// # Errors
    /// When it cannot be looked at.
    pub async fn wait(&self) -> Result<(), Error> {
        self.sessions.through(|access| Box::pin(wait_for(access, self.path.clone(), false))).await
    }
}

/// Waits until a znode is there, or is not.
async fn wait_for(access: Access, path: String, is_wanted: bool) -> Result<(), Error> {
    loop {
        let looked = access.steadily(|| access.client.exists_and_watch(&path)).await;
        let (stat, mut change) = looked.at(&path)?;
        if stat.is_some() == is_wanted {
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
    folder: String,
    count: usize,
}

impl DoubleBarrier {
    /// The barrier at this path, for so many.
    #[must_use]
    pub fn new(sessions: &Sessions, path: &str, count: usize) -> DoubleBarrier {
        DoubleBarrier { sessions: sessions.clone(), folder: path.to_owned(), count }
    }

    fn ready(&self) -> String {
        join(&self.folder, "ready")
    }

    /// Waits until all are here. Nobody else may have this name.
    ///
    /// # Errors
    /// When no server is to be found for a while, or the name is taken.
    pub async fn enter(&self, name: &str) -> Result<Inside, Error> {
        let (access, ready) = (self.sessions.access(), self.ready());
        let path = join(&self.folder, name);
        // The watch is set first, and its event is enough: kazoo deletes `ready` as soon as one
        // participant starts to leave.
        let looked = access.steadily(|| access.client.exists_and_watch(&ready)).await;
        let (stat, mut change) = looked.at(&ready)?;
        let node = Named::create(&access, &path, access.name.as_bytes()).await.at(&path)?;
        if stat.is_none() {
            // Like Curator, this counts `ready` too.
            if access.children(&self.folder).await?.len() >= self.count {
                access.make(&ready, access.name.as_bytes()).await?;
            } else if change.next().await.is_none_or(|event| event.kind != EventKind::Created) {
                wait_for(access, ready, true).await?;
            }
        }
        Ok(Inside { node, barrier: self.clone() })
    }
}

/// Somebody inside a [`DoubleBarrier`].
#[derive(Debug)]
#[must_use = "who drops it has left"]
pub struct Inside {
    node: Named,
    barrier: DoubleBarrier,
}

impl Inside {
    /// Waits until the others take it for one who has left: its session was not heard for too long, or is over.
    pub async fn lost(&self) {
        self.node.stake.lost().await;
    }

    /// Waits until all have left.
    ///
    /// # Errors
    /// When no server is to be found for a while; it has left then, or will have.
    pub async fn leave(self) -> Result<(), Error> {
        let Inside { node, barrier } = self;
        let Stake { access, path } = &node.stake;
        let ready = barrier.ready();
        loop {
            let mut others: Vec<String> = access
                .children(&barrier.folder)
                .await?
                .iter()
                .map(|name| join(&barrier.folder, name))
                .filter(|child| *child != ready)
                .collect();
            others.sort();
            let lowest = others.first().is_some_and(|first| first == path);
            let watched = match others.as_slice() {
                [] => break,
                // The others go while the lowest is still there.
                [.., last] if lowest && last != path => last.clone(),
                [first, ..] => {
                    access.remove(path).await?;
                    first.clone()
                }
            };
            match access.steadily(|| access.client.get_and_watch(&watched)).await {
                Ok((_, mut change)) => drop(change.next().await),
                Err(ReadError::NoNode) => {}
                Err(error) => return Err(error).at(&watched),
            }
        }
        access.remove(&ready).await
    }
}
