use std::future::IntoFuture;

use wire::{OpCode, ReconfigRequest, WatchRequest};

use super::read::{Node, node};
use crate::client::{Client, encode};
use crate::error::{ReadError, ReconfigError};
use crate::runtime::BoxFuture;
use crate::watch::Watch;

/// It is there for all, whatever part of the tree they see.
const CONFIG: &str = "/zookeeper/config";

/// Changes the ensemble, when it is awaited.
#[derive(Clone, Copy, Debug)]
#[must_use = "nothing is changed before this is awaited"]
pub struct Reconfigure<'a> {
    client: &'a Client,
    joining: Option<&'a str>,
    leaving: Option<&'a str>,
    members: Option<&'a str>,
    version: i64,
}

impl<'a> Reconfigure<'a> {
    /// These come, or are changed: `server.5=host:2888:3888;2181,...`.
    pub fn joining(mut self, servers: &'a str) -> Reconfigure<'a> {
        self.joining = Some(servers);
        self
    }

    /// These go: `1,2`.
    pub fn leaving(mut self, ids: &'a str) -> Reconfigure<'a> {
        self.leaving = Some(ids);
        self
    }

    /// These are all from now on.
    pub fn members(mut self, servers: &'a str) -> Reconfigure<'a> {
        self.members = Some(servers);
        self
    }

    /// Only if the ensemble has this version, which [`Client::config`] shows.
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
    /// Who belongs to the ensemble, as text: a line `server.N=...` for each, and `version=` in hexadecimal.
    ///
    /// ```no_run
    /// # async fn example(client: rookeeper_client::Client) -> Result<(), rookeeper_client::ReadError> {
    /// println!("{}", String::from_utf8_lossy(&client.config().await?.data));
    /// # Ok(()) }
    /// ```
    ///
    /// # Errors
    /// [`ReadError`].
    pub async fn config(&self) -> Result<Node, ReadError> {
        let request = encode(&WatchRequest { path: CONFIG.into(), watch: false });
        let response = self.call::<ReadError>(OpCode::GetData, request).await?;
        Ok(node(&response.body)?)
    }

    /// The same, and hears of the next change of it.
    ///
    /// ```no_run
    /// # async fn example(client: rookeeper_client::Client) -> Result<(), rookeeper_client::ReadError> {
    /// let (_, mut change) = client.config_and_watch().await?;
    /// change.next().await;
    /// # Ok(()) }
    /// ```
    ///
    /// # Errors
    /// [`ReadError`]; there is no watch then.
    pub async fn config_and_watch(&self) -> Result<(Node, Watch), ReadError> {
        self.data_and_watch(CONFIG.into()).await
    }

    /// Changes who belongs to the ensemble, and returns what [`Client::config`] shows then. Apache's servers do it if `reconfigEnabled` is set there.
    ///
    /// ```no_run
    /// # async fn example(client: rookeeper_client::Client) -> Result<(), rookeeper_client::ReconfigError> {
    /// client.reconfigure().joining("server.4=d:2888:3888;2181").leaving("1").await?;
    /// # Ok(()) }
    /// ```
    ///
    /// # Errors
    /// [`ReconfigError`].
    pub fn reconfigure(&self) -> Reconfigure<'_> {
        Reconfigure { client: self, joining: None, leaving: None, members: None, version: -1 }
    }
}
