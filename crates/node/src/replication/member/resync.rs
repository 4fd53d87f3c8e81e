//! The messages of the digest repair, whose rules are in `replication/digests.rs` and
//! `replication/divergence.rs`.

use alloc::vec::Vec;

use base::{Now, ServerId, Zxid};
use tree::Tree;
use zab::{Input, LearnerInfo, Packet, TreeCheck};

use super::QuorumMember;
use crate::replication::digests::Electorate;
use crate::replication::divergence::{check_tree, is_blank, reported_digest};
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
            self.is_blank = is_blank(tree);
        }
        self.was_unattributed |= self.peer.identity_report().is_some_and(|it| it.is_unattributed());
        self.synced = (0, 0);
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
        match check == Some(TreeCheck::Matches) && self.peer.config().is_voter(from) {
            true => self.matching_voters.insert(from),
            false => self.matching_voters.remove(&from),
        };
        // Such a learner is refused instead.
        let is_foreign =
            self.is_sealed() && info.identity.as_ref().is_some_and(|it| it.is_unattributed());
        let differs = check == Some(TreeCheck::Differs) && !is_foreign;
        let is_restored = info.tree.is_some_and(|tree| tree.zxid.counter() == 0);
        let is_replaced = differs && (is_restored || self.is_confirmed_without(role, from));
        info.check = check.filter(|_| is_replaced || !differs).unwrap_or_default();
        let is_blank = is_foreign && info.identity.as_ref().is_some_and(|it| it.is_blank);
        if is_blank && info.check != TreeCheck::Matches && self.peer.serving_epoch().is_some() {
            info.check = TreeCheck::Blank;
        }
        // A member on 3.4 gets a snapshot, because it may be unable to read the log.
        let is_unrelated = self.may_be_unrelated(&info);
        if is_unrelated || self.on_3_4.contains(&from) {
            info.check = TreeCheck::Suspect;
        }
        let input = Input::Received(from, Packet::LearnerInfo(info));
        self.handle_zab_input(role, now, input);
        if is_replaced || is_unrelated {
            self.push_effect(Effect::Send(from, PeerMessage::Resync));
        }
    }

    /// True if a learner's data has an id that this leader's lacked at its election, and is not
    /// known to be part of its history.
    fn may_be_unrelated(&mut self, info: &LearnerInfo) -> bool {
        let has_id = info.identity.as_ref().is_some_and(|it| it.has_data && !it.is_unattributed());
        let lacks_id = self.peer.identity_report().is_some_and(|own| own.id().is_none());
        self.inherits_id |= has_id && lacks_id;
        let is_new =
            lacks_id || self.peer.serving_epoch().is_none_or(|epoch| info.accepted < epoch);
        self.inherits_id && has_id && is_new && info.check != TreeCheck::Matches
    }

    fn electorate(&self) -> Electorate<'_> {
        let learners = self.peer.learners().map(|it| it.server).collect();
        Electorate { quorum: &self.peer.config().quorum, leader: self.peer.id(), learners }
    }

    /// True if this server leads, and a quorum without this learner has its tree.
    fn is_confirmed_without(&self, role: &mut Role, learner: ServerId) -> bool {
        let mut voters = self.electorate();
        voters.learners.remove(&learner);
        let Some(leader) = role.leader_mut() else { return false };
        self.matching_voters.iter().for_each(|voter| leader.arbiter.record_match_at_join(*voter));
        leader.arbiter.is_confirmed(Zxid::ZERO, &voters)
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
            return self.push_effect(Effect::Send(from, PeerMessage::Resync));
        }
        if leader_state.arbiter.is_outvoted_by(from, &voters) {
            return self.handle_zab_input(role, now, Input::TransferLeadership(from));
        }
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
