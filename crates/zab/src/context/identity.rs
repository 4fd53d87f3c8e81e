//! What a role asks about another server's identity, and how it changes its own.

use base::{ServerId, Zxid};

use super::Context;
use crate::contract::Effect;
use crate::identity::{ForeignServer, IdentityReport, IdentityState, Party, may_follow};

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
        let change = self.identity.as_mut().and_then(|it| it.take_change(self.epochs.accepted()));
        self.effects.extend(change.cloned().map(Effect::SaveIdentity));
    }

    /// This server's report to its learners. It does not matter whether a leader has data.
    pub(crate) fn leader_report(&self) -> IdentityReport {
        let identity = self.identity.as_ref().and_then(IdentityState::own).cloned();
        IdentityReport { identity, has_data: true, ..IdentityReport::default() }
    }

    /// True if this server, whose log ends at `last`, may follow a leader with this report.
    pub(crate) fn may_follow(
        &self,
        leader: ServerId,
        report: Option<&IdentityReport>,
        last: Zxid,
    ) -> bool {
        let Some(state) = self.identity.as_ref() else { return true };
        let own = state.report(last);
        let is_refused = own.is_unattributed()
            && state.refused_by.is_some_and(|id| report.is_some_and(|it| it.id() == Some(id)));
        !own.has_data
            || !is_refused
                && may_follow(Party::new(self.me, Some(&own)), Party::new(leader, report))
    }

    /// True if a learner with this report may follow this server. Of one that knows no ids, only
    /// `last` shows whether it has data.
    pub(crate) fn may_lead(
        &self,
        learner: ServerId,
        report: Option<&IdentityReport>,
        last: Zxid,
    ) -> bool {
        let (own, has_data) =
            (self.leader_report(), report.map_or(last > Zxid::ZERO, |it| it.has_data));
        self.identity.is_none()
            || !has_data
            || may_follow(Party::new(learner, report), Party::new(self.me, Some(&own)))
    }

    /// Like [`Context::may_lead`], and reports a learner that may not.
    pub(crate) fn admits(
        &mut self,
        learner: ServerId,
        report: Option<&IdentityReport>,
        last: Zxid,
    ) -> bool {
        let is_admitted = self.may_lead(learner, report, last);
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
        let (theirs, ours) = (report.and_then(IdentityReport::id), state.own().map(|own| own.id));
        let conflict = ForeignServer { server, theirs, ours, is_excluded };
        // The next notification may show that a leader without an id belongs.
        let is_due = !has_leader || theirs.is_some() || state.conflicts.contains_key(&server);
        if state.conflicts.insert(server, (conflict, is_due)) != Some((conflict, true)) && is_due {
            self.effects.push_back(Effect::ForeignServer(conflict));
        }
    }
}
