use wire::{
    Acl, AclResponse, ChildrenResponse, ClientInfo, DataResponse, ErrorCode, Id, OpCode,
    PathRequest, Stat, Text,
};

use super::{body_reader, read};
use crate::client::{Client, encode};
use crate::error::{AccessError, ReadError, RequestError};

/// A znode's data.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Node {
    /// The data. Where there never was any (null in Java) it is empty.
    pub data: Vec<u8>,
    /// Whether there never was any.
    pub is_null: bool,
    /// The rest that is known of the znode.
    pub stat: Stat,
}

/// The names of a znode's children, in no order.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Children {
    /// The names, without the path.
    pub names: Vec<String>,
    /// What is known of the parent.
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
    /// Reads a znode.
    ///
    /// ```no_run
    /// # async fn example(client: rookeeper_client::Client) -> Result<(), rookeeper_client::ReadError> {
    /// let node = client.get("/settings").await?;
    /// println!("{} bytes, version {}", node.data.len(), node.stat.version);
    /// # Ok(()) }
    /// ```
    ///
    /// # Errors
    /// [`ReadError`].
    pub async fn get(&self, path: &str) -> Result<Node, ReadError> {
        let request = encode(&wire::WatchRequest { path: self.server_path(path)?, watch: false });
        let response = self.call::<ReadError>(OpCode::GetData, request).await?;
        Ok(node(&response.body)?)
    }

    /// Looks whether a znode exists.
    ///
    /// ```no_run
    /// # async fn example(client: rookeeper_client::Client) -> Result<(), rookeeper_client::AccessError> {
    /// if let Some(stat) = client.exists("/settings").await? {
    ///     println!("created in {}", stat.czxid);
    /// }
    /// # Ok(()) }
    /// ```
    ///
    /// # Errors
    /// [`AccessError`].
    pub async fn exists(&self, path: &str) -> Result<Option<Stat>, AccessError> {
        let request = encode(&wire::WatchRequest { path: self.server_path(path)?, watch: false });
        match self.call::<AccessError>(OpCode::Exists, request).await {
            Ok(response) => Ok(Some(read(&response.body)?)),
            Err(error) if error.code() == Some(ErrorCode::NoNode) => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Lists a znode's children.
    ///
    /// ```no_run
    /// # async fn example(client: rookeeper_client::Client) -> Result<(), rookeeper_client::ReadError> {
    /// for name in client.children("/members").await?.names {
    ///     println!("{name}");
    /// }
    /// # Ok(()) }
    /// ```
    ///
    /// # Errors
    /// [`ReadError`].
    pub async fn children(&self, path: &str) -> Result<Children, ReadError> {
        let request = encode(&wire::WatchRequest { path: self.server_path(path)?, watch: false });
        let response = self.call::<ReadError>(OpCode::GetChildren2, request).await?;
        Ok(children(&response.body)?)
    }

    /// Reads who may do what with a znode.
    ///
    /// ```no_run
    /// # async fn example(client: rookeeper_client::Client) -> Result<(), rookeeper_client::ReadError> {
    /// let (acl, stat) = client.acl("/settings").await?;
    /// println!("{acl:?} as of version {}", stat.aversion);
    /// # Ok(()) }
    /// ```
    ///
    /// # Errors
    /// [`ReadError`].
    pub async fn acl(&self, path: &str) -> Result<(Vec<Acl<'static>>, Stat), ReadError> {
        let request = encode(&PathRequest { path: self.server_path(path)? });
        let response = self.call::<ReadError>(OpCode::GetAcl, request).await?;
        let AclResponse { acl, stat } = read(&response.body)?;
        Ok((acl.into_iter().map(Acl::into_owned).collect(), stat))
    }

    /// Counts all that is below a znode.
    ///
    /// ```no_run
    /// # async fn example(client: rookeeper_client::Client) -> Result<(), rookeeper_client::ReadError> {
    /// println!("{} znodes", client.count_descendants("/members").await?);
    /// # Ok(()) }
    /// ```
    ///
    /// # Errors
    /// [`ReadError`].
    pub async fn count_descendants(&self, path: &str) -> Result<usize, ReadError> {
        let request = encode(&PathRequest { path: self.server_path(path)? });
        let response = self.call::<ReadError>(OpCode::GetAllChildrenNumber, request).await?;
        let count: i32 = read(&response.body)?;
        Ok(usize::try_from(count).unwrap_or(0))
    }

    /// Lists the ephemeral znodes of this session whose paths begin with `prefix`.
    ///
    /// ```no_run
    /// # async fn example(client: rookeeper_client::Client) -> Result<(), rookeeper_client::AccessError> {
    /// println!("{:?}", client.ephemerals("/members/").await?);
    /// # Ok(()) }
    /// ```
    ///
    /// # Errors
    /// [`AccessError`].
    pub async fn ephemerals(&self, prefix: &str) -> Result<Vec<String>, AccessError> {
        // A prefix need not be a path.
        let path = self.shared().chroot.to_server(prefix);
        let response =
            self.call::<AccessError>(OpCode::GetEphemerals, encode(&PathRequest { path })).await?;
        let ChildrenResponse { children } = read(&response.body)?;
        let to_client = |path: Text<'_>| self.shared().chroot.to_client(&path).to_owned();
        // The server compares letters, not names.
        let ours = children.into_iter().filter(|path| self.shared().chroot.contains(path));
        Ok(ours.map(to_client).collect())
    }

    /// Waits until the server has all that was decided before this was asked. What is read afterwards is no older.
    ///
    /// ```no_run
    /// # async fn example(client: rookeeper_client::Client) -> Result<(), Box<dyn std::error::Error>> {
    /// client.sync("/settings").await?;
    /// let newest = client.get("/settings").await?;
    /// # Ok(()) }
    /// ```
    ///
    /// # Errors
    /// [`AccessError`].
    pub async fn sync(&self, path: &str) -> Result<(), AccessError> {
        let request = encode(&PathRequest { path: self.server_path(path)? });
        self.call::<AccessError>(OpCode::Sync, request).await.map(drop)
    }

    /// Who the server takes this client for: schemes and names. Since ZooKeeper 3.7.
    ///
    /// ```no_run
    /// # async fn example(client: rookeeper_client::Client) -> Result<(), rookeeper_client::AccessError> {
    /// for id in client.who_am_i().await? {
    ///     println!("{}: {}", id.scheme(), id.name());
    /// }
    /// # Ok(()) }
    /// ```
    ///
    /// # Errors
    /// [`AccessError`].
    pub async fn who_am_i(&self) -> Result<Vec<Id<'static>>, AccessError> {
        let response = self.call::<AccessError>(OpCode::WhoAmI, Vec::new()).await?;
        let infos: Vec<ClientInfo<'_>> = read(&response.body)?;
        let id =
            |info: ClientInfo<'_>| Id::new(info.auth_scheme.into_owned(), info.user.into_owned());
        Ok(infos.into_iter().map(id).collect())
    }
}
