//! A TTL znode that is kept alive by periodic writes to a child.

use std::time::Duration;

use rookeeper_client::{CreateError, SetError};

use crate::error::{At, Error};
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
pub struct TtlNode {
    _task: Task,
}

impl TtlNode {
    /// Starts maintaining a znode at `path` with this `ttl`, refreshing it every `ttl / 2`.
    #[must_use]
    pub fn new(sessions: &Sessions, path: &str, data: &[u8], ttl: Duration) -> TtlNode {
        let (path, data) = (path.to_owned(), data.to_owned());
        let keep = move |session| keep(session, path.clone(), data.clone(), ttl);
        TtlNode { _task: Task::with_each_session(sessions, keep) }
    }
}

async fn keep(
    session: SessionHandle,
    path: String,
    data: Vec<u8>,
    ttl: Duration,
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
        session.sleep(ttl / 2).await;
    }
}
