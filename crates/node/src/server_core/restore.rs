//! Replaces the state of a standalone server, or of a whole ensemble, with a staged snapshot. The
//! ensemble's protocol is in `zab`.

use alloc::boxed::Box;

use base::{Epoch, Now, Zxid, mutant};
use tree::Tree;
use zab::{Input, LogPosition};

use super::{ApplyContext, ServerCore};
use crate::replication::{
    DiskOp, Effect, LeaderState, PeerMessage, Replication, RestoreOutcome, RestoreStep,
};

/// The stage of a restore.
pub(super) enum Restore {
    Idle,
    /// The snapshot is staged under this key.
    Staged(LogPosition, Box<Tree>),
    /// The member has taken the tree, and is establishing an epoch with it.
    Installed,
}

impl ServerCore {
    /// The zxid at which a snapshot must be staged for
    /// [`Input::Restore`](crate::Input::Restore), if its own transactions end in epoch
    /// `least`. `None` if that is too far ahead of this server's epoch.
    #[must_use]
    pub fn restore_zxid(&self, least: Epoch) -> Option<Zxid> {
        if let Some(member) = self.replication.member() {
            return member.peer.restore_zxid(least);
        }

        let epoch = self.role.preparer()?.last_zxid().epoch().max(least).next();
        (epoch < Epoch::MAX).then(|| epoch.start_zxid().next())
    }

    pub(super) fn start_restore(&mut self, now: Now, staged: LogPosition, tree: Box<Tree>) {
        if !matches!(self.restore, Restore::Idle) {
            return self.cancel_restore(staged, tree);
        }

        self.restore = Restore::Staged(staged, tree);
        match &mut self.replication {
            Replication::Standalone(log) => log.restore_step = Some(RestoreStep::Install),
            Replication::Quorum(member) => {
                member.handle_zab_input(&mut self.role, now, Input::Restore(staged.zxid));
                if member.peer.is_restoring() {
                    self.send_to_leader(PeerMessage::HandOver);
                }
            }
        }
    }

    pub(super) fn run_restore_step(&mut self, cx: &mut ApplyContext<'_, '_>, step: RestoreStep) {
        // Held clients would get no events for what the new tree changes.
        if self.is_holding_clients() && matches!(step, RestoreStep::Install) {
            self.disconnect_clients(&mut cx.shared());
        }

        let stage = core::mem::replace(&mut self.restore, Restore::Idle);
        let Restore::Staged(snapshot, tree) = stage else {
            panic!("a restore step runs without a staged snapshot");
        };

        match step {
            RestoreStep::Install => self.install_restore(cx, snapshot, tree),
            RestoreStep::Resume => self.resume_after_restore(cx, snapshot.zxid, tree),
            RestoreStep::Cancel => self.cancel_restore(snapshot, tree),
        }
    }

    /// Begins to replace the files with the staged snapshot.
    fn install_restore(
        &mut self,
        cx: &mut ApplyContext<'_, '_>,
        snapshot: LogPosition,
        tree: Box<Tree>,
    ) {
        // The old files are kept, because nothing else has their content.
        let use_staged = DiskOp::UseStaged { snapshot, overlap: zab::Overlap::Unknown };

        // The zxid was chosen before the snapshot was staged, and zxids must never go back.
        let is_too_late = self.role.preparer().is_some_and(|it| it.last_zxid() >= snapshot.zxid);

        match &mut self.replication {
            Replication::Quorum(member) => {
                self.restore = Restore::Installed;
                member.stage_tree(tree);
                member.push_disk_op(use_staged);
            }
            Replication::Standalone(_) if is_too_late => self.cancel_restore(snapshot, tree),
            Replication::Standalone(log) => {
                let epoch = snapshot.zxid.epoch();
                log.replace([
                    DiskOp::SaveAcceptedEpoch(epoch),
                    use_staged,
                    DiskOp::InstallSnapshot(epoch),
                ]);

                // The tree is swapped only once the new files are durable.
                self.restore = Restore::Staged(snapshot, tree);
                self.stop_serving(&mut cx.shared());
            }
        }
    }

    /// Lets a standalone server serve the restored tree, which ends at `zxid`.
    fn resume_after_restore(
        &mut self,
        cx: &mut ApplyContext<'_, '_>,
        zxid: Zxid,
        mut tree: Box<Tree>,
    ) {
        debug_assert!(self.replication.member().is_none(), "a member resumes without an election");

        core::mem::swap(&mut cx.replica.tree, &mut *tree);
        self.replication.push_effect(Effect::DropTree(tree));
        self.replication.push_effect(Effect::Disk(DiskOp::TreeCommitted(zxid)));
        self.replication.push_effect(Effect::RestoreEnded(RestoreOutcome::Restored));

        self.start_leading(&cx.replica.tree, cx.now, zxid, LeaderState::standalone());
    }

    /// Reports the outcome of a restore whose snapshot this member has installed, if there is one.
    pub(super) fn end_installed_restore(&mut self, outcome: RestoreOutcome) {
        mutant!(InstalledRestoreDenied, let outcome = RestoreOutcome::Canceled);
        if matches!(self.restore, Restore::Installed) {
            self.restore = Restore::Idle;
            self.replication.push_effect(Effect::RestoreEnded(outcome));
        }
    }

    fn cancel_restore(&mut self, staged: LogPosition, tree: Box<Tree>) {
        self.replication.push_effect(Effect::DropTree(tree));
        self.replication.push_effect(Effect::Disk(DiskOp::DiscardStaged(staged)));
        self.replication.push_effect(Effect::RestoreEnded(RestoreOutcome::Canceled));
    }
}
