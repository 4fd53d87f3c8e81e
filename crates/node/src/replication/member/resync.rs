//! The messages of the digest repair, whose rules are in `replication/digests.rs` and
//! `replication/divergence.rs`.

use alloc::vec::Vec;

use base::{Now, ServerId, Zxid};
use tree::Tree;
use zab::{Input, LearnerInfo, Packet, TreeCheck};

use super::QuorumMember;
use crate::replication::digests::Electorate;
use crate::replication::divergence::{check_tree, is_tree_logged, reported_digest};
use crate::replication::{DigestReport, Effect, PeerMessage, Role, lists_secure_port};

impl QuorumMember {
    /// Begins discovery on a new link to a leader. A tree that ends at the start of an epoch can
    /// cost a snapshot, so it is not reported if it is known to be of that leader's ensemble.
    pub(super) fn handle_connected(
        &mut self,
        role: &mut Role,
        tree: &Tree,
        now: Now,
        leader: ServerId,
    ) {
        if self.has_tree() {
            let is_in_doubt = !self.digests.has_matched() || self.peer.has_other_id_than(leader);
            self.reported_tree =
                reported_digest(tree).filter(|it| is_in_doubt || it.zxid.counter() > 0);
            self.is_tree_logged = is_tree_logged(tree, self.peer.history());
        }
        self.update_blank(tree);

        self.diff_check = None;
        self.secret.is_from_leader = false;
        self.synced_entries = 0;
        self.synced_bytes = 0;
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

        // A mismatch does not tell which tree is wrong. ZAB learns of it, and sends a snapshot,
        // only if the learner's tree is freshly restored or a quorum has this server's.
        let differs = check == Some(TreeCheck::Differs);
        let is_restored = info.tree.is_some_and(|tree| tree.zxid.counter() == 0);
        let is_replaced = differs && (is_restored || self.is_confirmed_without(role, from));
        info.check = check.filter(|_| is_replaced || !differs).unwrap_or_default();

        // A Java member gets a snapshot in place of transactions that it may be unable to read.
        let is_java = info.identity.is_none();
        if self.on_3_4.contains(&from) || is_java && self.retains_removed_secure_port() {
            info.check = TreeCheck::Suspect;
        }

        self.update_blank(tree);
        self.handle_zab_input(role, now, Input::Received(from, Packet::LearnerInfo(info)));
        if is_replaced {
            self.push_effect(Effect::Send(from, PeerMessage::Resync));
        }
    }

    /// True if the history in memory has a server line with a secure port, and the current
    /// configuration has none.
    fn retains_removed_secure_port(&self) -> bool {
        let config = self.peer.config();
        let mut before = self.peer.history().between(Zxid::ZERO, config.version);
        !config.has_secure_port() && before.any(|(_, entry)| lists_secure_port(entry))
    }

    fn electorate(&self) -> Electorate<'_> {
        let learners = self.peer.learners().map(|it| (it.server, it.has_matching_tree)).collect();
        Electorate { quorum: &self.peer.config().quorum, leader: self.peer.id(), learners }
    }

    /// True if this server leads, and a quorum without this learner has its tree.
    fn is_confirmed_without(&self, role: &mut Role, learner: ServerId) -> bool {
        let mut voters = self.electorate();
        voters.learners.remove(&learner);

        role.leader_mut().is_some_and(|leader| leader.arbiter.is_confirmed(Zxid::ZERO, &voters))
    }

    /// True if the tree from the files may be the result of a restore, and has never matched.
    pub(super) fn may_be_restored(&self) -> bool {
        self.reported_tree.is_some_and(|tree| tree.zxid.counter() == 0)
            || self.digests.has_departed()
    }

    /// After a mismatch, a learner stops serving a freshly restored tree.
    pub(crate) fn leave_if_diverged(&mut self, role: &mut Role, now: Now) {
        if self.peer.followed_leader().is_some()
            && self.may_be_restored()
            && self.digests.begin_departure()
        {
            self.handle_zab_input(role, now, Input::Resync);
        }
    }

    /// At a ping, a learner reports a new result. With a mismatch, it asks to resync.
    pub(super) fn report_digest(&mut self, role: &Role, now: Now) {
        // Before the learner serves, its result is about another leader's tree.
        if let Role::Learning(_) = role
            && let Some(report) = self.digests.take_report(now.mono_ms)
        {
            self.send_to_leader(PeerMessage::DigestReport(report));
        }
    }

    pub(super) fn handle_digest_query(&mut self, role: &Role) {
        // Before the learner serves, its status may be about an earlier epoch.
        if let Role::Learning(_) = role {
            self.send_to_leader(PeerMessage::DigestReport(self.digests.report()));
        }
    }

    /// The leader allows a requested resync, hands over, or collects reports for the next request.
    pub(super) fn handle_digest_report(
        &mut self,
        role: &mut Role,
        now: Now,
        from: ServerId,
        report: DigestReport,
    ) {
        let Some(leader_state) = role.leader_mut() else { return };
        leader_state.arbiter.record(from, report);
        if !report.requests_resync {
            return;
        }

        let voters = self.electorate();
        if leader_state.arbiter.grant(from, &voters) {
            self.push_effect(Effect::Send(from, PeerMessage::Resync));
        } else if leader_state.arbiter.is_outvoted_by(from, &voters) {
            self.handle_zab_input(role, now, Input::TransferLeadership(from));
        } else {
            self.query_other_digests(from);
        }
    }

    /// Asks for fresh reports, which may decide the next request of the learner `from`.
    fn query_other_digests(&mut self, from: ServerId) {
        let others = self.peer.learners().filter(|it| it.is_synced && it.server != from);
        for learner in others.map(|it| it.server).collect::<Vec<_>>() {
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
