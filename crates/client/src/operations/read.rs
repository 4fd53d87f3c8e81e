//! Read operations that set no watch.

use wire::{
    Acl, AclResponse, ChildrenResponse, ClientInfo, DataResponse, ErrorCode, Id, OpCode,
    PathRequest, Stat, Text,
};

use super::{body_reader, read};
use crate::client::{Client, encode};
use crate::error::{AccessError, ReadError, RequestError};

/// The data and metadata of a znode.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Node {
    /// The data. Null data is returned as empty.
    pub data: Vec<u8>,
    /// Whether the data is null rather than empty.
    pub is_null: bool,
    /// The metadata.
    pub stat: Stat,
}

/// The children of a znode.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Children {
    /// The names of the children, without the parent's path, in no particular order.
    pub names: Vec<String>,
    /// The metadata of the parent.
    pub stat: Stat,
}

pub(super) fn node(body: &[u8]) -> Result<Node, RequestError> {
    let DataResponse { data, stat } = read(body)?;
    Ok(Node { data: data.unwrap_or_default().to_vec(), is_null: data.is_none(), stat })
}

pub(super) fn children(body: &[u8]) -> Result<Children, RequestError> {
    let mut input = body_reader(body);
    let ChildrenResponse { children } = input.read().map_err(RequestError::Unreadable)?;
    let stat = input.read().map_err(RequestError::Unreadable)?;
    Ok(Children { names: children.into_iter().map(Text::into_owned).collect(), stat })
}

impl Client {
    /// Reads the data and metadata of a znode.
    ///
    /// # Examples
    /// ```no_run
    /// # async fn example(client: rookeeper_client::Client) -> Result<(), rookeeper_client::ReadError> {
    /// let node = client.get("/settings").await?;
    /// println!("{} bytes, version {}", node.data.len(), node.stat.version);
    /// # Ok(()) }
    /// ```
    ///
    /// # Errors
    /// Returns a [`ReadError`], for example if the znode does not exist or its ACL denies reading.
    pub async fn get(&self, path: &str) -> Result<Node, ReadError> {
        let request = encode(&wire::WatchRequest { path: self.server_path(path)?, watch: false });
        let response = self.call::<ReadError>(OpCode::GetData, request).await?;
        Ok(node(&response.body)?)
    }

    /// Returns the metadata of a znode, or `None` if it does not exist.
    ///
    /// # Examples
    /// ```no_run
    /// # async fn example(client: rookeeper_client::Client) -> Result<(), rookeeper_client::AccessError> {
    /// if let Some(stat) = client.exists("/settings").await? {
    ///     println!("created in {}", stat.czxid);
    /// }
    /// # Ok(()) }
    /// ```
    ///
    /// # Errors
    /// Returns an [`AccessError`] if the request fails. A missing znode is not an error.
    pub async fn exists(&self, path: &str) -> Result<Option<Stat>, AccessError> {
        let request = encode(&wire::WatchRequest { path: self.server_path(path)?, watch: false });
        match self.call::<AccessError>(OpCode::Exists, request).await {
            Ok(response) => Ok(Some(read(&response.body)?)),
            Err(error) if error.code() == Some(ErrorCode::NoNode) => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Lists the children of a znode.
    ///
    /// # Examples
    /// ```no_run
    /// # async fn example(client: rookeeper_client::Client) -> Result<(), rookeeper_client::ReadError> {
    /// for name in client.children("/members").await?.names {
    ///     println!("{name}");
    /// }
    /// # Ok(()) }
    /// ```
    ///
    /// # Errors
    /// Returns a [`ReadError`], for example if the znode does not exist or its ACL denies reading.
    pub async fn children(&self, path: &str) -> Result<Children, ReadError> {
        let request = encode(&wire::WatchRequest { path: self.server_path(path)?, watch: false });
        let response = self.call::<ReadError>(OpCode::GetChildren2, request).await?;
        Ok(children(&response.body)?)
    }

    /// Reads the access control list and metadata of a znode.
    ///
    /// # Examples
    /// ```no_run
    /// # async fn example(client: rookeeper_client::Client) -> Result<(), rookeeper_client::ReadError> {
    /// let (acl, stat) = client.acl("/settings").await?;
    /// println!("{acl:?} as of version {}", stat.aversion);
    /// # Ok(()) }
    /// ```
    ///
    /// # Errors
    /// Returns a [`ReadError`], for example if the znode does not exist.
    pub async fn acl(&self, path: &str) -> Result<(Vec<Acl<'static>>, Stat), ReadError> {
        let request = encode(&PathRequest { path: self.server_path(path)? });
        let response = self.call::<ReadError>(OpCode::GetAcl, request).await?;
        let AclResponse { acl, stat } = read(&response.body)?;
        Ok((acl.into_iter().map(Acl::into_owned).collect(), stat))
    }

    /// Counts the descendants of a znode, at any depth.
    ///
    /// # Examples
    /// ```no_run
    /// # async fn example(client: rookeeper_client::Client) -> Result<(), rookeeper_client::ReadError> {
    /// println!("{} znodes", client.count_descendants("/members").await?);
    /// # Ok(()) }
    /// ```
    ///
    /// # Errors
    /// Returns a [`ReadError`], for example if the znode does not exist.
    pub async fn count_descendants(&self, path: &str) -> Result<usize, ReadError> {
        let request = encode(&PathRequest { path: self.server_path(path)? });
        let response = self.call::<ReadError>(OpCode::GetAllChildrenNumber, request).await?;
        let count: i32 = read(&response.body)?;
        Ok(usize::try_from(count).unwrap_or(0))
    }

    /// Lists this session's ephemeral znodes whose paths start with `prefix`.
    ///
    /// # Examples
    /// ```no_run
    /// # async fn example(client: rookeeper_client::Client) -> Result<(), rookeeper_client::AccessError> {
    /// println!("{:?}", client.ephemerals("/members/").await?);
    /// # Ok(()) }
    /// ```
    ///
    /// # Errors
    /// Returns an [`AccessError`] if the request fails.
    pub async fn ephemerals(&self, prefix: &str) -> Result<Vec<String>, AccessError> {
        // A prefix need not be a valid path.
        let path = self.shared().chroot.to_server(prefix);
        let response =
            self.call::<AccessError>(OpCode::GetEphemerals, encode(&PathRequest { path })).await?;
        let ChildrenResponse { children } = read(&response.body)?;
        let to_client = |path: Text<'_>| self.shared().chroot.to_client(&path).to_owned();
        // The server matches a string prefix, which can include siblings of the chroot.
        let ours = children.into_iter().filter(|path| self.shared().chroot.contains(path));
        Ok(ours.map(to_client).collect())
    }

    /// Waits until the connected server has caught up with the leader.
    ///
    /// Later reads see every write that was committed before this call.
    ///
    /// # Examples
    /// ```no_run
    /// # async fn example(client: rookeeper_client::Client) -> Result<(), Box<dyn std::error::Error>> {
    /// client.sync("/settings").await?;
    /// let newest = client.get("/settings").await?;
    /// # Ok(()) }
    /// ```
    ///
    /// # Errors
    /// Returns an [`AccessError`] if the request fails.
    pub async fn sync(&self, path: &str) -> Result<(), AccessError> {
        let request = encode(&PathRequest { path: self.server_path(path)? });
        self.call::<AccessError>(OpCode::Sync, request).await.map(drop)
    }

    /// Returns the identities that this session is authenticated as. Requires ZooKeeper 3.7 or
    /// later.
    ///
    /// # Examples
    /// ```no_run
    /// # async fn example(client: rookeeper_client::Client) -> Result<(), rookeeper_client::AccessError> {
    /// for id in client.who_am_i().await? {
    ///     println!("{}: {}", id.scheme(), id.name());
    /// }
    /// # Ok(()) }
    /// ```
    ///
    /// # Errors
    /// Returns an [`AccessError`] if the request fails.
    pub async fn who_am_i(&self) -> Result<Vec<Id<'static>>, AccessError> {
        let response = self.call::<AccessError>(OpCode::WhoAmI, Vec::new()).await?;
        let infos: Vec<ClientInfo<'_>> = read(&response.body)?;
        let id =
            |info: ClientInfo<'_>| Id::new(info.auth_scheme.into_owned(), info.user.into_owned());
        Ok(infos.into_iter().map(id).collect())
    }
}
