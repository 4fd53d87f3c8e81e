//! Services: who offers what, and where.

mod instance;
mod provider;
mod registration;
mod uri;

use std::sync::Arc;

use crate::cache::{Cache, Change, Changes, Entry};
use crate::error::Error;
use crate::sessions::{SessionHandle, Sessions, join, to_node_name};

pub use instance::{OUT_OF_SERVICE, ServiceInstance, ServiceType, UP};
pub use provider::{Provider, Strategy};
pub use registration::Registration;
pub use uri::UriSpec;

/// Registers services, and finds them. It shares them with Curator's x-discovery and with Spring Cloud Zookeeper.
///
/// ```
#[doc = include_str!("../../examples/recipes/services.rs")]
/// ```
///
/// # What it guarantees
/// Whoever follows a service hears of every instance that comes or goes, even if it was without a server meanwhile. An instance that dies without a word is listed until its session is
/// over. Without a server the last that was known stays, and [`Instances::is_current`] says so.
///
/// # When a registration is lost
/// It is there again with the next session, by itself.
#[derive(Clone, Debug)]
pub struct Services {
    sessions: Sessions,
    root: String,
}

impl Services {
    /// Those registered below this path: `/services` with Spring Cloud, if nothing else is configured there.
    #[must_use]
    pub fn new(sessions: &Sessions, path: &str) -> Services {
        Services { sessions: sessions.clone(), root: path.to_owned() }
    }

    fn path(&self, service: &str) -> String {
        match service.trim_matches('/') {
            "" => self.root.clone(),
            service => join(&self.root, service),
        }
    }

    /// Registers an instance, and keeps it registered, in later sessions too, until the registration is dropped.
    ///
    /// # Errors
    /// When it cannot be registered.
    pub async fn register(&self, instance: ServiceInstance) -> Result<Registration, Error> {
        let path = join(&self.path(&instance.name), &to_node_name(&instance.id));
        Registration::new(&self.sessions, path, instance).await
    }

    /// The names of all services that have instances. A name may have several parts: `shop/orders`.
    ///
    /// # Errors
    /// When they cannot be listed.
    pub async fn names(&self) -> Result<Vec<String>, Error> {
        let session = self.sessions.current();
        let mut names = Vec::new();
        let mut dirs = vec![String::new()];
        while let Some(dir) = dirs.pop() {
            let children = session.children(&self.path(&dir)).await?;
            let mut is_service = false;
            for child in children {
                let path = join(&dir, &child);
                // An instance has data and no children, a part of a name has children and no data.
                match self.read(&session, &path).await? {
                    Some(_) => is_service = true,
                    None => dirs.push(path),
                }
            }
            if is_service {
                names.push(dir.trim_matches('/').to_owned());
            }
        }
        names.sort();
        Ok(names)
    }

    async fn read(
        &self,
        session: &SessionHandle,
        path: &str,
    ) -> Result<Option<ServiceInstance>, Error> {
        let node = session.get(&self.path(path)).await?;
        Ok(node.and_then(|node| ServiceInstance::from_json(&node.data)))
    }

    /// All instances of a service, whatever their status.
    ///
    /// # Errors
    /// When they cannot be read.
    pub async fn instances(&self, service: &str) -> Result<Vec<ServiceInstance>, Error> {
        let session = self.sessions.current();
        let mut instances = Vec::new();
        for child in session.children(&self.path(service)).await? {
            instances.extend(self.read(&session, &join(service, &child)).await?);
        }
        Ok(instances)
    }

    /// Changes what stands there of an instance, whoever has registered it: its status, say; of those that are numbered, all with this id. Whether there is
    /// such an instance.
    ///
    /// # Errors
    /// When it cannot be changed.
    pub async fn update(
        &self,
        service: &str,
        id: &str,
        change: impl Fn(ServiceInstance) -> ServiceInstance,
    ) -> Result<bool, Error> {
        let (session, name) = (self.sessions.current(), to_node_name(id));
        let mut exists = false;
        for child in session.children(&self.path(service)).await? {
            let is_match = match child.strip_prefix(&*name) {
                None => false,
                Some("") => true,
                Some(number) => {
                    registration::is_sequence_suffix(number)
                        && self
                            .read(&session, &join(service, &child))
                            .await?
                            .is_some_and(|instance| instance.id == id)
                }
            };
            if is_match {
                let path = join(&self.path(service), &child);
                exists |= registration::update(&self.sessions, &path, &change).await?;
            }
        }
        Ok(exists)
    }

    /// Follows a service's instances.
    #[must_use]
    pub fn follow(&self, service: &str) -> Instances {
        Instances { cache: Cache::children(&self.sessions, &self.path(service)) }
    }

    /// Finds one instance of a service for each request, once it is known which there are.
    ///
    /// # Errors
    /// When they cannot be read.
    pub async fn provider(&self, service: &str, strategy: Strategy) -> Result<Provider, Error> {
        let instances = self.follow(service);
        instances.wait_until_complete().await?;
        Ok(Provider::new(instances, strategy, self.sessions.client().runtime().clone()))
    }
}

/// A service's instances, as they come and go. Without a server it keeps those that it knew.
#[derive(Debug)]
pub struct Instances {
    cache: Cache,
}

impl Instances {
    /// Waits until it is known which there are.
    ///
    /// # Errors
    /// When they cannot be read. That is tried again all the same, unless the client is closed.
    pub async fn wait_until_complete(&self) -> Result<(), Error> {
        self.cache.wait_until_complete().await
    }

    /// All of them, whatever their status.
    #[must_use]
    pub fn now(&self) -> Vec<ServiceInstance> {
        self.cache.entries().iter().filter_map(instance).collect()
    }

    /// Whether a server keeps them up to date at this moment.
    #[must_use]
    pub fn is_current(&self) -> bool {
        self.cache.is_current()
    }

    /// Tells those that are there, and who comes, changes and goes from now on.
    #[must_use]
    pub fn changes(&self) -> InstanceChanges {
        InstanceChanges { changes: self.cache.changes() }
    }
}

fn instance(entry: &Arc<Entry>) -> Option<ServiceInstance> {
    ServiceInstance::from_json(&entry.data)
}

/// What happens to a service's instances.
#[derive(Clone, Debug, PartialEq)]
pub enum InstanceChange {
    /// One is there.
    Registered(ServiceInstance),
    /// It says something else about itself.
    Updated(ServiceInstance),
    /// It is gone.
    Gone(ServiceInstance),
    /// All have been told that were there in the beginning.
    Complete,
    /// More has happened than was listened to: all that are there follow, as in the beginning.
    Restarted,
}

/// Tells what happens to a service's instances.
#[derive(Debug)]
pub struct InstanceChanges {
    changes: Changes,
}

impl InstanceChanges {
    /// The next change. None once the client is closed.
    pub async fn next(&mut self) -> Option<InstanceChange> {
        loop {
            let change = match self.changes.next().await? {
                Change::Added(entry) => instance(&entry).map(InstanceChange::Registered),
                // Some write the data a moment after the znode.
                Change::Updated { old, new } => match (instance(&old), instance(&new)) {
                    (None, Some(new)) => Some(InstanceChange::Registered(new)),
                    (Some(_), Some(new)) => Some(InstanceChange::Updated(new)),
                    (Some(old), None) => Some(InstanceChange::Gone(old)),
                    (None, None) => None,
                },
                Change::Removed(entry) => instance(&entry).map(InstanceChange::Gone),
                Change::Complete => Some(InstanceChange::Complete),
                Change::Restarted => Some(InstanceChange::Restarted),
            };
            if let Some(change) = change {
                return Some(change);
            }
        }
    }
}
