//! The transactions that a server has logged, as far as they are kept for others.

use alloc::collections::VecDeque;

use base::{Mutant, Zxid, is_planted};

/// The end of a log, and what of it is decided.
///
/// # Invariants
/// - Zxids rise without a gap within an epoch, and a new epoch begins with 1.
/// - What is committed is logged, and is never cut off again.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct History<P> {
    /// The transaction before the first one that is kept.
    base: Zxid,
    /// The first base that it had. What is behind that has passed through here, and so the log on disk was given all of it.
    initial_base: Zxid,
    entries: VecDeque<(Zxid, P)>,
    committed: Zxid,
    /// What the state was made of: all that is committed, and after a start all that was logged.
    applied: Zxid,
    /// What of the log is durable.
    persisted: Zxid,
    generation: u64,
    retention: Retention,
    /// Bytes of what is kept, up to the last transaction that was weighed.
    bytes: usize,
    sized_upto: Zxid,
}

/// How much of a log is kept for others. What the state does not hold yet is kept in any case.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Retention {
    /// So many transactions at most.
    pub count: usize,
    /// So many bytes of them.
    pub bytes: usize,
}

/// How a learner's log becomes the leader's.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum SyncMode {
    /// It is the begin of the leader's: what follows this is missing.
    Diff(Zxid),
    /// It went another way behind this, or nobody knows yet whether it did: that is cut off first.
    Trunc(Zxid),
    /// It needs everything.
    Snap,
}

/// Names a point of the log: everything up to `zxid`, as long as the log is of this generation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct LogPosition {
    /// Differs for each log that a server has had: it gets another when its log is cut or replaced.
    pub generation: u64,
    /// The last transaction.
    pub zxid: Zxid,
}

impl<P: Clone> History<P> {
    /// A log that was recovered, and from which the whole state was made: `kept` are its last transactions, behind `base`.
    /// What of it is committed nobody knows but for `committed`.
    #[must_use]
    pub fn recovered(
        base: Zxid,
        kept: impl IntoIterator<Item = (Zxid, P)>,
        committed: Zxid,
        retention: Retention,
    ) -> History<P> {
        let kept: VecDeque<(Zxid, P)> = kept.into_iter().collect();
        let last = kept.back().map_or(base, |(zxid, _)| *zxid);
        History {
            base,
            initial_base: base,
            entries: kept,
            committed,
            applied: last,
            persisted: last,
            generation: 0,
            retention,
            bytes: 0,
            sized_upto: base,
        }
    }

    /// Of a server that has no database, or has lost it: until a leader has given it one it has no say.
    #[must_use]
    pub fn lost(retention: Retention) -> History<P> {
        let last = if is_planted(Mutant::DamagedServerVotes) { Zxid::ZERO } else { Zxid::NONE };
        History::recovered(last, [], Zxid::ZERO, retention)
    }

    /// Whether there is no database.
    #[must_use]
    pub fn is_lost(&self) -> bool {
        self.last() == Zxid::NONE
    }

    /// The log behind a state that has come from a leader, which takes the place of this one.
    #[must_use]
    pub fn after_snapshot(&self, snapshot: LogPosition) -> History<P> {
        let LogPosition { generation, zxid } = snapshot;
        History {
            base: zxid,
            initial_base: zxid,
            entries: VecDeque::new(),
            // The leader may have had to decide on the last of it still.
            committed: self.committed.min(zxid),
            applied: zxid,
            persisted: zxid,
            generation,
            retention: self.retention,
            bytes: 0,
            sized_upto: zxid,
        }
    }

    /// Names a point of this log.
    #[must_use]
    pub fn position(&self, zxid: Zxid) -> LogPosition {
        LogPosition { generation: self.generation, zxid }
    }

    /// What of the log is durable.
    #[must_use]
    pub fn persisted(&self) -> Zxid {
        self.persisted
    }

    /// Everything up to the ticket is durable. What is reported of another log says nothing of this one
    /// (ZOOKEEPER-4712); whether it was of this one.
    pub fn persist(&mut self, position: LogPosition) -> bool {
        let is_mine = position.generation == self.generation;
        if is_mine {
            self.persisted = self.persisted.max(position.zxid);
        }
        is_mine
    }

    /// What the state was made of.
    #[must_use]
    pub fn applied(&self) -> Zxid {
        self.applied
    }

    /// The state is discarded. If it is needed again, it is rebuilt from the whole log.
    pub(crate) fn discard_tree(&mut self) {
        self.applied = self.last();
    }

    /// The last transaction.
    #[must_use]
    pub fn last(&self) -> Zxid {
        self.entries.back().map_or(self.base, |(zxid, _)| *zxid)
    }

    /// The transaction before the first that is kept: the log cannot be cut before it.
    #[must_use]
    pub fn base(&self) -> Zxid {
        self.base
    }

    /// The last that is decided.
    #[must_use]
    pub fn committed(&self) -> Zxid {
        self.committed
    }

    /// Whether `zxid` may be logged next.
    #[must_use]
    pub fn continues_with(&self, zxid: Zxid) -> bool {
        zxid.follows(self.last())
    }

    /// Adds a transaction.
    ///
    /// # Panics
    /// When it does not continue the history.
    pub fn push(&mut self, zxid: Zxid, txn: P) {
        assert!(self.continues_with(zxid), "{zxid} cannot follow {}", self.last());
        self.entries.push_back((zxid, txn));
    }

    /// The state holds everything up to `zxid`: of that, no more is kept than others may need.
    pub fn compact(&mut self, zxid: Zxid, size: impl Fn(&P) -> usize) {
        let fresh = self.after(self.sized_upto).take_while(|(kept, _)| *kept <= zxid);
        self.bytes += fresh.map(|(_, txn)| size(txn)).sum::<usize>();
        self.sized_upto = self.sized_upto.max(zxid);
        while (self.entries.len() > self.retention.count || self.bytes > self.retention.bytes)
            && let Some((first, txn)) = self.entries.pop_front_if(|(first, _)| *first <= zxid)
        {
            self.bytes -= size(&txn);
            self.base = first;
        }
    }

    /// Everything up to `zxid` is decided.
    ///
    /// # Panics
    /// When it is not there.
    pub fn commit(&mut self, zxid: Zxid) {
        assert!(zxid <= self.last(), "{zxid} is committed, and {} is the last", self.last());
        self.committed = self.committed.max(zxid);
        self.applied = self.applied.max(zxid);
    }

    /// Whether the transaction is there.
    #[must_use]
    pub fn contains(&self, zxid: Zxid) -> bool {
        zxid <= self.base || self.last_common(zxid) == Some(zxid)
    }

    /// How many of those that are kept are not behind `zxid`.
    fn count_upto(&self, zxid: Zxid) -> usize {
        // It is asked for each transaction, and mostly of the last epoch, whose zxids count places.
        let offset = usize::try_from(self.last().0.saturating_sub(zxid.0)).unwrap_or(0);
        let guess = self.entries.len().saturating_sub(offset);
        if zxid >= self.last() || guess > 0 && self.entries[guess - 1].0 == zxid {
            return guess;
        }
        self.entries.partition_point(|(kept, _)| *kept <= zxid)
    }

    /// What is kept behind `zxid`.
    pub fn after(&self, zxid: Zxid) -> impl Iterator<Item = &(Zxid, P)> {
        self.entries.range(self.count_upto(zxid)..)
    }

    /// The log is cut behind `zxid`, and another from then on.
    ///
    /// # Panics
    /// When that takes away what is decided.
    pub fn truncate(&mut self, zxid: Zxid, generation: u64) {
        self.generation = generation;
        assert!(zxid >= self.committed, "{zxid} is before {}, which is committed", self.committed);
        self.entries.truncate(self.count_upto(zxid));
        self.base = self.base.min(zxid);
        self.applied = self.applied.min(zxid);
        self.persisted = self.persisted.min(zxid);
        // It is weighed anew as soon as it is applied.
        (self.bytes, self.sized_upto) = (0, self.base);
    }

    /// How a log that ends with `last` becomes this one, of which everything up to `decided` is or will be committed: that is never before
    /// what is [kept](History::let_go). Two logs that hold the same transaction are equal up to it.
    #[must_use]
    pub fn sync_mode(&self, last: Zxid, commit_point: Zxid) -> SyncMode {
        if last.counter() == 0 && last >= self.base {
            // An epoch that began, and of which nothing came.
            return SyncMode::Diff(last);
        }
        let common = match self.last_common(last) {
            Some(common) if !(is_planted(Mutant::PartByLength) && last < self.last()) => common,
            None if !is_planted(Mutant::DifferenceFromAfar) => return SyncMode::Snap,
            Some(_) | None => last,
        };
        // What is not decided yet is proposed again, to be acknowledged.
        match common.min(commit_point) {
            same if same == last => SyncMode::Diff(last),
            // Java's learners cut behind a transaction that they have, and not across the begin of an epoch.
            to if to.counter() > 0 && to.epoch() == last.epoch() => SyncMode::Trunc(to),
            _ => SyncMode::Snap,
        }
    }

    /// Whether the log on disk is to be asked for what follows `last`, which is not kept any more, and so is decided if it is there.
    ///
    /// Within an epoch a hole shows. At the end of one it does not, and Java's learners leave one there when they take a whole state: only
    /// those ends count that this server has seen. Before the first epoch each server has counted for itself.
    #[must_use]
    pub fn may_have_logged(&self, last: Zxid) -> bool {
        let hides_no_hole = last >= self.initial_base || last.epoch() == self.applied.epoch();
        last < self.base && last.epoch().0 > 0 && hides_no_hole
    }

    /// The last transaction that a log which ends with `last` has in common with this one, as far as this is known.
    fn last_common(&self, last: Zxid) -> Option<Zxid> {
        if last < self.base {
            return None;
        }
        let offset = self.count_upto(last);
        Some(offset.checked_sub(1).map_or(self.base, |index| self.entries[index].0))
    }
}

#[cfg(test)]
mod tests {
    use std::vec::Vec;

    use super::*;

    /// What can happen to the log of those who agree.
    #[derive(Clone, Copy)]
    enum Step {
        Propose,
        /// And commit everything.
        Commit,
        /// Another leads, who lacks so many of the last that are not committed.
        Lead(usize),
    }

    const STEPS: [Step; 5] =
        [Step::Propose, Step::Commit, Step::Lead(0), Step::Lead(1), Step::Lead(usize::MAX)];

    /// As long as every case comes in several ways.
    const LENGTH: u32 = 7;

    /// The log after each of these steps, and how much of the last is committed.
    fn logs(steps: impl Iterator<Item = Step>) -> (Vec<Vec<Zxid>>, Zxid) {
        let (mut log, mut epoch, mut committed) = (Vec::new(), 1, 0);
        let mut logs = Vec::from([Vec::new()]);
        for step in steps {
            if let Step::Lead(lacks) = step {
                log.truncate(log.len() - lacks.min(log.len() - committed));
                epoch += 1;
            } else {
                let last = log.last().copied().unwrap_or(Zxid::ZERO);
                let is_first = i64::from(last.epoch().0) < epoch;
                log.push(if is_first { Zxid(epoch << 32 | 1) } else { last.next() });
            }
            if let Step::Commit = step {
                committed = log.len();
            }
            logs.push(log.clone());
        }
        (logs, committed.checked_sub(1).map_or(Zxid::ZERO, |last| log[last]))
    }

    #[test]
    fn disk_log_is_trusted_only_across_observed_epoch_boundaries() {
        let at = |epoch: i64, counter: i64| Zxid(epoch << 32 | counter);
        let mut history =
            History::recovered(at(2, 5), [], Zxid::ZERO, Retention { count: 0, bytes: 0 });
        assert!(history.may_have_logged(at(2, 1)) && !history.may_have_logged(at(1, 9)));
        [at(2, 6), at(3, 1)].into_iter().for_each(|zxid| history.push(zxid, ()));
        history.commit(at(3, 1));
        history.compact(at(3, 1), |()| 1);
        assert!(history.may_have_logged(at(2, 5)) && !history.may_have_logged(at(2, 4)));
    }

    /// Whatever has happened, and whenever a learner has seen the last of it: the plan makes its log the leader's.
    #[test]
    fn sync_makes_every_learner_log_equal_to_the_leaders() {
        let mut modes = [0; 3];
        for number in 0..STEPS.len().pow(LENGTH) {
            let steps =
                (0..LENGTH).map(|index| STEPS[number / STEPS.len().pow(index) % STEPS.len()]);
            let (logs, committed) = logs(steps);
            let leader = &logs[logs.len() - 1];
            let mut history =
                History::recovered(Zxid::ZERO, [], Zxid::ZERO, Retention { count: 3, bytes: 100 });
            for zxid in leader {
                history.push(*zxid, *zxid);
            }
            // What is not decided no state holds yet.
            history.compact(committed, |_| 1);
            for (learner, commit_point) in
                logs.iter().flat_map(|log| [(log, history.last()), (log, committed)])
            {
                let last = learner.last().copied().unwrap_or(Zxid::ZERO);
                let (mut log, from) = match history.sync_mode(last, commit_point) {
                    SyncMode::Diff(after) => {
                        modes[0] += 1;
                        (learner.clone(), after)
                    }
                    SyncMode::Trunc(to) => {
                        modes[1] += 1;
                        (learner.iter().copied().filter(|zxid| *zxid <= to).collect(), to)
                    }
                    SyncMode::Snap => {
                        modes[2] += 1;
                        continue;
                    }
                };
                log.extend(history.after(from).map(|(zxid, _)| *zxid));
                assert_eq!(&log, leader, "history {number}: from {learner:?}");
            }
        }
        assert!(modes.iter().all(|count| *count > 10_000), "{modes:?}");
    }
}
