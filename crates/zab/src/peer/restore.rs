//! Replaces the history of the whole ensemble with a snapshot that this server has staged.
//!
//! The leader hands over, and this server wins the election with an inflated vote, which is safe
//! because a vote is only a hint. Once a quorum has accepted the snapshot's epoch, this server
//! installs the snapshot as that epoch's initial history, and the learners get it by SNAP.
//!
//! # Invariants
//! - The snapshot's zxid is the first transaction of an epoch that this server leads, so no other
//!   history has that zxid.
//! - The old history cannot commit anything after the snapshot is installed. If the epoch is not
//!   established, the next leader has either the old or the new history, as for any proposal.

use base::{Epoch, Zxid};

use super::Peer;
use super::role::Role;
use crate::context::Restore;
use crate::contract::{Effect, ElectionCause};
use crate::leader::EPOCHS_AHEAD_MAX;

impl<P: Clone> Peer<P> {
    /// The zxid for a restored snapshot whose own transactions end in epoch `least`. `None` if
    /// that epoch is so far ahead that other leaders would not trust a server that has accepted it.
    #[must_use]
    pub fn restore_zxid(&self, least: Epoch) -> Option<Zxid> {
        let accepted = self.epochs.accepted();
        let epoch = self.config.epoch_after(accepted.max(least), self.me);
        let is_plausible = epoch.0 - accepted.0 < EPOCHS_AHEAD_MAX && epoch < Epoch::MAX;
        is_plausible.then(|| epoch.start_zxid().next())
    }

    pub(super) fn handle_restore(&mut self, now_ms: i64, zxid: Zxid) {
        assert!(self.restore.is_none(), "a restore begins while another is in progress");

        // This server must lead the snapshot's epoch, and an election may have taken that epoch
        // while the snapshot was being staged.
        let is_possible = self.role.epoch().is_some()
            && self.config().quorum.may_lead(self.me)
            && zxid.epoch() > self.epochs.accepted();
        if !is_possible {
            self.effects.push_back(Effect::RestoreCanceled);
            return;
        }

        self.restore = Some(Restore { zxid, deadline_ms: now_ms + self.timing.sync_ms });
        self.handle_hand_over(now_ms);
    }

    pub(super) fn handle_hand_over(&mut self, now_ms: i64) {
        if let Some(leader) = self.role.leader_mut() {
            leader.hand_over(ElectionCause::Restore, now_ms, &self.timing);
        }
    }

    /// Cancels a restore if this server has not become the leader at the first attempt, or in time.
    pub(super) fn check_restore(&mut self, now_ms: i64) {
        let Some(restore) = self.restore else { return };

        let has_lost = match &self.role {
            Role::Backoff(..) | Role::Connecting(_) | Role::Learning(_) | Role::Observing(_) => {
                true
            }
            Role::Leading(leader) => leader.epoch() > restore.zxid.epoch(),
            Role::Looking | Role::Following(_) => false,
        };
        let has_failed = self.failures > 0 && self.role.epoch().is_none();

        if has_lost || has_failed || now_ms >= restore.deadline_ms {
            self.cancel_restore();
        }
    }

    pub(super) fn cancel_restore(&mut self) {
        if self.restore.take().is_some() {
            self.effects.push_back(Effect::RestoreCanceled);
        }
    }
}
