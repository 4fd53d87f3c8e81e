//! Sessions that follow each other, and what recipes do with one.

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

/// How long a request is repeated: long enough to come through a change of leaders.
pub(crate) const RETRY_TIMEOUT: Duration = Duration::from_secs(30);

/// Before something is tried again that goes on in the background.
const RETRY_DELAY: Duration = Duration::from_millis(100);

const RETRY: Retry =
    Retry::backoff(Duration::from_millis(20), Duration::from_secs(1)).max_elapsed(RETRY_TIMEOUT);

/// A session, and another when that one has expired: what all recipes stand on. Clones are the same.
///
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
    /// Which paths are being given up, and how often.
    cleanups: Arc<watch::Sender<BTreeMap<String, usize>>>,
}

impl fmt::Debug for Sessions {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Sessions").field("name", &self.name).finish_non_exhaustive()
    }
}

impl Sessions {
    /// The first session.
    ///
    /// # Errors
    /// When no server gives one in time.
    pub async fn open(builder: ClientBuilder) -> Result<Sessions, ConnectError> {
        let client = builder.clone().await?;
        Ok(Sessions::from_client(builder, client))
    }

    /// The same without waiting for a server.
    ///
    /// # Errors
    /// When the connect string is none.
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
            name: host_name().into(),
            acl: Arc::new([Acl::world(Perms::ALL)]),
            persistent_parents: false,
        }
    }

    /// The same with a name, for people who look into the tree to see who holds a lock. It is the machine's if this is not said.
    #[must_use]
    pub fn named(mut self, name: &str) -> Sessions {
        self.name = name.into();
        self
    }

    /// The same, but only these may do something with what recipes create. Everybody may do everything if this is not said.
    #[must_use]
    pub fn with_acl(mut self, acl: &[Acl<'static>]) -> Sessions {
        self.acl = acl.into();
        self
    }

    /// The same for recipes whose folders may hold something themselves: they are no containers, which go once they are empty.
    pub(crate) fn with_persistent_parents(mut self) -> Sessions {
        self.persistent_parents = true;
        self
    }

    /// The session of this moment. Has the one before expired, this is a new one.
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

    /// Ends the session, and with it what depends on it; there will be no other.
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

    /// Does something with a session, and all of it again with the next if that one expires.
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

/// What the machine calls itself.
fn host_name() -> String {
    rustix::system::uname().nodename().to_string_lossy().into_owned()
}

/// One session in a recipe's hands.
#[derive(Clone, Debug)]
pub(crate) struct SessionHandle {
    pub(crate) client: Client,
    pub(crate) acl: Arc<[Acl<'static>]>,
    /// Who this is, in the data of what has no other.
    pub(crate) name: Arc<str>,
    persistent_parents: bool,
    cleanups: Arc<watch::Sender<BTreeMap<String, usize>>>,
}

impl SessionHandle {
    /// Carries out what may be done twice, until it succeeds or has failed for a reason that stays.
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

    /// The owner of what this session creates that goes with it.
    pub(crate) fn session_id(&self) -> Option<i64> {
        self.client.status().session.map(|session| session.0)
    }

    pub(crate) async fn sleep(&self, time: Duration) {
        self.client.runtime().sleep(time).await;
    }

    pub(crate) fn create<'a>(&'a self, path: &'a str, data: &'a [u8]) -> Create<'a, &'a Client> {
        self.client.create(path, data).acl(&self.acl)
    }

    /// A znode's data; none if there is no such znode.
    pub(crate) async fn get(&self, path: &str) -> Result<Option<Node>, Error> {
        match self.with_retry(|| self.client.get(path)).await {
            Err(ReadError::NoNode) => Ok(None),
            read => read.at(path).map(Some),
        }
    }

    /// The same behind all that this session has sent before, answered or not.
    pub(crate) async fn sync_and_get(&self, path: &str) -> Result<Option<Node>, Error> {
        self.with_retry(|| self.client.sync(path)).await.at(path)?;
        self.get(path).await
    }

    /// The names of a znode's children; none if there is no such znode.
    pub(crate) async fn children(&self, path: &str) -> Result<Vec<String>, Error> {
        match self.with_retry(|| self.client.children(path)).await {
            Err(ReadError::NoNode) => Ok(Vec::new()),
            read => Ok(read.at(path)?.names),
        }
    }

    /// Deletes a znode, if it is there.
    pub(crate) async fn remove(&self, path: &str) -> Result<(), Error> {
        match self.with_retry(|| self.client.delete(path)).await {
            Err(DeleteError::NoNode) => Ok(()),
            deleted => deleted.at(path),
        }
    }

    /// Deletes a znode in the background, as often as it takes, unless the session ends before or it is not the one that is meant.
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
                    // Once: another may have the name before this is tried again.
                    Ok(Some(node)) if is_own(&node) => session.client.delete(&path).await.at(&path),
                    lookup => lookup.map(drop),
                };
                // Whatever else is the matter, it will not get better.
                if !deleted.is_err_and(|error| error.is_transient()) {
                    return;
                }
                session.sleep(RETRY_DELAY).await;
            }
        }));
    }

    /// Waits until nothing at this path is given up any more: whoever wants the name again must not lose it to that.
    pub(crate) async fn wait_for_cleanup(&self, path: &str) {
        // The sender is this one's own.
        let _ = self.cleanups.subscribe().wait_for(|cleanups| !cleanups.contains_key(path)).await;
    }

    /// Sees that there is a znode, one that stays.
    pub(crate) async fn create_if_absent(&self, path: &str, data: &[u8]) -> Result<(), Error> {
        loop {
            match self.with_retry(|| self.create(path, data)).await {
                Ok(_) | Err(CreateError::NodeExists) => return Ok(()),
                // Without what stands for the root there is nothing to be made.
                Err(CreateError::NoNode) if parent_of(path) != "/" => {
                    self.ensure(parent_of(path)).await?;
                }
                Err(error) => return Err(error).at(path),
            }
        }
    }

    /// Has a znode hold this. If there was none it is one that stays.
    pub(crate) async fn write(&self, path: &str, data: &[u8]) -> Result<(), Error> {
        loop {
            match self.with_retry(|| self.client.set(path, data)).await {
                Err(SetError::NoNode) => self.create_if_absent(path, data).await?,
                set => return set.at(path).map(drop),
            }
        }
    }

    /// Sees that a znode exists, and those above it: containers, which go once they are empty, or persistent ones where servers know no
    /// containers.
    pub(crate) async fn ensure(&self, path: &str) -> Result<(), Error> {
        // Whoever may use it need not be allowed to create it.
        if self.with_retry(|| self.client.exists(path)).await.at(path)?.is_some() {
            return Ok(());
        }
        let ends: Vec<usize> = path.match_indices('/').map(|(index, _)| index).skip(1).collect();
        let levels: Vec<&str> = ends.iter().map(|end| &path[..*end]).chain([path]).collect();
        // The last may be there already; if it is not, those above it are looked at from below.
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

    /// Creates something, and what is above it if that is missing.
    pub(crate) async fn create_with_parents(
        &self,
        dir: &str,
        create: Create<'_, &Client>,
    ) -> Result<Created, CreateError> {
        loop {
            match create.await {
                // It may go again in between: a container that is empty.
                Err(CreateError::NoNode) if dir != "/" => {
                    self.ensure(dir).await.map_err(Error::failure)?;
                }
                created => return created,
            }
        }
    }
}

/// Something that is being given up. Dropped, it is gone, or will never be.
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

/// What somebody is called, as it may stand in a path.
pub(crate) fn to_node_name(id: &str) -> String {
    id.replace('/', "_")
}

/// A child's path.
pub(crate) fn join(dir: &str, name: &str) -> String {
    format!("{}/{name}", dir.trim_end_matches('/'))
}

/// A path's last name.
pub(crate) fn name_of(path: &str) -> &str {
    path.rsplit('/').next().unwrap_or_default()
}

/// The path above; the root's is the root.
pub(crate) fn parent_of(path: &str) -> &str {
    match path.rsplit_once('/') {
        Some(("", _)) | None => "/",
        Some((dir, _)) => dir,
    }
}
