//! Commit at the follower. If the leader and one follower are a quorum, that follower can tell a
//! commit from two facts: its own fsync, and the leader's. So the leader sends a *notice* of its
//! fsync, and the follower applies the proposal one round trip before COMMIT would arrive
//! (C-259).
//!
//! The follower is then ahead of the leader's commit point, and may have answered a client before
//! its ACK has arrived, or although that is lost.
//!
//! # Invariants
//! - A notice covers only what the leader has made durable, and goes only to a follower whose ACK
//!   would then satisfy the commit rule.
//! - The leader never takes from a follower what a notice to it has covered.

use base::{ServerId, Zxid, mutant};

use super::Leader;
use crate::context::Context;
use crate::history::History;
use crate::packet::Packet;

impl Leader {
    /// Sends notices of the proposals that are durable here, and not yet committed.
    pub(super) fn send_notices<P: Clone>(
        &mut self,
        history: &History<P>,
        ctx: &mut Context<'_, P>,
    ) {
        let durable = history.persisted();
        mutant!(NoticeBeforeFsync, let durable = history.last());

        // A change takes effect only by the leader's word, and an oracle's quorums need not overlap.
        let has_fixed_quorums = ctx.config.pending().is_none() && !ctx.config.is_oracle_active();
        if !self.is_leading() || durable <= history.committed() || !has_fixed_quorums {
            return;
        }

        for (follower, _) in self.learners.iter().filter(|(_, it)| it.takes_notices()) {
            let me = ctx.me;
            let is_quorum = self.meets_commit_rule(durable, |it| it == me || it == follower, ctx);
            mutant!(NoticeWithoutQuorum, let is_quorum = true);

            if is_quorum && self.notices.insert(follower, durable) != Some(durable) {
                ctx.send(follower, Packet::Logged(durable));
            }
        }
    }

    /// The end of the history that is sent as committed to a learner whose log ends at `last`.
    ///
    /// That includes what the learner may have committed on a notice. A TRUNC of it would leave an
    /// acknowledged write on the leader alone. The learner's log may not be durable yet, so it
    /// counts only with the ACK of NEWLEADER, which a Java server sends too.
    pub(super) fn commit_point_for(&self, learner: ServerId, last: Zxid, committed: Zxid) -> Zxid {
        mutant!(NoticedTailTruncated, return committed);

        let noticed = self.notices.get(&learner).map_or(Zxid::ZERO, |notice| last.min(*notice));
        committed.max(noticed)
    }
}
