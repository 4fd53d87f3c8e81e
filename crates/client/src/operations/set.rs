//! Operations that set a znode's data or access control list.

use std::future::IntoFuture;

use wire::{Acl, OpCode, SetAclRequest, SetDataRequest, Stat, WriteRequest};

use super::read;
use crate::client::{Client, encode, new_body};
use crate::error::{RequestError, SetAclError, SetError};
use crate::runtime::BoxFuture;

/// A request to set a znode's data.
///
/// Await the value from [`Client::set`] to send it, or build one with [`Set::new`] and add it to a
/// [`Multi`](super::Multi).
#[derive(Clone, Copy, Debug)]
#[must_use = "the request is not sent until awaited"]
pub struct Set<'a, C = ()> {
    client: C,
    path: &'a str,
    data: Option<&'a [u8]>,
    version: i32,
}

impl<'a> Set<'a> {
    /// Returns a set operation for use in a multi.
    pub fn new(path: &'a str, data: &'a [u8]) -> Set<'a> {
        Set { client: (), path, data: Some(data), version: -1 }
    }
}

impl<'a, C> Set<'a, C> {
    /// Sets the data only if the znode's data version is `version`.
    pub fn version(mut self, version: i32) -> Self {
        self.version = version;
        self
    }

    /// Sets the data to null, which ZooKeeper distinguishes from empty data.
    pub fn without_data(mut self) -> Self {
        self.data = None;
        self
    }

    pub(super) fn request<'r>(&self, client: &Client) -> Result<WriteRequest<'r>, RequestError>
    where
        'a: 'r,
    {
        let path = client.server_path(self.path)?;
        let data = self.data;
        let version = self.version;
        Ok(WriteRequest::SetData(SetDataRequest { path, data, version }))
    }
}

impl Client {
    /// Sets the data of a znode and returns its new metadata.
    ///
    /// # Examples
    /// ```no_run
    /// # async fn example(client: rookeeper_client::Client) -> Result<(), Box<dyn std::error::Error>> {
    /// let node = client.get("/settings").await?;
    /// let stat = client.set("/settings", b"green").version(node.stat.version).await?;
    /// # Ok(()) }
    /// ```
    ///
    /// # Errors
    /// Returns a [`SetError`], for example if the znode does not exist or has another version.
    pub fn set<'a>(&'a self, path: &'a str, data: &'a [u8]) -> Set<'a, &'a Client> {
        let Set { path, data, version, .. } = Set::new(path, data);
        Set { client: self, path, data, version }
    }

    /// Replaces the access control list of a znode and returns its new metadata.
    ///
    /// # Examples
    /// ```no_run
    /// use rookeeper_client::{Acl, Perms};
    ///
    /// # async fn example(client: rookeeper_client::Client) -> Result<(), rookeeper_client::SetAclError> {
    /// client.set_acl("/settings", &[Acl::world(Perms::READ)]).await?;
    /// # Ok(()) }
    /// ```
    ///
    /// # Errors
    /// Returns a [`SetAclError`], for example if the znode does not exist or the list is invalid.
    pub fn set_acl<'a>(&'a self, path: &'a str, acl: &'a [Acl<'a>]) -> SetAcl<'a> {
        SetAcl { client: self, path, acl, version: -1 }
    }
}

impl<'a> IntoFuture for Set<'a, &'a Client> {
    type Output = Result<Stat, SetError>;
    type IntoFuture = BoxFuture<'a, Self::Output>;

    fn into_future(self) -> Self::IntoFuture {
        Box::pin(async move {
            let mut body = new_body();
            self.request(self.client)?.write(&mut body);
            let response = self.client.call::<SetError>(OpCode::SetData, body).await?;
            Ok(read(&response.body)?)
        })
    }
}

/// A request to set a znode's access control list. Await it to send it.
#[derive(Clone, Copy, Debug)]
#[must_use = "the request is not sent until awaited"]
pub struct SetAcl<'a> {
    client: &'a Client,
    path: &'a str,
    acl: &'a [Acl<'a>],
    version: i32,
}

impl SetAcl<'_> {
    /// Sets the list only if the znode's ACL version (`aversion`) is `version`.
    pub fn version(mut self, version: i32) -> Self {
        self.version = version;
        self
    }
}

impl<'a> IntoFuture for SetAcl<'a> {
    type Output = Result<Stat, SetAclError>;
    type IntoFuture = BoxFuture<'a, Self::Output>;

    fn into_future(self) -> Self::IntoFuture {
        Box::pin(async move {
            let SetAcl { client, path, acl, version } = self;
            let path = client.server_path(path)?;
            let request = SetAclRequest { path, acl: Some(acl.to_vec()), version };
            let response = client.call::<SetAclError>(OpCode::SetAcl, encode(&request)).await?;
            Ok(read(&response.body)?)
        })
    }
}
