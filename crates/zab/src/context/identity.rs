//! What a role asks about another server's identity, and how it changes its own.

use base::{Epoch, ServerId, Zxid};

use super::Context;
use crate::contract::Effect;
use crate::identity::{EnsembleId, ForeignServer, IdentityReport, IdentityState, may_follow};

impl<P> Context<'_, P> {
    /// Changes the identity, and requests that it be made durable.
    pub(crate) fn change_identity(&mut self, change: impl FnOnce(&mut IdentityState)) {
        if let Some(state) = self.identity {
            change(state);
            self.save_identity();
        }
    }

    /// Requests that the identity be made durable, if it or `acceptedEpoch` has changed.
    pub(crate) fn save_identity(&mut self) {
        if let Some(state) = self.identity.as_mut()
            && let Some(change) = state.take_change(self.epochs.accepted())
        {
            self.effects.push_back(Effect::SaveIdentity(change));
        }
    }

    /// This server's id, if it has one.
    pub(crate) fn ensemble_id(&self) -> Option<EnsembleId> {
        self.identity.as_ref()?.id()
    }

    /// This server's report to its learners. It does not matter whether a leader has data.
    pub(crate) fn leader_report(&self) -> IdentityReport {
        let state = self.identity.as_ref();
        IdentityReport {
            identity: state.and_then(IdentityState::own),
            fork: state.map(IdentityState::fork),
            has_data: true,
            is_blank: state.is_some_and(|state| state.is_blank),
            may_lack_writes: state.is_some_and(|state| state.may_lack_writes),
            ..IdentityReport::default()
        }
    }

    /// True if this server, whose log ends at `last`, may follow a leader with this report.
    pub(crate) fn may_follow(&self, report: Option<&IdentityReport>, last: Zxid) -> bool {
        let Some(state) = self.identity.as_ref() else { return true };
        may_follow(&state.report(last), report.unwrap_or(&IdentityReport::default()))
    }

    /// True if a learner with this report may follow this server. Of one that knows no ids, only
    /// `last` shows whether it has data.
    pub(crate) fn may_lead(&self, report: Option<&IdentityReport>, last: Zxid) -> bool {
        // A Java member of an unused ensemble must not be kept out for znodes that it may not have.
        let java = IdentityReport {
            has_data: last > Zxid::ZERO,
            is_blank: true,
            ..IdentityReport::default()
        };
        self.identity.is_none() || may_follow(report.unwrap_or(&java), &self.leader_report())
    }

    /// Like [`Context::may_lead`], and reports a learner that may not. `established` is the epoch
    /// in which this server serves.
    pub(crate) fn admits(
        &mut self,
        learner: ServerId,
        report: Option<&IdentityReport>,
        last: Zxid,
        established: Option<Epoch>,
    ) -> bool {
        // A running clone can return to Java one member at a time. The members from before a lost
        // quorum are many epochs behind, and stay out.
        let is_recent =
            |epoch: Epoch| epoch.0.saturating_sub(last.epoch().0) < Epoch::RESTORE_GAP / 2;
        let is_swapped = report.is_none() && established.is_some_and(is_recent);

        let is_admitted = is_swapped || self.may_lead(report, last);
        if !is_admitted {
            self.report_foreign(learner, report, false);
        }
        is_admitted
    }

    /// Reports a server of another ensemble, unless the last report about it says the same.
    /// `has_leader` is true if that server has a leader, and this one has none.
    pub(crate) fn report_foreign(
        &mut self,
        server: ServerId,
        report: Option<&IdentityReport>,
        has_leader: bool,
    ) {
        let Some(state) = self.identity else { return };

        let is_own = |voter| voter != server && !state.conflicts.contains_key(&voter);
        let is_excluded = has_leader && !self.config.is_election_quorum(is_own);
        let theirs = report.and_then(IdentityReport::id);
        let is_blank = report.is_some_and(|report| report.is_blank) && !state.is_blank;
        let conflict = ForeignServer { server, theirs, ours: state.id(), is_blank, is_excluded };

        // A new connection first carries the last notification again, which may be from before the
        // leader had an id or znodes. The next one shows whether it belongs.
        let may_be_outdated = has_leader && (theirs.is_none() || is_blank);
        let is_due = !may_be_outdated || state.conflicts.contains_key(&server);

        let previous = state.conflicts.insert(server, (conflict, is_due));
        let was_reported = previous == Some((conflict, true));
        if is_due && !was_reported {
            self.effects.push_back(Effect::ForeignServer(conflict));
        }
    }
}
