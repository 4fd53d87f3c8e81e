//! Reading and changing the ensemble's configuration.

use std::future::IntoFuture;

use wire::{OpCode, ReconfigRequest, WatchRequest};

use super::read::{Node, node};
use crate::client::{Client, encode};
use crate::error::{ReadError, ReconfigError};
use crate::runtime::BoxFuture;
use crate::watch::Watch;

/// This path is absolute: the chroot does not apply to it.
const CONFIG: &str = "/zookeeper/config";

/// A request to change the ensemble's membership. Await it to send it.
#[derive(Clone, Copy, Debug)]
#[must_use = "the request is not sent until awaited"]
pub struct Reconfigure<'a> {
    client: &'a Client,
    joining: Option<&'a str>,
    leaving: Option<&'a str>,
    members: Option<&'a str>,
    version: i64,
}

impl<'a> Reconfigure<'a> {
    /// Adds or updates servers, given as `server.5=host:2888:3888;2181,...`.
    pub fn joining(mut self, servers: &'a str) -> Reconfigure<'a> {
        self.joining = Some(servers);
        self
    }

    /// Removes servers, given as comma-separated ids such as `1,2`.
    pub fn leaving(mut self, ids: &'a str) -> Reconfigure<'a> {
        self.leaving = Some(ids);
        self
    }

    /// Replaces the whole membership with `servers`.
    pub fn members(mut self, servers: &'a str) -> Reconfigure<'a> {
        self.members = Some(servers);
        self
    }

    /// Applies the change only if the configuration has this version, as reported by
    /// [`Client::config`].
    pub fn version(mut self, version: i64) -> Reconfigure<'a> {
        self.version = version;
        self
    }

    async fn execute(self) -> Result<Node, ReconfigError> {
        let request = ReconfigRequest {
            joining_servers: self.joining.map(Into::into),
            leaving_servers: self.leaving.map(Into::into),
            new_members: self.members.map(Into::into),
            config_id: self.version,
        };
        let response =
            self.client.call::<ReconfigError>(OpCode::Reconfig, encode(&request)).await?;
        Ok(node(&response.body)?)
    }
}

impl<'a> IntoFuture for Reconfigure<'a> {
    type Output = Result<Node, ReconfigError>;
    type IntoFuture = BoxFuture<'a, Self::Output>;

    fn into_future(self) -> Self::IntoFuture {
        Box::pin(self.execute())
    }
}

impl Client {
    /// Reads the ensemble's configuration.
    ///
    /// The data is text: one `server.N=...` line per server, and a `version=` line in hexadecimal.
    /// [`EnsembleConfig`](crate::EnsembleConfig) parses it.
    ///
    /// # Examples
    /// ```no_run
    /// # async fn example(client: rookeeper_client::Client) -> Result<(), rookeeper_client::ReadError> {
    /// println!("{}", String::from_utf8_lossy(&client.config().await?.data));
    /// # Ok(()) }
    /// ```
    ///
    /// # Errors
    /// Returns a [`ReadError`] if the configuration cannot be read.
    pub async fn config(&self) -> Result<Node, ReadError> {
        let request = encode(&WatchRequest { path: CONFIG.into(), watch: false });
        let response = self.call::<ReadError>(OpCode::GetData, request).await?;
        Ok(node(&response.body)?)
    }

    /// Reads the ensemble's configuration and sets a one-shot watch on it.
    ///
    /// # Examples
    /// ```no_run
    /// # async fn example(client: rookeeper_client::Client) -> Result<(), rookeeper_client::ReadError> {
    /// let (_, mut change) = client.config_and_watch().await?;
    /// change.next().await;
    /// # Ok(()) }
    /// ```
    ///
    /// # Errors
    /// Returns a [`ReadError`] if the configuration cannot be read. No watch is set in that case.
    pub async fn config_and_watch(&self) -> Result<(Node, Watch), ReadError> {
        self.data_and_watch(CONFIG.into()).await
    }

    /// Changes the ensemble's membership and returns the new configuration, in the format of
    /// [`Client::config`].
    ///
    /// The servers need `reconfigEnabled`, and the session needs the right to write
    /// `/zookeeper/config`. If the leader changes, the reply may be lost although the change is
    /// committed. A request with a [`version`](Reconfigure::version) is safe to send again.
    ///
    /// # Examples
    /// ```no_run
    /// # async fn example(client: rookeeper_client::Client) -> Result<(), rookeeper_client::ReconfigError> {
    /// client.reconfigure().joining("server.4=d:2888:3888;2181").leaving("1").await?;
    /// # Ok(()) }
    /// ```
    ///
    /// # Errors
    /// Returns a [`ReconfigError`], for example if another reconfiguration is in progress.
    pub fn reconfigure(&self) -> Reconfigure<'_> {
        Reconfigure { client: self, joining: None, leaving: None, members: None, version: -1 }
    }
}
