use rookeeper_client::{CreateError, Node, RequestError, SetError};

use crate::cache::Cache;
use crate::error::{At, Error};
use crate::sessions::{SessionHandle, Sessions, parent_of};

/// Something that many read and change. Curator calls it `SharedValue`; a number is a [`Counter`](crate::Counter).
///
/// ```
#[doc = include_str!("../examples/recipes/shared_value.rs")]
/// ```
///
/// # What it guarantees
/// Each change is made once, or not at all, and to what it was made for. Only with [`Failure::ConnectionLost`] nobody knows which: the connection broke, and somebody else has
/// changed the value since.
#[derive(Clone, Debug)]
pub struct SharedValue {
    sessions: Sessions,
    path: String,
}

impl SharedValue {
    /// The value at this path.
    #[must_use]
    pub fn new(sessions: &Sessions, path: &str) -> SharedValue {
        SharedValue { sessions: sessions.clone(), path: path.to_owned() }
    }

    pub(crate) fn path(&self) -> &str {
        &self.path
    }

    /// What it is; none if there is no znode.
    ///
    /// # Errors
    /// When it cannot be read.
    pub async fn get(&self) -> Result<Option<Vec<u8>>, Error> {
        Ok(self.sessions.current().get(&self.path).await?.map(|node| node.data))
    }

    /// Changes it by what it is, as often as others come in between; it stays as it is if `next` says none. Returns what it is then.
    ///
    /// # Errors
    /// When it cannot be changed; with [`Failure::ConnectionLost`] it may have been.
    pub async fn update(
        &self,
        mut next: impl FnMut(Option<&[u8]>) -> Option<Vec<u8>>,
    ) -> Result<Option<Vec<u8>>, Error> {
        self.try_update(|data| Ok(next(data))).await
    }

    /// Follows it.
    #[must_use]
    pub fn follow(&self) -> Cache {
        Cache::node(&self.sessions, &self.path)
    }

    /// The same as [`SharedValue::update`] with a change that may fail.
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

    /// Whether it is certain that an attempt without an answer has changed nothing: the version is the same, and it will not be changed any more, since
    /// servers carry out nothing that a session has sent on a connection before its present one.
    async fn is_unchanged(&self, session: &SessionHandle, version: Option<i32>) -> bool {
        let node = session.sync_and_get(&self.path).await;
        node.is_ok_and(|node| version_of(node.as_ref()) == version)
    }

    /// Whether it was still in that state, and has this data now.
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

/// Which of the znode's states it is; none if there is no znode.
fn version_of(node: Option<&Node>) -> Option<i32> {
    node.map(|node| node.stat.version)
}
