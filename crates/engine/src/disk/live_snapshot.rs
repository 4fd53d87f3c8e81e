//! Reads a snapshot of the tree while writes continue.

use std::sync::Arc;

use base::mutant;
use storage::{Error, SnapshotFile, SnapshotSource, Throttle};
use tree::{NodeView, ReleasedView, Tree, View};

use crate::shared::Shared;

/// A point-in-time view of the replica's tree, readable while writes continue. Reading is aborted
/// at shutdown, or if the tree is replaced.
pub struct LiveSnapshot {
    shared: Arc<Shared>,
    view: View,
    is_whole: bool,
    outlives_shutdown: bool,
}

impl LiveSnapshot {
    /// Znodes visited per hold of the read lock, which blocks writes.
    const BATCH: usize = 64;

    /// Visited pre-images are freed in batches of this size, because that takes the write lock.
    const RELEASE_BYTES: usize = 64 << 10;

    /// Takes over a view of the replica's tree. Dropping the result ends the view.
    #[must_use]
    pub fn new(shared: &Arc<Shared>, view: View) -> LiveSnapshot {
        LiveSnapshot { shared: shared.clone(), view, is_whole: true, outlives_shutdown: false }
    }

    /// Lets reading continue during a shutdown, which then waits for it.
    pub(super) fn outliving_shutdown(mut self) -> LiveSnapshot {
        mutant!(StopCancelsStartSnapshot, return self);
        self.outlives_shutdown = true;
        self
    }

    /// Writes the snapshot to the data directory.
    ///
    /// # Errors
    /// Returns an error if the disk fails or reading is aborted. The log still has all data.
    pub fn write(mut self, throttle: &mut dyn Throttle) -> Result<SnapshotFile, Error> {
        let shared = self.shared.clone();
        shared.directory.write_snapshot(&mut self, shared.snapshot_options, throttle)
    }

    /// Takes pre-images out of the view's tree, and frees them outside the lock.
    fn release(&mut self, take: fn(&mut Tree, &mut View) -> ReleasedView) {
        let mut replica = self.shared.replica.write();
        let released =
            self.view.is_of(&replica.tree).then(|| take(&mut replica.tree, &mut self.view));
        drop(replica);
        drop(released);
    }
}

impl SnapshotSource for LiveSnapshot {
    fn view(&self) -> &View {
        &self.view
    }

    fn visit(&mut self, visit: &mut dyn FnMut(NodeView<'_>) -> bool) -> bool {
        if self.view.releasable_bytes() > Self::RELEASE_BYTES {
            self.release(Tree::release_visited);
        }

        // The tree may have been replaced since the last batch, while the lock was free.
        let is_wanted = self.outlives_shutdown || !self.shared.disk_queue.lock().is_closed();
        let replica = self.shared.replica.read();
        self.is_whole = is_wanted && self.view.is_of(&replica.tree);
        if !self.is_whole {
            return false;
        }

        let mut remaining = Self::BATCH;
        self.view.visit(&replica.tree, |node| {
            remaining -= 1;
            visit(node) && remaining > 0
        })
    }

    fn is_complete(&self) -> bool {
        self.is_whole
    }
}

impl Drop for LiveSnapshot {
    fn drop(&mut self) {
        self.release(|tree, view| tree.end_view(view));
    }
}
