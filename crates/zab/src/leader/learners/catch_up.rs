//! Sends a learner the history that it lacks.
//!
//! What the in-memory history does not have goes in *transfers*, which the caller streams from the
//! tree or from the log on disk. The first is a snapshot or a DIFF. Each further one has what was
//! committed during the one before, so they shrink as long as the link outruns the writes.
//!
//! # Invariants
//! - Transactions are queued for a learner only from its last transfer on.
//! - A further transfer has only committed transactions.

use alloc::boxed::Box;

use base::{ServerId, Zxid, mutant};

use super::{Feed, LearnerProgress, LearnerSet};
use crate::context::Context;
use crate::contract::Effect;
use crate::history::{History, SyncMode};
use crate::identity::IdentityReport;
use crate::overlap::Comparison;
use crate::packet::{Packet, PingSeq};

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct Transfer {
    /// The last zxid that it includes.
    upto: Zxid,
    started_ms: i64,
    is_sent: bool,
}

impl LearnerProgress {
    /// Stops trusting the learner's zxids after a fork, unless its digest vouches for its whole
    /// log.
    fn record_split(&mut self, after: Zxid) {
        let is_proven = self.has_matching_tree && self.tree.map(|tree| tree.zxid) == self.last;
        if !is_proven && self.last > Some(after.max(Zxid::ZERO)) {
            self.split_after = Some(after);
        }
    }

    /// True if the learner's zxids may name other transactions than this server's.
    fn may_differ(&self) -> bool {
        self.has_other_history || self.split_after.is_some()
    }

    /// The value of [`IdentityReport::shared`]. There is none for a learner that asks for a
    /// snapshot, because it does not say where its log ends.
    fn last_shared<P: Clone>(&self, history: &History<P>) -> Option<Zxid> {
        if self.has_other_history {
            return Some(Zxid::NONE);
        }

        let last = self.last.filter(|last| *last != Zxid::NONE)?;
        let shared = history.last_shared(last);
        let Some(after) = self.split_after else { return shared };

        // After a fork, a zxid that this server lacks still proves a loss. One that it has proves
        // nothing.
        Some(shared.filter(|shared| *shared < last).map_or(Zxid::NONE, |shared| shared.min(after)))
    }

    /// The comparison that can tell more than the zxids have.
    fn comparison<P: Clone>(
        &self,
        history: &History<P>,
        ctx: &Context<'_, P>,
    ) -> Option<Box<Comparison>> {
        let tree = self.tree.filter(|tree| Some(tree.zxid) == self.last && tree.digest != 0)?;
        let is_lacking = history.last_shared(tree.zxid).is_some_and(|shared| shared < tree.zxid);
        if is_lacking || self.has_other_history && self.split_after.is_none() {
            return None;
        }

        // Without a fork, another digest may also mean a corrupt tree, and so proves no loss.
        let shared = Some(self.split_after.unwrap_or(Zxid::NONE));
        let report = IdentityReport { shared, ..ctx.leader_report() };
        Some(Box::new(Comparison { tree, report }))
    }

    /// Sends DIFF or TRUNC, and returns the zxid after which the in-memory history continues.
    /// Returns `None` if a transfer starts instead.
    fn begin_sync<P: Clone>(
        &mut self,
        server: ServerId,
        commit_point: Zxid,
        history: &History<P>,
        ctx: &mut Context<'_, P>,
    ) -> Option<Zxid> {
        let last = self.last?;
        let needs_snapshot = self.may_differ() || self.is_wiped && commit_point > Zxid::ZERO;
        let mode =
            if needs_snapshot { SyncMode::Snap } else { history.sync_mode(last, commit_point) };
        mutant!(
            DiffInsteadOfTrunc,
            let mode = if let SyncMode::Trunc(to) = mode { SyncMode::Diff(to) } else { mode }
        );

        match mode {
            SyncMode::Diff(from) => {
                ctx.send(server, Packet::Diff(commit_point));
                Some(from)
            }
            SyncMode::Trunc(to) => {
                ctx.send(server, Packet::Trunc(to));
                Some(to)
            }
            SyncMode::Snap => {
                self.begin_snapshot(server, last, history, ctx);
                None
            }
        }
    }

    /// Starts the first transfer, for a learner whose log ends at `last`.
    fn begin_snapshot<P: Clone>(
        &mut self,
        server: ServerId,
        last: Zxid,
        history: &History<P>,
        ctx: &mut Context<'_, P>,
    ) {
        // The learner will have a backlog to read, and must not be dropped for late ACKs meanwhile.
        self.catch_up_ping = Some(PingSeq::MAX);

        let at = history.applied();
        let is_prefix = !self.may_differ() && history.may_have_logged(last);
        let since = is_prefix.then_some(last);
        let comparison = self.comparison(history, ctx);
        ctx.effects.push_back(Effect::SendSnapshot { to: server, at, since, comparison });

        // The tree lacks the log's later transactions, so they must follow it (ZOOKEEPER-3104).
        mutant!(SnapOmitsLaterTxns, let at = history.last());
        self.transfer = Some(Transfer { upto: at, started_ms: ctx.now_ms, is_sent: false });
    }

    /// Goes on after a transfer. Returns the zxid after which the in-memory history continues, or
    /// `None` if another transfer must end first.
    fn continue_sync<P: Clone>(
        &mut self,
        server: ServerId,
        history: &History<P>,
        ctx: &mut Context<'_, P>,
    ) -> Option<Zxid> {
        let Transfer { upto: since, started_ms, .. } = self.transfer.take_if(|it| it.is_sent)?;
        if since >= history.base() {
            return Some(since);
        }

        // The caller reads these from the disk and sends them as committed. They must reach the
        // in-memory history, or the learner would get a gap.
        let upto = history.committed().min(history.persisted()).max(history.base());
        ctx.effects.push_back(Effect::SendLog { to: server, since, upto });

        // A short history under heavy load may never reach back far enough. But after a quick
        // transfer the next one is small, so little is queued during it.
        if ctx.now_ms - started_ms < ctx.timing.tick_ms / 2 {
            return Some(upto);
        }

        self.transfer = Some(Transfer { upto, started_ms: ctx.now_ms, is_sent: false });
        None
    }

    /// Sends the in-memory history after `from`, and NEWLEADER.
    fn send_retained<P: Clone>(
        &self,
        server: ServerId,
        from: Zxid,
        (commit_point, new_leader): (Zxid, Packet<P>),
        history: &History<P>,
        ctx: &mut Context<'_, P>,
    ) {
        debug_assert!(self.transfer.is_none(), "transactions are queued before the last transfer");

        let mut new_leader = Some(new_leader);
        let change = ctx.config.pending().map(|pending| pending.version);
        for (zxid, txn) in history.after(from) {
            if *zxid <= commit_point {
                ctx.send(server, Packet::Proposal(*zxid, txn.clone()));
                ctx.send(server, Packet::Commit(*zxid));
            } else if self.feed == Feed::Proposals {
                // NEWLEADER replaces the learner's pending configuration, so it must come first.
                if let Some(new_leader) = new_leader.take_if(|_| change == Some(*zxid)) {
                    ctx.send(server, new_leader);
                }
                ctx.send(server, Packet::Proposal(*zxid, txn.clone()));
            }
        }

        if let Some(new_leader) = new_leader {
            ctx.send(server, new_leader);
        }
    }
}

impl LearnerSet {
    /// Records that a transfer is sent. Returns true if the owner must call
    /// [`LearnerSet::send_history`] again.
    pub(crate) fn end_transfer(&mut self, server: ServerId, now_ms: i64) -> bool {
        self.record_activity(server, now_ms);

        let learner = self.learners.get_mut(&server);
        let Some(transfer) = learner.and_then(|learner| learner.transfer.as_mut()) else {
            return false;
        };
        transfer.is_sent = true;
        true
    }

    /// Starts the next transfer, or sends the missing transactions, as committed up to
    /// `commit_point`, and `new_leader`. Sends nothing if the learner's position is unknown, during
    /// a transfer, or if it has been sent its history already.
    pub(crate) fn send_history<P: Clone>(
        &mut self,
        server: ServerId,
        (commit_point, new_leader): (Zxid, Packet<P>),
        history: &History<P>,
        ctx: &mut Context<'_, P>,
    ) {
        let Some(learner) = self.learners.get_mut(&server) else { return };
        if learner.last.is_none() || learner.sent_upto.is_some() {
            return;
        }

        // Before the learner gives up any history, it must know how much of it this server shares.
        if learner.transfer.is_none() {
            let identities = ctx.identity.as_ref().zip(self.reports.get(&server));
            if let Some(after) = identities.and_then(|(own, report)| own.split_from(report)) {
                learner.record_split(after);
            }

            let shared = learner.last_shared(history);
            self.enroll(server, shared, ctx);
        }

        let Some(learner) = self.learners.get_mut(&server) else { return };
        let from = match learner.transfer {
            None => learner.begin_sync(server, commit_point, history, ctx),
            Some(_) => learner.continue_sync(server, history, ctx),
        };
        let Some(from) = from else { return };

        learner.sent_upto = Some(commit_point);
        mutant!(DiffHasGap, let from = history.after(from).next().map_or(from, |it| it.0));
        learner.send_retained(server, from, (commit_point, new_leader), history, ctx);
    }
}
