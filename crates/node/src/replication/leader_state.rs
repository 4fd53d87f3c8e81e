//! The leader's state on behalf of its learners and clients: session owners, pending `sync`
//! requests and lease replies, and pause detection.
//!
//! `sync` is linearizable, like Raft's ReadIndex: it completes only after a quorum has confirmed
//! the leader and all earlier transactions are committed.

use alloc::collections::{BTreeMap, BTreeSet, VecDeque};

use base::{Now, ServerId, SessionId, Zxid, mutant};
use tree::ConnId;
use wire::LeaseReply;
use zab::PingSeq;

use super::digests::ResyncArbiter;
use super::invitations::Invitations;
use super::settings::LocalSessions;
use crate::failover::LeaseTerms;
use crate::sessions::{Holder, Move, Moves, Owners};

/// A longer gap between two ticks counts as a pause of the process, in milliseconds.
const PAUSE_MS: i64 = 1000;

/// Time that learners get after a pause to report their active sessions, in milliseconds.
const PAUSE_GRACE_MS: i64 = 500;

/// The maximum number of consecutive pauses that suspend session expiry.
const PAUSES_MAX: u32 = 3;

/// The party that waits for a `sync`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum SyncWaiter {
    Client(ConnId),
    /// A client that reconnects to this server with an existing session.
    Reconnect(ConnId),
    Learner(ServerId),
}

/// How long a closed session is remembered, in milliseconds. A learner that lags further is dropped
/// before that.
const CLOSED_RETENTION_MS: i64 = 60_000;

/// An unanswered `sync`. It completes when all earlier transactions are committed and a quorum has
/// confirmed the leader; without that confirmation, a newer leader may have committed more.
///
/// The commit of any later transaction proves both. The `sync` must be answered before such a
/// transaction becomes visible.
struct PendingSync {
    waiter: SyncWaiter,
    after: Zxid,
    ping_seq: Option<PingSeq>,
    /// True if it needs no ping.
    is_confirmed: bool,
}

/// The most lease replies that may wait. A learner that adds another is disconnected.
const REPLIES_MAX: usize = 1 << 18;

/// A reply to a lease request, which waits until a quorum has confirmed the leader.
struct PendingReply {
    to: Holder,
    reply: LeaseReply,
    ping_seq: Option<PingSeq>,
}

#[derive(Default)]
pub(crate) struct LeaderState {
    /// True on a standalone server, which has no learners to hear from.
    is_standalone: bool,
    /// The start zxid of the leader's epoch.
    epoch_start: Zxid,
    pub(crate) owners: Owners,
    pub(crate) moves: Moves,
    syncs: VecDeque<PendingSync>,
    /// True if a `sync` that needs a ping has been queued since the last one.
    has_unpinged_sync: bool,
    /// The followers that have forwarded a `sync`, and get cumulative COMMITs. ZAB cannot be asked
    /// at the reply: it has already stepped down when the last COMMIT of a hand-over is sent.
    pub(crate) cumulative_followers: BTreeSet<ServerId>,
    replies: VecDeque<PendingReply>,
    pub(crate) arbiter: ResyncArbiter,
    /// During a return to Java's passwords, the marked sessions whose clients hold those.
    pub(crate) returned: BTreeSet<SessionId>,
    pub(crate) invitations: Invitations,
    confirmed: PingSeq,
    /// The time of the last tick. After a pause, no session expires before `grace_until_ms`.
    ticked_ms: i64,
    grace_until_ms: i64,
    /// The number of consecutive pauses.
    pauses: u32,
    pub(crate) since_ms: i64,
    /// Bytes proposed and not yet applied.
    pub(crate) proposed_bytes: usize,
    /// Recently closed sessions, with the time of closing, so that a late forwarded request is not
    /// mistaken for one of a local session. Empty unless local sessions are enabled.
    closed: BTreeMap<SessionId, i64>,
    /// The last, minimum and maximum proposal size in bytes.
    pub(crate) proposal_bytes: Option<[usize; 3]>,
}

impl LeaderState {
    pub(crate) fn new(epoch_start: Zxid, terms: Option<LeaseTerms>, now: Now) -> LeaderState {
        LeaderState {
            epoch_start,
            owners: Owners::new(terms, now.mono_ms),
            ticked_ms: now.mono_ms,
            since_ms: now.mono_ms,
            ..LeaderState::default()
        }
    }

    pub(crate) fn standalone() -> LeaderState {
        LeaderState { is_standalone: true, ..LeaderState::default() }
    }

    pub(crate) fn record_proposal_size(&mut self, bytes: usize) {
        let [_, min, max] = self.proposal_bytes.unwrap_or([bytes; 3]);
        self.proposal_bytes = Some([bytes, min.min(bytes), max.max(bytes)]);
    }

    /// Records that a session has closed.
    pub(crate) fn forget_session(&mut self, session: SessionId, local_sessions: LocalSessions) {
        self.owners.remove(session);
        if local_sessions != LocalSessions::Disabled {
            self.closed.insert(session, self.ticked_ms);
        }
    }

    pub(crate) fn queue_reply(&mut self, to: Holder, reply: LeaseReply) {
        self.replies.push_back(PendingReply { to, reply, ping_seq: None });
    }

    /// Queues a reply that no client waits for. It needs no ping of its own, because the heartbeat
    /// with this number follows soon.
    pub(crate) fn queue_routine_reply(&mut self, to: Holder, reply: LeaseReply, beat: PingSeq) {
        // The replies without a ping must stay at the end, where the next round finds them.
        let ping_seq = (!self.needs_ping()).then_some(beat);
        self.replies.push_back(PendingReply { to, reply, ping_seq });
    }

    /// Queues the replies to the moves that are complete, given the last `applied` transaction.
    pub(crate) fn complete_moves(&mut self, applied: Zxid) {
        if self.moves.is_empty() {
            return;
        }

        for Move { to, conn, since, .. } in self.moves.take_completed(applied) {
            self.queue_reply(to, LeaseReply::Attached { conn, since });
        }
    }

    pub(crate) fn has_too_many_replies(&self) -> bool {
        self.replies.len() >= REPLIES_MAX
    }

    /// Removes the oldest lease reply if a quorum has answered its ping.
    pub(crate) fn pop_confirmed_reply(&mut self) -> Option<(Holder, LeaseReply)> {
        let is_confirmed =
            |reply: &mut PendingReply| reply.ping_seq.is_some_and(|seq| seq <= self.confirmed);
        self.replies.pop_front_if(is_confirmed).map(|pending| (pending.to, pending.reply))
    }

    /// True if the session closed so recently that a learner may not know yet.
    pub(crate) fn is_recently_closed(&self, session: SessionId) -> bool {
        self.closed.contains_key(&session)
    }

    /// Records a tick, and prunes the closed sessions. Returns true while sessions must not expire,
    /// because the leader was paused and learners have yet to report their active sessions.
    pub(crate) fn check_pause(&mut self, now_ms: i64) -> bool {
        self.closed.retain(|_, closed_ms| now_ms - *closed_ms < CLOSED_RETENTION_MS);

        let ticked_ms = core::mem::replace(&mut self.ticked_ms, now_ms);
        let is_late = !self.is_standalone && now_ms - ticked_ms > PAUSE_MS;
        self.pauses = if is_late { self.pauses + 1 } else { 0 };

        // A leader that is late on every tick is overloaded rather than paused, and does receive
        // reports between ticks.
        if (1..=PAUSES_MAX).contains(&self.pauses) {
            self.grace_until_ms = now_ms + PAUSE_GRACE_MS;
        }
        now_ms < self.grace_until_ms
    }

    pub(crate) fn queue_sync(&mut self, waiter: SyncWaiter, after: Zxid) {
        // A standalone server cannot be deposed.
        self.push_sync(waiter, after, self.is_standalone);
    }

    /// Queues a forwarded `sync`, which `is_confirmed` if its sender and the leader are a quorum.
    pub(crate) fn queue_forwarded_sync(&mut self, from: ServerId, after: Zxid, is_confirmed: bool) {
        self.push_sync(SyncWaiter::Learner(from), after, is_confirmed);
    }

    fn push_sync(&mut self, waiter: SyncWaiter, after: Zxid, is_confirmed: bool) {
        self.has_unpinged_sync |= !is_confirmed;
        self.syncs.push_back(PendingSync { waiter, after, ping_seq: None, is_confirmed });
    }

    pub(crate) fn pending_syncs(&self) -> usize {
        self.syncs.len()
    }

    /// True if a `sync` or a lease reply waits for a ping that has not been sent yet.
    pub(crate) fn needs_ping(&self) -> bool {
        self.has_unpinged_sync || self.replies.back().is_some_and(|reply| reply.ping_seq.is_none())
    }

    /// Assigns the ping just sent to every `sync` and lease reply that has none.
    pub(crate) fn record_ping(&mut self, ping_seq: PingSeq) {
        self.has_unpinged_sync = false;
        for sync in self.syncs.iter_mut().rev().take_while(|sync| sync.ping_seq.is_none()) {
            sync.ping_seq = Some(ping_seq);
        }
        for reply in self.replies.iter_mut().rev().take_while(|it| it.ping_seq.is_none()) {
            reply.ping_seq = Some(ping_seq);
        }
    }

    pub(crate) fn record_confirmed(&mut self, ping_seq: PingSeq) {
        self.confirmed = self.confirmed.max(ping_seq);
    }

    /// Removes the oldest `sync` if it is complete, given that transactions up to `applied` are
    /// committed.
    pub(crate) fn pop_completed_sync(&mut self, applied: Zxid) -> Option<SyncWaiter> {
        let is_due = |sync: &mut PendingSync| {
            // Before the first transaction of an epoch there is nothing to wait for.
            let is_committed = sync.after <= applied || sync.after == self.epoch_start;
            mutant!(SyncSkipsProposals, let is_committed = true);

            // A deposed leader would miss the commits of its successor (ZOOKEEPER-1675).
            let is_answered = sync.ping_seq.is_some_and(|ping_seq| ping_seq <= self.confirmed);
            is_committed && (sync.is_confirmed || is_answered)
        };

        self.syncs.pop_front_if(is_due).map(|sync| sync.waiter)
    }

    /// Removes the oldest `sync` of a selected waiter that must be answered before `committed`
    /// becomes visible.
    pub(crate) fn pop_before(
        &mut self,
        committed: Zxid,
        is_selected: impl Fn(&SyncWaiter) -> bool,
    ) -> Option<(SyncWaiter, Zxid)> {
        let is_due = |sync: &PendingSync| sync.after < committed && is_selected(&sync.waiter);
        let index = self.syncs.iter().position(is_due)?;
        self.syncs.remove(index).map(|sync| (sync.waiter, sync.after))
    }

    /// Drops the pending replies and the digest report of a learner that has disconnected
    /// or reconnected.
    pub(crate) fn forget_learner(&mut self, server: ServerId) {
        self.syncs.retain(|sync| sync.waiter != SyncWaiter::Learner(server));
        self.cumulative_followers.remove(&server);
        self.replies.retain(|reply| reply.to.link != Some(server));

        self.owners.forget_link(server);
        self.moves.forget_link(server);
        self.arbiter.forget(server);
    }
}

#[cfg(test)]
mod tests {
    use alloc::vec::Vec;

    use super::*;

    /// During a hand-over at zxid rollover, the first dropped write has the start zxid of the next
    /// epoch.
    #[test]
    fn sync_skips_the_commit_wait_only_at_the_start_of_the_current_epoch() {
        let (epoch_start, learner) = (Zxid(5 << 32), ServerId(1));
        for (after, is_answered) in [(epoch_start, true), (Zxid(6 << 32), false)] {
            let mut state = LeaderState::new(epoch_start, None, Now { mono_ms: 0, wall_ms: 0 });
            state.queue_sync(SyncWaiter::Learner(learner), after);
            state.record_ping(1);
            state.record_confirmed(1);
            assert_eq!(state.pop_completed_sync(Zxid(4 << 32 | 7)).is_some(), is_answered);
        }
    }

    #[test]
    fn a_sync_that_its_sender_confirms_does_not_confirm_another() {
        let mut state = LeaderState::new(Zxid::ZERO, None, Now { mono_ms: 0, wall_ms: 0 });
        state.queue_forwarded_sync(ServerId(1), Zxid::ZERO, true);
        assert!(!state.needs_ping() && state.pop_completed_sync(Zxid::ZERO).is_some());

        state.queue_forwarded_sync(ServerId(4), Zxid::ZERO, false);
        state.queue_forwarded_sync(ServerId(1), Zxid::ZERO, true);
        assert!(state.needs_ping() && state.pop_completed_sync(Zxid::ZERO).is_none());

        state.record_ping(1);
        state.record_confirmed(1);
        assert_eq!(core::iter::from_fn(|| state.pop_completed_sync(Zxid::ZERO)).count(), 2);
    }

    #[test]
    fn lease_replies_wait_for_a_ping_that_was_sent_after_them() {
        let mut state = LeaderState::new(Zxid::ZERO, None, Now { mono_ms: 0, wall_ms: 0 });
        state.record_confirmed(1);
        let to = Holder { lease: wire::LeaseId::NONE, link: None };
        state.queue_reply(to, LeaseReply::Granted { accepted: Vec::new() });
        assert!(state.needs_ping() && state.pop_confirmed_reply().is_none());
        state.record_ping(2);
        assert!(state.pop_confirmed_reply().is_none());
        state.record_confirmed(2);
        assert!(state.pop_confirmed_reply().is_some());
    }

    #[test]
    fn a_routine_reply_waits_for_the_heartbeat_and_delays_no_other() {
        let mut state = LeaderState::new(Zxid::ZERO, None, Now { mono_ms: 0, wall_ms: 0 });
        let to = Holder { lease: wire::LeaseId::NONE, link: None };
        let granted = || LeaseReply::Granted { accepted: Vec::new() };
        state.record_confirmed(1);

        state.queue_routine_reply(to, granted(), 2);
        assert!(!state.needs_ping() && state.pop_confirmed_reply().is_none());

        state.queue_reply(to, granted());
        state.queue_routine_reply(to, granted(), 2);
        assert!(state.needs_ping());

        state.record_ping(2);
        state.record_confirmed(2);
        assert_eq!(core::iter::from_fn(|| state.pop_confirmed_reply()).count(), 3);
    }

    /// A leader that is late on every tick is overloaded, and must still expire sessions.
    #[test]
    fn only_a_few_consecutive_pauses_suspend_expiry() {
        let mut state = LeaderState::new(Zxid::ZERO, None, Now { mono_ms: 0, wall_ms: 0 });
        let late = (1..=6).map(|number| state.check_pause(number * 2000));
        assert_eq!(late.collect::<Vec<_>>(), [true, true, true, false, false, false]);
        assert!(!state.check_pause(12_500) && state.check_pause(15_000));
    }
}
