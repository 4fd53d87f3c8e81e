//! An ephemeral znode that a background task recreates after deletion or session expiry.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use rookeeper_client::{CreateError, Event, EventKind, ReadError, SetError};
use tokio::sync::{Notify, watch};

use crate::error::{At, Error};
use crate::internal::failures::Failures;
use crate::internal::named_ephemeral::NamedEphemeral;
use crate::internal::owned_node::is_ephemeral;
use crate::internal::task::Task;
use crate::sessions::{SessionHandle, Sessions};

/// Delay before recreating a deleted znode, or retrying after a transient error.
const RETRY_DELAY: Duration = Duration::from_secs(1);

/// An ephemeral znode that is recreated after deletion and in each new session.
///
/// This corresponds to Curator's `PersistentNode`.
///
/// # Examples
/// ```
#[doc = include_str!("../../examples/recipes/persistent_node.rs")]
/// ```
///
/// # Ownership
/// Dropping the value deletes the znode. An existing ephemeral znode at the path is replaced
/// rather than adopted, because it would vanish with its own session. If two processes want the
/// same path, the later one gets it. The earlier one gets it back when the later one stops or
/// loses its session.
///
/// # Session loss
/// The znode is absent until a new session is established. It is recreated with the latest known
/// data, including changes by other clients.
#[derive(Debug)]
#[must_use = "dropping the value deletes the znode"]
pub struct PersistentNode {
    path: String,
    data: Arc<watch::Sender<Vec<u8>>>,
    exists: watch::Receiver<bool>,
    heartbeat: Arc<Notify>,
    pub(crate) failures: Failures,
    _task: Task,
}

impl PersistentNode {
    /// Starts maintaining a znode at `path` in the background.
    pub fn new(sessions: &Sessions, path: &str, data: &[u8]) -> PersistentNode {
        PersistentNode::spawn(sessions, path, data, None)
    }

    /// Creates the znode at `path`, and then maintains it in the background.
    ///
    /// # Errors
    /// Returns an error if the znode cannot be created.
    pub async fn create(
        sessions: &Sessions,
        path: &str,
        data: &[u8],
    ) -> Result<PersistentNode, Error> {
        let first = sessions
            .run_across_sessions(|session| Box::pin(create(session, path, data, true)))
            .await?;
        Ok(PersistentNode::spawn(sessions, path, data, Some(first)))
    }

    fn spawn(
        sessions: &Sessions,
        path: &str,
        data: &[u8],
        mut first: Option<NamedEphemeral>,
    ) -> PersistentNode {
        let (data, desired) = watch::channel(data.to_owned());
        let data = Arc::new(data);
        let current = data.clone();
        let initial = data.borrow().clone();

        let (exists_tx, exists) = watch::channel(first.is_some());
        let node_path = path.to_owned();
        let was_created = Arc::new(AtomicBool::new(first.is_some()));
        let failures = Failures::default();
        let heartbeat = Arc::new(Notify::new());
        let heartbeat_due = heartbeat.clone();

        let task = Task::with_each_session(sessions, &failures, move |session| {
            let node = first.take().filter(|node| node.belongs_to(&session));
            let node = node.map(|node| (node, initial.clone()));
            let node_task = NodeTask {
                session,
                path: node_path.clone(),
                exists_tx: exists_tx.clone(),
                was_created: was_created.clone(),
                current: current.clone(),
                heartbeat_due: heartbeat_due.clone(),
            };
            node_task.run(node, desired.clone())
        });

        PersistentNode { path: path.to_owned(), data, exists, heartbeat, failures, _task: task }
    }

    /// Returns the path of the znode.
    #[must_use]
    pub fn path(&self) -> &str {
        &self.path
    }

    /// Sets the znode's data. The write happens in the background.
    pub fn set(&self, data: &[u8]) {
        self.data.send_replace(data.to_owned());
    }

    /// Rewrites the current data, as a heartbeat.
    pub(crate) fn touch(&self) {
        self.heartbeat.notify_one();
    }

    /// Returns the data that the znode is meant to hold.
    #[must_use]
    pub fn data(&self) -> Vec<u8> {
        self.data.borrow().clone()
    }

    /// Waits until the znode exists, with its initial or later data.
    ///
    /// # Errors
    /// Returns the error of [`failed`](Self::failed) if that comes first.
    pub async fn created(&self) -> Result<(), Error> {
        self.failures.wait_unless(&self.path, self.wait_for_znode()).await
    }

    /// Returns `None` if the background task ends first.
    async fn wait_for_znode(&self) -> Option<()> {
        self.exists.clone().wait_for(|exists| *exists).await.ok().map(drop)
    }

    /// Waits for an error that retrying alone does not cure, such as a missing permission. The
    /// background task keeps trying unless the client is closed.
    pub async fn failed(&self) -> Error {
        self.failures.wait().await
    }
}

/// Creates the znode. If another session owns the path, the first creation deletes that znode. A
/// later one waits for it to go, because its owner is a newer process.
async fn create(
    session: SessionHandle,
    path: &str,
    data: &[u8],
    is_first: bool,
) -> Result<NamedEphemeral, Error> {
    loop {
        match NamedEphemeral::create(&session, path, data).await {
            Err(CreateError::NodeExists) => {}
            created => return created.at(path),
        }
        match session.with_retry(|| session.client.get_and_watch(path)).await {
            Err(ReadError::NoNode) => {}
            Err(error) => return Err(error).at(path),
            Ok((node, _)) if !is_ephemeral(node.stat.ephemeral_owner) => {
                return Err(Error::foreign(path, "the existing znode is not ephemeral"));
            }
            Ok(_) if is_first => session.remove(path).await?,
            Ok((_, mut change)) => drop(change.next().await),
        }
    }
}

/// Maintains the znode for the duration of one session.
struct NodeTask {
    session: SessionHandle,
    path: String,
    exists_tx: watch::Sender<bool>,
    /// True if the znode has existed in any session.
    was_created: Arc<AtomicBool>,
    /// The latest data, from this process or another client.
    current: Arc<watch::Sender<Vec<u8>>>,
    heartbeat_due: Arc<Notify>,
}

impl NodeTask {
    async fn run(
        self,
        mut first: Option<(NamedEphemeral, Vec<u8>)>,
        mut desired: watch::Receiver<Vec<u8>>,
    ) -> Result<(), Error> {
        loop {
            let (own, mut last) = match first.take() {
                // A change of the desired data since the create is detected below.
                Some((own, data)) => (own, Some(data)),
                None => {
                    let data = desired.borrow_and_update().clone();
                    let is_first = !self.was_created.load(Ordering::Relaxed);
                    (create(self.session.clone(), &self.path, &data, is_first).await?, Some(data))
                }
            };
            self.was_created.store(true, Ordering::Relaxed);
            self.exists_tx.send_replace(true);

            loop {
                match self.sync_once(&own, &mut last, &mut desired).await {
                    Ok(exists) if exists => {}
                    Ok(_) => break,
                    // Keep the znode, or other clients would see it disappear and return.
                    Err(error) if error.is_transient_in_session() => self.back_off(&own).await,
                    Err(error) => return Err(error),
                }
            }
            self.exists_tx.send_replace(false);
        }
    }

    /// Waits after a transient error. Marks the znode absent if the session is lost.
    async fn back_off(&self, own: &NamedEphemeral) {
        if own.owned.check_session().is_err() {
            self.exists_tx.send_replace(false);
        }
        self.session.sleep(RETRY_DELAY).await;
    }

    /// Waits for the znode to vanish or the desired data to change, and writes the data. Returns
    /// true if the znode still exists.
    async fn sync_once(
        &self,
        own: &NamedEphemeral,
        last: &mut Option<Vec<u8>>,
        desired: &mut watch::Receiver<Vec<u8>>,
    ) -> Result<bool, Error> {
        if self.wait_for_change(own, last, desired).await? {
            return Ok(false);
        }
        let next = desired.borrow_and_update().clone();
        // A failed write has an unknown outcome, so it is repeated regardless of what is read.
        *last = None;
        self.set(own, &next).await.inspect_err(|_| desired.mark_changed())?;
        *last = Some(next);
        Ok(true)
    }

    async fn set(&self, own: &NamedEphemeral, data: &[u8]) -> Result<(), Error> {
        let NodeTask { session, path, .. } = self;
        if !session.get(path).await?.is_some_and(|node| own.owns(&node)) {
            // The next read detects the loss.
            return Ok(());
        }
        match session.with_retry(|| session.client.set(path, data)).await {
            Err(SetError::NoNode) => Ok(()),
            set => set.at(path).map(drop),
        }
    }

    /// Rewrites the data of one version. If another client has written since, its data must stay,
    /// and monitors take its write for the heartbeat.
    async fn send_heartbeat(&self, data: &[u8], version: i32) -> Result<(), Error> {
        let NodeTask { session, path, .. } = self;
        match session.with_retry(|| session.client.set(path, data).version(version)).await {
            Err(SetError::BadVersion | SetError::NoNode) => Ok(()),
            set => set.at(path).map(drop),
        }
    }

    /// Adopts data written by another client, unless a local change is pending.
    fn adopt_data(&self, data: &[u8], last: &mut Option<Vec<u8>>) {
        self.current.send_if_modified(|current| {
            if last.as_ref().is_some_and(|last| *current == *last && data != last) {
                data.clone_into(current);
                *last = Some(data.to_owned());
            }
            // The server already has this data, so do not trigger a write.
            false
        });
    }

    /// Returns true when the znode is gone, or false when the desired data changes. Sends the
    /// heartbeats meanwhile.
    async fn wait_for_change(
        &self,
        own: &NamedEphemeral,
        last: &mut Option<Vec<u8>>,
        desired: &mut watch::Receiver<Vec<u8>>,
    ) -> Result<bool, Error> {
        let NodeTask { session, path, .. } = self;
        loop {
            let read = session.with_retry(|| session.client.get_and_watch(path)).await;
            let (node, mut change) = match read {
                Ok((node, change)) if own.owns(&node) => {
                    self.exists_tx
                        .send_if_modified(|exists_tx| !std::mem::replace(exists_tx, true));
                    self.adopt_data(&node.data, last);
                    (node, change)
                }
                // Any znode at the path now belongs to another owner.
                Ok(_) | Err(ReadError::NoNode) => return Ok(true),
                Err(error) => return Err(error).at(path),
            };

            tokio::select! {
                biased;
                event = change.next() => {
                    if let Some(Event { kind: EventKind::Deleted, .. }) = event {
                        // Let a client that deleted the znode to take the path create its own
                        // first.
                        session.sleep(RETRY_DELAY).await;
                        return Ok(true);
                    }
                }
                changed = desired.changed() => {
                    if changed.is_ok() {
                        return Ok(false);
                    }
                }
                () = self.heartbeat_due.notified() => {
                    self.send_heartbeat(&node.data, node.stat.version).await?;
                }
            }
        }
    }
}

impl Drop for NodeTask {
    fn drop(&mut self) {
        self.exists_tx.send_replace(false);
    }
}
