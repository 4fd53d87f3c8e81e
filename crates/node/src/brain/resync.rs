//! The messages of the digest repair, whose rules are in [`crate::digests`].

use alloc::vec::Vec;

use base::{Now, ServerId};
use zab::Input;

use super::Brain;
use crate::digests::DigestReport;
use crate::member::{Order, Role};
use crate::said::Said;

impl Brain {
    /// A learner with a mismatch asks to resync, at each ping until the leader allows it.
    pub(super) fn request_resync(&mut self, now: Now) {
        if let Some(member) = &mut self.member
            && let Some(request) = member.digests.take_request(now.mono_ms)
        {
            self.tell_leader(Said::DigestReport(request));
        }
    }

    pub(super) fn handle_digest_query(&mut self) {
        // Before the learner serves, its status may be about an earlier epoch.
        if let Some(member) = self.member.as_ref().filter(|it| matches!(it.role, Role::Learns(_))) {
            self.tell_leader(Said::DigestReport(member.digests.report()));
        }
    }

    /// The leader allows a requested resync, or collects the reports for the next request.
    pub(super) fn handle_digest_report(&mut self, from: ServerId, report: DigestReport) {
        let Some(member) = &mut self.member else { return };
        let Role::Leads(wards) = &mut member.role else { return };
        wards.arbiter.record(from, report.status);
        if !report.requests_resync {
            return;
        }
        let learners: Vec<(ServerId, bool)> = member.peer.learners().collect();
        let (quorum, ids) = (&member.peer.ensemble().quorum, learners.iter().map(|(id, _)| *id));
        if wards.arbiter.grant(from, member.me.server, quorum, ids) {
            return member.order(Order::Tell(from, Said::Resync));
        }
        for (learner, _) in learners.into_iter().filter(|(id, is_synced)| *is_synced && *id != from)
        {
            member.order(Order::Tell(learner, Said::DigestQuery));
        }
    }

    pub(super) fn handle_resync(&mut self, now: Now, from: ServerId) {
        if let Some(member) = &mut self.member
            && member.peer.follows() == Some(from)
            && member.digests.begin_resync()
        {
            member.tell_peer(now, Input::Resync);
        }
    }
}
