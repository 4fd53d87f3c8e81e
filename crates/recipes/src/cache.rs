//! A part of the tree, kept up to date in memory.

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use futures_util::StreamExt;
use futures_util::stream;
use rookeeper_client::{BoxFuture, RequestError, SessionEnd, Stat};
use tokio::sync::{broadcast, watch};

use crate::backlog::{Backlog, Stale};
use crate::error::{At, Error};
use crate::reader::{Read, Reader};
use crate::sessions::{SessionHandle, Sessions};
use crate::task::Task;

/// So many changes wait for a slow listener; then it is told to begin anew.
const CHANGES_MAX: usize = 4096;

/// So many znodes are read at once.
const READS_MAX: usize = 64;

/// A znode as a cache has it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Entry {
    /// Where it is.
    pub path: String,
    /// What it holds.
    pub data: Vec<u8>,
    /// The rest that is known of it.
    pub stat: Stat,
}

/// What has become otherwise.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Change {
    /// A znode is there.
    Added(Arc<Entry>),
    /// Its data is another.
    Updated {
        /// As it was.
        old: Arc<Entry>,
        /// As it is.
        new: Arc<Entry>,
    },
    /// It is gone. This is what it was.
    Removed(Arc<Entry>),
    /// All that was there when the cache began has been told.
    Complete,
    /// More has happened than was listened to: all that is there follows, as at the beginning.
    Restarted,
}

/// How much of the tree below a path is wanted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Depth {
    Node,
    Children,
    Tree,
}

impl Depth {
    /// Whether something so many levels down is wanted.
    pub(crate) fn includes(self, levels: usize) -> bool {
        match self {
            Depth::Node => levels == 0,
            Depth::Children => levels <= 1,
            Depth::Tree => true,
        }
    }
}

/// Part of the tree, kept up to date in memory: reading it costs nothing, and whoever listens hears of every change. Curator calls it `CuratorCache`, and
/// had `NodeCache`, `PathChildrenCache` and `TreeCache` before.
///
/// ```
#[doc = include_str!("../examples/recipes/cache.rs")]
/// ```
///
/// # What it guarantees
/// Each znode goes from state to state as in the tree; states that follow each other quickly may be left out, the last one never is. Without a server it keeps what it had. Different
/// znodes may be of different moments. What is below others and may not be read, or is longer than the client takes, is as if it were not there.
///
/// # With older servers
/// ZooKeeper 3.6 to 3.8 keeps one kind of watch for each path of a session (ZOOKEEPER-4466): two caches of different depth at the same path need [`Sessions`] of their own there.
#[derive(Debug)]
pub struct Cache {
    sessions: Sessions,
    shared: Arc<Shared>,
    progress: watch::Receiver<Progress>,
    _task: Task,
}

/// What a cache and its listeners share with who keeps it up to date.
#[derive(Debug)]
struct Shared {
    root: String,
    /// Changed while locked, together with what is told of it.
    entries: Mutex<Entries>,
    /// Those who listen hear the end once nobody keeps it up to date any more.
    changes: broadcast::WeakSender<Change>,
}

#[derive(Debug, Default)]
struct Entries {
    by_path: BTreeMap<String, Arc<Entry>>,
    are_complete: bool,
}

/// How much a cache knows.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct Progress {
    /// All that was there when it began.
    is_complete: bool,
    /// Of every change, unless there is no server.
    is_watching: bool,
    /// Why it cannot be read, though that is tried again.
    error: Option<Error>,
}

/// Who keeps a cache up to date.
struct CacheTask {
    shared: Arc<Shared>,
    depth: Depth,
    changes: broadcast::Sender<Change>,
    progress: watch::Sender<Progress>,
}

impl Cache {
    /// One znode, which need not exist.
    #[must_use]
    pub fn node(sessions: &Sessions, path: &str) -> Cache {
        Cache::new(sessions, path, Depth::Node)
    }

    /// A znode and its children.
    #[must_use]
    pub fn children(sessions: &Sessions, path: &str) -> Cache {
        Cache::new(sessions, path, Depth::Children)
    }

    /// A znode and all that is below it.
    #[must_use]
    pub fn tree(sessions: &Sessions, path: &str) -> Cache {
        Cache::new(sessions, path, Depth::Tree)
    }

    fn new(sessions: &Sessions, path: &str, depth: Depth) -> Cache {
        let (told, progress) = watch::channel(Progress::default());
        let changes = broadcast::Sender::new(CHANGES_MAX);
        let shared = Arc::new(Shared {
            root: path.to_owned(),
            entries: Mutex::default(),
            changes: changes.downgrade(),
        });
        let updater = CacheTask { shared: shared.clone(), depth, changes, progress: told };
        let updater = Arc::new(updater);
        let task =
            Task::with_each_session(sessions, move |session| updater.clone().follow(session));
        Cache { sessions: sessions.clone(), shared, progress, _task: task }
    }

    /// Where it begins.
    pub(crate) fn root(&self) -> &str {
        &self.shared.root
    }

    /// Waits until all is there that was there when it began.
    ///
    /// # Errors
    /// When it cannot be read. That is tried again all the same, unless the client is closed.
    pub async fn wait_until_complete(&self) -> Result<(), Error> {
        let mut progress = self.progress.clone();
        let is_known = |progress: &Progress| progress.is_complete || progress.error.is_some();
        let known = progress.wait_for(is_known).await;
        let refusal = known.map(|progress| match progress.is_complete {
            true => None,
            false => progress.error.clone(),
        });
        match refusal {
            Ok(refusal) => refusal.map_or(Ok(()), Err),
            Err(_) => Err(RequestError::SessionOver(SessionEnd::Closed)).at(self.root()),
        }
    }

    /// A znode, if there is one.
    #[must_use]
    pub fn get(&self, path: &str) -> Option<Arc<Entry>> {
        self.shared.entries().by_path.get(path).cloned()
    }

    /// All that is there, by path.
    #[must_use]
    pub fn entries(&self) -> Vec<Arc<Entry>> {
        self.shared.entries().by_path.values().cloned().collect()
    }

    /// Tells all that is there, and every change from now on.
    #[must_use]
    pub fn changes(&self) -> Changes {
        Changes::new(self.shared.clone())
    }

    /// Tells every change from now on, and nothing of what is there.
    pub(crate) fn later_changes(&self) -> Changes {
        let (shared, later) = (self.shared.clone(), self.shared.subscribe());
        Changes { shared, first: VecDeque::new(), later }
    }

    /// Whether a server keeps it up to date at this moment.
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
    /// How many levels a path is below the root.
    fn levels(&self, path: &str) -> usize {
        let rest = path.strip_prefix(self.shared.root.trim_end_matches('/')).unwrap_or_default();
        rest.split('/').filter(|name| !name.is_empty()).count()
    }

    /// Keeps it up to date with one session.
    async fn follow(self: Arc<CacheTask>, session: SessionHandle) -> Result<(), Error> {
        let followed = self.clone().track_changes(session).await;
        if let Err(error) = &followed
            && !error.is_transient()
            && !error.has_expired()
        {
            self.progress.send_modify(|progress| progress.error = Some(error.clone()));
        }
        followed
    }

    async fn track_changes(self: Arc<CacheTask>, session: SessionHandle) -> Result<(), Error> {
        let (client, updater) = (session.client.clone(), self.clone());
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
            // Nobody may listen.
            let _ = self.changes.send(Change::Complete);
        }
        self.progress.send_replace(Progress { is_complete: true, is_watching: true, error: None });
    }

    /// Reads everything, from the top down, and forgets what is not there any more.
    async fn read_all(&self, reader: &Reader) -> Result<(), Error> {
        let mut gone: Vec<String> = self.shared.entries().by_path.keys().cloned().collect();
        let mut level = vec![self.shared.root.clone()];
        while !level.is_empty() {
            gone.retain(|path| level.binary_search(path).is_err());
            let mut next = self.read(reader, &level).await?;
            next.sort();
            level = next;
        }
        // From below: no child without its parent.
        gone.iter().rev().for_each(|path| self.put(path, None));
        Ok(())
    }

    /// Reads what events tell of.
    async fn read_changed(&self, reader: &Reader, mut paths: Vec<String>) -> Result<(), Error> {
        while !paths.is_empty() {
            // With watches that fire once only the parent tells of new ones.
            let below = self.read(reader, &paths).await?;
            let entries = self.shared.entries();
            let is_new = |path: &String| !entries.by_path.contains_key(path);
            paths = below.into_iter().filter(is_new).collect();
        }
        Ok(())
    }

    /// Reads these, and says what is below them.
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

    /// A znode is so now, or gone.
    fn put(&self, path: &str, new: Option<Entry>) {
        let new = new.map(Arc::new);
        let mut entries = self.shared.entries();
        let old = match &new {
            Some(new) => entries.by_path.insert(path.to_owned(), new.clone()),
            None => entries.by_path.remove(path),
        };
        let told = match (old, new) {
            (Some(old), Some(new)) if old.stat.czxid != new.stat.czxid => {
                vec![Change::Removed(old), Change::Added(new)]
            }
            (Some(old), Some(new)) if old.stat.mzxid < new.stat.mzxid => {
                vec![Change::Updated { old, new }]
            }
            (None, Some(new)) => vec![Change::Added(new)],
            (Some(old), None) => vec![Change::Removed(old)],
            (None, None) | (Some(_), Some(_)) => vec![],
        };
        for change in told {
            // Nobody may listen.
            let _ = self.changes.send(change);
        }
    }
}

/// Says that nobody keeps a cache up to date for the moment.
struct StaleOnDrop<'f>(&'f watch::Sender<Progress>);

impl Drop for StaleOnDrop<'_> {
    fn drop(&mut self) {
        self.0.send_modify(|progress| progress.is_watching = false);
    }
}

/// What a cache tells, in its order: first what is there, then what changes.
#[derive(Debug)]
pub struct Changes {
    shared: Arc<Shared>,
    /// What was there when it began.
    first: VecDeque<Change>,
    later: broadcast::Receiver<Change>,
}

impl Changes {
    fn new(shared: Arc<Shared>) -> Changes {
        let entries = shared.entries();
        let existing = entries.by_path.values().cloned().map(Change::Added);
        let first = existing.chain(entries.are_complete.then_some(Change::Complete)).collect();
        let later = shared.subscribe();
        drop(entries);
        Changes { shared, first, later }
    }

    /// The next change. None once the client is closed.
    pub async fn next(&mut self) -> Option<Change> {
        if let Some(change) = self.first.pop_front() {
            return Some(change);
        }
        match self.later.recv().await {
            Ok(change) => Some(change),
            Err(broadcast::error::RecvError::Lagged(_)) => {
                *self = Changes::new(self.shared.clone());
                Some(Change::Restarted)
            }
            Err(broadcast::error::RecvError::Closed) => None,
        }
    }
}
