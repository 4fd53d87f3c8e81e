use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use rookeeper_client::{CreateError, Event, EventKind, ReadError, SetError};
use tokio::sync::watch;

use crate::error::{At, Error};
use crate::named_ephemeral::NamedEphemeral;
use crate::sessions::{SessionHandle, Sessions};
use crate::task::Task;

/// After somebody else has deleted it.
const RETRY_DELAY: Duration = Duration::from_secs(1);

/// Keeps an ephemeral znode in being: it is created anew when somebody has deleted it, and with each new session. Curator calls it
/// `PersistentNode`.
///
/// ```
#[doc = include_str!("../examples/recipes/persistent_node.rs")]
/// ```
///
/// Dropped, it has the znode deleted. What others have left under its name is deleted, never taken over: it would go with their session. So of two programs that want
/// one name the later has it, and the earlier has it again when that one has gone, or has lost its session.
/// When its session is lost, it is gone until there is another session. What somebody else has set it to is what it holds then, too, if this program has heard of that.
#[derive(Debug)]
pub struct PersistentNode {
    path: String,
    data: Arc<watch::Sender<Vec<u8>>>,
    exists: watch::Receiver<bool>,
    _task: Task,
}

impl PersistentNode {
    /// Keeps a znode at this path.
    #[must_use]
    pub fn new(sessions: &Sessions, path: &str, data: &[u8]) -> PersistentNode {
        PersistentNode::spawn(sessions, path, data, None)
    }

    /// The same once it is there.
    ///
    /// # Errors
    /// When it cannot be created.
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
        let (current, initial) = (data.clone(), data.borrow().clone());
        let (exists_tx, exists) = watch::channel(first.is_some());
        let (node_path, was_created) =
            (path.to_owned(), Arc::new(AtomicBool::new(first.is_some())));
        let task = Task::with_each_session(sessions, move |session| {
            let node = first.take().filter(|node| node.belongs_to(&session));
            let node = node.map(|node| (node, initial.clone()));
            let (path, exists_tx, was_created) =
                (node_path.clone(), exists_tx.clone(), was_created.clone());
            let node_task =
                NodeTask { session, path, exists_tx, was_created, current: current.clone() };
            node_task.run(node, desired.clone())
        });
        PersistentNode { path: path.to_owned(), data, exists, _task: task }
    }

    /// Where it is.
    #[must_use]
    pub fn path(&self) -> &str {
        &self.path
    }

    /// What it is to hold from now on.
    pub fn set(&self, data: &[u8]) {
        self.data.send_replace(data.to_owned());
    }

    /// Writes what it holds once more, for those who want a sign of life.
    pub(crate) fn touch(&self) {
        self.data.send_modify(|_| {});
    }

    /// What it is to hold.
    #[must_use]
    pub fn data(&self) -> Vec<u8> {
        self.data.borrow().clone()
    }

    /// Waits until it is there, with the data that it was made with or later ones. False if it never will be: the client is closed.
    pub async fn wait_until_created(&self) -> bool {
        self.exists.clone().wait_for(|exists| *exists).await.is_ok()
    }
}

/// Creates it. What somebody else has left there goes first, unless that is a program that came later: then it waits until that one has gone.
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
                return Err(Error::foreign(path, "it is not ephemeral"));
            }
            Ok(_) if is_first => session.remove(path).await?,
            Ok((_, mut change)) => drop(change.next().await),
        }
    }
}

/// Whether this owner is a session, and not nobody or the mark of a container or a TTL.
fn is_ephemeral(owner: i64) -> bool {
    owner != 0 && owner != i64::MIN && owner >> 56 != -1
}

/// What keeps a znode with one session.
struct NodeTask {
    session: SessionHandle,
    path: String,
    exists_tx: watch::Sender<bool>,
    /// Whether it was there with any session.
    was_created: Arc<AtomicBool>,
    /// What it holds, whoever has set it.
    current: Arc<watch::Sender<Vec<u8>>>,
}

impl NodeTask {
    async fn run(
        self,
        mut first: Option<(NamedEphemeral, Vec<u8>)>,
        mut desired: watch::Receiver<Vec<u8>>,
    ) -> Result<(), Error> {
        loop {
            let (own, mut last) = match first.take() {
                // If it is to hold something else since, that is noticed below.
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
                    // It is not given up for that: others would see it go and come.
                    Err(error) if error.is_transient() => self.back_off(&own).await,
                    Err(error) => return Err(error),
                }
            }
            self.exists_tx.send_replace(false);
        }
    }

    /// Nobody can be asked just now.
    async fn back_off(&self, own: &NamedEphemeral) {
        if own.owned.check_session().is_err() {
            self.exists_tx.send_replace(false);
        }
        self.session.sleep(RETRY_DELAY).await;
    }

    /// Waits until it is gone, or has it hold what is wanted. Whether it is there.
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
        // If it fails, nobody knows what is there: it is written again, whatever is found.
        *last = None;
        self.set(own, &next).await.inspect_err(|_| desired.mark_changed())?;
        *last = Some(next);
        Ok(true)
    }

    async fn set(&self, own: &NamedEphemeral, data: &[u8]) -> Result<(), Error> {
        let NodeTask { session, path, .. } = self;
        if !session.get(path).await?.is_some_and(|node| own.owns(&node)) {
            // The next look finds that out.
            return Ok(());
        }
        match session.with_retry(|| session.client.set(path, data)).await {
            Err(SetError::NoNode) => Ok(()),
            set => set.at(path).map(drop),
        }
    }

    /// Somebody else has set it, perhaps: that counts, unless this program has something else to say than it said last.
    fn adopt_data(&self, data: Vec<u8>, last: &mut Option<Vec<u8>>) {
        self.current.send_if_modified(|current| {
            if last.as_ref().is_some_and(|last| *current == *last && data != *last) {
                current.clone_from(&data);
                *last = Some(data);
            }
            // Nobody need write it.
            false
        });
    }

    /// Waits until it is gone, or is to hold something else.
    async fn wait_for_change(
        &self,
        own: &NamedEphemeral,
        last: &mut Option<Vec<u8>>,
        desired: &mut watch::Receiver<Vec<u8>>,
    ) -> Result<bool, Error> {
        let NodeTask { session, path, .. } = self;
        loop {
            let mut change = match session.with_retry(|| session.client.get_and_watch(path)).await {
                Ok((node, change)) if own.owns(&node) => {
                    self.exists_tx
                        .send_if_modified(|exists_tx| !std::mem::replace(exists_tx, true));
                    self.adopt_data(node.data, last);
                    change
                }
                // What is there now is somebody else's.
                Ok(_) | Err(ReadError::NoNode) => return Ok(true),
                Err(error) => return Err(error).at(path),
            };
            tokio::select! {
                biased;
                event = change.next() => {
                    if let Some(Event { kind: EventKind::Deleted, .. }) = event {
                        // Whoever has deleted it to have the name comes first.
                        session.sleep(RETRY_DELAY).await;
                        return Ok(true);
                    }
                }
                changed = desired.changed() => {
                    if changed.is_ok() {
                        return Ok(false);
                    }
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
