use std::time::Duration;

use rookeeper_client::{CreateError, SetError};

use crate::error::{At, Error};
use crate::sessions::{SessionHandle, Sessions, join, parent_of};
use crate::task::Task;

/// Keeps a znode that goes by itself some time after this program has ended, whatever becomes of its sessions. Curator calls it `PersistentTtlNode`.
///
/// ```
#[doc = include_str!("../examples/recipes/ttl_node.rs")]
/// ```
///
/// Servers need `extendedTypesEnabled=true`. Dropped, it is touched no more, and goes when its time is over.
/// When this program has had no server for that long, it is made anew once there is one.
#[derive(Debug)]
pub struct TtlNode {
    _task: Task,
}

impl TtlNode {
    /// Keeps a znode that lives for so long without a sign from here.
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
                // It is made anew.
                Err(SetError::NoNode) => return Ok(()),
                set => drop(set.at(&path)?),
            }
        }
        Err(error) => return Err(error).at(&path),
    }
    // A child keeps it from being empty, and is set again and again.
    let touch = join(&path, "touch");
    loop {
        match session.with_retry(|| session.client.set(&touch, session.name.as_bytes())).await {
            Err(SetError::NoNode) => {
                let create = session.create(&touch, session.name.as_bytes()).ttl(ttl);
                match create.await {
                    // It has gone itself: it is made anew.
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
