//! Operations that set one-shot or persistent watches.

use session::{Request, WatchKind, Watching};
use wire::{ErrorCode, OpCode, Stat, Text, WatchRequest};

use super::read;
use super::read::{Children, Node, children, node};
use crate::client::{Client, check_status, encode};
use crate::error::{AccessError, ReadError, Refusal};
use crate::shared::{Response, add_watch};
use crate::watch::Watch;

impl Client {
    /// Reads a znode and sets a one-shot watch, which fires when its data is set or it is deleted.
    ///
    /// # Examples
    /// ```no_run
    /// # async fn example(client: rookeeper_client::Client) -> Result<(), rookeeper_client::ReadError> {
    /// loop {
    ///     let (settings, mut change) = client.get_and_watch("/settings").await?;
    ///     println!("{:?}", settings.data);
    ///     if change.next().await.is_none() {
    ///         return Ok(()); // The session has ended.
    ///     }
    /// }
    /// # }
    /// ```
    ///
    /// # Errors
    /// Returns a [`ReadError`], for example if the znode does not exist. No watch is set in that
    /// case.
    pub async fn get_and_watch(&self, path: &str) -> Result<(Node, Watch), ReadError> {
        self.data_and_watch(self.server_path(path)?).await
    }

    pub(super) async fn data_and_watch(&self, path: Text<'_>) -> Result<(Node, Watch), ReadError> {
        let (response, watch) = self.read_and_watch(OpCode::GetData, path, WatchKind::Data).await?;
        Ok((node(&check_status::<ReadError>(response)?.body)?, watch))
    }

    /// Checks whether a znode exists and sets a one-shot watch, which fires when it is created, its
    /// data is set, or it is deleted.
    ///
    /// # Examples
    /// ```no_run
    /// # async fn example(client: rookeeper_client::Client) -> Result<(), rookeeper_client::AccessError> {
    /// let (stat, mut change) = client.exists_and_watch("/ready").await?;
    /// if stat.is_none() {
    ///     change.next().await;
    /// }
    /// # Ok(()) }
    /// ```
    ///
    /// # Errors
    /// Returns an [`AccessError`] if the request fails. No watch is set in that case.
    pub async fn exists_and_watch(&self, path: &str) -> Result<(Option<Stat>, Watch), AccessError> {
        let path = self.server_path(path)?;
        let (response, watch) = self.read_and_watch(OpCode::Exists, path, WatchKind::Exist).await?;
        if response.err == ErrorCode::NoNode.code() {
            return Ok((None, watch));
        }
        Ok((Some(read(&check_status::<AccessError>(response)?.body)?), watch))
    }

    /// Lists the children of a znode and sets a one-shot watch, which fires when a child is created
    /// or deleted, or the znode itself is deleted.
    ///
    /// # Examples
    /// ```no_run
    /// # async fn example(client: rookeeper_client::Client) -> Result<(), rookeeper_client::ReadError> {
    /// let (members, mut change) = client.children_and_watch("/members").await?;
    /// println!("{} members", members.names.len());
    /// change.next().await;
    /// # Ok(()) }
    /// ```
    ///
    /// # Errors
    /// Returns a [`ReadError`], for example if the znode does not exist. No watch is set in that
    /// case.
    pub async fn children_and_watch(&self, path: &str) -> Result<(Children, Watch), ReadError> {
        let path = self.server_path(path)?;
        let pending = self.read_and_watch(OpCode::GetChildren2, path, WatchKind::Children);
        let (response, watch) = pending.await?;
        Ok((children(&check_status::<ReadError>(response)?.body)?, watch))
    }

    async fn read_and_watch(
        &self,
        op: OpCode,
        path: Text<'_>,
        kind: WatchKind,
    ) -> Result<(Response, Watch), crate::error::RequestError> {
        let body = encode(&WatchRequest { path: path.as_ref().into(), watch: true });
        // The session takes both as a data watch, and decides from the reply which kind it is.
        let session_kind = if kind == WatchKind::Exist { WatchKind::Data } else { kind };
        let watching =
            Watching::Adds(session::Watch { kind: session_kind, path: path.clone().into_owned() });
        let watch = Watch::new(self, &path, kind);
        let response =
            self.shared().request(Request { op, body, watching }, Some(watch.key())).await?;
        Ok((response, watch))
    }

    /// Returns a stream of all watch events that this session receives, each event once.
    ///
    /// This sets no watch on the server.
    ///
    /// # Examples
    /// ```no_run
    /// # async fn example(client: rookeeper_client::Client) {
    /// let mut all = client.notifications();
    /// while let Some(event) = all.next().await {
    ///     println!("{:?} {}", event.kind, event.path);
    /// }
    /// # }
    /// ```
    pub fn notifications(&self) -> Watch {
        Watch::for_all_events(self)
    }

    /// Sets a persistent watch, which reports every change to a znode and to its list of children.
    ///
    /// The znode need not exist. Requires ZooKeeper 3.6 or later.
    ///
    /// # Examples
    /// ```no_run
    /// # async fn example(client: rookeeper_client::Client) -> Result<(), rookeeper_client::AccessError> {
    /// let mut changes = client.watch("/settings").await?;
    /// while let Some(event) = changes.next().await {
    ///     println!("{:?} {}", event.kind, event.path);
    /// }
    /// # Ok(()) }
    /// ```
    ///
    /// # Errors
    /// Returns an [`AccessError`] if the request fails.
    pub async fn watch(&self, path: &str) -> Result<Watch, AccessError> {
        self.add_watch(path, WatchKind::Persistent).await
    }

    /// Sets a persistent recursive watch, which reports every create, set and delete of a znode and
    /// its descendants.
    ///
    /// Requires ZooKeeper 3.6 or later. Servers before 3.9 keep one persistent watch per session
    /// and path, so this watch and [`Client::watch`] on the same path replace each other.
    ///
    /// # Examples
    /// ```no_run
    /// # async fn example(client: rookeeper_client::Client) -> Result<(), rookeeper_client::AccessError> {
    /// let mut changes = client.watch_subtree("/").await?;
    /// while let Some(event) = changes.next().await {
    ///     println!("{:?} {}", event.kind, event.path);
    /// }
    /// # Ok(()) }
    /// ```
    ///
    /// # Errors
    /// Returns an [`AccessError`] if the request fails.
    pub async fn watch_subtree(&self, path: &str) -> Result<Watch, AccessError> {
        self.add_watch(path, WatchKind::Recursive).await
    }

    async fn add_watch(&self, path: &str, kind: WatchKind) -> Result<Watch, AccessError> {
        let path = self.server_path(path)?;
        let watch = Watch::new(self, &path, kind);
        let response = self.shared().request(add_watch(&path, kind), Some(watch.key())).await?;
        let code: i32 = read(&check_status::<AccessError>(response)?.body)?;
        if code == 0 { Ok(watch) } else { Err(Refusal(code).into()) }
    }
}
