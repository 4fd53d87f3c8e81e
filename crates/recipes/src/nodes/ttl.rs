//! A TTL znode that is kept alive by periodic writes to a child.

use std::time::Duration;

use rookeeper_client::{CreateError, SetError};
use tokio::sync::watch;

use crate::error::{At, Error};
use crate::internal::failures::Failures;
use crate::internal::task::Task;
use crate::sessions::{SessionHandle, Sessions, join, parent_of};

/// A znode that outlives sessions and expires some time after this process stops.
///
/// This corresponds to Curator's `PersistentTtlNode`.
///
/// # Examples
/// ```
#[doc = include_str!("../../examples/recipes/ttl_node.rs")]
/// ```
///
/// # Lifetime
/// Servers need `extendedTypesEnabled=true`. Dropping the value stops the refreshes, and the znode
/// then expires. If it expires during a long disconnect, it is recreated after the reconnect.
#[derive(Debug)]
#[must_use = "dropping the value stops the refreshes"]
pub struct TtlNode {
    path: String,
    was_created: watch::Receiver<bool>,
    failures: Failures,
    _task: Task,
}

impl TtlNode {
    /// Starts maintaining a znode at `path` with this `ttl`, refreshing it every `ttl / 2`.
    pub fn new(sessions: &Sessions, path: &str, data: &[u8], ttl: Duration) -> TtlNode {
        let (sender, was_created) = watch::channel(false);
        let failures = Failures::default();
        let node_path = path.to_owned();
        let data = data.to_owned();
        let work =
            move |session| keep(session, node_path.clone(), data.clone(), ttl, sender.clone());

        let task = Task::with_each_session(sessions, &failures, work);
        TtlNode { path: path.to_owned(), was_created, failures, _task: task }
    }

    /// Waits until the znode has been created and refreshed once.
    ///
    /// # Errors
    /// Returns the error of [`failed`](Self::failed) if that comes first.
    pub async fn created(&self) -> Result<(), Error> {
        let mut was_created = self.was_created.clone();
        let creation = async { was_created.wait_for(|it| *it).await.ok().map(drop) };
        self.failures.wait_unless(&self.path, creation).await
    }

    /// Waits for an error that retrying alone does not cure: a missing permission, or
    /// `Unimplemented` from servers without TTL znodes. The background task keeps trying unless the
    /// client is closed.
    pub async fn failed(&self) -> Error {
        self.failures.wait().await
    }
}

async fn keep(
    session: SessionHandle,
    path: String,
    data: Vec<u8>,
    ttl: Duration,
    was_created: watch::Sender<bool>,
) -> Result<(), Error> {
    let create = session.create(&path, &data).ttl(ttl);
    match session.create_with_parents(parent_of(&path), create).await {
        Ok(_) => {}
        Err(CreateError::NodeExists) => {
            match session.with_retry(|| session.client.set(&path, &data)).await {
                // The znode just expired. The task restarts and recreates it.
                Err(SetError::NoNode) => return Ok(()),
                set => drop(set.at(&path)?),
            }
        }
        Err(error) => return Err(error).at(&path),
    }

    // A TTL znode with a child does not expire, so only the child needs refreshing.
    let touch = join(&path, "touch");
    loop {
        match session.with_retry(|| session.client.set(&touch, session.name.as_bytes())).await {
            Err(SetError::NoNode) => {
                let create = session.create(&touch, session.name.as_bytes()).ttl(ttl);
                match create.await {
                    // The parent expired. The task restarts and recreates it.
                    Err(CreateError::NoNode) => return Ok(()),
                    Ok(_) | Err(CreateError::NodeExists) => {}
                    Err(error) => return Err(error).at(&touch),
                }
            }
            set => drop(set.at(&touch)?),
        }

        was_created.send_replace(true);
        session.sleep_in_session(ttl / 2).await;
    }
}
