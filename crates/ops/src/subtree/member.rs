//! What a command can use on a member's machine: the server's files, and a little memory.
//!
//! A tree that fills the memory leaves no room for a long child list, in the server or in a command
//! in the same container. The names then come from the files, a batch at a time, and the server
//! confirms each one.

use std::collections::HashMap;
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::sync::Arc;
use std::thread;

use command::{CommandError, CommandResult};
use rookeeper_client::Zxid;
use storage::DirectoryOptions;
use tokio::sync::{OnceCell, mpsc};
use tokio::task::spawn_blocking;

/// The server refuses writes at 80% of its limit, and a command takes a few such shares of the rest.
const SHARE_DIVISOR: usize = 64;

/// The memory that a listed child takes in the server and in the command, beside the copies of its
/// name.
const LISTED_CHILD_BYTES: usize = 64;
const NAME_COPIES: usize = 4;

/// A list that would fit even with names of this length is not measured first.
const LONG_NAME_BYTES: usize = 1024;

/// A batch is complete once its names and their entries take this much.
const BATCH_BYTES: usize = 64 << 10;

/// The server on this machine that a command is connected to.
#[derive(Clone, Debug)]
pub struct Member {
    dirs: DirectoryOptions,
    memory_limit_bytes: usize,
    /// Read on first use, and `None` if that has failed.
    name_sizes: Arc<OnceCell<Option<NameSizes>>>,
}

impl Member {
    /// `configured_bytes` is the server's `rookeeper.memoryLimit`. A lower limit of this process
    /// wins, as it does in the server.
    #[must_use]
    pub fn new(dirs: DirectoryOptions, configured_bytes: Option<usize>) -> Member {
        let limits = configured_bytes.into_iter().chain(platform::memory::limit_bytes());
        let memory_limit_bytes = limits.min().unwrap_or(usize::MAX);
        Member { dirs, memory_limit_bytes, name_sizes: Arc::default() }
    }

    /// The memory that a command may take for a child list, or for its matches.
    pub(crate) fn share_bytes(&self) -> usize {
        self.memory_limit_bytes / SHARE_DIVISOR
    }

    /// True if the list of the directory at `path` fits beside a full tree.
    pub(super) async fn can_list(&self, path: &str, children: usize) -> bool {
        let fits = |name_bytes: usize| {
            children * LISTED_CHILD_BYTES + name_bytes * NAME_COPIES <= self.share_bytes()
        };
        if fits(children * LONG_NAME_BYTES) || !fits(0) {
            return fits(0);
        }

        // Only the files can tell the length of the names before they are listed. If they cannot be
        // read, the server's list is the only way.
        let dirs = self.dirs.clone();
        let read = async || spawn_blocking(move || NameSizes::read(&dirs)).await.ok().flatten();
        let sizes = self.name_sizes.get_or_init(read).await;
        sizes.as_ref().is_none_or(|sizes| fits(sizes.at_most(path)))
    }

    /// Starts to read the names in the directory at `path` from the files.
    pub(super) fn read_names(&self, path: &str) -> CommandResult<StoredNames> {
        let (sender, batches) = mpsc::channel(1);
        let dirs = self.dirs.clone();
        let parent = path.to_owned();

        let reader = thread::Builder::new().spawn(move || send_names(&dirs, &parent, &sender));
        reader.map_err(|error| CommandError::new(format!("cannot start a thread: {error}")))?;
        Ok(StoredNames { parent: path.to_owned(), batches })
    }
}

/// The total length of the names in each directory, in constant memory. Directories share a counter
/// if their paths have the same hash (a count-min sketch with one row).
#[derive(Debug)]
struct NameSizes(Vec<usize>);

impl NameSizes {
    const COUNTERS: u16 = 1 << 14;

    fn read(dirs: &DirectoryOptions) -> Option<NameSizes> {
        let mut sizes = vec![0; NameSizes::COUNTERS.into()];
        let mut count = |parent: &str, name: &str, _| sizes[NameSizes::slot(parent)] += name.len();
        inspect::usage::visit_children(dirs, &mut count).ok()?;
        Some(NameSizes(sizes))
    }

    fn at_most(&self, directory: &str) -> usize {
        self.0[NameSizes::slot(directory)]
    }

    fn slot(directory: &str) -> usize {
        let hash = BuildHasherDefault::<DefaultHasher>::default().hash_one(directory);
        usize::try_from(hash % u64::from(NameSizes::COUNTERS)).unwrap_or(0)
    }
}

/// Names, each with the zxid that has created it. Only a child with that `czxid` is meant, because
/// the same name can be in another batch too.
pub(super) type NameBatch = HashMap<String, Zxid>;

/// The children that the files have for one directory.
pub(super) struct StoredNames {
    pub(super) parent: String,
    batches: mpsc::Receiver<Result<NameBatch, String>>,
}

impl StoredNames {
    pub(super) async fn next_batch(&mut self) -> CommandResult<Option<NameBatch>> {
        self.batches.recv().await.transpose().map_err(|error| {
            let parent = &self.parent;
            CommandError::new(format!(
                "cannot read the children of {parent} from the files: {error}"
            ))
            .advise("try another member")
        })
    }
}

fn send_names(dirs: &DirectoryOptions, parent: &str, to: &mpsc::Sender<Result<NameBatch, String>>) {
    let mut batch = NameBatch::new();
    let mut bytes = 0;

    // A send fails only if the walk has ended, and then nothing waits for the rest.
    let read = inspect::usage::visit_children(dirs, &mut |above, name, created| {
        if above != parent {
            return;
        }

        let newest = batch.entry(name.to_owned()).or_insert(created);
        *newest = created.max(*newest);

        bytes += name.len() + 2 * LISTED_CHILD_BYTES;
        if bytes >= BATCH_BYTES {
            let _ = to.blocking_send(Ok(std::mem::take(&mut batch)));
            bytes = 0;
        }
    });
    let _ = to.blocking_send(read.map(|()| batch));
}
