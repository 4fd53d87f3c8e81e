//! The messages of the digest repair, whose rules are in `replication/digests.rs`.

use alloc::vec::Vec;

use base::{Now, ServerId};
use zab::Input;

use super::ServerCore;
use crate::replication::{DigestReport, Effect, PeerMessage, Role};

impl ServerCore {
    /// A learner with a mismatch asks to resync, at each ping until the leader allows it.
    pub(super) fn request_resync(&mut self, now: Now) {
        if let Some(member) = self.replication.member_mut()
            && let Some(request) = member.digests.take_request(now.mono_ms)
        {
            self.send_to_leader(PeerMessage::DigestReport(request));
        }
    }

    pub(super) fn handle_digest_query(&mut self) {
        // Before the learner serves, its status may be about an earlier epoch.
        if let (Some(member), Role::Learning(_)) = (self.replication.member(), &self.role) {
            self.send_to_leader(PeerMessage::DigestReport(member.digests.report()));
        }
    }

    /// The leader allows a requested resync, or collects the reports for the next request.
    pub(super) fn handle_digest_report(&mut self, from: ServerId, report: DigestReport) {
        let Some(member) = self.replication.member_mut() else { return };
        let Some(leader_state) = self.role.leader_mut() else { return };
        leader_state.arbiter.record(from, report.status);
        if !report.requests_resync {
            return;
        }
        let learners: Vec<(ServerId, bool)> =
            member.peer.learners().map(|it| (it.server, it.is_synced)).collect();
        let (quorum, ids) = (&member.peer.config().quorum, learners.iter().map(|(id, _)| *id));
        if leader_state.arbiter.grant(from, member.peer.id(), quorum, ids) {
            return member.push_effect(Effect::Send(from, PeerMessage::Resync));
        }
        for (learner, _) in learners.into_iter().filter(|(id, is_synced)| *is_synced && *id != from)
        {
            member.push_effect(Effect::Send(learner, PeerMessage::DigestQuery));
        }
    }

    pub(super) fn handle_resync(&mut self, now: Now, from: ServerId) {
        if let Some(member) = self.replication.member_mut()
            && member.peer.followed_leader() == Some(from)
            && member.digests.begin_resync()
        {
            member.handle_zab_input(&mut self.role, now, Input::Resync);
        }
    }
}
