//! The messages of the digest repair, whose rules are in `replication/digests.rs` and
//! `replication/divergence.rs`.

use alloc::vec::Vec;

use base::{Now, ServerId};
use tree::Tree;
use zab::{Input, LearnerInfo, Packet, TreeCheck};

use super::QuorumMember;
use crate::replication::divergence::{check_tree, reported_digest};
use crate::replication::{DigestReport, Effect, PeerMessage, Role};

impl QuorumMember {
    /// Begins discovery on a new link to a leader. A tree that has never matched is reported.
    pub(super) fn handle_connected(
        &mut self,
        role: &mut Role,
        tree: &Tree,
        now: Now,
        leader: ServerId,
    ) {
        if self.has_tree() {
            self.reported_tree = reported_digest(tree).filter(|_| !self.digests.has_matched());
        }
        self.was_unattributed |= self.peer.identity_report().is_some_and(|it| it.is_unattributed());
        self.handle_zab_input(role, now, Input::Connected(leader));
    }

    /// Handles FOLLOWERINFO or OBSERVERINFO, after a check of the tree that it reports.
    pub(super) fn handle_learner_info(
        &mut self,
        role: &mut Role,
        tree: &Tree,
        now: Now,
        from: ServerId,
        mut info: LearnerInfo,
    ) {
        let check = info
            .tree
            .map(|learner| check_tree(learner, tree, self.peer.history(), self.first_tree));
        info.check = check.unwrap_or_default();
        // Such a learner is refused instead.
        let is_foreign =
            self.is_sealed() && info.identity.as_ref().is_some_and(|it| it.is_unattributed());
        let input = Input::Received(from, Packet::LearnerInfo(info));
        self.handle_zab_input(role, now, input);
        if check == Some(TreeCheck::Differs) && !is_foreign {
            self.push_effect(Effect::Send(from, PeerMessage::Resync));
        }
    }

    /// After a mismatch, a learner stops serving a tree that has never matched.
    pub(crate) fn leave_if_diverged(&mut self, role: &mut Role, now: Now) {
        if self.peer.followed_leader().is_some() && self.digests.begin_departure() {
            self.handle_zab_input(role, now, Input::Resync);
        }
    }

    /// A learner with a mismatch asks to resync, at each ping until the leader allows it.
    pub(super) fn request_resync(&mut self, now: Now) {
        if let Some(request) = self.digests.take_request(now.mono_ms) {
            self.send_to_leader(PeerMessage::DigestReport(request));
        }
    }

    pub(super) fn handle_digest_query(&mut self, role: &Role) {
        // Before the learner serves, its status may be about an earlier epoch.
        if let Role::Learning(_) = role {
            self.send_to_leader(PeerMessage::DigestReport(self.digests.report()));
        }
    }

    /// The leader allows a requested resync, or collects the reports for the next request.
    pub(super) fn handle_digest_report(
        &mut self,
        role: &mut Role,
        from: ServerId,
        report: DigestReport,
    ) {
        let Some(leader_state) = role.leader_mut() else { return };
        leader_state.arbiter.record(from, report.status);
        if !report.requests_resync {
            return;
        }
        let learners: Vec<(ServerId, bool)> =
            self.peer.learners().map(|it| (it.server, it.is_synced)).collect();
        let (quorum, ids) = (&self.peer.config().quorum, learners.iter().map(|(id, _)| *id));
        if leader_state.arbiter.grant(from, self.peer.id(), quorum, ids) {
            return self.push_effect(Effect::Send(from, PeerMessage::Resync));
        }
        for (learner, _) in learners.into_iter().filter(|(id, is_synced)| *is_synced && *id != from)
        {
            self.push_effect(Effect::Send(learner, PeerMessage::DigestQuery));
        }
    }

    pub(super) fn handle_resync(&mut self, role: &mut Role, now: Now, from: ServerId) {
        if self.peer.serving_epoch().is_none() {
            self.digests.handle_diverged();
        } else if self.peer.followed_leader() == Some(from) && self.digests.begin_resync() {
            self.handle_zab_input(role, now, Input::Resync);
        }
    }
}
