//! Changes of the membership: those that this server proposes as the leader, those that its leader
//! proposes, and those that it learns from election notifications.
//!
//! # Invariants
//! - A pending configuration is durable before its transaction is logged, so a server that has
//!   acknowledged a change always knows of it.
//! - A server adopts a configuration from a notification only while it serves no leader.

use alloc::sync::Arc;

use base::{ServerId, Zxid};

use super::Peer;
use super::role::Role;
use crate::config::{ConfigChange, Membership, QuorumConfig, ReconfigError, ReconfigRules};
use crate::contract::{Effect, ElectionCause};
use crate::learner::check_accepted_epoch;
use crate::vote::{Notification, State, Vote};

impl<P: Clone> Peer<P> {
    /// Checks a request, and returns the configuration that it asks for, with the next zxid as its
    /// version.
    ///
    /// # Errors
    /// Returns the first check that fails. A server that does not lead has no quorum.
    pub fn check_reconfig(
        &self,
        change: &ConfigChange<'_>,
        rules: ReconfigRules,
    ) -> Result<QuorumConfig, ReconfigError> {
        let leader = self.role.leader().ok_or(ReconfigError::NoQuorum)?;
        if self.config.pending().is_some() {
            return Err(ReconfigError::InProgress);
        }

        let next = self.config().changed(change, rules, leader.end(&self.history).next())?;

        // A change cannot be withdrawn, so it would block all writes until its quorum appears.
        let is_synced = |server| server == self.me || leader.has_synced_follower(server);
        if self.config.is_met(&next, is_synced) { Ok(next) } else { Err(ReconfigError::NoQuorum) }
    }

    /// Proposes the transaction that carries the result of [`Peer::check_reconfig`]. Returns `None`
    /// if this server does not lead or is handing over.
    pub fn propose_reconfig(&mut self, now_ms: i64, txn: P, next: QuorumConfig) -> Option<Zxid> {
        let proposed = self.with_role(now_ms, |role, history, ctx| {
            role.leader_mut()?.propose(txn, Some(Arc::new(next)), history, ctx)
        });

        self.end_hand_over(now_ms);
        proposed
    }

    /// Records the configuration in the leader's next PROPOSAL or INFORM as pending.
    pub(super) fn handle_reconfig_proposed(
        &mut self,
        now_ms: i64,
        from: ServerId,
        next: Arc<QuorumConfig>,
    ) {
        let Some(link) = self.role.link().copied().filter(|link| link.leader == from) else {
            return;
        };
        if !self.config.is_newer(&next) {
            return;
        }

        self.try_with_role(now_ms, |role, _, ctx| {
            // A leader proposes one change at a time, so its previous one is committed.
            if matches!(role, Role::Learning(learner) if learner.has_new_leader()) {
                ctx.activate_upto(Zxid(next.version.0 - 1));
            }

            ctx.save_pending(Some(next));
            check_accepted_epoch(&link, ctx).map_err(ElectionCause::LeaderLost)
        });
    }

    /// Handles the configurations that a server has sent with its notification.
    pub(super) fn handle_report(
        &mut self,
        now_ms: i64,
        from: ServerId,
        notification: Notification,
        report: Membership,
    ) {
        if self.role.is_open_to_configs()
            && self.may_adopt_from(now_ms, from, &report)
            && self.adopt_membership(notification, &report)
        {
            self.effects.push_back(Effect::SaveMembership(self.config.membership().clone()));

            // The votes so far were counted by the previous configuration.
            if matches!(self.role, Role::Looking) {
                self.cast_vote(now_ms);
            } else {
                self.start_election(now_ms, Some(ElectionCause::NewConfig));
            }
        }

        self.record_list(now_ms, from, notification, report.committed);
        self.recheck_quorums(now_ms);
    }

    /// Records the list that a server goes by. A new leader may need a quorum of it too.
    fn record_list(
        &mut self,
        now_ms: i64,
        from: ServerId,
        notification: Notification,
        list: Arc<QuorumConfig>,
    ) {
        let Notification { state, vote, .. } = notification;
        let is_newer = (vote.epoch, vote.zxid) > (self.epochs.current(), self.history.last());
        let yields = vote.leader == self.me || state == State::Looking && !is_newer;

        let is_new = self.config.record_list(from, list.clone(), yields, now_ms);
        if !is_new || self.role.epoch().is_some() {
            return;
        }

        self.effects.push_back(Effect::AwaitingQuorum { config: list, reported_by: Some(from) });
        if matches!(self.role, Role::Looking) {
            // The candidate so far may be unknown to the servers with that list.
            self.cast_vote(now_ms);
        }
    }

    /// Adopts a newer committed configuration, and a pending one that this server needs. Returns
    /// true if anything has changed.
    fn adopt_membership(&mut self, notification: Notification, report: &Membership) -> bool {
        let mut is_changed = self.config.activate(report.committed.clone());

        let may_adopt_pending = notification.state == State::Looking
            && report.committed.version == self.config().version
            && self.config.pending().is_none();
        if may_adopt_pending
            && let Some(pending) = &report.pending
            && self.needs_pending(pending, notification.vote)
        {
            is_changed |= self.config.set_pending(Some(pending.clone()));
        }
        is_changed
    }

    /// True if this server needs the pending configuration that came with another server's vote.
    fn needs_pending(&self, pending: &QuorumConfig, vote: Vote) -> bool {
        // This server has logged the change, but has restarted with files that lack it.
        let last = self.history.last();
        if pending.version.epoch() == last.epoch() && pending.version <= last {
            return true;
        }

        // Without the change, this server would ignore a candidate with history that it lacks. An
        // equal history suffices if it reaches the change.
        let order = (vote.epoch, vote.zxid).cmp(&(self.epochs.current(), last));
        let has_history = order.is_gt() || order.is_eq() && pending.version <= vote.zxid;
        has_history
            && pending.quorum.may_lead(vote.leader)
            && !self.config().quorum.may_lead(vote.leader)
    }

    /// Lets a leader go on if it has waited for the quorum of a foreign list that no longer counts.
    pub(super) fn recheck_quorums(&mut self, now_ms: i64) {
        self.with_role(now_ms, |role, history, ctx| {
            if let Role::Leading(leader) = role {
                leader.recheck_quorums(history, ctx);
            }
        });
    }

    /// Forgets the lists of voters that have gone silent without closing their connections. A voter
    /// that is alive answers each vote, or resends its own.
    pub(super) fn expire_foreign_lists(&mut self, now_ms: i64) {
        self.config.expire_lists(now_ms - 2 * self.timing.election.resend_ms_max);
    }

    /// Reports the quorums that a new leader needs beside that of the committed configuration.
    pub(super) fn report_awaited_quorums(&mut self) {
        let pending = self.config.pending().map(|pending| (None, pending));
        let foreign = self.config.foreign_lists().map(|(server, list)| (Some(server), list));

        let own = &self.config.committed().quorum;
        for (reported_by, config) in pending.into_iter().chain(foreign) {
            if config.quorum != *own {
                let config = config.clone();
                self.effects.push_back(Effect::AwaitingQuorum { config, reported_by });
            }
        }
    }
}
