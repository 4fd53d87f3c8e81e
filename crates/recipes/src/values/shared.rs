//! A shared value that is updated by compare-and-set on its znode's version.

use rookeeper_client::{CreateError, Node, RequestError, SetError};

use crate::cache::Cache;
use crate::error::{At, Error};
use crate::sessions::{SessionHandle, Sessions, parent_of};

/// A byte string that many processes read and update atomically.
///
/// Compatible with Curator's `SharedValue`. For numbers, use [`Counter`](crate::Counter).
///
/// # Examples
/// ```
#[doc = include_str!("../../examples/recipes/shared_value.rs")]
/// ```
///
/// # Guarantees
/// Each update is applied at most once, and only to the value that it was computed from. The
/// outcome is unknown only after [`RequestError::ConnectionLost`], which means that the connection
/// broke and the value may have changed since.
#[derive(Clone, Debug)]
pub struct SharedValue {
    sessions: Sessions,
    path: String,
}

impl SharedValue {
    /// Returns a handle to the value at `path`.
    #[must_use]
    pub fn new(sessions: &Sessions, path: &str) -> SharedValue {
        SharedValue { sessions: sessions.clone(), path: path.to_owned() }
    }

    pub(crate) fn path(&self) -> &str {
        &self.path
    }

    /// Returns the current value, or `None` if the znode does not exist.
    ///
    /// # Errors
    /// Returns an error if the znode cannot be read.
    pub async fn get(&self) -> Result<Option<Vec<u8>>, Error> {
        Ok(self.sessions.current().get(&self.path).await?.map(|node| node.data))
    }

    /// Replaces the value with the result of `next`, and returns the resulting value.
    ///
    /// `next` is called again after each conflicting write. If it returns `None`, the value is
    /// unchanged.
    ///
    /// # Errors
    /// Returns an error if the update fails. After [`RequestError::ConnectionLost`], it may have
    /// been applied.
    pub async fn update(
        &self,
        mut next: impl FnMut(Option<&[u8]>) -> Option<Vec<u8>>,
    ) -> Result<Option<Vec<u8>>, Error> {
        self.try_update(|data| Ok(next(data))).await
    }

    /// Returns a cache that tracks the value.
    pub fn follow(&self) -> Cache {
        Cache::node(&self.sessions, &self.path)
    }

    /// Like [`SharedValue::update`], with a function that may fail.
    pub(crate) async fn try_update(
        &self,
        mut next: impl FnMut(Option<&[u8]>) -> Result<Option<Vec<u8>>, Error>,
    ) -> Result<Option<Vec<u8>>, Error> {
        loop {
            let session = self.sessions.current();
            let node = session.get(&self.path).await?;
            let Some(data) = next(node.as_ref().map(|node| node.data.as_slice()))? else {
                return Ok(node.map(|node| node.data));
            };

            let version = version_of(node.as_ref());
            match self.compare_and_set(&session, version, &data).await {
                Ok(true) => return Ok(Some(data)),
                Ok(false) => {}
                Err(RequestError::ConnectionLost) if self.is_unchanged(&session, version).await => {
                }
                Err(failure) => {
                    let error = Err(failure).at(&self.path);
                    if !error.as_ref().is_err_and(|error: &Error| error.has_expired()) {
                        return error;
                    }
                }
            }
        }
    }

    /// Returns true if an unanswered write is known to have had no effect: the version is
    /// unchanged. It cannot be applied later, because servers reject requests from a session's
    /// earlier connections.
    async fn is_unchanged(&self, session: &SessionHandle, version: Option<i32>) -> bool {
        let node = session.sync_and_get(&self.path).await;
        node.is_ok_and(|node| version_of(node.as_ref()) == version)
    }

    /// Writes `data` if the znode still has `version`, where `None` means absent. Returns false on
    /// conflict.
    async fn compare_and_set(
        &self,
        session: &SessionHandle,
        version: Option<i32>,
        data: &[u8],
    ) -> Result<bool, RequestError> {
        let Some(version) = version else {
            let create = session.create(&self.path, data);
            return match session.create_with_parents(parent_of(&self.path), create).await {
                Ok(_) => Ok(true),
                Err(CreateError::NodeExists) => Ok(false),
                Err(error) => Err(error.into()),
            };
        };
        match session.client.set(&self.path, data).version(version).await {
            Ok(_) => Ok(true),
            Err(SetError::BadVersion | SetError::NoNode) => Ok(false),
            Err(error) => Err(error.into()),
        }
    }
}

/// Returns the znode's data version, or `None` if it does not exist.
fn version_of(node: Option<&Node>) -> Option<i32> {
    node.map(|node| node.stat.version)
}
