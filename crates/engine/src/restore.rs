//! Prepares an administrator's snapshot file for [`Input::Restore`](node::Input::Restore).

use base::{Epoch, Zxid};
use node::LogPosition;
use storage::{
    Disk, Error, FrozenTree, HasRoom, SnapshotFile, SnapshotSource, load_snapshot_within,
};
use tree::Tree;

use crate::shared::Shared;

/// Restores are numbered from here, apart from the snapshots that a leader sends.
const FIRST_NUMBER: u64 = 1 << 32;

impl Shared {
    /// Loads and verifies a snapshot. Also returns the last epoch that occurs in it. `seed` is the
    /// tree's hash seed, and must be unique.
    ///
    /// # Errors
    /// Returns an error if the file is damaged, cannot be read, or does not fit.
    pub fn load_restore(
        &self,
        disk: &dyn Disk,
        file: &SnapshotFile,
        seed: u64,
        has_room: HasRoom<'_>,
    ) -> Result<(Box<Tree>, Epoch), Error> {
        let options = tree::Options { hash_seed: seed, ..self.tree_options };
        let content = load_snapshot_within(disk, file, options, has_room)?;
        let mut tree = Box::new(content.tree);

        // A snapshot from Java may have no last zxid, or include transactions after it.
        let last = highest_zxid(&mut tree, content.last_zxid.unwrap_or(Zxid::ZERO));
        Ok((tree, last.epoch()))
    }

    /// Removes the tree's sessions, stages it on disk at `zxid`, and returns its key. `attempt`
    /// counts the restores of this process.
    ///
    /// # Errors
    /// Returns an error if the disk fails. The server's own files are untouched.
    pub fn stage_restore(
        &self,
        tree: &mut Tree,
        zxid: Zxid,
        attempt: u32,
    ) -> Result<LogPosition, Error> {
        tree.restart_without_sessions(zxid);
        // The snapshot may be of another ensemble. Each member publishes its own configuration.
        tree.set_config_node("", Zxid::ZERO, 0);

        let number = FIRST_NUMBER + u64::from(attempt);
        let mut source = FrozenTree::new(tree);
        let staged = self.directory.stage_snapshot(number, &mut source, self.snapshot_options)?;

        let key = LogPosition { generation: number, zxid };
        self.staging.lock().add(key, staged);
        Ok(key)
    }
}

/// The highest zxid in any znode's stat, or `least` if that is higher.
fn highest_zxid(tree: &mut Tree, least: Zxid) -> Zxid {
    let mut highest = least;
    let mut source = FrozenTree::new(tree);
    while source.visit(&mut |node| {
        highest = highest.max(node.stat.mzxid).max(node.stat.pzxid);
        true
    }) {}
    highest
}
