//! What a peer lends to its current role: the configuration, the timeouts, the epochs and the
//! effect queue. A role keeps no copy of them, and changes an epoch or the membership only through
//! its [`Context`].
//!
//! # Invariants
//! - `acceptedEpoch` never falls, and `currentEpoch` never passes it.
//! - A voter takes part only in the epoch that it has accepted last.

use alloc::collections::VecDeque;
use alloc::sync::Arc;

use base::{Epoch, ServerId, Zxid, mutant};

use super::{Effect, Peer, PeerFault, Restore};
use crate::config::{ConfigState, QuorumConfig};
use crate::disk_monitor::DiskMonitor;
use crate::election::ElectionTimeouts;
use crate::failover::FailoverState;
use crate::history::History;
use crate::identity::IdentityState;
use crate::packet::Packet;
use crate::role::Role;

/// The epochs that a server keeps durably.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct Epochs {
    /// The highest epoch that the server has accepted (`acceptedEpoch`).
    pub accepted: Epoch,
    /// The epoch whose initial history the server has (`currentEpoch`).
    pub current: Epoch,
}

impl Epochs {
    /// Converts the numbers in the two epoch files. A missing file counts as epoch 0.
    #[must_use]
    pub fn from_files(accepted: Option<i64>, current: Option<i64>) -> Epochs {
        let epoch = |number: Option<i64>| number.map_or(Epoch::ZERO, Epoch::clamped);
        Epochs { accepted: epoch(accepted), current: epoch(current) }
    }
}

/// The protocol's timeouts, in milliseconds, and the length of an epoch.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Timing {
    /// The base time unit (`tickTime`).
    pub tick_ms: i64,
    /// The timeout for each step of discovery and synchronization (`initLimit` ticks).
    pub init_ms: i64,
    /// The timeout between a leader and a synchronized learner (`syncLimit` ticks).
    pub sync_ms: i64,
    /// The timeout for a silent leader if all voters support fast failover. `None` if this server
    /// takes no part in that.
    pub failover_ms: Option<i64>,
    /// The maximum backoff after failed attempts to lead or learn.
    pub backoff_ms_max: i64,
    /// The timeouts of an election.
    pub election: ElectionTimeouts,
    /// The maximum number of transactions in an epoch, after which the leader steps down. The zxid
    /// counter has 32 bits.
    pub epoch_txns_max: u32,
}

/// The state of a peer that its current role borrows, including the effect queue.
pub(crate) struct Context<'a, P> {
    pub(crate) me: ServerId,
    pub(crate) now_ms: i64,
    pub(crate) timing: &'a Timing,
    pub(crate) config: &'a mut ConfigState,
    pub(crate) epochs: &'a mut Epochs,
    pub(crate) restore: &'a mut Option<Restore>,
    pub(crate) failover: &'a mut FailoverState,
    pub(crate) disk: &'a mut DiskMonitor,
    /// `None` if this server knows no ensemble ids.
    pub(crate) identity: &'a mut Option<IdentityState>,
    generations: &'a mut u64,
    replaced: &'a mut Option<History<P>>,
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

    /// Requests that `acceptedEpoch` be made durable. The value is binding at once, so that no
    /// lower epoch is queued after it on a slow disk.
    pub(crate) fn save_accepted_epoch(&mut self, epoch: Epoch) {
        let accepted = self.epochs.accepted;
        assert!(epoch >= accepted, "acceptedEpoch cannot fall from {accepted} to {epoch}");
        self.epochs.accepted = epoch;
        self.failover.is_epoch_unused = self.failover.served_timeout_ms.is_some();
        self.disk.epoch_writes += 1;
        self.effects.push_back(Effect::SaveAcceptedEpoch(epoch));
        // The disk is idle while the other side saves its epoch.
        self.save_identity();
    }

    /// Requests that `currentEpoch` be made durable, which also installs a staged snapshot.
    pub(crate) fn save_current_epoch(&mut self, epoch: Epoch) {
        let accepted = self.epochs.accepted;
        assert!(
            epoch == accepted || epoch < accepted && !self.is_voter(),
            "a server with acceptedEpoch {accepted} cannot take part in epoch {epoch}"
        );
        *self.replaced = None;
        self.disk.epoch_writes += 1;
        self.save_identity();
        self.effects.push_back(Effect::SaveCurrentEpoch(epoch));
    }
}

impl<P: Clone> Peer<P> {
    /// Runs a closure on the current role, with its context.
    pub(super) fn with_role<R>(
        &mut self,
        now_ms: i64,
        act: impl FnOnce(&mut Role, &mut History<P>, &mut Context<'_, P>) -> R,
    ) -> R {
        let mut ctx = Context {
            me: self.me,
            now_ms,
            timing: &self.timing,
            config: &mut self.config,
            epochs: &mut self.epochs,
            restore: &mut self.restore,
            failover: &mut self.failover,
            disk: &mut self.disk,
            identity: &mut self.identity,
            generations: &mut self.generations,
            replaced: &mut self.replaced,
            effects: &mut self.effects,
        };
        act(&mut self.role, &mut self.history, &mut ctx)
    }
}
