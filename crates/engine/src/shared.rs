//! The state that the steps of one server share.

use std::io::Read;
use std::sync::Arc;

use node::{Backpressure, LogPosition, Replica, WatchLock};
use parking_lot::{Mutex, RwLock};
use storage::{
    DataDirectory, Error, FrozenTree, ReplacedFiles, SnapshotOptions, SnapshotSource, StagingArea,
    receive_snapshot,
};
use tree::{NodeView, Tree, View, Watches};

use crate::disk_queue::DiskQueue;

/// What the core's turn, the connections, the disk worker and snapshot transfers share.
pub struct Shared {
    /// The tree and the watches.
    pub replica: RwLock<Replica>,
    /// The work that waits for the disk worker.
    pub disk_queue: Mutex<DiskQueue>,
    /// The load that decides whether clients are read.
    pub backpressure: Arc<Backpressure>,
    /// The server's files.
    pub directory: Arc<DataDirectory>,
    /// Received snapshots, for the disk worker to use or discard.
    pub staging: Mutex<StagingArea<LogPosition>>,
    /// The history that the server has given up, for as long as its files exist.
    pub kept_history: Mutex<Option<ReplacedFiles>>,
    pub(crate) snapshot_options: SnapshotOptions,
    pub(crate) tree_options: tree::Options,
}

impl Shared {
    /// True while so much waits for the disk that a learner must not read from its leader.
    #[must_use]
    pub fn is_log_queue_full(&self) -> bool {
        self.backpressure.is_caused_by(self.disk_queue.lock().bytes())
    }

    /// Loads the leader's snapshot into a new tree, and stages it on disk. `seed` is the tree's hash
    /// seed and `number` names the files; both must be unique. Also returns the bytes that were read
    /// beyond the snapshot.
    ///
    /// # Errors
    /// Returns an error if the snapshot is invalid, the disk fails, or `is_canceled` returns true.
    pub fn stage_snapshot(
        &self,
        input: impl Read + Send,
        position: LogPosition,
        (number, seed): (u64, u64),
        is_canceled: &dyn Fn() -> bool,
    ) -> Result<(Box<Tree>, Vec<u8>), Error> {
        let options = tree::Options { hash_seed: seed, ..self.tree_options };
        let (mut tree, remainder) = receive_snapshot(input, position.zxid, options)?;

        let mut source = Cancelable { source: FrozenTree::new(&mut tree), is_canceled };
        let staged = self.directory.stage_snapshot(number, &mut source, self.snapshot_options)?;
        drop(source);

        self.staging.lock().add(position, staged);
        Ok((Box::new(tree), remainder))
    }
}

struct Cancelable<'t> {
    source: FrozenTree<'t>,
    is_canceled: &'t dyn Fn() -> bool,
}

impl SnapshotSource for Cancelable<'_> {
    fn view(&self) -> &View {
        self.source.view()
    }

    fn visit(&mut self, visit: &mut dyn FnMut(NodeView<'_>) -> bool) -> bool {
        self.is_complete() && self.source.visit(visit)
    }

    fn is_complete(&self) -> bool {
        !(self.is_canceled)()
    }
}

/// A mutex around the watches, so that readers can set watches under the replica's read lock.
pub(crate) struct WatchMutex(pub(crate) Mutex<Watches>);

impl WatchLock for WatchMutex {
    fn lock(&self, work: &mut dyn FnMut(&mut Watches)) {
        work(&mut self.0.lock());
    }

    fn get_mut(&mut self) -> &mut Watches {
        self.0.get_mut()
    }
}
