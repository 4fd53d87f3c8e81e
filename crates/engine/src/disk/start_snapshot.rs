//! The snapshot of each start. As with Java, the newest snapshot then holds everything from before
//! the restart, which backup scripts rely on (C-008).
//!
//! It is written in the background once the tree is known to be committed: at once on a standalone
//! server, and on a member when it has joined an epoch. In three cases it is written before the
//! server starts instead:
//!
//! - a standalone server's tree is small, so that the delay is negligible;
//! - a standalone server needs the maximum number of logs, which points to a crash loop;
//! - a member needs more than that, so that a clean-up job could destroy its data at any moment.
//!   Only other versions leave such files.

use base::{Zxid, mutant};
use storage::{
    DataDirectory, Error, FrozenTree, NEEDED_LOGS_MAX, Progress, Recovered, RecoveryOptions,
    Throttle, Unthrottled,
};
use tree::Tree;

use super::{DiskHost, DiskWorker};

/// The size up to which a snapshot is written before a standalone server starts, in bytes.
const SMALL_SNAPSHOT_BYTES: u64 = 8 << 20;

/// The bytes of a znode in a snapshot, apart from its path and data.
const ZNODE_BYTES: usize = 76;

/// The state of the background snapshot of this start.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct StartSnapshot {
    /// The zxid that a snapshot must reach. `None` until the tree is first known to be committed.
    target: Option<Zxid>,
    /// True until the next attempt. There is one for each epoch that the server joins.
    may_attempt: bool,
}

/// The size of an uncompressed snapshot of the tree.
fn estimate_bytes(tree: &Tree) -> u64 {
    (tree.data_size() + tree.node_count() * ZNODE_BYTES) as u64
}

/// Writes the snapshot of this start now, in the cases that must not wait. A failure is only logged,
/// because the log has all data.
///
/// # Errors
/// Returns an error if the log directory cannot be read.
pub(crate) fn snapshot_before_start(
    directory: &DataDirectory,
    options: &RecoveryOptions,
    recovered: &mut Recovered,
    progress: &mut dyn FnMut(Progress),
) -> Result<(), Error> {
    mutant!(StartSnapshotSkipped, return Ok(()));
    if directory.snapshot_zxid().is_none_or(|zxid| zxid >= recovered.tree.last_zxid()) {
        return Ok(());
    }

    let logs = directory.count_needed_logs()?;
    let is_urgent = if options.is_member {
        logs > NEEDED_LOGS_MAX
    } else {
        logs >= NEEDED_LOGS_MAX || estimate_bytes(&recovered.tree) <= SMALL_SNAPSHOT_BYTES
    };
    if !is_urgent {
        return Ok(());
    }

    // A member's snapshot may hold uncommitted transactions, and the files before it may be deleted.
    // Without a tail the member never truncates these transactions; it asks for a snapshot instead.
    recovered.log_tail.clear();

    let mut source = FrozenTree::new(&mut recovered.tree);
    match directory.write_snapshot(&mut source, options.snapshot, &mut Reporting(progress)) {
        Ok(file) => {
            let path = file.path.display().to_string();
            tracing::info!(path, bytes = file.bytes, "saved the recovered data as a snapshot");
        }
        Err(error) => {
            tracing::error!(%error, "snapshot failed; the transaction log still has all data");
        }
    }
    Ok(())
}

/// Writes at full speed, and reports the progress.
struct Reporting<'p>(&'p mut dyn FnMut(Progress));

impl Throttle for Reporting<'_> {
    fn next_chunk(&mut self, synced: u64) -> u64 {
        (self.0)(Progress::Saving { written: synced });
        Unthrottled.next_chunk(synced)
    }
}

impl DiskWorker {
    /// From now on the tree holds only committed transactions, until it is replaced.
    pub(super) fn handle_tree_committed(&mut self, zxid: Zxid) {
        self.is_tree_committed = true;
        self.start_snapshot.target.get_or_insert(zxid);
        self.start_snapshot.may_attempt = true;
    }

    /// Begins the snapshot of this start, if it is still missing and can be taken now.
    pub(super) fn begin_start_snapshot(&mut self, host: &mut impl DiskHost) {
        mutant!(StartSnapshotSkipped, return);
        let StartSnapshot { target, may_attempt } = self.start_snapshot;
        if !may_attempt || !self.may_snapshot() || host.is_snapshot_running() {
            return;
        }

        let directory = &self.shared.directory;
        if directory.snapshot_zxid() >= target {
            self.start_snapshot.may_attempt = false;
            return;
        }

        // A snapshot could fill the disk. If the log is there too, its next write could then fail
        // and stop the server.
        let [space, _] = directory.space();
        let bytes = estimate_bytes(&self.shared.replica.read().tree);
        if let Some(space) = space.filter(|space| space.free_bytes < bytes) {
            let free_bytes = space.free_bytes;
            tracing::warn!(bytes, free_bytes, "no space for a snapshot of the recovered data");
            self.start_snapshot.may_attempt = false;
            return;
        }

        // There is no view while a disk operation is queued. The attempt is repeated after it.
        if let Some(snapshot) = self.take_view() {
            self.start_snapshot.may_attempt = false;
            self.begin_snapshot(snapshot.outliving_shutdown(), host);
        }
    }
}
