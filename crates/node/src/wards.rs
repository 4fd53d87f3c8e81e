//! What a leader does for its learners and their clients.

use alloc::collections::{BTreeMap, VecDeque};

use base::{Mutant, Now, ServerId, SessionId, Zxid, is_planted};
use tree::ConnId;
use zab::Question;

use crate::digests::ResyncArbiter;
use crate::member::LocalSessions;

/// Who does not look at the clock for so long has stood still, in milliseconds.
const STANDSTILL_MS: i64 = 1000;

/// How long learners may take then to say who was there, in milliseconds.
const ASKING_MS: i64 = 500;

/// So many in a row may be standstills.
const STANDSTILLS_MAX: u32 = 3;

/// Who has asked for a sync.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Asker {
    Client(ConnId),
    /// A client of this server that has come back with its session.
    Renewal(ConnId),
    Learner(ServerId),
}

/// So long it may take a learner to hear that a session has ended, in milliseconds: it is given up before.
const ENDED_KEPT_MS: i64 = 60_000;

/// A sync that is not answered. That takes two things: everything that was prepared before is decided, and others have said that
/// this server still leads. Without the second a new leader may have decided more. It is enough that anything later is decided, and
/// nothing later may be shown before the sync is answered.
struct Sync {
    who: Asker,
    after: Zxid,
    question: Option<Question>,
}

#[derive(Default)]
pub(crate) struct Wards {
    /// The begin of the epoch that it leads.
    begin: Zxid,
    /// The learner through which a session's client speaks, unless that is a client of the leader's.
    pub(crate) owners: BTreeMap<SessionId, ServerId>,
    syncs: VecDeque<Sync>,
    pub(crate) arbiter: ResyncArbiter,
    confirmed: Question,
    /// When the leader last looked at the clock, and until when no session ends because it had not done so for long.
    ticked_ms: i64,
    asks_until_ms: i64,
    /// How often in a row that was so.
    standstills: u32,
    pub(crate) since_ms: i64,
    /// Sessions that have ended, and when: what learners pass on for them later is no local session's. Only where there are such.
    ended: BTreeMap<SessionId, i64>,
    /// Bytes of the proposals: the last, the least and the greatest.
    pub(crate) proposal_bytes: Option<[usize; 3]>,
}

impl Wards {
    pub(crate) fn new(begin: Zxid, now: Now) -> Wards {
        Wards { begin, ticked_ms: now.mono_ms, since_ms: now.mono_ms, ..Wards::default() }
    }

    /// A session has ended.
    pub(crate) fn forget_session(&mut self, session: SessionId, local_sessions: LocalSessions) {
        self.owners.remove(&session);
        if local_sessions != LocalSessions::Never {
            self.ended.insert(session, self.ticked_ms);
        }
    }

    /// Whether a session has ended of which a learner may not have heard yet.
    pub(crate) fn has_ended(&self, session: SessionId) -> bool {
        self.ended.contains_key(&session)
    }

    /// Time passes: what learners have heard of by now need not be remembered. Returns whether no session may end now, because this server
    /// has stood still, and has to ask its learners first who was there meanwhile.
    pub(crate) fn is_late(&mut self, now_ms: i64) -> bool {
        self.ended.retain(|_, ended_ms| now_ms - *ended_ms < ENDED_KEPT_MS);
        let ticked_ms = core::mem::replace(&mut self.ticked_ms, now_ms);
        let is_late = now_ms - ticked_ms > STANDSTILL_MS;
        self.standstills = if is_late { self.standstills + 1 } else { 0 };
        // Whoever is late each time is overloaded, and does hear its learners in between.
        if (1..=STANDSTILLS_MAX).contains(&self.standstills) {
            self.asks_until_ms = now_ms + ASKING_MS;
        }
        now_ms < self.asks_until_ms
    }

    pub(crate) fn ask_for_sync(&mut self, who: Asker, after: Zxid) {
        self.syncs.push_back(Sync { who, after, question: None });
    }

    pub(crate) fn pending_syncs(&self) -> usize {
        self.syncs.len()
    }

    /// Whether somebody waits for a question that was not asked yet.
    pub(crate) fn has_question(&self) -> bool {
        self.syncs.back().is_some_and(|sync| sync.question.is_none())
    }

    /// The question has been asked for all who wait.
    pub(crate) fn note_question(&mut self, question: Question) {
        for sync in self.syncs.iter_mut().rev().take_while(|sync| sync.question.is_none()) {
            sync.question = Some(question);
        }
    }

    pub(crate) fn note_confirmed(&mut self, question: Question) {
        self.confirmed = self.confirmed.max(question);
    }

    /// The next who is to be answered, now that everything up to `applied` is decided.
    pub(crate) fn next_synced(&mut self, applied: Zxid) -> Option<Asker> {
        let is_due = |sync: &mut Sync| {
            // Before the first transaction of an epoch there is nothing to wait for.
            let is_decided = sync.after <= applied
                || sync.after == self.begin
                || is_planted(Mutant::ShownBeforeSynced);
            is_decided && sync.question.is_some_and(|question| question <= self.confirmed)
        };
        self.syncs.pop_front_if(is_due).map(|sync| sync.who)
    }

    /// The next of some who must be answered before `decided` is shown.
    pub(crate) fn pop_before(
        &mut self,
        decided: Zxid,
        is_meant: impl Fn(&Asker) -> bool,
    ) -> Option<(Asker, Zxid)> {
        let is_due = |sync: &Sync| sync.after < decided && is_meant(&sync.who);
        let place = self.syncs.iter().position(is_due)?;
        self.syncs.remove(place).map(|sync| (sync.who, sync.after))
    }

    /// A learner has left, or begins anew: it awaits no answers.
    pub(crate) fn forget_learner(&mut self, server: ServerId) {
        self.syncs.retain(|sync| sync.who != Asker::Learner(server));
        self.arbiter.forget(server);
    }
}

#[cfg(test)]
mod tests {
    use alloc::vec::Vec;

    use super::*;

    /// While a leader without zxids hands over, the first write that it refuses has the number of the next epoch's begin.
    #[test]
    fn only_at_the_begin_of_its_own_epoch_a_sync_has_nothing_to_wait_for() {
        let (begin, learner) = (Zxid(5 << 32), ServerId(1));
        for (after, is_answered) in [(begin, true), (Zxid(6 << 32), false)] {
            let mut wards = Wards::new(begin, Now { mono_ms: 0, wall_ms: 0 });
            wards.ask_for_sync(Asker::Learner(learner), after);
            wards.note_question(1);
            wards.note_confirmed(1);
            assert_eq!(wards.next_synced(Zxid(4 << 32 | 7)).is_some(), is_answered);
        }
    }

    /// A leader that looks at its clock too rarely is overloaded, and has to end sessions all the same.
    #[test]
    fn only_a_few_standstills_in_a_row_keep_sessions_alive() {
        let mut wards = Wards::new(Zxid::ZERO, Now { mono_ms: 0, wall_ms: 0 });
        let late = (1..=6).map(|number| wards.is_late(number * 2000));
        assert_eq!(late.collect::<Vec<_>>(), [true, true, true, false, false, false]);
        assert!(!wards.is_late(12_500) && wards.is_late(15_000));
    }
}
