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
        if self.is_holding_clients() && matches!(step, RestoreStep::Install) {
            self.disconnect_clients(&mut cx.shared());
        }
        let Restore::Staged(snapshot, mut tree) =
            core::mem::replace(&mut self.restore, Restore::Idle)
        else {
            panic!("a restore step runs without a staged snapshot");
        };
        let epoch = snapshot.zxid.epoch();
        // The old files are kept, because nothing else has their content.
        let use_staged = DiskOp::UseStaged { snapshot, overlap: zab::Overlap::Unknown };
        let is_too_late = self.role.preparer().is_some_and(|it| it.last_zxid() >= snapshot.zxid);
        match (step, &mut self.replication) {
            (RestoreStep::Cancel, _) => self.cancel_restore(snapshot, tree),
            (RestoreStep::Install, Replication::Quorum(member)) => {
                self.restore = Restore::Installed;
                member.stage_tree(tree);
                member.push_disk_op(use_staged);
            }
            (RestoreStep::Install, _) if is_too_late => self.cancel_restore(snapshot, tree),
            (RestoreStep::Install, Replication::Standalone(log)) => {
                let ops =
                    [DiskOp::SaveAcceptedEpoch(epoch), use_staged, DiskOp::InstallSnapshot(epoch)];
                log.replace(ops);
                // A standalone server swaps its tree last.
                self.restore = Restore::Staged(snapshot, tree);
                self.stop_serving(&mut cx.shared());
            }
            (RestoreStep::Resume, replication) => {
                core::mem::swap(&mut cx.replica.tree, &mut *tree);
                replication.push_effect(Effect::DropTree(tree));
                replication.push_effect(Effect::Disk(DiskOp::TreeCommitted(snapshot.zxid)));
                replication.push_effect(Effect::RestoreEnded(RestoreOutcome::Restored));
                let leader = LeaderState::standalone();
                self.start_leading(&cx.replica.tree, cx.now, snapshot.zxid, leader);
            }
        }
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
        let discard = Effect::Disk(DiskOp::DiscardStaged(staged));
        let ended = Effect::RestoreEnded(RestoreOutcome::Canceled);
        for effect in [Effect::DropTree(tree), discard, ended] {
            self.replication.push_effect(effect);
        }
    }
}
