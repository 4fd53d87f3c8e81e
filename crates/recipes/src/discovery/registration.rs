//! Registration of one service instance.

use rookeeper_client::{Node, SetError};

use super::instance::{ServiceInstance, ServiceType};
use crate::error::{At, Error};
use crate::nodes::persistent::PersistentNode;
use crate::sessions::Sessions;

/// A registered service instance.
///
/// Dropping it unregisters a dynamic instance. A `STATIC` or `PERMANENT` instance stays until it is
/// [unregistered](Registration::unregister).
#[derive(Debug)]
#[must_use = "dropping the registration unregisters a dynamic instance"]
pub struct Registration {
    sessions: Sessions,
    path: String,
    instance: ServiceInstance,
    /// Maintains the ephemeral znode of a dynamic instance.
    node: Option<PersistentNode>,
}

impl Registration {
    pub(super) async fn new(
        sessions: &Sessions,
        mut path: String,
        instance: ServiceInstance,
    ) -> Result<Registration, Error> {
        let json = instance.to_json();
        if instance.service_type == ServiceType::DynamicSequential {
            // Instances may share an id, so a random suffix distinguishes them.
            let number = sessions.client().runtime().random() % 10_000_000_000;
            path = format!("{path}{number:010}");
        }

        let node = match instance.service_type {
            ServiceType::Dynamic | ServiceType::DynamicSequential => {
                Some(PersistentNode::create(sessions, &path, json.as_bytes()).await?)
            }
            ServiceType::Static | ServiceType::Permanent => {
                sessions.current().write(&path, json.as_bytes()).await?;
                None
            }
        };
        Ok(Registration { sessions: sessions.clone(), path, instance, node })
    }

    /// Returns the record that this process wrote last. Another client may have changed it since,
    /// for example to take it out of service.
    #[must_use]
    pub fn instance(&self) -> &ServiceInstance {
        &self.instance
    }

    /// Updates the instance's record. `change` receives the latest known record, including changes
    /// by other clients.
    ///
    /// # Errors
    /// Returns an error if the record cannot be written.
    pub async fn update(
        &mut self,
        change: impl FnOnce(ServiceInstance) -> ServiceInstance,
    ) -> Result<(), Error> {
        let current = match &self.node {
            Some(node) => Some(node.data()),
            None => self.sessions.current().get(&self.path).await?.map(|node| node.data),
        };
        let current = current.and_then(|json| ServiceInstance::from_json(&json));
        self.instance = change(current.unwrap_or_else(|| self.instance.clone()));

        let json = self.instance.to_json();
        match &self.node {
            Some(node) => node.set(json.as_bytes()),
            None => self.sessions.current().write(&self.path, json.as_bytes()).await?,
        }
        Ok(())
    }

    /// Waits for an error that keeps a dynamic instance from being registered again, and that
    /// retrying alone does not cure. The registration keeps trying unless the client is closed.
    pub async fn failed(&self) -> Error {
        match &self.node {
            Some(node) => node.failed().await,
            None => std::future::pending().await,
        }
    }

    /// Unregisters the instance and waits for the deletion.
    ///
    /// # Errors
    /// Returns an error if the deletion cannot be confirmed. A dynamic instance is still removed,
    /// at the latest when the session ends.
    pub async fn unregister(self) -> Result<(), Error> {
        let session = self.sessions.current();
        let is_ephemeral = self.node.is_some();
        drop(self.node);
        let node = session.sync_and_get(&self.path).await?;
        let is_own = |node: Node| Some(node.stat.ephemeral_owner) == session.session_id();
        // Another process may own this path by now.
        if is_ephemeral && !node.is_some_and(is_own) {
            return Ok(());
        }
        session.remove(&self.path).await
    }
}

/// Returns true if `text` can be the ten-digit suffix of a sequential instance.
pub(super) fn is_sequence_suffix(text: &str) -> bool {
    text.len() == 10 && text.bytes().all(|byte| byte.is_ascii_digit())
}

/// Updates the record at `path`, retrying on conflict. Returns false if the znode does not exist.
pub(super) async fn update(
    sessions: &Sessions,
    path: &str,
    change: impl Fn(ServiceInstance) -> ServiceInstance,
) -> Result<bool, Error> {
    let session = sessions.current();
    loop {
        let Some(node) = session.get(path).await? else { return Ok(false) };
        let instance = ServiceInstance::from_json(&node.data);
        let instance =
            instance.ok_or_else(|| Error::foreign(path, "the data is not a service instance"))?;

        let json = change(instance).to_json();
        let set = session.client.set(path, json.as_bytes()).version(node.stat.version).await;
        match set {
            Ok(_) => return Ok(true),
            Err(SetError::BadVersion | SetError::NoNode) => {}
            Err(SetError::Failed(failure)) if failure.is_transient() => {}
            Err(error) => return Err(error).at(path),
        }
    }
}
