//! When a learner gives up its history for a snapshot, and what it then knows about that history.

use base::{Epoch, Zxid};

use super::{Learner, Phase, SnapshotRequest};
use crate::context::Context;
use crate::contract::Effect;
use crate::history::History;
use crate::overlap::Overlap;

impl Learner {
    /// Records that the leader's transactions continue the log after `start`. This server disputes
    /// them only if the leader does not need it to establish its epoch.
    pub(super) fn begin_diff<P>(&mut self, start: Zxid, ctx: &Context<'_, P>) {
        // Votes name an epoch, and transactions are committed in it, only once it is established.
        let epoch = self.link.epoch;
        let is_established =
            ctx.election.elected_epoch() == Some(epoch) || self.diff_upto > epoch.start_zxid();

        self.diff_start = Some(start);
        self.kept_upto = start;
        self.may_dispute = is_established || !ctx.is_voter();
    }

    /// See [`Peer::rejectable_diff`](crate::Peer::rejectable_diff).
    pub(crate) fn rejectable_diff(&self) -> Option<Zxid> {
        let has_old_epoch =
            matches!(self.phase, Phase::ReceivingDiff | Phase::PersistingHistory(_));
        self.diff_start.filter(|_| has_old_epoch)
    }

    pub(crate) fn may_dispute_diff(&self) -> bool {
        self.may_dispute
    }

    /// Goes on with a DIFF that does not fit the tree.
    pub(crate) fn tolerate_diff(&mut self) {
        self.diff_start = None;
    }

    /// Drops the DIFF after `keep`. This server has acknowledged none of it.
    pub(crate) fn reject_diff<P: Clone>(
        &self,
        keep: Zxid,
        history: &mut History<P>,
        ctx: &mut Context<'_, P>,
    ) {
        let is_rejectable = self.rejectable_diff().is_some_and(|start| start <= keep);
        assert!(is_rejectable, "transactions after {keep} may have been acknowledged");

        // Otherwise this server could win an election with transactions that do not fit its tree.
        if keep < history.last() {
            history.truncate(keep, ctx.next_generation());
            ctx.effects.push_back(Effect::Truncate(history.position(keep)));
        }
    }

    /// The request with which the next attempt begins, if this one cannot use the server's data.
    pub(crate) fn next_request<P: Clone>(
        &self,
        history: &History<P>,
        has_snapshot: bool,
    ) -> SnapshotRequest {
        // After a DIFF or TRUNC, the log has only what the leader has confirmed or sent.
        let continues_log = self.accepts_transactions() && !has_snapshot;
        let shared = if continues_log { Some(history.last()) } else { self.shared };
        SnapshotRequest { epoch: self.link.epoch, shared: shared.unwrap_or(Zxid::NONE) }
    }

    /// Compares the history that a snapshot at `received` replaces with the leader's.
    pub(crate) fn compare<P: Clone>(&self, replaced: &History<P>, received: Zxid) -> Overlap {
        let overlap = |shared| Overlap::of(replaced, shared, self.in_flight_max);
        if let Some(shared) = self.shared {
            return overlap(shared);
        }

        // The leader runs Java, or its files no longer reach back that far.
        // Zxids say nothing if they come from standalone runs, two ensembles or two branches.
        let last = replaced.last();
        if last < Epoch(1).start_zxid() || self.deferred_identity.is_some() {
            return overlap(Zxid::NONE);
        }

        match received.epoch().0.checked_sub(last.epoch().0) {
            Some(0) => overlap(received),
            Some(epochs) if epochs < Epoch::RESTORE_GAP / 2 && self.in_flight_max > 0 => {
                Overlap::Unreported
            }
            Some(_) | None => Overlap::Unknown,
        }
    }
}
