//! What a command can use on a member's machine: the server's files, and a little memory.
//!
//! A tree that fills the memory leaves no room for a long child list, in the server or in a command
//! in the same container. The names then come from the files, a batch at a time, and the server
//! confirms each one.

use std::collections::HashMap;
use std::thread;

use command::{CommandError, CommandResult};
use rookeeper_client::Zxid;
use storage::DirectoryOptions;
use tokio::sync::mpsc;

/// The server refuses writes at 80% of its limit, and a command takes a few such shares of the rest.
const SHARE_DIVISOR: usize = 64;

/// The memory that a listed child with a short name takes in the server and in the command.
const LISTED_CHILD_BYTES: usize = 128;

/// A batch is complete once its names and their entries take this much.
const BATCH_BYTES: usize = 256 << 10;

/// The server on this machine that a command is connected to.
#[derive(Clone, Debug)]
pub struct Member {
    dirs: DirectoryOptions,
    memory_limit_bytes: usize,
}

impl Member {
    /// `configured_bytes` is the server's `rookeeper.memoryLimit`. A lower limit of this process
    /// wins, as it does in the server.
    #[must_use]
    pub fn new(dirs: DirectoryOptions, configured_bytes: Option<usize>) -> Member {
        let limits = configured_bytes.into_iter().chain(platform::memory::limit_bytes());
        Member { dirs, memory_limit_bytes: limits.min().unwrap_or(usize::MAX) }
    }

    /// The memory that a command may take for a child list, or for its matches.
    pub(super) fn share_bytes(&self) -> usize {
        self.memory_limit_bytes / SHARE_DIVISOR
    }

    /// True if the list of so many children fits beside a full tree.
    pub(super) fn can_list(&self, children: usize) -> bool {
        children <= self.share_bytes() / LISTED_CHILD_BYTES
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
    let read = inspect::usage::visit_children(dirs, parent, &mut |name, created| {
        let newest = batch.entry(name.to_owned()).or_insert(created);
        *newest = created.max(*newest);

        bytes += name.len() + LISTED_CHILD_BYTES;
        if bytes >= BATCH_BYTES {
            let _ = to.blocking_send(Ok(std::mem::take(&mut batch)));
            bytes = 0;
        }
    });
    let _ = to.blocking_send(read.map(|()| batch));
}
