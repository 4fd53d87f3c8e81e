//! The stages in which a member replaces its tree: with a leader's or a restored snapshot, or with
//! what its files hold after a truncation.
//!
//! # Invariants
//! - The tree is freed before a leader's snapshot or the files are loaded, so memory holds one.
//! - No apply step runs during a reload.

use alloc::boxed::Box;
use core::mem;

use base::{Epoch, Now, ServerId, Zxid, mutant};
use tree::Tree;
use wire::LogEntry;
use zab::{Comparison, ElectionCause, Input, LeaderLostReason, LogPosition, Overlap};

use super::QuorumMember;
use crate::replication::divergence::{epoch_start_digest, is_blank};
use crate::replication::{DiskOp, Effect, Entry, PeerMessage, Reload, Role, TreeStep};

pub(super) enum TreeStage {
    Loaded,
    /// The tree has made room for a snapshot.
    Freed,
    /// A snapshot waits to be installed together with its epoch.
    Staged {
        tree: Box<Tree>,
        /// True if the previous tree is freed.
        is_freed: bool,
    },
    Reloading,
    /// The tree from the files waits for the write lock.
    Reloaded {
        tree: Box<Tree>,
    },
}

impl QuorumMember {
    /// Prepares a tree from the files or from a leader for use.
    pub(crate) fn adopt_tree(&mut self, tree: &mut Tree, now: Now) {
        self.publish_config(tree, now);
        self.first_tree = epoch_start_digest(tree);
        self.peer.set_blank(is_blank(tree));
    }

    /// Tells ZAB whether the tree has user znodes, before it reports that to another server.
    pub(super) fn update_blank(&mut self, tree: &Tree) {
        // The empty tree that stands in for a freed one would pass this member off as blank.
        if self.has_tree() {
            self.peer.set_blank(is_blank(tree));
        }
    }

    pub(crate) fn run_tree_step(&mut self, tree: &mut Tree, now: Now, step: TreeStep) {
        match step {
            TreeStep::SendSnapshot(to, since, comparison) => {
                self.send_snapshot(tree, to, since, comparison)
            }
            TreeStep::Truncate(to) => self.truncate_log(tree, to),
            TreeStep::ReceiveSnapshot(position) => {
                // A member without a database has an empty tree, and no files to reload it from.
                if !self.peer.history().is_lost() {
                    self.free_tree(tree, TreeStage::Freed);
                }
                self.push_effect(Effect::ReceiveSnapshot(position));
            }
            TreeStep::LoadLiveCopy => {
                self.free_tree(tree, TreeStage::Reloading);
                self.push_disk_op(DiskOp::LoadLiveCopy);
            }
            TreeStep::SaveCurrentEpoch(epoch) => self.save_current_epoch(tree, now, epoch),
        }
    }

    fn send_snapshot(
        &mut self,
        tree: &mut Tree,
        to: ServerId,
        since: Option<Zxid>,
        comparison: Option<Box<Comparison>>,
    ) {
        if self.peer.has_standalone_writes() && !self.peer.is_observer_master() {
            // The learner may have other writes under the same zxids, so it keeps its files.
            self.push_effect(Effect::Send(to, PeerMessage::Resync));
        }

        let is_in_epoch =
            self.peer.serving_epoch().is_some_and(|epoch| tree.last_zxid() > epoch.start_zxid());
        let view = Box::new(tree.view());
        self.push_effect(Effect::SendSnapshot { to, since, comparison, is_in_epoch, view });
    }

    fn truncate_log(&mut self, tree: &mut Tree, to: LogPosition) {
        // The tree cannot roll back. Without a reload, it would keep transactions that no log has
        // (ZOOKEEPER-2845).
        let needs_reload = tree.last_zxid() > to.zxid;
        mutant!(TruncationKeepsTree, let needs_reload = false);

        if needs_reload {
            self.free_tree(tree, TreeStage::Reloading);
            self.push_disk_op(DiskOp::Truncate(to, Reload::Required));
        } else {
            self.push_disk_op(DiskOp::Truncate(to, Reload::NotRequired));
        }
    }

    /// Saves `currentEpoch`. A staged snapshot is installed in the same disk operation, so that a
    /// crash leaves the old history with the old epoch, or the new history with the new one.
    fn save_current_epoch(&mut self, tree: &mut Tree, now: Now, epoch: Epoch) {
        if let Some(staged) = self.take_staged() {
            self.replace_tree(tree, staged, now);
            self.digests.handle_snapshot_installed();
            self.push_disk_op(DiskOp::InstallSnapshot(epoch));
        } else {
            self.push_disk_op(DiskOp::SaveCurrentEpoch(epoch));
        }
    }

    /// Keeps a snapshot's tree until the next `currentEpoch` is saved.
    pub(crate) fn stage_tree(&mut self, tree: Box<Tree>) {
        assert!(
            matches!(self.tree_stage, TreeStage::Loaded | TreeStage::Freed),
            "a tree is staged while another replaces the current one"
        );
        self.tree_stage = TreeStage::Staged { tree, is_freed: self.is_freed() };
    }

    /// Applies committed transactions to the staged tree. Returns false if there is none. No client
    /// sees that tree, so this needs no lock and triggers no watch.
    pub(super) fn apply_to_staged(&mut self, upto: Zxid) -> bool {
        let TreeStage::Staged { tree, .. } = &mut self.tree_stage else { return false };

        let entries = self.peer.history().after(tree.last_zxid());
        for (_, entry) in entries.take_while(|(zxid, _)| *zxid <= upto) {
            let entry = LogEntry::decode(entry, tree.options().limits);
            let entry = entry.expect("a transaction is decoded before it is logged");
            tree.apply(&entry.header, &entry.txn, &mut |_| {});
        }

        self.peer.record_applied(upto, Entry::len);
        true
    }

    /// Puts a reloaded tree in place, if one waits.
    pub(crate) fn install_reloaded(&mut self, current: &mut Tree, now: Now) {
        match mem::replace(&mut self.tree_stage, TreeStage::Loaded) {
            TreeStage::Reloaded { tree } => self.replace_tree(current, tree, now),
            stage @ (TreeStage::Loaded
            | TreeStage::Freed
            | TreeStage::Staged { .. }
            | TreeStage::Reloading) => self.tree_stage = stage,
        }
    }

    /// Announces an election, and returns to the tree of the files if it interrupts a snapshot.
    pub(crate) fn handle_election(&mut self, tree: &Tree, cause: Option<ElectionCause>) {
        self.update_blank(tree);
        if let Some(staged) = self.take_staged() {
            self.push_effect(Effect::DropTree(staged));
            self.push_disk_op(DiskOp::AbortStaged);
        }

        if let Some(ElectionCause::LeaderLost(LeaderLostReason::Ahead(leader))) = cause {
            let own = self.peer.history().last();
            self.push_disk_op(DiskOp::Quarantine { own, leader });
        }
        if cause == Some(ElectionCause::LeaderLost(LeaderLostReason::CommitsLost)) {
            self.digests.handle_diverged();
        }

        self.push_effect(Effect::StartElection(cause));
        if self.is_freed() && cause != Some(ElectionCause::Shutdown) {
            self.tree_stage = TreeStage::Reloading;
            self.push_disk_op(DiskOp::Reload);
        }
    }

    /// Stages a leader's snapshot, unless ZAB has given it up.
    pub(super) fn handle_snapshot(
        &mut self,
        role: &mut Role,
        now: Now,
        snapshot: LogPosition,
        tree: Box<Tree>,
    ) {
        self.handle_zab_input(role, now, Input::SnapshotReceived(snapshot));

        if self.peer.history().position(snapshot.zxid) == snapshot {
            self.stage_tree(tree);
            self.push_disk_op(DiskOp::UseStaged { snapshot, overlap: self.replaced_overlap() });
        } else {
            self.push_effect(Effect::DropTree(tree));
            self.push_disk_op(DiskOp::DiscardStaged(snapshot));
        }
    }

    pub(super) fn handle_reloaded(&mut self, role: &mut Role, now: Now, tree: Box<Tree>) {
        assert!(matches!(self.tree_stage, TreeStage::Reloading), "the tree is reloaded unasked");
        self.tree_stage = TreeStage::Reloaded { tree };

        // The DIFF after a TRUNC has been logged meanwhile, and the disk reports that next.
        self.check_diff(role, None, now, None);
    }

    /// False while an empty tree stands in for the freed one.
    pub(super) fn has_tree(&self) -> bool {
        matches!(self.tree_stage, TreeStage::Loaded | TreeStage::Staged { is_freed: false, .. })
    }

    pub(super) fn is_reloading(&self) -> bool {
        matches!(self.tree_stage, TreeStage::Reloading | TreeStage::Reloaded { .. })
    }

    fn is_freed(&self) -> bool {
        matches!(self.tree_stage, TreeStage::Freed)
    }

    /// Takes the staged tree, if there is one, and returns to the stage before it.
    fn take_staged(&mut self) -> Option<Box<Tree>> {
        let stage = mem::replace(&mut self.tree_stage, TreeStage::Loaded);
        let TreeStage::Staged { tree, is_freed } = stage else {
            self.tree_stage = stage;
            return None;
        };

        self.tree_stage = if is_freed { TreeStage::Freed } else { TreeStage::Loaded };
        Some(tree)
    }

    /// How the history that a received snapshot replaces compares with the leader's.
    fn replaced_overlap(&self) -> Overlap {
        mutant!(DivergedFilesRemoved, return Overlap::Contained);

        // A sound tree that a quorum contradicts shows that its epoch was used twice.
        if let Some(tree) = self.reported_tree.filter(|_| self.is_tree_logged)
            && self.digests.has_diverged()
            && self.peer.replaced_overlap() == Overlap::Unknown
        {
            return Overlap::LostAfter(tree.zxid.epoch().start_zxid());
        }

        // ZAB compares zxids, which prove nothing about such a tree.
        let may_differ = self.digests.is_resyncing() || self.may_be_restored();
        match self.peer.replaced_overlap() {
            Overlap::Contained | Overlap::InFlightAfter(_) | Overlap::Unreported if may_differ => {
                Overlap::Unknown
            }
            // The leader's later digests were wrong, or its tree is.
            Overlap::Contained if self.digests.replaces_diff() => Overlap::Unreported,
            overlap @ (Overlap::Contained
            | Overlap::InFlightAfter(_)
            | Overlap::LostAfter(_)
            | Overlap::Unreported
            | Overlap::Unknown) => overlap,
        }
    }

    fn replace_tree(&mut self, current: &mut Tree, mut tree: Box<Tree>, now: Now) {
        self.adopt_tree(&mut tree, now);
        mem::swap(current, &mut *tree);
        self.tree_stage = TreeStage::Loaded;
        self.push_effect(Effect::DropTree(tree));
    }

    /// The empty tree that takes the freed one's place has zxid 0, of which no snapshot is taken.
    fn free_tree(&mut self, current: &mut Tree, next: TreeStage) {
        assert!(matches!(self.tree_stage, TreeStage::Loaded), "the tree is replaced twice at once");

        // Views recognize their tree by its seed, so the empty tree needs another one.
        let options = *current.options();
        let empty = Tree::new(tree::Options { hash_seed: !options.hash_seed, ..options });

        self.tree_stage = next;
        let freed = mem::replace(current, empty);
        self.push_effect(Effect::DropTree(Box::new(freed)));
    }
}
