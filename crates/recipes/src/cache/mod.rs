//! An in-memory copy of a subtree, kept current by watches.
//!
//! The watch is set before the first read, and each event causes its path to be read again, so the
//! cache converges to the server's state. Entries change and listeners are notified under one lock,
//! so a new listener sees each change exactly once.

mod reader;

mod backlog;

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use futures_util::StreamExt;
use futures_util::stream;
use rookeeper_client::{BoxFuture, Stat, Zxid};
use tokio::sync::{broadcast, watch};

use crate::error::Error;
use crate::internal::failures::Failures;
use crate::internal::sequence::{Sequence, Source, impl_stream};
use crate::internal::task::Task;
use crate::sessions::{SessionHandle, Sessions};
use backlog::{Backlog, Stale};
use reader::{Read, Reader};

/// Capacity of the change channel. A listener that falls further behind receives `Restarted`.
const CHANGES_MAX: usize = 4096;

/// Maximum number of concurrent reads.
const READS_MAX: usize = 64;

/// A cached znode.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Entry {
    /// The path of the znode.
    pub path: String,
    /// The data of the znode.
    pub data: Vec<u8>,
    /// The metadata of the znode.
    pub stat: Stat,
}

/// A change to the contents of a cache.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Change {
    /// A znode was added.
    Added(Arc<Entry>),
    /// A znode's data was set.
    Updated {
        /// The entry before the change.
        old: Arc<Entry>,
        /// The entry after the change.
        new: Arc<Entry>,
    },
    /// A znode was removed. Contains its last entry.
    Removed(Arc<Entry>),
    /// The initial contents have all been reported.
    Complete,
    /// The listener fell behind and missed changes. The full contents follow, as at the start.
    Restarted,
}

/// How many levels below the root are cached.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Depth {
    Node,
    Children,
    Tree,
}

impl Depth {
    /// Returns true if a znode `levels` below the root is cached.
    pub(crate) fn includes(self, levels: usize) -> bool {
        match self {
            Depth::Node => levels == 0,
            Depth::Children => levels <= 1,
            Depth::Tree => true,
        }
    }
}

/// An in-memory copy of a znode or subtree that updates itself in the background.
///
/// Reads are local, and listeners are notified of changes. This corresponds to Curator's
/// `CuratorCache`, and to its older `NodeCache`, `PathChildrenCache` and `TreeCache`.
///
/// # Examples
/// ```
#[doc = include_str!("../../examples/recipes/cache.rs")]
/// ```
///
/// # Guarantees
/// The states of each znode appear in order. Intermediate states may be skipped, but the latest
/// never is. Different znodes may reflect different points in time. While disconnected, the cache
/// keeps its contents. Descendants that the ACL makes unreadable, or that exceed the client's
/// reply limit, are treated as absent.
///
/// # Older servers
/// ZooKeeper 3.6 to 3.8 keeps one kind of watch per session and path (ZOOKEEPER-4466). With those
/// servers, two caches of different depth at the same path need separate [`Sessions`].
#[derive(Debug)]
#[must_use = "dropping the cache stops its updates and ends its listeners"]
pub struct Cache {
    sessions: Sessions,
    shared: Arc<Shared>,
    progress: watch::Receiver<Progress>,
    pub(crate) failures: Failures,
    task: Arc<Task>,
    /// Shows the listeners when the cache is dropped.
    owner: watch::Sender<()>,
}

/// State shared by a cache, its listeners and its background task.
#[derive(Debug)]
struct Shared {
    root: String,
    /// Changes are broadcast while this lock is held.
    entries: Mutex<Entries>,
    /// Weak, so that listeners see the end of the stream when the background task stops.
    changes: broadcast::WeakSender<Change>,
}

#[derive(Debug, Default)]
struct Entries {
    by_path: BTreeMap<String, Arc<Entry>>,
    are_complete: bool,
    /// Grows with each change.
    revision: u64,
}

/// The loading state of a cache.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct Progress {
    /// True once the initial contents are loaded.
    is_complete: bool,
    /// True while the background task tracks changes, even if it is disconnected.
    is_watching: bool,
}

/// The background task that keeps a cache current.
struct CacheTask {
    shared: Arc<Shared>,
    depth: Depth,
    changes: broadcast::Sender<Change>,
    progress: watch::Sender<Progress>,
}

impl Cache {
    /// Caches one znode, which need not exist.
    pub fn node(sessions: &Sessions, path: &str) -> Cache {
        Cache::new(sessions, path, Depth::Node)
    }

    /// Caches a znode and its direct children.
    pub fn children(sessions: &Sessions, path: &str) -> Cache {
        Cache::new(sessions, path, Depth::Children)
    }

    /// Caches a znode and all its descendants.
    pub fn tree(sessions: &Sessions, path: &str) -> Cache {
        Cache::new(sessions, path, Depth::Tree)
    }

    fn new(sessions: &Sessions, path: &str, depth: Depth) -> Cache {
        let (progress_sender, progress) = watch::channel(Progress::default());
        let changes = broadcast::Sender::new(CHANGES_MAX);
        let shared = Arc::new(Shared {
            root: path.to_owned(),
            entries: Mutex::default(),
            changes: changes.downgrade(),
        });
        let updater =
            CacheTask { shared: shared.clone(), depth, changes, progress: progress_sender };
        let updater = Arc::new(updater);

        let failures = Failures::default();
        let work = move |session| updater.clone().track_changes(session);
        let task = Task::with_each_session(sessions, &failures, work);
        Cache {
            sessions: sessions.clone(),
            shared,
            progress,
            failures,
            task: Arc::new(task),
            owner: watch::Sender::new(()),
        }
    }

    pub(crate) fn root(&self) -> &str {
        &self.shared.root
    }

    /// Waits until the initial contents are loaded.
    ///
    /// # Errors
    /// Returns an error if they cannot be read. The cache keeps retrying unless the client is
    /// closed.
    pub async fn wait_until_complete(&self) -> Result<(), Error> {
        let mut progress = self.progress.clone();
        let completion = async { progress.wait_for(|it| it.is_complete).await.ok().map(drop) };
        self.failures.wait_unless(self.root(), completion).await
    }

    /// Waits for an error that retrying alone does not cure, such as a missing permission. The
    /// cache keeps its contents, and keeps trying unless the client is closed.
    pub async fn failed(&self) -> Error {
        self.failures.wait().await
    }

    /// Returns the cached entry at `path`, if any.
    #[must_use]
    pub fn get(&self, path: &str) -> Option<Arc<Entry>> {
        self.shared.entries().by_path.get(path).cloned()
    }

    /// Returns all cached entries, sorted by path.
    #[must_use]
    pub fn entries(&self) -> Vec<Arc<Entry>> {
        self.shared.entries().by_path.values().cloned().collect()
    }

    /// Returns a number that changes whenever the entries do.
    pub(crate) fn revision(&self) -> u64 {
        self.shared.entries().revision
    }

    /// Returns a listener that reports the current contents and then every change.
    ///
    /// If the cache is dropped before the listener is first polled, as a temporary is, the listener
    /// keeps the updates going. A later drop of the cache ends the listener.
    pub fn changes(&self) -> Changes {
        let listener = Listener::new(self.shared.clone());
        let owner = self.owner.subscribe();
        Changes {
            items: Sequence::new(OwningListener { listener, task: Some(self.task.clone()), owner }),
        }
    }

    /// Returns a listener that reports only future changes.
    pub(crate) fn later_changes(&self) -> Changes {
        let shared = self.shared.clone();
        let later = self.shared.subscribe();
        Changes { items: Sequence::new(Listener { shared, first: VecDeque::new(), later }) }
    }

    /// Returns `true` if the cache is connected and receiving updates.
    #[must_use]
    pub fn is_current(&self) -> bool {
        self.progress.borrow().is_watching
            && self.sessions.client().status().state == rookeeper_client::State::Connected
    }
}

impl Shared {
    fn entries(&self) -> MutexGuard<'_, Entries> {
        self.entries.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn subscribe(&self) -> broadcast::Receiver<Change> {
        let changes = self.changes.upgrade().unwrap_or_else(|| broadcast::Sender::new(1));
        changes.subscribe()
    }
}

impl CacheTask {
    /// Returns the depth of `path` below the root.
    fn levels(&self, path: &str) -> usize {
        let rest = path.strip_prefix(self.shared.root.trim_end_matches('/')).unwrap_or_default();
        rest.split('/').filter(|name| !name.is_empty()).count()
    }

    /// Keeps the cache current for the duration of one session.
    async fn track_changes(self: Arc<CacheTask>, session: SessionHandle) -> Result<(), Error> {
        let client = session.client.clone();
        let updater = self.clone();
        let (reader, events) = Reader::begin(session, &self.shared.root, self.depth).await?;
        let is_wanted = move |path: &str| updater.depth.includes(updater.levels(path));
        let backlog = Backlog::collect(&client, events, is_wanted);

        self.read_all(&reader).await?;
        self.complete();

        let _end = StaleOnDrop(&self.progress);
        while let Some(stale) = backlog.next().await {
            match stale {
                Stale::Everything => self.read_all(&reader).await?,
                Stale::Paths(paths) => self.read_changed(&reader, paths).await?,
            }
        }
        Ok(())
    }

    fn complete(&self) {
        let mut entries = self.shared.entries();
        if !std::mem::replace(&mut entries.are_complete, true) {
            // Sending fails only if there are no listeners.
            let _ = self.changes.send(Change::Complete);
        }
        self.progress.send_replace(Progress { is_complete: true, is_watching: true });
    }

    /// Reads the whole subtree level by level, and removes entries that no longer exist.
    async fn read_all(&self, reader: &Reader) -> Result<(), Error> {
        let mut gone: Vec<String> = self.shared.entries().by_path.keys().cloned().collect();
        let mut level = vec![self.shared.root.clone()];
        while !level.is_empty() {
            gone.retain(|path| level.binary_search(path).is_err());
            let mut next = self.read(reader, &level).await?;
            next.sort();
            level = next;
        }
        // Remove children before their parents.
        gone.iter().rev().for_each(|path| self.put(path, None));
        Ok(())
    }

    /// Reads the changed paths and any new descendants.
    async fn read_changed(&self, reader: &Reader, mut paths: Vec<String>) -> Result<(), Error> {
        while !paths.is_empty() {
            // With one-shot watches, a new znode is reported only through its parent.
            let below = self.read(reader, &paths).await?;
            let entries = self.shared.entries();
            let is_new = |path: &String| !entries.by_path.contains_key(path);
            paths = below.into_iter().filter(is_new).collect();
        }
        Ok(())
    }

    /// Reads `paths` into the cache and returns the paths of their children.
    async fn read(&self, reader: &Reader, paths: &[String]) -> Result<Vec<String>, Error> {
        let mut below = Vec::new();
        let mut reads: Vec<BoxFuture<'_, Result<Read, Error>>> = Vec::new();
        for path in paths {
            let lists = self.depth.includes(self.levels(path) + 1);
            reads.push(Box::pin(reader.read(path, lists)));
        }

        let mut reads = stream::iter(reads).buffered(READS_MAX);
        let mut paths = paths.iter();
        while let (Some(read), Some(path)) = (reads.next().await, paths.next()) {
            let (entry, mut children) = read?;
            self.put(path, entry);
            below.append(&mut children);
        }
        Ok(below)
    }

    /// Stores or removes an entry, and notifies listeners.
    fn put(&self, path: &str, new: Option<Entry>) {
        let new = new.map(Arc::new);
        let mut entries = self.shared.entries();
        let old = match &new {
            Some(new) => entries.by_path.insert(path.to_owned(), new.clone()),
            None => entries.by_path.remove(path),
        };

        let changes = match (old, new) {
            // Zxids repeat after the servers have lost their data, so the times count too.
            (Some(old), Some(new)) if creation(&old.stat) != creation(&new.stat) => {
                vec![Change::Removed(old), Change::Added(new)]
            }
            (Some(old), Some(new)) if last_write(&old.stat) != last_write(&new.stat) => {
                vec![Change::Updated { old, new }]
            }
            (None, Some(new)) => vec![Change::Added(new)],
            (Some(old), None) => vec![Change::Removed(old)],
            (None, None) | (Some(_), Some(_)) => vec![],
        };

        for change in changes {
            entries.revision += 1;
            // Sending fails only if there are no listeners.
            let _ = self.changes.send(change);
        }
    }
}

fn creation(stat: &Stat) -> (Zxid, i64) {
    (stat.czxid, stat.ctime)
}

fn last_write(stat: &Stat) -> (Zxid, i64) {
    (stat.mzxid, stat.mtime)
}

/// Clears `is_watching` when dropped.
struct StaleOnDrop<'f>(&'f watch::Sender<Progress>);

impl Drop for StaleOnDrop<'_> {
    fn drop(&mut self) {
        self.0.send_modify(|progress| progress.is_watching = false);
    }
}

/// A stream of a cache's contents, and then of its changes, in order.
#[derive(Debug)]
#[must_use = "streams do nothing unless polled"]
pub struct Changes {
    items: Sequence<Change>,
}

impl Changes {
    /// Waits for the next change. Returns `None` once the client is closed, or the cache is
    /// [dropped](Cache::changes).
    pub async fn next(&mut self) -> Option<Change> {
        self.items.next().await
    }
}

impl_stream!(Changes, Change);

struct Listener {
    shared: Arc<Shared>,
    /// The contents at the time of subscription.
    first: VecDeque<Change>,
    later: broadcast::Receiver<Change>,
}

impl Listener {
    fn new(shared: Arc<Shared>) -> Listener {
        let entries = shared.entries();
        let existing = entries.by_path.values().cloned().map(Change::Added);
        let first = existing.chain(entries.are_complete.then_some(Change::Complete)).collect();
        let later = shared.subscribe();
        drop(entries);
        Listener { shared, first, later }
    }
}

impl Source for Listener {
    type Item = Change;

    async fn next_item(&mut self) -> Option<Change> {
        if let Some(change) = self.first.pop_front() {
            return Some(change);
        }
        match self.later.recv().await {
            Ok(change) => Some(change),
            Err(broadcast::error::RecvError::Lagged(_)) => {
                *self = Listener::new(self.shared.clone());
                Some(Change::Restarted)
            }
            Err(broadcast::error::RecvError::Closed) => None,
        }
    }
}

/// A listener that takes over the background task if its cache is gone at its first poll.
struct OwningListener {
    listener: Listener,
    task: Option<Arc<Task>>,
    owner: watch::Receiver<()>,
}

impl Source for OwningListener {
    type Item = Change;

    async fn next_item(&mut self) -> Option<Change> {
        if self.owner.has_changed().is_ok() {
            self.task = None;
        }

        // Another listener may keep the task running after the cache is gone.
        tokio::select! {
            biased;
            change = self.listener.next_item() => change,
            _ = self.owner.changed(), if self.task.is_none() => None,
        }
    }
}
