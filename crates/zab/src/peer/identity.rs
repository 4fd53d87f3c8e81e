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
use crate::identity::{EnsembleId, IdentityReport, SecretUse};
use crate::packet::Packet;
use crate::timing::LeaseSettings;
use crate::vote::{Notification, State, Vote};

impl<P: Clone> Peer<P> {
    /// The report to send with this server's notifications.
    #[must_use]
    pub fn identity_report(&self) -> Option<IdentityReport> {
        let report = self.identity.as_ref()?.report(self.history.last());
        Some(IdentityReport { evidence: self.evidence_of(self.me), ..report })
    }

    /// Records whether the tree has no znode of a user. The caller keeps this current for elections
    /// and for the start of each link.
    pub fn set_blank(&mut self, is_blank: bool) {
        if let Some(state) = &mut self.identity {
            state.is_blank = is_blank;
        }
    }

    /// Sets [`IdentityReport::is_disputed`] for the next notifications.
    pub fn set_disputed(&mut self, is_disputed: bool) {
        if let Some(state) = &mut self.identity {
            state.is_disputed = is_disputed;
        }
    }

    /// Records what the ensemble's secret means to this server from now on.
    pub fn set_secret_use(&mut self, secret_use: SecretUse) {
        if let Some(state) = &mut self.identity {
            state.secret_use = secret_use;
        }
    }

    /// Sets the settings that this server's leader and its learners must share for fast failover.
    pub fn set_lease_settings(&mut self, settings: LeaseSettings) {
        if let Some(state) = &mut self.identity {
            state.lease_settings = Some(settings);
        }
    }

    /// The reachable members whose notifications show that they cannot hold a secret.
    pub fn members_without_secret(&self) -> impl Iterator<Item = ServerId> {
        let reports = self.identity.iter().flat_map(|state| &state.reports);
        let unable = reports.filter(|(_, report)| {
            report.as_ref().is_none_or(|report| !report.knows_secret && !report.is_loading)
        });
        unable.map(|(server, _)| *server).filter(|server| self.config().contains(*server))
    }

    /// True if this server and one that knows ids do not have the same.
    #[must_use]
    pub fn has_other_id_than(&self, server: ServerId) -> bool {
        let pair = self.identity.as_ref().zip(self.last_report(server).flatten());
        pair.is_some_and(|(state, report)| state.id() != report.id())
    }

    /// True while this server stays out, because the servers that have a leader are of another
    /// ensemble.
    #[must_use]
    pub fn is_excluded(&self) -> bool {
        let mut conflicts = self.identity.iter().flat_map(|state| state.conflicts.values());
        self.role.epoch().is_none() && conflicts.any(|(conflict, _)| conflict.is_excluded)
    }

    /// Records the report that precedes a notification, and applies what it forbids an empty voter.
    pub(super) fn handle_identified(
        &mut self,
        now_ms: i64,
        from: ServerId,
        report: Option<Arc<IdentityReport>>,
    ) {
        self.record_identity(from, report);

        // A voter that is loading reports no data, which lowers the history that a candidate needs.
        // So the election must be on hold first, or the empty voters could elect one of them.
        if self.find_loader().is_some() {
            self.update_empty_voter(now_ms);
        } else {
            self.update_least_history(now_ms);
        }
        self.drain_election(now_ms);
    }

    fn record_identity(&mut self, from: ServerId, report: Option<Arc<IdentityReport>>) {
        let Some(state) = &mut self.identity else { return };
        if let Some(report) = &report {
            // The id may have been committed while this server was away. The next sync stores that.
            state.merge(report);
        }
        state.reports.insert(from, report);
    }

    pub(super) fn forget_report(&mut self, server: ServerId) {
        if let Some(state) = &mut self.identity {
            state.reports.remove(&server);
            state.notifications.remove(&server);
            state.conflicts.remove(&server);
        }
    }

    /// True if this server may not follow `server`, as far as its notifications show.
    pub(super) fn is_foreign_leader(&mut self, now_ms: i64, server: ServerId) -> bool {
        let Some(report) = self.last_report(server) else { return false };
        self.with_role(now_ms, |_, history, ctx| !ctx.may_follow(report.as_deref(), history.last()))
    }

    /// False if a server may have got the id, or znodes, since its last notification. It sends none
    /// while it has a leader, and evidence shows that it has sent one in this election. Only voters
    /// are asked again, so any other server's report can be of any age.
    fn has_current_report(&self, server: ServerId) -> bool {
        let is_asked = self.config.is_voter(server) && self.role.epoch().is_none();
        self.last_report(server).flatten().is_none_or(|report| {
            report.identity.is_some_and(|identity| identity.is_committed)
                || report.evidence.is_some() && is_asked
        })
    }

    /// True if this server may adopt the configurations that `server` reports.
    ///
    /// A new voter that has not synchronized yet has no id and no znodes. It may still be the only
    /// running server that knows that the pending change is committed.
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

    /// The report in a server's last notification: `None` if the server is not heard from, and
    /// `Some(None)` if it knows no ids.
    pub(super) fn last_report(&self, server: ServerId) -> Option<Option<Arc<IdentityReport>>> {
        self.identity.as_ref()?.reports.get(&server).cloned()
    }

    /// True if a notification supports a leader that this server may not follow.
    ///
    /// A vote for a foreign candidate does no harm if this server's own is better. Its sender may
    /// be an empty server that will adopt the better vote.
    fn is_foreign_vote(&mut self, now_ms: i64, from: ServerId, notification: Notification) -> bool {
        let vote = notification.vote;
        let own = Vote { epoch: self.epochs.current(), zxid: self.history.last(), leader: self.me };

        let would_adopt = notification.state != State::Looking || vote > own;
        if !would_adopt {
            return false;
        }

        // Such a leader would expire the sessions. One that a quorum follows already has done so.
        let ends_sessions = notification.state == State::Looking
            && self.identity.as_ref().is_some_and(|state| state.secret_use == SecretUse::Required)
            && self.members_without_secret().any(|member| member == vote.leader);
        let knows_candidate = vote.leader == from || self.has_current_report(vote.leader);
        ends_sessions || knows_candidate && self.is_foreign_leader(now_ms, vote.leader)
    }

    /// Handles a notification that must not reach the election. Returns false for any other.
    pub(super) fn screen_notification(
        &mut self,
        now_ms: i64,
        from: ServerId,
        notification: Notification,
    ) -> bool {
        let report = self.last_report(from).flatten();
        let report = report.as_deref();

        let is_foreign_vote = self.is_foreign_vote(now_ms, from, notification);
        let is_foreign_sender = self.is_foreign_leader(now_ms, from);
        let may_follow_us = self.with_role(now_ms, |_, _, ctx| ctx.may_lead(report, Zxid::ZERO));
        if !is_foreign_vote && (may_follow_us || !is_foreign_sender) {
            if !is_foreign_sender && let Some(state) = &mut self.identity {
                state.conflicts.remove(&from);
            }
            return false;
        }

        let is_looking = notification.state == State::Looking;
        if is_foreign_sender {
            // A wiped server can be elected by a vote for its former history. It never serves.
            let has_lost_history =
                notification.vote.zxid > Zxid::ZERO && report.is_some_and(|it| !it.has_data);
            let is_doomed = notification.state == State::Leading && has_lost_history;
            let has_leader = !is_looking && !is_doomed && self.role.epoch().is_none();
            self.with_role(now_ms, |_, _, ctx| ctx.report_foreign(from, report, has_leader));
        }
        if is_looking {
            self.record_looking_vote(from, notification.vote);
            // The reply shows the sender why it stays out.
            self.election.announce_result(from);
        }

        // A list that is recorded anew starts a round, so it must outlast a foreign vote.
        if is_foreign_sender {
            self.config.forget_list(from);
        }

        // The sender's vote will not count, so the election must not wait for it.
        self.election.handle_unreachable(from, ElectionContext { now_ms, config: &self.config });
        true
    }

    /// Lets a leader commit the id, and tells a learner's leader that it is stored.
    pub(super) fn handle_identity_saved(&mut self, now_ms: i64, id: Option<EnsembleId>) {
        let Some(state) = &mut self.identity else { return };
        state.handle_saved(id);

        // The leader commits the id on these reports, so none may name an id that is not durable.
        if let Some(link) = self.role.link().filter(|link| link.knows_ids && state.is_durable()) {
            let report = Packet::Identity(Arc::new(state.report(self.history.last())));
            self.effects.push_back(Effect::Send(link.leader, report));
        }

        self.with_role(now_ms, |role, _, ctx| {
            if let Role::Leading(leader) = role {
                leader.update_identity(ctx);
            }
        });
    }
}
