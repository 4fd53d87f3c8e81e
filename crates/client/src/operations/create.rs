//! The create operation, including protected creates that survive connection loss.

use std::future::IntoFuture;
use std::time::Duration;

use base::{Zxid, mutant};
use wire::{
    Acl, CreateMode, CreateRequest, ErrorCode, OpCode, Perms, Stat, Text, WriteRequest, path,
};

use super::body_reader;
use crate::client::{Client, new_body};
use crate::error::{AccessError, CreateError, ReadError, RequestError};
use crate::retry::{Retry, Transient};
use crate::runtime::BoxFuture;

/// Maximum number of attempts of a protected create, including failed lookups, and at creating
/// parents.
const ATTEMPTS_MAX: u32 = 10;

/// Amount by which the delay grows with each attempt.
const BACKOFF_STEP: Duration = Duration::from_millis(50);

/// The result of a successful create.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Created {
    /// The path of the new znode, including the sequence number, if any.
    pub path: String,
    /// The metadata of the new znode.
    pub stat: Stat,
}

/// The type of a znode, which determines when the server deletes it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Lifetime {
    /// Never.
    Persistent,
    /// When its session ends.
    Ephemeral,
    /// After its last child is deleted.
    Container,
    /// Once it has no children, and has not been modified for this long.
    Ttl(Duration),
}

/// A request to create a znode.
///
/// Await the value from [`Client::create`] to send it, or build one with [`Create::new`] and add it
/// to a [`Multi`](super::Multi).
#[derive(Clone, Copy, Debug)]
#[must_use = "the request is not sent until awaited"]
pub struct Create<'a, C = ()> {
    client: C,
    path: &'a str,
    data: Option<&'a [u8]>,
    lifetime: Lifetime,
    is_sequential: bool,
    acl: Option<&'a [Acl<'a>]>,
    is_protected: bool,
    creates_parents: bool,
}

impl<'a> Create<'a> {
    /// Returns a create operation for use in a multi.
    pub fn new(path: &'a str, data: &'a [u8]) -> Create<'a> {
        Create::with_client((), path, data)
    }
}

impl<'a, C> Create<'a, C> {
    fn with_client(client: C, path: &'a str, data: &'a [u8]) -> Create<'a, C> {
        let data = Some(data);
        let lifetime = Lifetime::Persistent;
        Create {
            client,
            path,
            data,
            lifetime,
            is_sequential: false,
            acl: None,
            is_protected: false,
            creates_parents: false,
        }
    }

    /// Makes the znode ephemeral: it is deleted when the session ends.
    pub fn ephemeral(mut self) -> Self {
        self.lifetime = Lifetime::Ephemeral;
        self
    }

    /// Makes the znode a container: the server deletes it after its last child is deleted. Requires
    /// ZooKeeper 3.5.3 or later.
    pub fn container(mut self) -> Self {
        self.lifetime = Lifetime::Container;
        self
    }

    /// Makes the znode a TTL node: the server deletes it once it has no children and has not been
    /// modified for `ttl`. Requires `extendedTypesEnabled` on the servers.
    pub fn ttl(mut self, ttl: Duration) -> Self {
        self.lifetime = Lifetime::Ttl(ttl);
        self
    }

    /// Appends an increasing ten-digit sequence number to the name. Containers cannot be
    /// sequential.
    pub fn sequential(mut self) -> Self {
        self.is_sequential = true;
        self
    }

    /// Sets the access control list. The default grants all permissions to everyone.
    pub fn acl(mut self, acl: &'a [Acl<'a>]) -> Self {
        self.acl = Some(acl);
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
        self.request_for_path(client.server_path_for_create(self.path, self.is_sequential)?)
    }

    fn request_for_path<'r>(&self, path: Text<'r>) -> Result<WriteRequest<'r>, RequestError>
    where
        'a: 'r,
    {
        use CreateMode::{
            Container, Ephemeral, EphemeralSequential, Persistent, PersistentSequential,
            PersistentSequentialWithTtl, PersistentWithTtl,
        };

        let (op, mode) = match (self.lifetime, self.is_sequential) {
            (Lifetime::Persistent, false) => (OpCode::Create2, Persistent),
            (Lifetime::Persistent, true) => (OpCode::Create2, PersistentSequential),
            (Lifetime::Ephemeral, false) => (OpCode::Create2, Ephemeral),
            (Lifetime::Ephemeral, true) => (OpCode::Create2, EphemeralSequential),
            (Lifetime::Ttl(_), false) => (OpCode::CreateTtl, PersistentWithTtl),
            (Lifetime::Ttl(_), true) => (OpCode::CreateTtl, PersistentSequentialWithTtl),
            (Lifetime::Container, false) => (OpCode::CreateContainer, Container),
            (Lifetime::Container, true) => {
                return Err(RequestError::Refused(ErrorCode::BadArguments));
            }
        };

        let ttl = if let Lifetime::Ttl(ttl) = self.lifetime { ttl } else { Duration::ZERO };
        let acl = self.acl.map_or_else(|| vec![Acl::world(Perms::ALL)], <[_]>::to_vec);
        Ok(WriteRequest::Create(CreateRequest {
            op,
            path,
            data: self.data,
            acl: Some(acl),
            flags: mode as i32,
            ttl_ms: i64::try_from(ttl.as_millis()).unwrap_or(i64::MAX),
        }))
    }
}

impl<'a> Create<'a, &'a Client> {
    /// Creates the znode at most once, even if the connection is lost before the reply arrives.
    ///
    /// As in Curator, the name gets a unique prefix (`_c_` and a UUID), by which the client finds
    /// the znode after a reconnect. If the create fails or is canceled, the client deletes the
    /// znode in the background, provided that the session is alive and may list the parent's
    /// children.
    pub fn protected(mut self) -> Self {
        self.is_protected = true;
        self
    }

    /// Also creates missing parents, as persistent znodes with empty data and this znode's ACL.
    ///
    /// The parents stay if the create fails. A missing chroot is not created, and causes
    /// [`RequestError::NoChroot`].
    pub fn parents(mut self) -> Self {
        self.creates_parents = true;
        self
    }

    async fn create(self) -> Result<Created, CreateError> {
        let mut created = self.create_in_parent().await;

        // Another client, or the server's container cleanup, may delete a parent in between.
        for _ in 0..ATTEMPTS_MAX {
            if !self.creates_parents || created != Err(CreateError::NoNode) {
                break;
            }
            created = async {
                self.create_parents().await?;
                self.create_in_parent().await
            }
            .await;
        }
        created
    }

    async fn create_parents(self) -> Result<(), CreateError> {
        let ends = self.path.match_indices('/').skip(1);
        let parents: Vec<&str> = ends.map(|(end, _)| &self.path[..end]).collect();

        // Start at the deepest one: the client may lack the permission to create existing ones.
        let mut existing = parents.len();
        loop {
            let Some(last) = parents[..existing].last() else {
                self.client.check_chroot().await?;
                break;
            };
            match self.create_parent(last).await {
                Err(CreateError::NoNode) => existing -= 1,
                created => break created?,
            }
        }

        for parent in &parents[existing..] {
            self.create_parent(parent).await?;
        }
        Ok(())
    }

    async fn create_parent(self, path: &'a str) -> Result<(), CreateError> {
        let parent = Create { acl: self.acl, ..self.client.create(path, b"") };
        match parent.create_in_parent().await {
            Ok(_) | Err(CreateError::NodeExists) => Ok(()),
            Err(error) => Err(error),
        }
    }

    async fn create_in_parent(self) -> Result<Created, CreateError> {
        let path = self.client.server_path_for_create(self.path, self.is_sequential)?;
        if self.is_protected {
            return self.create_protected(&path).await;
        }
        self.client.send_create(&self.request_for_path(path)?).await
    }

    async fn create_protected(self, path: &str) -> Result<Created, CreateError> {
        let Create { client, .. } = self;
        let (parent, name) = path::split(path).unwrap_or(("/", ""));
        let prefix = unique_prefix(client);
        let protected_path = format!("{}/{prefix}{name}", parent.trim_end_matches('/'));
        let request = self.request_for_path(protected_path.into())?;

        let guard = ProtectedPrefix { client: client.clone(), parent: parent.to_owned(), prefix };
        let mut may_exist = false;
        // Limit the attempts: the request itself may be why the server closes the connection.
        for attempt in 0..ATTEMPTS_MAX {
            mutant!(ProtectedCreateRepeated, let attempt = 0);
            if attempt > 0 {
                client.shared().runtime.sleep(BACKOFF_STEP * attempt).await;
                match guard.find().await {
                    Ok(None) => {}
                    Ok(Some((path, stat))) => {
                        guard.disarm();
                        return Ok(Created { path, stat });
                    }
                    Err(ReadError::NoNode) => {
                        guard.disarm();
                        return Err(CreateError::NoNode);
                    }
                    // No server is reachable, or the parent cannot be listed. The znode may exist.
                    Err(error)
                        if !error.is_transient() || error == RequestError::Unreachable.into() =>
                    {
                        break;
                    }
                    Err(_) => continue,
                }
            }

            match client.send_create(&request).await {
                Err(CreateError::Failed(RequestError::ConnectionLost)) => may_exist = true,
                // An earlier attempt may have been applied.
                Err(CreateError::Failed(_)) if may_exist => break,
                outcome => {
                    guard.disarm();
                    return outcome;
                }
            }
        }

        Err(RequestError::ConnectionLost.into())
    }
}

/// The unique name prefix of a protected create. Dropping it without `disarm` deletes the znode in
/// the background.
struct ProtectedPrefix {
    client: Client,
    /// The parent's path, including the chroot.
    parent: String,
    prefix: String,
}

fn unique_prefix(client: &Client) -> String {
    let random = || client.shared().runtime.random();
    let high = random();
    let low = random();
    // A version 4 UUID.
    let third = high & 0xfff | 0x4000;
    let fourth = low >> 48 & 0x3fff | 0x8000;
    let [first, second, fifth] = [high >> 32, high >> 16 & 0xffff, low & 0xffff_ffff_ffff];
    format!("_c_{first:08x}-{second:04x}-{third:04x}-{fourth:04x}-{fifth:012x}-")
}

impl ProtectedPrefix {
    /// Skips the cleanup, because the outcome of the create is known.
    fn disarm(mut self) {
        self.prefix.clear();
    }

    /// Returns the znode with this prefix, if it exists.
    async fn find(&self) -> Result<Option<(String, Stat)>, ReadError> {
        let ProtectedPrefix { client, prefix, .. } = self;
        let parent = client.shared().chroot.to_client(&self.parent);
        // The current server may lag behind the one that applied the create.
        client.sync(parent).await.map_err(to_read_error)?;
        let names = client.children(parent).await?.names;
        let Some(name) = names.iter().find(|name| name.starts_with(prefix.as_str())) else {
            return Ok(None);
        };
        let path = format!("{}/{name}", parent.trim_end_matches('/'));
        let stat = client.exists(&path).await.map_err(to_read_error)?;
        Ok(stat.map(|stat| (path, stat)))
    }
}

fn to_read_error(error: AccessError) -> ReadError {
    match error {
        AccessError::NoAuth => ReadError::NoAuth,
        AccessError::Failed(failure) => ReadError::Failed(failure),
    }
}

impl Drop for ProtectedPrefix {
    fn drop(&mut self) {
        if self.prefix.is_empty() {
            return;
        }

        let client = self.client.clone();
        let parent = std::mem::take(&mut self.parent);
        let prefix = std::mem::take(&mut self.prefix);
        let runtime = client.shared().runtime.clone();

        runtime.spawn(Box::pin(async move {
            let guard = ProtectedPrefix { client, parent, prefix };
            let found = Retry::exponential().run(&guard.client, || guard.find()).await;
            if let Ok(Some((path, _))) = found {
                guard.client.delete_guaranteed(&path);
            }
            guard.disarm();
        }));
    }
}

impl Client {
    /// Creates a znode, which is persistent unless the returned builder says otherwise.
    ///
    /// # Examples
    /// ```no_run
    /// # async fn example(client: rookeeper_client::Client) -> Result<(), rookeeper_client::CreateError> {
    /// client.create("/members", b"").await?;
    /// let me = client.create("/members/member-", b"10.0.0.7").ephemeral().sequential().await?;
    /// println!("{}", me.path); // /members/member-0000000000
    /// # Ok(()) }
    /// ```
    ///
    /// # Errors
    /// Returns a [`CreateError`], for example if the znode exists or its parent does not.
    pub fn create<'a>(&'a self, path: &'a str, data: &'a [u8]) -> Create<'a, &'a Client> {
        Create::with_client(self, path, data)
    }

    /// Like `server_path`, but allows a trailing slash for a sequential znode, whose name is then
    /// only the sequence number.
    fn server_path_for_create<'p>(
        &self,
        path: &'p str,
        is_sequential: bool,
    ) -> Result<Text<'p>, RequestError> {
        match path.strip_suffix('/').filter(|_| is_sequential) {
            Some(parent) => {
                let parent = self.server_path(if parent.is_empty() { "/" } else { parent })?;
                Ok(format!("{}/", parent.trim_end_matches('/')).into())
            }
            None => self.server_path(path),
        }
    }

    async fn send_create(&self, request: &WriteRequest<'_>) -> Result<Created, CreateError> {
        let mut body = new_body();
        request.write(&mut body);
        let response = self.call::<CreateError>(request.op(), body).await?;
        let mut input = body_reader(&response.body);
        let path: Text<'_> = input.read().map_err(RequestError::Unreadable)?;
        let path = self.shared().chroot.to_client(&path).to_owned();
        let stat = match request.as_create().filter(|_| input.rest().is_empty()) {
            Some(create) => self.rebuild_stat(create, &path, response.zxid).await,
            None => input.read().map_err(RequestError::Unreadable)?,
        };
        Ok(Created { path, stat })
    }

    /// The first stat of a znode on ZooKeeper 3.4, which does not send it. Its times are 0 if the
    /// znode cannot be read any more.
    async fn rebuild_stat(&self, create: &CreateRequest<'_>, path: &str, zxid: Zxid) -> Stat {
        let is_ephemeral =
            CreateMode::from_code(create.flags).is_some_and(CreateMode::is_ephemeral);
        let owner = self.status().session.filter(|_| is_ephemeral);
        let current = self.exists(path).await.ok().flatten().filter(|stat| stat.czxid == zxid);
        let time = current.map_or(0, |stat| stat.ctime);

        Stat {
            czxid: zxid,
            mzxid: zxid,
            pzxid: zxid,
            ctime: time,
            mtime: time,
            ephemeral_owner: owner.map_or(0, |session| session.0),
            data_length: create.data.map_or(0, |it| i32::try_from(it.len()).unwrap_or(i32::MAX)),
            ..Stat::default()
        }
    }
}

impl<'a> IntoFuture for Create<'a, &'a Client> {
    type Output = Result<Created, CreateError>;
    type IntoFuture = BoxFuture<'a, Self::Output>;

    fn into_future(self) -> Self::IntoFuture {
        Box::pin(self.create())
    }
}
