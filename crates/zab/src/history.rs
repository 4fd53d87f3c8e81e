//! The in-memory tail of the transaction log, and the choice among DIFF, TRUNC and SNAP for a
//! learner.

use alloc::collections::{VecDeque, vec_deque};

use base::{Epoch, Zxid, mutant};

/// How many ends of epochs a history remembers. A learner from before them keeps a copy of its files.
const EPOCH_ENDS_MAX: usize = 256;

/// The tail of a server's log, with its durable, committed and applied positions.
///
/// # Invariants
/// - Zxids increase without gaps within an epoch, and a new epoch starts at counter 1.
/// - A committed transaction is in the log, and is never truncated.
/// - The commit point and the durable position only rise, except by truncation.
/// - Each truncation or snapshot starts a higher generation.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct History<P> {
    /// The zxid before the first retained entry.
    base: Zxid,
    /// The last transactions of the latest epochs before `base`, in order, each with the epoch of
    /// the next transaction. The files may not show every end, so a missing epoch proves nothing.
    epoch_ends: VecDeque<(Zxid, Epoch)>,
    entries: VecDeque<(Zxid, P)>,
    committed: Zxid,
    /// The last zxid in the tree: the commit point, or after a restart the end of the log.
    applied: Zxid,
    /// The last durable zxid.
    persisted: Zxid,
    generation: u64,
    retention: Retention,
    /// The size of the retained entries up to `sized_upto`, in bytes.
    bytes: usize,
    sized_upto: Zxid,
}

/// How much of the log is kept in memory for learners. Unapplied transactions are always kept.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Retention {
    /// The maximum number of transactions.
    pub count: usize,
    /// Their maximum total size in bytes.
    pub bytes: usize,
}

/// How the leader synchronizes a learner.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum SyncMode {
    /// DIFF: the learner's log is a prefix of the leader's, and lacks the entries after this zxid.
    Diff(Zxid),
    /// TRUNC: the learner's entries after this zxid diverge or are uncommitted, and are removed
    /// first.
    Trunc(Zxid),
    /// SNAP: the learner needs a snapshot.
    Snap,
}

/// A position in the log. It is valid only for its generation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct LogPosition {
    /// Identifies one version of a server's log. It changes when the log is truncated or replaced.
    pub generation: u64,
    /// The last transaction up to this position.
    pub zxid: Zxid,
}

impl<P: Clone> History<P> {
    /// Creates the history of a recovered log, all of which is applied to the tree. `kept` holds
    /// its last transactions, which follow `base`. Only those up to `committed` are known to be
    /// committed.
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
            epoch_ends: VecDeque::new(),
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

    /// Records the last transaction of an epoch that is no longer retained, and the epoch of the
    /// `next` one. Call this in order.
    pub fn record_epoch_end(&mut self, end: Zxid, next: Epoch) {
        if self.epoch_ends.len() == EPOCH_ENDS_MAX {
            self.epoch_ends.pop_front();
        }
        self.epoch_ends.push_back((end, next));
    }

    /// Creates the history of a server without a database. Such a server does not vote until a
    /// leader has sent it a snapshot.
    #[must_use]
    pub fn lost(retention: Retention) -> History<P> {
        mutant!(DamagedServerVotes, return Self::recovered(Zxid::ZERO, [], Zxid::ZERO, retention));
        History::recovered(Zxid::NONE, [], Zxid::ZERO, retention)
    }

    /// Turns a lost history into that of files which end at `last`.
    pub(crate) fn recover_upto(&mut self, last: Zxid) {
        assert!(self.is_lost(), "a history is replaced by older files");
        *self = History::recovered(last, [], Zxid::ZERO, self.retention);
    }

    /// True if the server has no database.
    #[must_use]
    pub fn is_lost(&self) -> bool {
        self.last() == Zxid::NONE
    }

    /// Returns the empty history that follows a snapshot from the leader, to replace this one.
    ///
    /// # Panics
    /// Panics if the snapshot does not start a new generation.
    #[must_use]
    pub fn after_snapshot(&self, snapshot: LogPosition) -> History<P> {
        let LogPosition { generation, zxid } = snapshot;
        assert!(generation > self.generation, "a snapshot reuses log generation {generation}");

        History {
            base: zxid,
            epoch_ends: VecDeque::new(),
            entries: VecDeque::new(),
            // The snapshot may end with transactions that the leader has not committed yet.
            committed: self.committed.min(zxid),
            applied: zxid,
            persisted: zxid,
            generation,
            retention: self.retention,
            bytes: 0,
            sized_upto: zxid,
        }
    }

    /// The position of `zxid` in the current generation.
    #[must_use]
    pub fn position(&self, zxid: Zxid) -> LogPosition {
        LogPosition { generation: self.generation, zxid }
    }

    /// The limits on the applied entries.
    #[must_use]
    pub fn retention(&self) -> Retention {
        self.retention
    }

    /// The last durable zxid.
    #[must_use]
    pub fn persisted(&self) -> Zxid {
        self.persisted
    }

    /// Records that the log is durable up to `position`. Returns false, and ignores it, if it is of
    /// another generation (ZOOKEEPER-4712).
    ///
    /// # Panics
    /// Panics if the position is after the end of the log.
    pub fn persist(&mut self, position: LogPosition) -> bool {
        if position.generation != self.generation {
            return false;
        }

        let zxid = position.zxid;
        let last = self.last();
        assert!(zxid <= last, "{zxid} is durable, but the log ends at {last}");
        self.persisted = self.persisted.max(zxid);
        true
    }

    /// The last zxid in the tree.
    #[must_use]
    pub fn applied(&self) -> Zxid {
        self.applied
    }

    /// Records that the tree was discarded. If it is needed again, it is rebuilt from the whole
    /// log.
    pub(crate) fn discard_tree(&mut self) {
        self.applied = self.last();
    }

    /// The last zxid in the log.
    #[must_use]
    pub fn last(&self) -> Zxid {
        self.entries.back().map_or(self.base, |(zxid, _)| *zxid)
    }

    /// The zxid before the first retained entry. The log cannot be truncated to an earlier zxid.
    #[must_use]
    pub fn base(&self) -> Zxid {
        self.base
    }

    /// The last committed zxid.
    #[must_use]
    pub fn committed(&self) -> Zxid {
        self.committed
    }

    /// True if `zxid` may be appended next.
    #[must_use]
    pub fn continues_with(&self, zxid: Zxid) -> bool {
        zxid.follows(self.last())
    }

    /// Appends a transaction.
    ///
    /// # Panics
    /// Panics if `zxid` does not directly follow the last entry.
    pub fn push(&mut self, zxid: Zxid, txn: P) {
        assert!(self.continues_with(zxid), "{zxid} cannot follow {}", self.last());
        self.entries.push_back((zxid, txn));
    }

    /// The size of the applied entries that are retained for learners, in bytes.
    #[must_use]
    pub fn retained_bytes(&self) -> usize {
        self.bytes
    }

    /// Drops entries up to `zxid`, which the tree has applied, until the retention limits are met.
    pub fn compact(&mut self, zxid: Zxid, size: impl Fn(&P) -> usize) {
        let fresh = self.after(self.sized_upto).take_while(|(kept, _)| *kept <= zxid);
        self.bytes += fresh.map(|(_, txn)| size(txn)).sum::<usize>();
        self.sized_upto = self.sized_upto.max(zxid);

        // The tree still needs the entries after `zxid`, so they stay whatever the limits are.
        while (self.entries.len() > self.retention.count || self.bytes > self.retention.bytes)
            && let Some((first, txn)) = self.entries.pop_front_if(|(first, _)| *first <= zxid)
        {
            self.bytes -= size(&txn);
            let previous = core::mem::replace(&mut self.base, first);
            if previous.epoch() < first.epoch() {
                self.record_epoch_end(previous, first.epoch());
            }
        }
    }

    /// Commits all transactions up to `zxid`.
    ///
    /// # Panics
    /// Panics if `zxid` is before the commit point, or after the end of the log.
    pub fn commit(&mut self, zxid: Zxid) {
        assert!(zxid <= self.last(), "commit of {zxid} is beyond the last zxid {}", self.last());
        assert!(
            zxid >= self.committed,
            "the commit point cannot fall from {} to {zxid}",
            self.committed
        );

        self.committed = zxid;
        self.applied = self.applied.max(zxid);
    }

    /// True if the history contains the transaction. Every zxid up to the base counts as contained.
    #[must_use]
    pub fn contains(&self, zxid: Zxid) -> bool {
        zxid <= self.base || self.last_common(zxid) == Some(zxid)
    }

    /// The number of retained entries up to and including `zxid`.
    fn count_upto(&self, zxid: Zxid) -> usize {
        // This runs for every transaction, mostly in the last epoch, where the zxid gives the index
        // directly.
        let offset = usize::try_from(self.last().0.saturating_sub(zxid.0)).unwrap_or(0);
        let guess = self.entries.len().saturating_sub(offset);
        if zxid >= self.last() || guess > 0 && self.entries[guess - 1].0 == zxid {
            return guess;
        }

        self.entries.partition_point(|(kept, _)| *kept <= zxid)
    }

    /// The retained entries after `zxid`.
    pub fn after(&self, zxid: Zxid) -> impl Iterator<Item = &(Zxid, P)> {
        self.entries.range(self.count_upto(zxid)..)
    }

    /// The retained entries after `since`, up to and including `upto`.
    pub fn between(&self, since: Zxid, upto: Zxid) -> vec_deque::Iter<'_, (Zxid, P)> {
        self.entries.range(self.count_upto(since.min(upto))..self.count_upto(upto))
    }

    /// The zxid after the commit point.
    pub(crate) fn first_uncommitted(&self) -> Option<Zxid> {
        self.entries.get(self.count_upto(self.committed)).map(|(zxid, _)| *zxid)
    }

    /// The last of the entries after `since` that meet a condition, or else `since`. An entry that
    /// meets the condition must not follow one that does not.
    pub(crate) fn last_meeting(&self, since: Zxid, condition: impl Fn(Zxid) -> bool) -> Zxid {
        let count = self.entries.partition_point(|(zxid, _)| *zxid <= since || condition(*zxid));
        count.checked_sub(1).map_or(since, |index| self.entries[index].0)
    }

    /// Removes the entries after `zxid`, and starts a new generation.
    ///
    /// # Panics
    /// Panics if that would remove a transaction that is committed or no longer retained, or if the
    /// generation is not new.
    pub fn truncate(&mut self, zxid: Zxid, generation: u64) {
        assert!(
            zxid >= self.committed,
            "truncation to {zxid} removes committed {}",
            self.committed
        );
        assert!(zxid >= self.base, "truncation to {zxid} passes the retained base {}", self.base);
        assert!(generation > self.generation, "a truncation reuses log generation {generation}");

        self.generation = generation;
        self.entries.truncate(self.count_upto(zxid));

        // A commit point between two epochs names no transaction, and may now be after the end.
        self.committed = self.committed.min(self.last());
        self.applied = self.applied.min(self.last());
        self.persisted = self.persisted.min(self.last());

        // The next `compact` recomputes the size.
        self.bytes = 0;
        self.sized_upto = self.base;
    }

    /// Chooses how to synchronize a learner whose log ends at `last`. Transactions up to
    /// `commit_point` are or will be committed, and that point is never before the
    /// [retained](History::compact) entries.
    ///
    /// Relies on log matching: two logs that contain the same zxid are equal up to it.
    #[must_use]
    pub fn sync_mode(&self, last: Zxid, commit_point: Zxid) -> SyncMode {
        if last.counter() == 0 && last >= self.base {
            // `last` is the start of an epoch that had no transactions.
            return SyncMode::Diff(last);
        }

        // A lower zxid alone proves no prefix: the learner may have an uncommitted tail of an older
        // epoch (ZOOKEEPER-2832).
        let common = self.last_common(last);
        mutant!(DiffInsteadOfSnap, let common = common.or(Some(last)));
        let Some(common) = common else { return SyncMode::Snap };
        mutant!(PrefixAssumedFromZxid, let common = if last < self.last() { last } else { common });

        // Uncommitted transactions are proposed again, so that the learner acknowledges them.
        match common.min(commit_point) {
            same if same == last => SyncMode::Diff(last),
            // Java learners can truncate only to a transaction that they have, and not across an
            // epoch boundary.
            to if to.counter() > 0 && to.epoch() == last.epoch() => SyncMode::Trunc(to),
            _ => SyncMode::Snap,
        }
    }

    /// True if the log on disk may serve a DIFF after `last`, which is older than the retained
    /// entries and so is committed if it is there.
    ///
    /// The caller must rule out a gap at the end of an epoch. Epoch 0 is excluded, because its zxids
    /// come from standalone runs.
    #[must_use]
    pub fn may_have_logged(&self, last: Zxid) -> bool {
        last < self.base && last.epoch() > Epoch::ZERO
    }

    /// The highest zxid up to `last` in this history, retained or not; `None` if that is unknown.
    pub(crate) fn last_shared(&self, last: Zxid) -> Option<Zxid> {
        if let Some(common) = self.last_common(last) {
            return Some(common);
        }

        // Zxids have no gaps within an epoch, so its end stands for all of its transactions.
        let mut ends = self.epoch_ends.iter().copied().chain([(self.base, Epoch(u32::MAX))]);
        let (end, next) = ends.rfind(|(end, _)| end.epoch() <= last.epoch())?;
        mutant!(UnknownEpochIsLost, let next = Epoch(u32::MAX));
        (last.epoch() < next).then_some(end.min(last))
    }

    /// The last zxid that this log shares with one that ends at `last`; `None` if that is before
    /// the retained entries.
    #[must_use]
    pub fn last_common(&self, last: Zxid) -> Option<Zxid> {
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

    /// An event in the life of an ensemble's log.
    #[derive(Clone, Copy)]
    enum Step {
        Propose,
        /// Proposes a transaction, and commits everything.
        Commit,
        /// Elects a leader that lacks up to this many uncommitted transactions.
        Lead(usize),
    }

    const STEPS: [Step; 5] =
        [Step::Propose, Step::Commit, Step::Lead(0), Step::Lead(1), Step::Lead(usize::MAX)];

    /// Long enough to reach every case in several ways.
    const LENGTH: u32 = 7;

    /// Returns the log after each step, and the final commit point.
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
    fn the_ends_of_epochs_outlast_their_entries() {
        let at = |epoch: i64, counter: i64| Zxid(epoch << 32 | counter);
        let mut history =
            History::recovered(at(2, 5), [], Zxid::ZERO, Retention { count: 0, bytes: 0 });
        [at(2, 6), at(4, 1), at(4, 2)].into_iter().for_each(|zxid| history.push(zxid, ()));
        history.commit(at(4, 2));
        history.compact(at(4, 2), |()| 1);

        let shared = [at(1, 9), at(2, 3), at(2, 9), at(3, 1), at(4, 1)];
        let expected = [None, Some(at(2, 3)), Some(at(2, 6)), Some(at(2, 6)), Some(at(4, 1))];
        assert_eq!(shared.map(|last| history.last_shared(last)), expected);
    }

    #[test]
    fn an_epoch_without_a_recorded_end_is_unknown() {
        let at = |epoch: i64, counter: i64| Zxid(epoch << 32 | counter);
        let mut history: History<()> =
            History::recovered(at(5, 1), [], Zxid::ZERO, Retention { count: 0, bytes: 0 });
        history.record_epoch_end(at(1, 7), Epoch(3));

        let shared = [at(2, 1), at(3, 1), at(4, 1)].map(|last| history.last_shared(last));
        assert_eq!(shared, [Some(at(1, 7)), None, None]);
    }

    #[test]
    fn truncation_keeps_the_commit_point_within_the_log() {
        let (last, start) = (Zxid(1 << 32 | 9), Epoch(2).start_zxid());
        let mut history = History::recovered(last, [], last, Retention { count: 9, bytes: 9 });
        history.push(start.next(), ());
        history.commit(start);
        history.truncate(start, 1);
        assert_eq!((history.committed(), history.last()), (last, last));
    }

    /// For every history, and a learner that stopped at any point of it, the chosen mode reproduces
    /// the leader's log.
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
            // Only committed transactions are applied, and so can be compacted.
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
