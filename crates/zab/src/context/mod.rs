//! What a peer lends to its current role: the configuration, the timeouts, the epochs and the
//! effect queue. A role keeps no copy of them, and changes an epoch or the membership only through
//! its [`Context`].
//!
//! # Invariant
//! A voter takes part only in the epoch that it has accepted last.

mod identity;

use alloc::collections::VecDeque;
use alloc::sync::Arc;

use base::{Epoch, ServerId, Zxid, mutant};

use crate::config::{ConfigState, QuorumConfig};
use crate::contract::{Effect, PeerFault};
use crate::detector::Detector;
use crate::election::Election;
use crate::epochs::EpochState;
use crate::history::History;
use crate::identity::IdentityState;
use crate::packet::Packet;
use crate::timing::Timing;

/// A restore that has not reached its epoch yet.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Restore {
    /// The last zxid of the staged snapshot.
    pub(crate) zxid: Zxid,
    pub(crate) deadline_ms: i64,
}

/// The state of a peer that its current role borrows, including the effect queue.
pub(crate) struct Context<'a, P> {
    pub(crate) me: ServerId,
    pub(crate) now_ms: i64,
    pub(crate) timing: &'a Timing,
    pub(crate) config: &'a mut ConfigState,
    pub(crate) epochs: &'a mut EpochState,
    pub(crate) restore: &'a mut Option<Restore>,
    pub(crate) detector: &'a mut Detector,
    pub(crate) election: &'a mut Election,
    /// `None` if this server knows no ensemble ids.
    pub(crate) identity: &'a mut Option<IdentityState>,
    pub(crate) generations: &'a mut u64,
    pub(crate) replaced: &'a mut Option<History<P>>,
    pub(crate) effects: &'a mut VecDeque<Effect<P>>,
}

impl<P> Context<'_, P> {
    pub(crate) fn is_voter(&self) -> bool {
        self.config.is_voter(self.me)
    }

    pub(crate) fn send(&mut self, to: ServerId, packet: Packet<P>) {
        self.effects.push_back(Effect::Send(to, packet));
    }

    pub(crate) fn disconnect(&mut self, on: ServerId, cause: Option<PeerFault>) {
        self.effects.push_back(Effect::Disconnect(on, cause));
    }

    /// Replaces the pending configuration, and requests that it be made durable.
    pub(crate) fn save_pending(&mut self, next: Option<Arc<QuorumConfig>>) {
        if self.config.set_pending(next) {
            mutant!(PendingNotSaved, return);
            self.effects.push_back(Effect::SaveMembership(self.config.membership().clone()));
        }
    }

    /// Activates the pending configuration if its version is at most `committed`. Returns true if
    /// it did.
    pub(crate) fn activate_upto(&mut self, committed: Zxid) -> bool {
        let Some(pending) = self.config.pending().filter(|it| it.version <= committed) else {
            return false;
        };

        self.config.activate(pending.clone());
        mutant!(ActivationNotSaved, return true);
        self.effects.push_back(Effect::SaveMembership(self.config.membership().clone()));
        true
    }

    /// Allocates the generation for a truncated or replaced log.
    pub(crate) fn next_generation(&mut self) -> u64 {
        *self.generations += 1;
        *self.generations
    }

    /// Accepts an epoch, and requests that `acceptedEpoch` be made durable.
    pub(crate) fn save_accepted_epoch(&mut self, epoch: Epoch) {
        self.epochs.accept(epoch);
        self.detector.disk.begin_epoch_write();
        self.effects.push_back(Effect::SaveAcceptedEpoch(epoch));

        // The disk is idle while the other side saves its epoch.
        self.save_identity();
    }

    /// Requests that `currentEpoch` be made durable, which also installs a staged snapshot.
    pub(crate) fn save_current_epoch(&mut self, epoch: Epoch) {
        let accepted = self.epochs.accepted();
        assert!(
            epoch == accepted || epoch < accepted && !self.is_voter(),
            "a server with acceptedEpoch {accepted} cannot take part in epoch {epoch}"
        );

        // The write installs a staged snapshot even if the role ends first, so the previous history
        // must not come back.
        *self.replaced = None;

        self.detector.disk.begin_epoch_write();
        // The id is queued first, so that every server which has joined the founding epoch has it.
        self.save_identity();
        self.effects.push_back(Effect::SaveCurrentEpoch(epoch));
    }
}
