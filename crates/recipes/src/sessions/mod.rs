//! The session that all recipes share, and its renewal.

mod handle;
mod recovery;

use std::collections::BTreeMap;
use std::fmt;
use std::sync::atomic::{AtomicI64, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use rookeeper_client::{
    Acl, AddressError, BoxFuture, Client, ClientBuilder, ConnectError, Perms, State,
};
use tokio::sync::watch;

use crate::error::Error;

pub(crate) use handle::{RETRY_TIMEOUT, SessionHandle};

/// A ZooKeeper session that is replaced automatically when it expires.
///
/// Every recipe takes one. Clones share the session.
///
/// A session that survives an outage of all servers is kept. One that cannot resume, because the
/// servers have returned empty or with older data, is replaced as if it had expired. Fencing tokens
/// then restart at a lower number.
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
#[must_use = "dropping the last handle closes the session"]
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
    /// The id of the last session that has found the chroot.
    chroot_seen_by: Arc<AtomicI64>,
    /// Changed only while `client` is locked.
    data_losses: AtomicUsize,
}

impl Shared {
    fn client(&self) -> MutexGuard<'_, Client> {
        self.client.lock().unwrap_or_else(PoisonError::into_inner)
    }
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
        let shared = Arc::new(Shared {
            builder,
            client: Mutex::new(client.clone()),
            cleanups: Arc::default(),
            chroot_seen_by: Arc::default(),
            data_losses: AtomicUsize::new(0),
        });
        recovery::supervise(&shared, &client);

        Sessions {
            shared,
            name: platform::host::name().into(),
            acl: Arc::new([Acl::world(Perms::ALL)]),
            persistent_parents: false,
        }
    }

    /// Sets the name that recipes write to their znodes, for example to identify a lock's holder.
    /// The default is the host name.
    pub fn named(mut self, name: &str) -> Sessions {
        self.name = name.into();
        self
    }

    /// Sets the access control list of the znodes that recipes create. The default grants all
    /// permissions to everyone.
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
    pub fn client(&self) -> Client {
        let mut now = self.shared.client();
        if now.status().state == State::Expired
            && let Ok(next) = self.shared.builder.clone().start()
        {
            recovery::supervise(&self.shared, &next);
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
            chroot_seen_by: self.shared.chroot_seen_by.clone(),
        }
    }

    /// How often the session was replaced because the servers had lost data.
    pub(crate) fn data_losses(&self) -> usize {
        // A request of the old session can fail before its replacement has been counted.
        let _replacement = self.shared.client();
        self.shared.data_losses.load(Ordering::Relaxed)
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
