//! Keeps the servers of other ensembles out of this server's elections.
//!
//! # Invariants
//! - A server adopts no vote for a candidate that it may not follow, and no configuration from one,
//!   except its own pending one.
//! - An election does not wait for a server of another ensemble.

use alloc::sync::Arc;

use base::{ServerId, Zxid};

use super::Peer;
use super::role::Role;
use crate::config::Membership;
use crate::contract::Effect;
use crate::election::ElectionContext;
use crate::identity::{EnsembleId, IdentityReport, Roster};
use crate::packet::Packet;
use crate::vote::{Notification, State, Vote};

impl<P: Clone> Peer<P> {
    /// The report to send with this server's notifications.
    #[must_use]
    pub fn identity_report(&self) -> Option<IdentityReport> {
        let report = self.identity.as_ref()?.report(self.history.last());
        Some(IdentityReport { evidence: self.evidence_of(self.me), ..report })
    }

    /// True while this server stays out, because the servers that have a leader are of another
    /// ensemble.
    #[must_use]
    pub fn is_excluded(&self) -> bool {
        let mut conflicts = self.identity.iter().flat_map(|state| state.conflicts.values());
        self.role.epoch().is_none() && conflicts.any(|(conflict, _)| conflict.is_excluded)
    }

    pub(super) fn handle_identified(
        &mut self,
        from: ServerId,
        report: Option<Arc<IdentityReport>>,
    ) {
        let Some(state) = &mut self.identity else { return };
        if let Some(report) = &report {
            // A roster may have grown while this server was away. It is stored at the next sync.
            state.merge(report);
        }
        state.reports.insert(from, report);
    }

    pub(super) fn forget_report(&mut self, server: ServerId) {
        if let Some(state) = &mut self.identity {
            state.reports.remove(&server);
            state.conflicts.remove(&server);
        }
    }

    /// True if this server may not follow `server`, as far as its notifications show.
    pub(super) fn is_foreign_leader(&mut self, now_ms: i64, server: ServerId) -> bool {
        let Some(report) = self.last_report(server) else { return false };
        self.with_role(now_ms, |_, history, ctx| {
            !ctx.may_follow(server, report.as_deref(), history.last())
        })
    }

    /// True if the server's data lacks the id that all of this ensemble's data has. It gets no vote
    /// from this server, because only an established leader can tell whose data that is.
    pub(super) fn has_unknown_data(&self, server: ServerId) -> bool {
        let pair = self.identity.as_ref().zip(self.last_report(server).flatten());
        self.history.last() > Zxid::ZERO
            && pair.is_some_and(|(state, report)| {
                state.own().is_some_and(|own| own.is_committed) && state.needs_proof_from(&report)
            })
    }

    /// True if this server may adopt the configurations that `server` reports.
    ///
    /// A new voter that has not synchronized yet has no id, and is on no roster. It may still be
    /// the only running server that knows that the pending change is committed.
    pub(super) fn may_adopt_from(
        &mut self,
        now_ms: i64,
        server: ServerId,
        report: &Membership,
    ) -> bool {
        let has_id = self.last_report(server).flatten().is_some_and(|it| it.id().is_some());
        let is_pending = self.config.pending().is_some_and(|pending| *pending == report.committed);
        is_pending && !has_id || !self.is_foreign_leader(now_ms, server)
    }

    pub(super) fn last_report(&self, server: ServerId) -> Option<Option<Arc<IdentityReport>>> {
        self.identity.as_ref()?.reports.get(&server).cloned()
    }

    /// Handles a notification that must not reach the election. Returns false for any other.
    ///
    /// A vote for a foreign candidate does no harm if this server's own is better. Its sender may
    /// be an empty server that will adopt the better vote.
    pub(super) fn screen_notification(
        &mut self,
        now_ms: i64,
        from: ServerId,
        notification: Notification,
    ) -> bool {
        let (vote, is_looking) = (notification.vote, notification.state == State::Looking);
        let report = self.last_report(from).flatten();
        let (may_follow_us, last) = (
            self.with_role(now_ms, |_, _, ctx| ctx.may_lead(from, report.as_deref(), Zxid::ZERO)),
            self.history.last(),
        );
        if notification.state == State::Following && !self.is_foreign_leader(now_ms, from) {
            self.vouch_for(vote.leader, report.as_deref());
        }
        let Some((state, report)) = self.identity.as_ref().map(|it| (it, report.as_deref())) else {
            return false;
        };
        // An established leader compares the digest, and refuses the link if that is needed.
        if !is_looking && report.is_some_and(|report| state.may_offer_proof(report, last)) {
            return false;
        }
        let is_undecided =
            self.role.epoch().is_some() && report.is_some_and(|it| state.needs_proof_from(it));
        let is_foreign_sender = self.is_foreign_leader(now_ms, from);
        let own = Vote { epoch: self.epochs.current(), zxid: last, leader: self.me };
        let is_foreign_vote = match is_looking {
            true if vote <= own => false,
            true if self.has_unknown_data(vote.leader) => true,
            _ => self.is_foreign_leader(now_ms, vote.leader),
        };
        if !is_foreign_vote && (may_follow_us || !is_foreign_sender) {
            if let Some(state) = self.identity.as_mut().filter(|_| !is_foreign_sender) {
                state.conflicts.remove(&from);
            }
            return false;
        }
        if is_foreign_sender && !is_undecided {
            let has_leader = !is_looking && self.role.epoch().is_none();
            self.with_role(now_ms, |_, _, ctx| ctx.report_foreign(from, report, has_leader));
        }
        if is_looking {
            self.record_looking_vote(from, vote);
            // The reply shows the sender why it stays out.
            self.election.announce_result(from);
        }
        // A list that is recorded anew starts a round, so it must outlast a foreign vote.
        if is_foreign_sender {
            self.config.forget_list(from);
        }
        self.election.handle_unreachable(from, ElectionContext { now_ms, config: &self.config });
        true
    }

    /// A server of the roster follows this leader. If the follower knows no ids, the leader may have
    /// joined while this server was away.
    fn vouch_for(&mut self, leader: ServerId, of_follower: Option<&IdentityReport>) {
        if let Some(state) = self.identity.as_mut().filter(|_| of_follower.is_none()) {
            state.add_to_roster(&Roster::Only([leader].into()));
        }
    }

    /// Lets a leader commit the id, and tells a learner's leader that it is stored.
    pub(super) fn handle_identity_saved(&mut self, now_ms: i64, id: Option<EnsembleId>) {
        let last = self.history.last();
        let Some(state) = &mut self.identity else { return };
        state.handle_saved(id);
        if let Some(link) = self.role.link().filter(|link| link.knows_ids && state.is_durable()) {
            let report = Packet::Identity(Arc::new(state.report(last)));
            self.effects.push_back(Effect::Send(link.leader, report));
        }
        self.with_role(now_ms, |role, _, ctx| {
            if let Role::Leading(leader) = role {
                leader.update_identity(ctx);
            }
        });
    }
}
