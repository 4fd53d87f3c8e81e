//! Service registration and discovery.

mod instance;
mod provider;
mod registration;
mod uri;

use std::sync::Arc;

use crate::cache::{Cache, Change, Changes, Entry};
use crate::error::Error;
use crate::internal::sequence::{Sequence, Source, impl_stream};
use crate::sessions::{SessionHandle, Sessions, join, to_node_name};

pub use instance::{OUT_OF_SERVICE, ServiceInstance, ServiceType, UP};
pub use provider::{Provider, Strategy};
pub use registration::Registration;
pub use uri::UriSpec;

/// A service registry, compatible with Curator's x-discovery and Spring Cloud Zookeeper.
///
/// # Examples
/// ```
#[doc = include_str!("../../examples/recipes/services.rs")]
/// ```
///
/// # Guarantees
/// A watcher learns of added and removed instances even across a disconnect. An instance that
/// crashes stays listed until its session expires. While disconnected, the last known instances
/// remain available and [`Instances::is_current`] returns `false`.
///
/// # Session loss
/// A registration is restored automatically in the next session.
#[derive(Clone, Debug)]
pub struct Services {
    sessions: Sessions,
    root: String,
}

impl Services {
    /// Returns a handle to the registry at `path`. Spring Cloud uses `/services` by default.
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

    /// Registers an instance and keeps it registered, across sessions, until the registration is
    /// dropped.
    ///
    /// # Errors
    /// Returns an error if the instance's znode cannot be created.
    pub async fn register(&self, instance: ServiceInstance) -> Result<Registration, Error> {
        let path = join(&self.path(&instance.name), &to_node_name(&instance.id));
        Registration::new(&self.sessions, path, instance).await
    }

    /// Returns the sorted names of all services that have instances. Names may be nested, such as
    /// `shop/orders`.
    ///
    /// # Errors
    /// Returns an error if the registry cannot be read.
    pub async fn names(&self) -> Result<Vec<String>, Error> {
        let session = self.sessions.current();
        let mut names = Vec::new();
        let mut dirs = vec![String::new()];
        while let Some(dir) = dirs.pop() {
            let children = session.children(&self.path(&dir)).await?;
            let mut is_service = false;
            for child in children {
                let path = join(&dir, &child);
                // An instance has data and no children. A name component has children and no data.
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

    /// Returns all instances of a service, regardless of status.
    ///
    /// # Errors
    /// Returns an error if the instances cannot be read.
    pub async fn instances(&self, service: &str) -> Result<Vec<ServiceInstance>, Error> {
        let session = self.sessions.current();
        let mut instances = Vec::new();
        for child in session.children(&self.path(service)).await? {
            instances.extend(self.read(&session, &join(service, &child)).await?);
        }
        Ok(instances)
    }

    /// Modifies the record of an instance, for example its status, even if another process
    /// registered it.
    ///
    /// All sequential instances with this id are modified. Returns `false` if there is no such
    /// instance.
    ///
    /// # Errors
    /// Returns an error if the record cannot be read or written.
    pub async fn update(
        &self,
        service: &str,
        id: &str,
        change: impl Fn(ServiceInstance) -> ServiceInstance,
    ) -> Result<bool, Error> {
        let session = self.sessions.current();
        let name = to_node_name(id);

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

    /// Returns a self-updating view of a service's instances.
    pub fn follow(&self, service: &str) -> Instances {
        Instances { cache: Cache::children(&self.sessions, &self.path(service)) }
    }

    /// Returns a load balancer for a service, after loading its instances.
    ///
    /// # Errors
    /// Returns an error if the instances cannot be read.
    pub async fn provider(&self, service: &str, strategy: Strategy) -> Result<Provider, Error> {
        let instances = self.follow(service);
        instances.wait_until_complete().await?;
        Ok(Provider::new(instances, strategy, self.sessions.client().runtime().clone()))
    }
}

/// A self-updating view of a service's instances. It keeps its contents while disconnected.
#[derive(Debug)]
#[must_use = "dropping the view stops its updates and ends its listeners"]
pub struct Instances {
    cache: Cache,
}

impl Instances {
    /// Waits until the initial instances are loaded.
    ///
    /// # Errors
    /// Returns an error if they cannot be read. Loading is retried unless the client is closed.
    pub async fn wait_until_complete(&self) -> Result<(), Error> {
        self.cache.wait_until_complete().await
    }

    /// Returns all known instances, regardless of status.
    #[must_use]
    pub fn now(&self) -> Vec<ServiceInstance> {
        self.cache.entries().iter().filter_map(instance).collect()
    }

    /// Returns `true` if the view is connected and receiving updates.
    #[must_use]
    pub fn is_current(&self) -> bool {
        self.cache.is_current()
    }

    /// Returns a listener that reports the current instances and then every change. It also works
    /// on a temporary view, as [`Cache::changes`] does.
    pub fn changes(&self) -> InstanceChanges {
        InstanceChanges { items: Sequence::new(Decoder { changes: self.cache.changes() }) }
    }
}

fn instance(entry: &Arc<Entry>) -> Option<ServiceInstance> {
    ServiceInstance::from_json(&entry.data)
}

/// A change to a service's instances.
#[derive(Clone, Debug, PartialEq)]
pub enum InstanceChange {
    /// An instance was registered.
    Registered(ServiceInstance),
    /// An instance's record changed.
    Updated(ServiceInstance),
    /// An instance was unregistered, or its session ended.
    Gone(ServiceInstance),
    /// The initial instances have all been reported.
    Complete,
    /// The listener fell behind and missed changes. All current instances follow, as at the start.
    Restarted,
}

/// A stream of the changes to a service's instances.
#[derive(Debug)]
#[must_use = "streams do nothing unless polled"]
pub struct InstanceChanges {
    items: Sequence<InstanceChange>,
}

impl InstanceChanges {
    /// Waits for the next change. Returns `None` once the client is closed, or the view is
    /// [dropped](Cache::changes).
    pub async fn next(&mut self) -> Option<InstanceChange> {
        self.items.next().await
    }
}

impl_stream!(InstanceChanges, InstanceChange);

struct Decoder {
    changes: Changes,
}

impl Source for Decoder {
    type Item = InstanceChange;

    async fn next_item(&mut self) -> Option<InstanceChange> {
        loop {
            let change = match self.changes.next().await? {
                Change::Added(entry) => instance(&entry).map(InstanceChange::Registered),
                // Some clients create the znode first and write its data later.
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
