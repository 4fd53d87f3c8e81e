//! What a leader does for its learners and their clients.

use alloc::collections::{BTreeMap, VecDeque};

use base::{Mutant, Now, ServerId, SessionId, Zxid, is_planted};
use tree::ConnId;
use zab::PingSeq;

use crate::digests::ResyncArbiter;
use crate::member::LocalSessions;

/// Who does not look at the clock for so long has stood still, in milliseconds.
const PAUSE_MS: i64 = 1000;

/// How long learners may take then to say who was there, in milliseconds.
const PAUSE_GRACE_MS: i64 = 500;

/// So many in a row may be standstills.
const PAUSES_MAX: u32 = 3;

/// Who has asked for a sync.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum SyncWaiter {
    Client(ConnId),
    /// A client of this server that has come back with its session.
    Reconnect(ConnId),
    Learner(ServerId),
}

/// So long it may take a learner to hear that a session has ended, in milliseconds: it is given up before.
const CLOSED_RETENTION_MS: i64 = 60_000;

/// A sync that is not answered. That takes two things: everything that was prepared before is decided, and others have said that
/// this server still leads. Without the second a new leader may have decided more. It is enough that anything later is decided, and
/// nothing later may be shown before the sync is answered.
struct PendingSync {
    waiter: SyncWaiter,
    after: Zxid,
    ping_seq: Option<PingSeq>,
}

#[derive(Default)]
pub(crate) struct LeaderState {
    /// The begin of the epoch that it leads.
    epoch_start: Zxid,
    /// The learner through which a session's client speaks, unless that is a client of the leader's.
    pub(crate) owners: BTreeMap<SessionId, ServerId>,
    syncs: VecDeque<PendingSync>,
    pub(crate) arbiter: ResyncArbiter,
    confirmed: PingSeq,
    /// When the leader last looked at the clock, and until when no session ends because it had not done so for long.
    ticked_ms: i64,
    grace_until_ms: i64,
    /// How often in a row that was so.
    pauses: u32,
    pub(crate) since_ms: i64,
    /// Sessions that have ended, and when: what learners pass on for them later is no local session's. Only where there are such.
    closed: BTreeMap<SessionId, i64>,
    /// Bytes of the proposals: the last, the least and the greatest.
    pub(crate) proposal_bytes: Option<[usize; 3]>,
}

impl LeaderState {
    pub(crate) fn new(epoch_start: Zxid, now: Now) -> LeaderState {
        LeaderState {
            epoch_start,
            ticked_ms: now.mono_ms,
            since_ms: now.mono_ms,
            ..LeaderState::default()
        }
    }

    /// A session has ended.
    pub(crate) fn forget_session(&mut self, session: SessionId, local_sessions: LocalSessions) {
        self.owners.remove(&session);
        if local_sessions != LocalSessions::Disabled {
            self.closed.insert(session, self.ticked_ms);
        }
    }

    /// Whether a session has ended of which a learner may not have heard yet.
    pub(crate) fn is_recently_closed(&self, session: SessionId) -> bool {
        self.closed.contains_key(&session)
    }

    /// Time passes: what learners have heard of by now need not be remembered. Returns whether no session may end now, because this server
    /// has stood still, and has to ask its learners first who was there meanwhile.
    pub(crate) fn check_pause(&mut self, now_ms: i64) -> bool {
        self.closed.retain(|_, closed_ms| now_ms - *closed_ms < CLOSED_RETENTION_MS);
        let ticked_ms = core::mem::replace(&mut self.ticked_ms, now_ms);
        let is_late = now_ms - ticked_ms > PAUSE_MS;
        self.pauses = if is_late { self.pauses + 1 } else { 0 };
        // Whoever is late each time is overloaded, and does hear its learners in between.
        if (1..=PAUSES_MAX).contains(&self.pauses) {
            self.grace_until_ms = now_ms + PAUSE_GRACE_MS;
        }
        now_ms < self.grace_until_ms
    }

    pub(crate) fn queue_sync(&mut self, waiter: SyncWaiter, after: Zxid) {
        self.syncs.push_back(PendingSync { waiter, after, ping_seq: None });
    }

    pub(crate) fn pending_syncs(&self) -> usize {
        self.syncs.len()
    }

    /// Whether somebody waits for a question that was not asked yet.
    pub(crate) fn needs_ping(&self) -> bool {
        self.syncs.back().is_some_and(|sync| sync.ping_seq.is_none())
    }

    /// The question has been asked for all who wait.
    pub(crate) fn record_ping(&mut self, ping_seq: PingSeq) {
        for sync in self.syncs.iter_mut().rev().take_while(|sync| sync.ping_seq.is_none()) {
            sync.ping_seq = Some(ping_seq);
        }
    }

    pub(crate) fn record_confirmed(&mut self, ping_seq: PingSeq) {
        self.confirmed = self.confirmed.max(ping_seq);
    }

    /// The next who is to be answered, now that everything up to `applied` is decided.
    pub(crate) fn pop_completed_sync(&mut self, applied: Zxid) -> Option<SyncWaiter> {
        let is_due = |sync: &mut PendingSync| {
            // Before the first transaction of an epoch there is nothing to wait for.
            let is_committed = sync.after <= applied
                || sync.after == self.epoch_start
                || is_planted(Mutant::ShownBeforeSynced);
            is_committed && sync.ping_seq.is_some_and(|ping_seq| ping_seq <= self.confirmed)
        };
        self.syncs.pop_front_if(is_due).map(|sync| sync.waiter)
    }

    /// The next of some who must be answered before `decided` is shown.
    pub(crate) fn pop_before(
        &mut self,
        committed: Zxid,
        is_selected: impl Fn(&SyncWaiter) -> bool,
    ) -> Option<(SyncWaiter, Zxid)> {
        let is_due = |sync: &PendingSync| sync.after < committed && is_selected(&sync.waiter);
        let index = self.syncs.iter().position(is_due)?;
        self.syncs.remove(index).map(|sync| (sync.waiter, sync.after))
    }

    /// A learner has left, or begins anew: it awaits no answers.
    pub(crate) fn forget_learner(&mut self, server: ServerId) {
        self.syncs.retain(|sync| sync.waiter != SyncWaiter::Learner(server));
        self.arbiter.forget(server);
    }
}

#[cfg(test)]
mod tests {
    use alloc::vec::Vec;

    use super::*;

    /// While a leader without zxids hands over, the first write that it refuses has the number of the next epoch's begin.
    #[test]
    fn sync_skips_the_commit_wait_only_at_the_start_of_the_current_epoch() {
        let (epoch_start, learner) = (Zxid(5 << 32), ServerId(1));
        for (after, is_answered) in [(epoch_start, true), (Zxid(6 << 32), false)] {
            let mut state = LeaderState::new(epoch_start, Now { mono_ms: 0, wall_ms: 0 });
            state.queue_sync(SyncWaiter::Learner(learner), after);
            state.record_ping(1);
            state.record_confirmed(1);
            assert_eq!(state.pop_completed_sync(Zxid(4 << 32 | 7)).is_some(), is_answered);
        }
    }

    /// A leader that looks at its clock too rarely is overloaded, and has to end sessions all the same.
    #[test]
    fn only_a_few_consecutive_pauses_suspend_expiry() {
        let mut state = LeaderState::new(Zxid::ZERO, Now { mono_ms: 0, wall_ms: 0 });
        let late = (1..=6).map(|number| state.check_pause(number * 2000));
        assert_eq!(late.collect::<Vec<_>>(), [true, true, true, false, false, false]);
        assert!(!state.check_pause(12_500) && state.check_pause(15_000));
    }
}
