//! Automatic session renewal, and the retrying znode operations that all recipes use.

use std::collections::BTreeMap;
use std::fmt;
use std::future::IntoFuture;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use rookeeper_client::{
    Acl, AddressError, BoxFuture, Client, ClientBuilder, ConnectError, Create, CreateError,
    Created, DeleteError, ErrorCode, Node, Perms, ReadError, RequestError, Retry, SetError, State,
    Transient,
};

use tokio::sync::watch;

use crate::error::{At, Error};

/// How long a request is retried. Long enough to outlast a leader election.
pub(crate) const RETRY_TIMEOUT: Duration = Duration::from_secs(30);

/// Delay between retries of a background deletion.
const RETRY_DELAY: Duration = Duration::from_millis(100);

const RETRY: Retry =
    Retry::backoff(Duration::from_millis(20), Duration::from_secs(1)).max_elapsed(RETRY_TIMEOUT);

/// A ZooKeeper session that is replaced automatically when it expires.
///
/// Every recipe takes one. Clones share the session.
///
/// # Examples
/// ```no_run
/// use rookeeper_client::Client;
/// use rookeeper_recipes::Sessions;
///
/// # async fn example() -> Result<(), rookeeper_client::ConnectError> {
/// let sessions = Sessions::open(Client::connect("a:2181,b:2181,c:2181/app")).await?;
/// # Ok(()) }
/// ```
#[derive(Clone)]
pub struct Sessions {
    shared: Arc<Shared>,
    name: Arc<str>,
    acl: Arc<[Acl<'static>]>,
    persistent_parents: bool,
}

struct Shared {
    builder: ClientBuilder,
    client: Mutex<Client>,
    /// The number of pending background deletions, by path.
    cleanups: Arc<watch::Sender<BTreeMap<String, usize>>>,
}

impl fmt::Debug for Sessions {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Sessions").field("name", &self.name).finish_non_exhaustive()
    }
}

impl Sessions {
    /// Connects and establishes the first session.
    ///
    /// # Errors
    /// Returns an error if the connect string is invalid, or no server grants a session in time.
    pub async fn open(builder: ClientBuilder) -> Result<Sessions, ConnectError> {
        let client = builder.clone().await?;
        Ok(Sessions::from_client(builder, client))
    }

    /// Returns immediately and establishes the first session in the background.
    ///
    /// # Errors
    /// Returns an error if the connect string is invalid.
    pub fn start(builder: ClientBuilder) -> Result<Sessions, AddressError> {
        let client = builder.clone().start()?;
        Ok(Sessions::from_client(builder, client))
    }

    fn from_client(builder: ClientBuilder, client: Client) -> Sessions {
        Sessions {
            shared: Arc::new(Shared {
                builder,
                client: Mutex::new(client),
                cleanups: Arc::default(),
            }),
            name: platform::host::name().into(),
            acl: Arc::new([Acl::world(Perms::ALL)]),
            persistent_parents: false,
        }
    }

    /// Sets the name that recipes write to their znodes, for example to identify a lock's holder.
    /// The default is the host name.
    #[must_use]
    pub fn named(mut self, name: &str) -> Sessions {
        self.name = name.into();
        self
    }

    /// Sets the access control list of the znodes that recipes create. The default grants all
    /// permissions to everyone.
    #[must_use]
    pub fn with_acl(mut self, acl: &[Acl<'static>]) -> Sessions {
        self.acl = acl.into();
        self
    }

    /// Creates parents as persistent znodes instead of containers, which are deleted when empty.
    pub(crate) fn with_persistent_parents(mut self) -> Sessions {
        self.persistent_parents = true;
        self
    }

    /// Returns the client of the current session, starting a new session if the last one expired.
    #[must_use]
    pub fn client(&self) -> Client {
        let mut now = self.shared.client.lock().unwrap_or_else(PoisonError::into_inner);
        if now.status().state == State::Expired
            && let Ok(next) = self.shared.builder.clone().start()
        {
            *now = next;
        }
        now.clone()
    }

    /// Closes the session for good, which releases its locks and stops all recipes that use it.
    pub async fn close(&self) {
        self.client().close().await;
    }

    pub(crate) fn current(&self) -> SessionHandle {
        SessionHandle {
            client: self.client(),
            acl: self.acl.clone(),
            name: self.name.clone(),
            persistent_parents: self.persistent_parents,
            cleanups: self.shared.cleanups.clone(),
        }
    }

    /// Runs `work`, and restarts it in a new session whenever the session expires.
    pub(crate) async fn run_across_sessions<'a, T>(
        &self,
        work: impl Fn(SessionHandle) -> BoxFuture<'a, Result<T, Error>>,
    ) -> Result<T, Error> {
        loop {
            match work(self.current()).await {
                Err(error) if error.has_expired() => {}
                outcome => return outcome,
            }
        }
    }
}

/// One session, with the settings and helpers that recipes need.
#[derive(Clone, Debug)]
pub(crate) struct SessionHandle {
    pub(crate) client: Client,
    pub(crate) acl: Arc<[Acl<'static>]>,
    /// The client's name, stored in znodes that have no other data.
    pub(crate) name: Arc<str>,
    persistent_parents: bool,
    cleanups: Arc<watch::Sender<BTreeMap<String, usize>>>,
}

impl SessionHandle {
    /// Runs an idempotent request, retrying transient errors for up to `RETRY_TIMEOUT`.
    pub(crate) fn with_retry<'a, T, E, A>(
        &'a self,
        attempt: impl FnMut() -> A + Send + 'a,
    ) -> BoxFuture<'a, Result<T, E>>
    where
        T: Send + 'a,
        E: Transient + Send + 'a,
        A: IntoFuture<Output = Result<T, E>, IntoFuture: Send> + Send + 'a,
    {
        RETRY.run(&self.client, attempt)
    }

    /// Returns the session id, as it appears in `ephemeral_owner`.
    pub(crate) fn session_id(&self) -> Option<i64> {
        self.client.status().session.map(|session| session.0)
    }

    pub(crate) async fn sleep(&self, time: Duration) {
        self.client.runtime().sleep(time).await;
    }

    pub(crate) fn create<'a>(&'a self, path: &'a str, data: &'a [u8]) -> Create<'a, &'a Client> {
        self.client.create(path, data).acl(&self.acl)
    }

    /// Reads a znode. Returns `None` if it does not exist.
    pub(crate) async fn get(&self, path: &str) -> Result<Option<Node>, Error> {
        match self.with_retry(|| self.client.get(path)).await {
            Err(ReadError::NoNode) => Ok(None),
            read => read.at(path).map(Some),
        }
    }

    /// Reads a znode after a `sync`, so that the result reflects all earlier requests of this
    /// session, even unanswered ones.
    pub(crate) async fn sync_and_get(&self, path: &str) -> Result<Option<Node>, Error> {
        self.with_retry(|| self.client.sync(path)).await.at(path)?;
        self.get(path).await
    }

    /// Lists a znode's children. A missing znode has none.
    pub(crate) async fn children(&self, path: &str) -> Result<Vec<String>, Error> {
        match self.with_retry(|| self.client.children(path)).await {
            Err(ReadError::NoNode) => Ok(Vec::new()),
            read => Ok(read.at(path)?.names),
        }
    }

    /// Deletes a znode if it exists.
    pub(crate) async fn remove(&self, path: &str) -> Result<(), Error> {
        match self.with_retry(|| self.client.delete(path)).await {
            Err(DeleteError::NoNode) => Ok(()),
            deleted => deleted.at(path),
        }
    }

    /// Deletes a znode in the background if `is_own` accepts it, retrying until the session ends.
    pub(crate) fn delete_in_background(
        &self,
        path: &str,
        is_own: impl Fn(&Node) -> bool + Send + 'static,
    ) {
        let (session, path) = (self.clone(), path.to_owned());
        let cleanups = Cleanup::begin(&self.cleanups, &path);
        self.client.runtime().clone().spawn(Box::pin(async move {
            let _cleanup = cleanups;
            loop {
                let deleted = match session.sync_and_get(&path).await {
                    // No blind retry: another client may have taken the path by then.
                    Ok(Some(node)) if is_own(&node) => session.client.delete(&path).await.at(&path),
                    lookup => lookup.map(drop),
                };
                // Stop on success or a permanent error.
                if !deleted.is_err_and(|error| error.is_transient()) {
                    return;
                }
                session.sleep(RETRY_DELAY).await;
            }
        }));
    }

    /// Waits for pending background deletions of `path`, which could otherwise delete a new znode.
    pub(crate) async fn wait_for_cleanup(&self, path: &str) {
        // This cannot fail, because `self` holds the sender.
        let _ = self.cleanups.subscribe().wait_for(|cleanups| !cleanups.contains_key(path)).await;
    }

    /// Creates a persistent znode and its parents, unless it exists.
    pub(crate) async fn create_if_absent(&self, path: &str, data: &[u8]) -> Result<(), Error> {
        loop {
            match self.with_retry(|| self.create(path, data)).await {
                Ok(_) | Err(CreateError::NodeExists) => return Ok(()),
                // If the parent is the root, the chroot is missing and cannot be created.
                Err(CreateError::NoNode) if parent_of(path) != "/" => {
                    self.ensure(parent_of(path)).await?;
                }
                Err(error) => return Err(error).at(path),
            }
        }
    }

    /// Sets a znode's data, creating a persistent znode if there is none.
    pub(crate) async fn write(&self, path: &str, data: &[u8]) -> Result<(), Error> {
        loop {
            match self.with_retry(|| self.client.set(path, data)).await {
                Err(SetError::NoNode) => self.create_if_absent(path, data).await?,
                set => return set.at(path).map(drop),
            }
        }
    }

    /// Creates `path` and its ancestors if they are missing. They are containers, unless persistent
    /// parents are requested or the server has no containers.
    pub(crate) async fn ensure(&self, path: &str) -> Result<(), Error> {
        // Check first: a client may be allowed to use the znode but not to create it.
        if self.with_retry(|| self.client.exists(path)).await.at(path)?.is_some() {
            return Ok(());
        }
        let ends: Vec<usize> = path.match_indices('/').map(|(index, _)| index).skip(1).collect();
        let levels: Vec<&str> = ends.iter().map(|end| &path[..*end]).chain([path]).collect();
        // Walk up until a create succeeds, and then back down.
        let mut level = levels.len() - 1;
        while level < levels.len() {
            match self.create_parent(levels[level]).await {
                Ok(()) => level += 1,
                Err(CreateError::NoNode) if level > 0 => level -= 1,
                Err(error) => return Err(error).at(levels[level]),
            }
        }
        Ok(())
    }

    async fn create_parent(&self, path: &str) -> Result<(), CreateError> {
        if path == "/" {
            return Ok(());
        }
        let unknown = CreateError::from(RequestError::Refused(ErrorCode::Unimplemented));
        let mut made = Err(unknown.clone());
        if !self.persistent_parents {
            made = self.with_retry(|| self.create(path, b"").container()).await;
        }
        if made.as_ref().err() == Some(&unknown) {
            made = self.with_retry(|| self.create(path, b"")).await;
        }
        match made {
            Ok(_) | Err(CreateError::NodeExists) => Ok(()),
            Err(error) => Err(error),
        }
    }

    /// Runs `create`, creating the parent `dir` if it is missing.
    pub(crate) async fn create_with_parents(
        &self,
        dir: &str,
        create: Create<'_, &Client>,
    ) -> Result<Created, CreateError> {
        loop {
            match create.await {
                // Loop, because the server may delete an empty container in between.
                Err(CreateError::NoNode) if dir != "/" => {
                    self.ensure(dir).await.map_err(Error::failure)?;
                }
                created => return created,
            }
        }
    }
}

/// Marks a background deletion as pending until dropped.
struct Cleanup {
    all: Arc<watch::Sender<BTreeMap<String, usize>>>,
    path: String,
}

impl Cleanup {
    fn begin(all: &Arc<watch::Sender<BTreeMap<String, usize>>>, path: &str) -> Cleanup {
        all.send_modify(|cleanups| *cleanups.entry(path.to_owned()).or_default() += 1);
        Cleanup { all: all.clone(), path: path.to_owned() }
    }
}

impl Drop for Cleanup {
    fn drop(&mut self) {
        self.all.send_modify(|cleanups| {
            let count = cleanups.get(&self.path).copied().unwrap_or_default();
            match count {
                0 | 1 => drop(cleanups.remove(&self.path)),
                more => drop(cleanups.insert(self.path.clone(), more - 1)),
            }
        });
    }
}

/// Converts an id to a znode name by replacing slashes.
pub(crate) fn to_node_name(id: &str) -> String {
    id.replace('/', "_")
}

/// Returns the path of the child `name`.
pub(crate) fn join(dir: &str, name: &str) -> String {
    format!("{}/{name}", dir.trim_end_matches('/'))
}

/// Returns the last component of a path.
pub(crate) fn name_of(path: &str) -> &str {
    path.rsplit('/').next().unwrap_or_default()
}

/// Returns the parent's path. The root is its own parent.
pub(crate) fn parent_of(path: &str) -> &str {
    match path.rsplit_once('/') {
        Some(("", _)) | None => "/",
        Some((dir, _)) => dir,
    }
}
