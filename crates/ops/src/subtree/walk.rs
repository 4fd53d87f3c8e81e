//! Reads a subtree in the order of its paths, without holding it.
//!
//! # Invariants
//! - A znode comes after its parent. Only paths that start with a directory's come between it and
//!   its descendants. Names from a member's files keep that rule, but are not sorted.
//! - The data of a znode was read under the ACL that comes with it.
//! - Memory holds the names in the directories that are being read, and a few batches.

use std::sync::Arc;

use command::{CommandError, CommandResult};
use rookeeper_client::{Acl, Client, Lifetime, ReadError, Stat};
use tokio::sync::mpsc;
use tokio::task::JoinSet;

use super::member::Member;
use super::sample::PathSample;
use super::walker::{BATCH_ZNODES, Walker};
use crate::Progress;
use crate::error::{PathContext, check_path};

/// What a walk reads of each znode.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Detail {
    /// The stat.
    Stat,
    /// Also the ACL and the type.
    Metadata,
    /// Also the data, except that of an ephemeral znode.
    PersistentData,
    /// Also the data of ephemeral znodes.
    AllData,
}

/// What a walk does with the children of a directory.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Descent {
    /// It leaves them out.
    Skip,
    /// It returns each as [`Found::Name`], without a request.
    List,
    /// It reads them.
    Read,
}

/// Gets the path and the stat of a directory.
type Descend = Box<dyn Fn(&str, &Stat) -> Descent + Send + Sync>;

/// How a walk reads.
pub struct Rules {
    /// What it reads.
    pub detail: Detail,
    /// Decides on each directory.
    pub descend: Descend,
    /// True to leave out `/zookeeper`, unless the walk starts there.
    pub skips_reserved: bool,
    /// Set if the walk runs on the machine of its server, whose files then have the long lists.
    pub member: Option<Member>,
    /// The most ACLs or child lists in flight. No stat tells their size, so a caller that must
    /// withstand any tree in little memory lowers this.
    pub unsized_replies_max: usize,
    /// True to draw a progress bar.
    pub shows_progress: bool,
}

impl Rules {
    /// The rules for a whole subtree.
    #[must_use]
    pub fn new(detail: Detail) -> Rules {
        Rules {
            detail,
            descend: Box::new(|_, _| Descent::Read),
            skips_reserved: false,
            member: None,
            unsized_replies_max: BATCH_ZNODES,
            shows_progress: true,
        }
    }
}

/// A znode, as far as the [`Detail`] of its walk goes.
#[derive(Debug, Default)]
pub struct Znode {
    /// Its stat at the last read, so its counter covers the listed children.
    pub stat: Stat,
    /// Its ACL.
    pub acl: Option<Arc<Vec<Acl<'static>>>>,
    /// Its type, if the server has told that.
    pub lifetime: Option<Lifetime>,
    /// Its data, unless that is null.
    pub data: Option<Vec<u8>>,
    /// The number of its children that the walk has found.
    pub children: usize,
    /// In a walk with data, the lowest sequence number among the names of those children.
    pub(super) lowest_number: Option<u32>,
}

/// What a walk finds at a path.
#[derive(Debug)]
pub enum Found {
    /// A znode.
    Znode(Znode),
    /// A child of a directory that is only listed.
    Name,
    /// A znode that this session may not read. Nothing is known about its descendants.
    Unreadable,
}

/// One result of a walk. A znode that is deleted before it is read has none.
#[derive(Debug)]
pub struct Entry {
    /// The path.
    pub path: String,
    /// What is there.
    pub found: Found,
}

/// Why a walk has stopped.
#[derive(Debug)]
pub enum WalkError {
    /// The children of this znode could not be listed.
    List(String, ReadError),
    /// Any other cause.
    Failed(CommandError),
}

impl From<CommandError> for WalkError {
    fn from(error: CommandError) -> WalkError {
        WalkError::Failed(error)
    }
}

impl From<WalkError> for CommandError {
    fn from(error: WalkError) -> CommandError {
        match error {
            WalkError::List(path, error) => crate::error::read_error(&error, &path),
            WalkError::Failed(error) => error,
        }
    }
}

/// The entries that pass from the walker to its walk at once. None at all end the walk.
pub(super) type Batch = Result<Vec<Entry>, WalkError>;

/// The znodes of some subtrees. Dropping it cancels the requests.
pub struct Walk {
    _walker: JoinSet<()>,
    /// `None` after the last batch.
    batches: Option<mpsc::Receiver<Batch>>,
    entries: std::vec::IntoIter<Entry>,
    progress: Progress,
    /// The number of entries so far.
    pub read: u64,
    /// The number of znodes that are known so far, whether read or not.
    pub known: u64,
    /// The entries so far that are [`Found::Unreadable`].
    pub unreadable: PathSample,
}

impl Walk {
    /// Starts a walk of one subtree. Fails if its root does not exist.
    pub async fn open(client: &Client, root: &str, rules: Rules) -> CommandResult<Walk> {
        let stat = client.exists(check_path(root)?).await.for_path(root)?;
        stat.ok_or(ReadError::NoNode).for_path(root)?;
        Ok(Walk::start(client, &[root], rules))
    }

    /// Starts a walk of subtrees that do not overlap, and need not exist.
    #[must_use]
    pub fn start(client: &Client, roots: &[&str], rules: Rules) -> Walk {
        let progress = match rules.shows_progress {
            true => Progress::new("reading", roots.len()),
            false => Progress::hidden(),
        };

        // The task runs on the thread of the client's I/O, beside the work on its results.
        let (sender, batches) = mpsc::channel(1);
        let mut task = JoinSet::new();
        task.spawn(Walker::new(client.clone(), roots, rules).run(sender));
        Walk {
            _walker: task,
            batches: Some(batches),
            entries: Vec::new().into_iter(),
            progress,
            read: 0,
            known: roots.len() as u64,
            unreadable: PathSample::default(),
        }
    }

    /// Returns the next entry, or `None` at the end.
    pub async fn next(&mut self) -> Result<Option<Entry>, WalkError> {
        if self.entries.as_slice().is_empty() {
            self.receive_batch().await?;
        }
        let Some(entry) = self.entries.next() else { return Ok(None) };

        self.read += 1;
        if matches!(entry.found, Found::Unreadable) {
            self.unreadable.record(&entry.path);
        }
        Ok(Some(entry))
    }

    async fn receive_batch(&mut self) -> Result<(), WalkError> {
        let Some(batches) = &mut self.batches else { return Ok(()) };

        // A walk that is cut short must not look like a complete subtree.
        let batch = batches.recv().await;
        let entries =
            batch.ok_or_else(|| CommandError::new("reading the subtree was canceled"))??;
        if entries.is_empty() {
            self.batches = None;
        }

        let children_of = |entry: &Entry| match &entry.found {
            Found::Znode(znode) => znode.children,
            Found::Name | Found::Unreadable => 0,
        };
        let found = entries.iter().map(children_of).sum();
        self.known += found as u64;
        self.progress.advance(entries.len(), found);
        self.entries = entries.into_iter();
        Ok(())
    }
}
