//! The vote of an empty voter, which may have lost writes that it has acknowledged (C-229).
//!
//! A leader applies the rule of witnesses to its ACKEPOCHs (`leader/witnesses.rs`). A Java leader
//! does not, and neither does a deposed one, so the empty voter applies it to the notifications.
//!
//! # Invariants
//! - An empty voter supports no candidate while a reachable voter is loading, and founds no
//!   ensemble while one has data.
//! - Unless it is exempt, it helps a history that has joined an epoch to a quorum only if the rule
//!   of witnesses holds for the voters in the election, and none of them has a newer history.

use base::{Epoch, ServerId, Zxid};

use super::Peer;
use crate::election::{EMPTY, ElectionContext, Hold};
use crate::vote::{Notification, State};

impl<P: Clone> Peer<P> {
    /// Keeps an empty server from founding an ensemble without this voter. The claim outlasts the
    /// voter's restart, during which the servers that it has refused may be a quorum.
    pub(super) fn handle_data_claimed(&mut self, now_ms: i64, server: ServerId) {
        if self.config.is_voter(server) && self.claimed_data.insert(server) {
            self.update_least_history(now_ms);
        }
    }

    /// A reachable voter that has or has had data, or an absent one that is claimed to have some.
    pub(super) fn find_voter_with_data(&self) -> Option<ServerId> {
        self.config.voters().find(|voter| match self.last_report(*voter) {
            Some(report) => report.is_some_and(|report| {
                report.has_data || report.evidence.is_some_and(|it| it.durable > Zxid::ZERO)
            }),
            None => self.claimed_data.contains(voter),
        })
    }

    /// A reachable voter that is loading its files.
    pub(super) fn find_loader(&self) -> Option<ServerId> {
        let is_loading = |voter| self.last_report(voter).flatten().is_some_and(|it| it.is_loading);
        self.config.voters().find(|voter| is_loading(*voter))
    }

    /// True if this empty voter must not count that `from` follows a leader. A server says so as
    /// soon as it has decided, and the leader may yet refuse it for a newer history or epoch.
    pub(super) fn doubts_follower(&self, from: ServerId, notification: Notification) -> bool {
        let Notification { state, vote, .. } = notification;
        if state != State::Following || !self.is_empty_voter() || !self.needs_witnesses() {
            return false;
        }
        let Some(position) = self.position_of(from) else { return false };

        if self.position_of(vote.leader).is_some() {
            return position > (vote.epoch, vote.zxid);
        }

        // The leader has an epoch. A server reports evidence only until it has joined one.
        position.0 > vote.epoch || self.evidence_of(from).is_some()
    }

    /// Records a voter's notification before the election counts it. What it forbids an empty
    /// voter must apply by then, and what it allows only afterward.
    pub(super) fn record_notification(
        &mut self,
        now_ms: i64,
        from: ServerId,
        notification: Notification,
    ) {
        let Some(state) = self.identity.as_mut().filter(|_| self.config.is_voter(from)) else {
            return;
        };

        // A voter that has merely decided still takes part. An established epoch changes its vote.
        let is_same_vote =
            |it: &Notification| (it.vote, it.round) == (notification.vote, notification.round);
        if !state.notifications.get(&from).is_some_and(is_same_vote) {
            state.notifications.insert(from, notification);
        }

        if self.choose_hold().is_some() {
            self.update_empty_voter(now_ms);
        } else {
            self.update_least_history(now_ms);
        }
    }

    fn last_notification(&self, voter: ServerId) -> Option<Notification> {
        self.identity.as_ref()?.notifications.get(&voter).copied()
    }

    /// The epoch and zxid of a voter that takes part in the election. For a Java server, they are
    /// those of its candidate, whose history is no older than its own.
    fn position_of(&self, voter: ServerId) -> Option<(Epoch, Zxid)> {
        if let Some(evidence) = self.evidence_of(voter) {
            return evidence.is_intact.then_some((evidence.epoch, evidence.last));
        }

        let notification = self.last_notification(voter)?;
        let Notification { state, vote, .. } = notification;
        (state == State::Looking && !notification.is_abstention())
            .then_some((vote.epoch, vote.zxid))
    }

    /// The newest history in the election that may lead.
    fn find_best_position(&self) -> Option<(Epoch, Zxid)> {
        let candidacy =
            |voter| self.position_of(voter).filter(|(_, last)| self.config.may_lead(voter, *last));
        self.config.voters().filter_map(candidacy).max()
    }

    fn is_exempt(&self, voter: ServerId) -> bool {
        if voter == self.me {
            return self.identity.as_ref().is_some_and(|state| state.is_exempt);
        }
        self.last_report(voter).flatten().is_some_and(|report| report.is_exempt)
    }

    pub(super) fn end_exemption(&mut self) {
        if let Some(state) = &mut self.identity {
            state.is_exempt = false;
        }
    }

    /// True if a voter is known to have joined an epoch, and neither an empty voter nor the best
    /// candidate is exempt.
    fn needs_witnesses(&self) -> bool {
        let has_joined = |voter| {
            self.position_of(voter).is_some_and(|(epoch, _)| epoch > Epoch::ZERO)
                || self.last_notification(voter).is_some_and(|it| it.vote.epoch > Epoch::ZERO)
        };

        let best = self.find_best_position();
        let lifts_rule = |voter| {
            self.is_exempt(voter)
                && self.position_of(voter).is_some_and(|it| it == EMPTY || Some(it) == best)
        };
        self.config.voters().any(has_joined) && !self.config.voters().any(lifts_rule)
    }

    /// A voter that takes no part in the election, and that the rule of witnesses needs.
    fn find_missing_witness(&self) -> Option<ServerId> {
        let is_witness = |voter| self.position_of(voter).is_some_and(|it| it.0 > Epoch::ZERO);
        let unwitnessed = self.config.unwitnessed_voters(is_witness);
        let missing = unwitnessed.filter(|voter| self.position_of(*voter).is_none());

        // One that is reachable may be a leader that has yet to notice the loss of its quorum.
        missing.min_by_key(|voter| self.last_report(*voter).is_some())
    }

    /// The missing witness, if the voters in the election would otherwise be a quorum.
    pub(super) fn find_awaited_witness(&self) -> Option<ServerId> {
        let is_quorum = self.config.is_election_quorum(|voter| self.position_of(voter).is_some());
        self.find_missing_witness().filter(|_| is_quorum && self.needs_witnesses())
    }

    /// Keeps an empty server from electing a history that is known not to be the newest.
    pub(super) fn update_least_history(&mut self, now_ms: i64) {
        let least = self.find_least_history().unwrap_or(EMPTY);
        self.election.set_least_history(least, ElectionContext { now_ms, config: &self.config });
    }

    fn find_least_history(&self) -> Option<(Epoch, Zxid)> {
        if self.history.last() != Zxid::ZERO {
            return None;
        }

        let any_data = self.find_voter_with_data().map(|_| (Epoch::ZERO, Zxid(1)));
        let best = self.find_best_position().filter(|_| self.is_empty() && self.needs_witnesses());
        let all = self.config.voters().filter_map(|voter| self.evidence_of(voter));
        let copies = all.filter(|it| it.is_live_copy()).map(|it| (it.epoch, it.last));
        copies.chain(any_data).chain(best).max()
    }

    fn is_empty(&self) -> bool {
        (self.epochs.current(), self.history.last()) == EMPTY
    }

    fn is_empty_voter(&self) -> bool {
        self.identity.is_some() && self.config.is_voter(self.me) && self.is_empty()
    }

    fn choose_hold(&self) -> Option<Hold> {
        if !self.is_empty_voter() {
            return None;
        }

        if self.find_loader().is_some() {
            Some(Hold::ForData)
        } else if self.needs_witnesses() {
            self.find_missing_witness().map(|_| Hold::ForData)
        } else {
            let is_absent = |voter| voter != self.me && self.last_report(voter).is_none();
            self.config.voters().any(is_absent).then_some(Hold::ForAbsent)
        }
    }

    /// Has an empty voter wait for the voters that may have better data than the present ones.
    pub(super) fn update_empty_voter(&mut self, now_ms: i64) {
        // Each change may decide the election, so one that restricts it comes first.
        let hold = self.choose_hold();
        if hold.is_none() {
            self.update_least_history(now_ms);
        }
        self.election.set_hold(hold, ElectionContext { now_ms, config: &self.config });
        self.update_least_history(now_ms);
    }
}
