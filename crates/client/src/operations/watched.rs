use session::{Request, WatchKind, Watching};
use wire::{ErrorCode, OpCode, Stat, Text, WatchRequest};

use super::read;
use super::read::{Children, Node, children, node};
use crate::client::{Client, check_status, encode};
use crate::error::{AccessError, ReadError, Refusal};
use crate::shared::{Response, add_watch};
use crate::watch::Watch;

impl Client {
    /// Reads a znode, and hears of the next change of it: that it was set, or deleted.
    ///
    /// ```no_run
    /// # async fn example(client: rookeeper_client::Client) -> Result<(), rookeeper_client::ReadError> {
    /// loop {
    ///     let (settings, mut change) = client.get_and_watch("/settings").await?;
    ///     println!("{:?}", settings.data);
    ///     if change.next().await.is_none() {
    ///         return Ok(()); // The session is over.
    ///     }
    /// }
    /// # }
    /// ```
    ///
    /// # Errors
    /// [`ReadError`]; there is no watch then.
    pub async fn get_and_watch(&self, path: &str) -> Result<(Node, Watch), ReadError> {
        self.data_and_watch(self.server_path(path)?).await
    }

    pub(super) async fn data_and_watch(&self, path: Text<'_>) -> Result<(Node, Watch), ReadError> {
        let (response, watch) = self.read_and_watch(OpCode::GetData, path, WatchKind::Data).await?;
        Ok((node(&check_status::<ReadError>(response)?.body)?, watch))
    }

    /// Looks whether a znode exists, and hears of the next change: that it was created, set, or deleted.
    ///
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
    /// [`AccessError`]; there is no watch then.
    pub async fn exists_and_watch(&self, path: &str) -> Result<(Option<Stat>, Watch), AccessError> {
        let path = self.server_path(path)?;
        let (response, watch) = self.read_and_watch(OpCode::Exists, path, WatchKind::Exist).await?;
        if response.err == ErrorCode::NoNode.code() {
            return Ok((None, watch));
        }
        Ok((Some(read(&check_status::<AccessError>(response)?.body)?), watch))
    }

    /// Lists a znode's children, and hears of the next change: that one came or went, or the znode itself did.
    ///
    /// ```no_run
    /// # async fn example(client: rookeeper_client::Client) -> Result<(), rookeeper_client::ReadError> {
    /// let (members, mut change) = client.children_and_watch("/members").await?;
    /// println!("{} members", members.names.len());
    /// change.next().await;
    /// # Ok(()) }
    /// ```
    ///
    /// # Errors
    /// [`ReadError`]; there is no watch then.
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
        // The session has one name for both: which of them it is depends on the answer.
        let session_kind = if kind == WatchKind::Exist { WatchKind::Data } else { kind };
        let watching =
            Watching::Adds(session::Watch { kind: session_kind, path: path.clone().into_owned() });
        let watch = Watch::new(self, &path, kind);
        let response =
            self.shared().request(Request { op, body, watching }, Some(watch.key())).await?;
        Ok((response, watch))
    }

    /// Hears of all that the server tells this session, whoever has asked for it: each change once.
    ///
    /// ```no_run
    /// # async fn example(client: rookeeper_client::Client) {
    /// let mut all = client.notifications();
    /// while let Some(event) = all.next().await {
    ///     println!("{:?} {}", event.kind, event.path);
    /// }
    /// # }
    /// ```
    #[must_use]
    pub fn notifications(&self) -> Watch {
        Watch::for_all_events(self)
    }

    /// Hears of every change of a znode from now on, and of its children's coming and going. It need not exist. Since ZooKeeper 3.6.
    ///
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
    /// [`AccessError`].
    pub async fn watch(&self, path: &str) -> Result<Watch, AccessError> {
        self.add_watch(path, WatchKind::Persistent).await
    }

    /// Hears of every change of a znode and of all that is below it: what was created, set and deleted. Since ZooKeeper 3.6; before 3.9 a session has one watch that stays for each
    /// path, and this one takes the place of [`Client::watch`] there, or gives way to it.
    ///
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
    /// [`AccessError`].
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
