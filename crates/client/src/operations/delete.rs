use std::future::IntoFuture;

use base::{Mutant, is_planted};
use wire::{DeleteRequest, OpCode, WriteRequest};

use crate::client::Client;
use crate::error::{DeleteError, RequestError};
use crate::retry::Retry;
use crate::runtime::BoxFuture;

/// Deletes a znode. Made by [`Client::delete`] it is carried out when it is awaited; made by [`Delete::new`] it is part of a
/// [`Multi`](super::Multi).
#[derive(Clone, Copy, Debug)]
#[must_use = "nothing is deleted before this is awaited"]
pub struct Delete<'a, C = ()> {
    client: C,
    path: &'a str,
    version: i32,
}

impl<'a> Delete<'a> {
    /// As part of a multi.
    pub fn new(path: &'a str) -> Delete<'a> {
        Delete { client: (), path, version: -1 }
    }
}

impl<'a, C> Delete<'a, C> {
    /// Only if the data has been set so often.
    pub fn version(mut self, version: i32) -> Self {
        self.version = version;
        self
    }

    pub(super) fn request<'r>(&self, client: &Client) -> Result<WriteRequest<'r>, RequestError>
    where
        'a: 'r,
    {
        let (path, version) = (client.server_path(self.path)?, self.version);
        Ok(WriteRequest::Delete(DeleteRequest { path, version }))
    }
}

impl Client {
    /// Deletes a znode that has no children.
    ///
    /// ```no_run
    /// # async fn example(client: rookeeper_client::Client) -> Result<(), rookeeper_client::DeleteError> {
    /// client.delete("/settings").await?;
    /// # Ok(()) }
    /// ```
    ///
    /// # Errors
    /// [`DeleteError`].
    pub fn delete<'a>(&'a self, path: &'a str) -> Delete<'a, &'a Client> {
        Delete { client: self, path, version: -1 }
    }

    /// Deletes a znode in the background, as often as it takes, unless the session ends before. Its name must be one that nobody gives again, such as that of a
    /// [protected](crate::Create::protected) create: the first attempt may have succeeded without an answer.
    ///
    /// ```no_run
    /// # fn example(client: rookeeper_client::Client, mine: &str) {
    /// client.delete_surely(mine);
    /// # }
    /// ```
    pub fn delete_guaranteed(&self, path: &str) {
        let (client, path) = (self.clone(), path.to_owned());
        self.shared().runtime.spawn(Box::pin(async move {
            let retry = Retry::exponential();
            // Whatever else is the matter, it will not get better.
            let _ = if is_planted(Mutant::DeletionTriedOnce) {
                client.delete(&path).await
            } else {
                retry.run(&client, || client.delete(&path).into_future()).await
            };
        }));
    }
}

impl<'a> IntoFuture for Delete<'a, &'a Client> {
    type Output = Result<(), DeleteError>;
    type IntoFuture = BoxFuture<'a, Self::Output>;

    fn into_future(self) -> Self::IntoFuture {
        Box::pin(async move {
            let mut body = Vec::new();
            self.request(self.client)?.write(&mut body);
            self.client.call::<DeleteError>(OpCode::Delete, body).await.map(drop)
        })
    }
}
