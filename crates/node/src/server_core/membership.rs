//! A member's changes of role, and the dispatch of what its learners and its leader send about
//! clients.

use base::{Epoch, ServerId, Zxid, mutant};
use tree::Tree;
use zab::{ElectionCause, Input, LeaderLostReason, Packet};

use super::{ApplyContext, Context, ServerCore};
use crate::failover::LeaseTerms;
use crate::replication::{
    Effect, LeaderState, LearnerState, PeerInput, PeerMessage, RestoreOutcome, Role, ServerMode,
    SessionMessage, TreeStep,
};
use crate::sessions::Holder;

impl ServerCore {
    pub(super) fn handle_peer_input(&mut self, cx: &mut Context<'_>, input: PeerInput) {
        // The reply to a ping lists the active sessions, so they are collected before ZAB answers.
        if matches!(input, PeerInput::Message(_, PeerMessage::Zab(Packet::Ping(_)))) {
            self.collect_touches(cx.now);
        } else if matches!(input, PeerInput::Backpressure) {
            self.report_touches(cx.now);
        }

        let Some(member) = self.replication.member_mut() else { return };
        let message = member.handle_input(&mut self.role, &cx.replica.tree, cx.now, input);
        let Some((from, message)) = message else { return };

        match self.role {
            Role::Leading(..) => self.handle_as_leader(cx, from, message),
            Role::Learning(_) => self.handle_as_learner(cx, from, message),
            Role::Looking { .. } | Role::ReadOnly => {}
        }
    }

    fn handle_as_leader(&mut self, cx: &mut Context<'_>, from: ServerId, message: SessionMessage) {
        match message {
            SessionMessage::Request(request) => self.handle_forwarded(cx, from, &request),
            SessionMessage::Revalidate(touch) => self.revalidate(cx, from, touch),
            SessionMessage::Lease(lease, request) => {
                self.handle_lease_request(cx, Holder { lease, link: Some(from) }, request);
            }
            SessionMessage::Active(touches) => {
                for touch in touches {
                    self.sessions.touch(touch.session, cx.now.mono_ms);
                }
            }
            SessionMessage::Revalidated(..) => {}
        }
    }

    fn handle_as_learner(&mut self, cx: &mut Context<'_>, from: ServerId, message: SessionMessage) {
        match message {
            SessionMessage::Request(request) => self.relay_request(cx.now, from, request),
            SessionMessage::Revalidate(touch) => self.relay_revalidation(cx, from, touch),
            SessionMessage::Lease(lease, request) => {
                self.relay_lease_request(cx, from, lease, request)
            }
            SessionMessage::Active(touches) => self.relay_touches(touches),
            SessionMessage::Revalidated(session, is_valid) => {
                self.handle_verdict(session, is_valid)
            }
        }
    }

    /// Drives ZAB's timeouts, and enters read-only mode after a long time without a leader.
    pub(super) fn tick_member(&mut self, cx: &mut Context<'_>) {
        let now = cx.now;
        let read_only_at_ms =
            self.replication.member().and_then(|it| it.read_only_at_ms(&self.role));
        let enters_read_only = read_only_at_ms.is_some_and(|due_ms| due_ms <= now.mono_ms);
        if enters_read_only {
            self.disconnect_clients(cx);
        }

        let Some(member) = self.replication.member_mut() else { return };
        if enters_read_only {
            self.role.enter(Role::ReadOnly);
            member.push_effect(Effect::StartServing(ServerMode::ReadOnly, Epoch::ZERO));
        }

        if member.poll_timeout().is_some_and(|due_ms| due_ms <= now.mono_ms) {
            member.handle_zab_input(&mut self.role, now, Input::Tick);
        }
    }

    /// Does what must precede a member's next apply steps.
    pub(super) fn prepare_for_steps(&mut self, cx: &mut ApplyContext<'_, '_>) {
        if self.role.is_read_only() {
            mutant!(ReadOnlyClientsStay, return self.role.enter(Role::Looking { since_ms: 0 }));
            // Synchronization may roll back state that clients have seen.
            self.stop_serving(&mut cx.shared());
        }

        if let Some(member) = self.replication.member_mut() {
            member.install_reloaded(&mut cx.replica.tree, cx.now);
        }
    }

    pub(super) fn run_tree_step(&mut self, cx: &mut ApplyContext<'_, '_>, step: TreeStep) {
        if self.is_holding_clients() && replaces_tree(&step, &cx.replica.tree) {
            // The events and the outcomes of writes in between cannot be known.
            self.disconnect_clients(&mut cx.shared());
        }

        if let Some(member) = self.replication.member_mut() {
            member.run_tree_step(&mut cx.replica.tree, cx.now, step);
        }
    }

    /// Ends the role, because an election starts.
    pub(super) fn start_looking(&mut self, cx: &mut Context<'_>, cause: Option<ElectionCause>) {
        let Some(member) = self.replication.member_mut() else { return };
        member.handle_election(&cx.replica.tree, cause);

        // An observer's silent peer may be its observer master, which says nothing of the leader.
        let was_silent = cause == Some(ElectionCause::LeaderLost(LeaderLostReason::Silent));
        if was_silent && !member.peer.is_observer() {
            self.failover.record_silent_leader(cx.now.mono_ms);
        }

        self.suspend_clients(cx, cause);
        self.end_installed_restore(RestoreOutcome::Unknown);
    }

    /// Starts serving clients in a newly established epoch.
    pub(super) fn start_serving(&mut self, cx: &mut ApplyContext<'_, '_>, epoch: Epoch) {
        let Some(member) = self.replication.member_mut() else { return };
        member.handle_established(&mut cx.replica.tree, cx.now, epoch);

        let next_zxid = member.peer.next_zxid();
        let mode = match (next_zxid, member.peer.followed_leader()) {
            (Some(_), _) => ServerMode::Leading,
            (None, Some(_)) if member.peer.is_observer() => ServerMode::Observing,
            (None, Some(_)) => ServerMode::Following,
            // The role has already ended.
            (None, None) => return,
        };
        let Some(preceding) = member.peer.preceding_epoch() else { return };
        member.push_effect(Effect::StartServing(mode, epoch));

        let has_failover = member.peer.failover_timeout_ms().is_some();
        // The previous leader may have granted leases on the terms of any voter.
        let voters = member.peer.learners().filter(|learner| !learner.is_observer);
        let others = voters.filter_map(|voter| voter.other_lease_settings);
        let terms = others.fold(self.failover.terms(), LeaseTerms::covering);
        let terms = member.supports_failover.then_some(terms);

        let serves_clients = next_zxid.is_none() || member.leader_serves;
        let cx = &mut cx.shared();

        // A held connection resumes through a claim, which needs a lease from the new leader.
        let can_resume = has_failover && serves_clients;
        if self.is_holding_clients() && !can_resume {
            self.disconnect_clients(cx);
        }
        if !has_failover {
            self.failover.turn_off();
        }

        self.enter_serving_role(cx, epoch, next_zxid, terms);
        self.renew_keeper_offers(cx);

        // The new lease replaces the suspension, so its epoch is read first.
        let held_since = self.failover.suspension().map(|suspension| suspension.epoch);
        if has_failover {
            self.start_lease(cx, preceding);
        }
        if let Some(held_since) = held_since {
            self.resume_clients(cx, held_since, preceding, epoch);
        }
    }

    /// Becomes the leader if ZAB has a `next_zxid` to propose, and otherwise a learner.
    fn enter_serving_role(
        &mut self,
        cx: &Context<'_>,
        epoch: Epoch,
        next_zxid: Option<Zxid>,
        terms: Option<LeaseTerms>,
    ) {
        if let Some(next) = next_zxid {
            let leader = LeaderState::new(epoch.start_zxid(), terms, cx.now);
            self.start_leading(&cx.replica.tree, cx.now, Zxid(next.0 - 1), leader);
        } else {
            let learner = LearnerState { touched_ms: cx.now.mono_ms, ..LearnerState::default() };
            self.role.enter(Role::Learning(learner));
        }
    }

    /// Ends the role and closes all connections.
    pub(super) fn stop_serving(&mut self, cx: &mut Context<'_>) {
        self.role.enter(Role::Looking { since_ms: cx.now.mono_ms });
        self.disconnect_clients(cx);
    }

    /// Closes all connections of a server without a role. Pending requests get no reply, so their
    /// outcome is unknown to clients.
    pub(super) fn disconnect_clients(&mut self, cx: &mut Context<'_>) {
        if let Some(releases) = self.failover.releases() {
            let now_ms = cx.now.mono_ms;
            for leased in self.connections.iter().filter(|it| it.state.lease_until_ms().is_some()) {
                // There is no leader to send the release to. The next lease repeats it.
                releases.add(leased.session, leased.state.last_seen_ms(), now_ms);
            }
        }
        self.failover.abandon();

        self.sessions.clear();
        for conn in self.connections.drain() {
            cx.sink.close(conn);
            self.is_reclaiming |= cx.replica.watches.remove_conn(conn);
        }
        cx.sink.on_all_closed();
    }
}

/// True if the step begins to replace the tree, instead of applying transactions to it.
fn replaces_tree(step: &TreeStep, tree: &Tree) -> bool {
    mutant!(ClientsOutliveSnapshot, return false);
    matches!(step, TreeStep::ReceiveSnapshot(_))
        || matches!(step, TreeStep::Truncate(to) if tree.last_zxid() > to.zxid)
}
