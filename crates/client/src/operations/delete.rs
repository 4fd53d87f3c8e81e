//! The delete operation, including guaranteed deletes in the background.

use std::future::IntoFuture;

use base::mutant;
use wire::{DeleteRequest, OpCode, WriteRequest};

use crate::client::{Client, new_body};
use crate::error::{DeleteError, RequestError};
use crate::retry::Retry;
use crate::runtime::BoxFuture;

/// A request to delete a znode.
///
/// Await the value from [`Client::delete`] to send it, or build one with [`Delete::new`] and add it
/// to a [`Multi`](super::Multi).
#[derive(Clone, Copy, Debug)]
#[must_use = "the request is not sent until awaited"]
pub struct Delete<'a, C = ()> {
    client: C,
    path: &'a str,
    version: i32,
}

impl<'a> Delete<'a> {
    /// Returns a delete operation for use in a multi.
    pub fn new(path: &'a str) -> Delete<'a> {
        Delete { client: (), path, version: -1 }
    }
}

impl<'a, C> Delete<'a, C> {
    /// Deletes the znode only if its data version is `version`.
    pub fn version(mut self, version: i32) -> Self {
        self.version = version;
        self
    }

    pub(super) fn request<'r>(&self, client: &Client) -> Result<WriteRequest<'r>, RequestError>
    where
        'a: 'r,
    {
        let path = client.server_path(self.path)?;
        let version = self.version;
        Ok(WriteRequest::Delete(DeleteRequest { path, version }))
    }
}

impl Client {
    /// Deletes a znode that has no children.
    ///
    /// # Examples
    /// ```no_run
    /// # async fn example(client: rookeeper_client::Client) -> Result<(), rookeeper_client::DeleteError> {
    /// client.delete("/settings").await?;
    /// # Ok(()) }
    /// ```
    ///
    /// # Errors
    /// Returns a [`DeleteError`], for example if the znode does not exist or has children.
    pub fn delete<'a>(&'a self, path: &'a str) -> Delete<'a, &'a Client> {
        Delete { client: self, path, version: -1 }
    }

    /// Deletes a znode in the background, retrying transient errors until the session ends.
    ///
    /// Use this only for a path that is never reused, such as that of a
    /// [protected](crate::Create::protected) create. An attempt may succeed without a reply, and
    /// the retry would then delete a newer znode at the same path.
    ///
    /// # Examples
    /// ```no_run
    /// # fn example(client: rookeeper_client::Client, path: &str) {
    /// client.delete_guaranteed(path);
    /// # }
    /// ```
    pub fn delete_guaranteed(&self, path: &str) {
        let client = self.clone();
        let path = path.to_owned();
        self.shared().runtime.spawn(Box::pin(async move {
            mutant!(DeletionTriedOnce, {
                let _ = client.delete(&path).await;
                return;
            });
            let retry = Retry::exponential();
            // Permanent errors are ignored: a retry would not help.
            let _ = retry.run(&client, || client.delete(&path).into_future()).await;
        }));
    }
}

impl<'a> IntoFuture for Delete<'a, &'a Client> {
    type Output = Result<(), DeleteError>;
    type IntoFuture = BoxFuture<'a, Self::Output>;

    fn into_future(self) -> Self::IntoFuture {
        Box::pin(async move {
            let mut body = new_body();
            self.request(self.client)?.write(&mut body);
            self.client.call::<DeleteError>(OpCode::Delete, body).await.map(drop)
        })
    }
}
