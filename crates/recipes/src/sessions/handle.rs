//! The retrying znode operations that all recipes use, within one session.

use std::collections::BTreeMap;
use std::future::IntoFuture;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::Duration;

use rookeeper_client::{
    Acl, BoxFuture, Client, Create, CreateError, Created, DeleteError, ErrorCode, Node, ReadError,
    RequestError, Retry, SetError, Transient,
};
use tokio::sync::watch;

use super::parent_of;
use crate::error::{At, Error};

/// How long a request is retried. Long enough to outlast a leader election.
pub(crate) const RETRY_TIMEOUT: Duration = Duration::from_secs(30);

/// Delay between retries of a background deletion.
const RETRY_DELAY: Duration = Duration::from_millis(100);

const RETRY: Retry =
    Retry::backoff(Duration::from_millis(20), Duration::from_secs(1)).max_elapsed(RETRY_TIMEOUT);

/// One session, with the settings and helpers that recipes need.
#[derive(Clone, Debug)]
pub(crate) struct SessionHandle {
    pub(crate) client: Client,
    pub(crate) acl: Arc<[Acl<'static>]>,
    /// The client's name, stored in znodes that have no other data.
    pub(crate) name: Arc<str>,
    pub(super) persistent_parents: bool,
    pub(super) cleanups: Arc<watch::Sender<BTreeMap<String, usize>>>,
    pub(super) chroot_seen_by: Arc<AtomicI64>,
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

    /// Sleeps, but not beyond the end of the session, since the next one has work to do at once.
    pub(crate) async fn sleep_in_session(&self, time: Duration) {
        let mut status = self.client.status_watch();
        tokio::select! {
            biased;
            _ = status.wait_for(|status| status.state.is_terminal()) => {}
            () = self.sleep(time) => {}
        }
    }

    /// Checks that `path` is absent by itself, and not because the whole chroot is.
    pub(crate) async fn confirm_absence(&self, path: &str) -> Result<(), Error> {
        let id = self.session_id().unwrap_or(0);
        if self.chroot_seen_by.load(Ordering::Relaxed) != id {
            self.check_chroot(path).await?;
            self.chroot_seen_by.store(id, Ordering::Relaxed);
        }
        Ok(())
    }

    async fn check_chroot(&self, path: &str) -> Result<(), Error> {
        self.with_retry(|| self.client.check_chroot()).await.at(path)
    }

    pub(crate) fn create<'a>(&'a self, path: &'a str, data: &'a [u8]) -> Create<'a, &'a Client> {
        self.client.create(path, data).acl(&self.acl)
    }

    /// Reads a znode. Returns `None` if it does not exist.
    pub(crate) async fn get(&self, path: &str) -> Result<Option<Node>, Error> {
        match self.with_retry(|| self.client.get(path)).await {
            Err(ReadError::NoNode) => self.confirm_absence(path).await.map(|()| None),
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
            Err(ReadError::NoNode) => self.confirm_absence(path).await.map(|()| Vec::new()),
            read => Ok(read.at(path)?.names),
        }
    }

    /// Deletes a znode if it exists.
    pub(crate) async fn remove(&self, path: &str) -> Result<(), Error> {
        match self.with_retry(|| self.client.delete(path)).await {
            Err(DeleteError::NoNode) => self.confirm_absence(path).await,
            deleted => deleted.at(path),
        }
    }

    /// Deletes a znode in the background if `is_own` accepts it, retrying until the session ends.
    pub(crate) fn delete_in_background(
        &self,
        path: &str,
        is_own: impl Fn(&Node) -> bool + Send + 'static,
    ) {
        let session = self.clone();
        let path = path.to_owned();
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
                if !deleted.is_err_and(|error| error.is_transient_in_session()) {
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
                Err(CreateError::NoNode) => self.ensure(parent_of(path)).await?,
                Err(error) => return Err(error).at(path),
            }
        }
    }

    /// Sets a znode's data, creating a persistent znode if there is none.
    pub(crate) async fn write(&self, path: &str, data: &[u8]) -> Result<(), Error> {
        loop {
            match self.with_retry(|| self.client.set(path, data)).await {
                Err(SetError::NoNode) => {}
                set => return set.at(path).map(drop),
            }

            match self.with_retry(|| self.create(path, data)).await {
                // Another client was faster, so its data has to be replaced.
                Err(CreateError::NodeExists) => {}
                Err(CreateError::NoNode) => self.ensure(parent_of(path)).await?,
                created => return created.at(path).map(drop),
            }
        }
    }

    /// Creates `path` and its ancestors if they are missing. They are containers, unless persistent
    /// parents are requested or the server has no containers.
    pub(crate) async fn ensure(&self, path: &str) -> Result<(), Error> {
        if path == "/" {
            return self.check_chroot(path).await;
        }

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
                Err(CreateError::NoNode) => self.check_chroot(path).await?,
                Err(error) => return Err(error).at(levels[level]),
            }
        }
        Ok(())
    }

    async fn create_parent(&self, path: &str) -> Result<(), CreateError> {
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
                Err(CreateError::NoNode) => self.ensure(dir).await.map_err(Error::failure)?,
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
