//! Recognizes the recursive deletes in the history of a subtree, beside the work of other clients.

use std::collections::{BTreeMap, HashMap, VecDeque};
use std::hash::{BuildHasher, RandomState};

use inspect::history::{Change, Operation, Value};
use rookeeper_client::{SessionId, Zxid};

/// Deletes of one session belong to one recursive delete unless it pauses for this long. That gives
/// a user the time to repeat one that has failed.
const PAUSE_MS: i64 = 60_000;

/// The number of recursive deletes that are followed at a time, and of subtrees that are counted.
const RUNS_MAX: usize = 10_000;

/// The number of deleted subtrees that are kept.
const DELETED_MAX: usize = 200;

/// How many of its paths stand for a recursive delete.
const WITNESSES_MAX: usize = 32;

/// How many emptied directories a recursive delete remembers.
const PARENTS_MAX: usize = 32;

/// Consecutive deletes of one session in one subtree.
struct Run {
    first: Zxid,
    last_ms: i64,
    count: usize,
    /// Its first znodes. A restore creates those last.
    witnesses: Vec<Witness>,
    /// By the hash of each parent of its znodes, until that is deleted too: the first delete below
    /// it. `None` if there are too many.
    parents: Option<HashMap<u64, Zxid>>,
}

/// A deleted znode whose return shows a restore.
struct Witness {
    path_hash: u64,
    had_data: bool,
}

fn has_data(value: Option<&Value>) -> bool {
    value.and_then(|it| it.data.as_ref()?.0.as_ref()).is_some_and(|data| !data.is_empty())
}

/// A subtree that was deleted, and is not restored.
pub(super) struct Deleted {
    /// The delete of its root.
    pub(super) change: Change,
    /// The start of its recursive delete.
    pub(super) first: Zxid,
    /// The first of the other deletes in it, and their number. They may be the work of a queue's
    /// consumer, or an attempt that was interrupted.
    pub(super) others: Option<(Zxid, usize)>,
    witnesses: Vec<Witness>,
}

#[derive(Default)]
pub(super) struct Deletions {
    /// By the subtree and the session.
    runs: BTreeMap<(String, SessionId), Run>,
    /// The first delete in each subtree that exists, and the number of all.
    totals: BTreeMap<String, (Zxid, usize)>,
    /// The newest comes first.
    pub(super) deleted: VecDeque<Deleted>,
    hasher: RandomState,
}

impl Deletions {
    /// Follows the subtrees at `tops`, which have the change. Returns the zxid from which an undo of
    /// the change starts: a deleted znode comes back with the descendants that went before it.
    pub(super) fn add(&mut self, tops: &[&str], change: &Change) -> Zxid {
        if change.is_ephemeral {
            return change.zxid;
        }
        if change.operation == Operation::Delete {
            let starts = tops.iter().map(|top| self.add_delete(top, change));
            return starts.last().unwrap_or(change.zxid);
        }

        for top in tops {
            self.runs.remove(&((*top).to_owned(), change.session));
        }

        // A lock's client creates its parents again at once, which restores nothing.
        let has_data = has_data(change.after.as_ref());
        if (has_data || change.operation == Operation::Create) && !self.deleted.is_empty() {
            let written = self.hasher.hash_one(&change.path);
            self.deleted.retain_mut(|deleted| {
                deleted.witnesses.retain(|it| it.path_hash != written || it.had_data && !has_data);
                !deleted.witnesses.is_empty()
            });
        }
        change.zxid
    }

    fn add_delete(&mut self, top: &str, change: &Change) -> Zxid {
        let Change { session, zxid, time_ms, ref path, .. } = *change;
        let key = (top.to_owned(), session);
        let run =
            self.runs.remove(&key).filter(|run| time_ms.saturating_sub(run.last_ms) < PAUSE_MS);
        let mut run = run.unwrap_or_else(|| Run {
            first: zxid,
            last_ms: time_ms,
            count: 0,
            witnesses: Vec::new(),
            parents: Some(HashMap::new()),
        });
        run.last_ms = time_ms;
        run.count += 1;

        let hash = self.hasher.hash_one(path);
        if run.witnesses.len() < WITNESSES_MAX || path == top {
            let had_data = has_data(change.before.as_ref());
            run.witnesses.push(Witness { path_hash: hash, had_data });
        }

        let start = run.parents.as_mut().map_or(run.first, |it| it.remove(&hash).unwrap_or(zxid));
        if let Some((parents, (parent, _))) = run.parents.as_mut().zip(path.rsplit_once('/')) {
            let first = parents.entry(self.hasher.hash_one(parent)).or_insert(start);
            *first = start.min(*first);
        }
        run.parents.take_if(|parents| parents.len() > PARENTS_MAX);

        let (earliest, total) = self.totals.remove(top).unwrap_or((zxid, 0));
        if path == top {
            let others =
                Some((earliest, (total + 1).saturating_sub(run.count))).filter(|it| it.1 > 0);
            let change = Change {
                path: path.clone(),
                before: None,
                after: None,
                acls: [None, None],
                ..*change
            };
            self.deleted.truncate(DELETED_MAX - 1);
            self.deleted.push_front(Deleted {
                change,
                first: run.first,
                others,
                witnesses: run.witnesses,
            });
        } else {
            self.totals.insert(top.to_owned(), (earliest, total + 1));
            self.runs.insert(key, run);
            self.enforce_limits(time_ms);
        }
        start
    }

    /// Keeps the larger half, because those are the ones that an accident would have.
    fn enforce_limits(&mut self, now_ms: i64) {
        fn median(counts: impl Iterator<Item = usize>) -> usize {
            let mut counts = Vec::from_iter(counts);
            counts.sort_unstable();
            counts[counts.len() / 2]
        }

        if self.runs.len() > RUNS_MAX {
            let weight = |run: &Run| {
                if now_ms.saturating_sub(run.last_ms) < PAUSE_MS { run.count } else { 0 }
            };
            let median = median(self.runs.values().map(weight));
            self.runs.retain(|_, run| weight(run) > median);
        }
        if self.totals.len() > RUNS_MAX {
            let median = median(self.totals.values().map(|(_, count)| *count));
            self.totals.retain(|_, (_, count)| *count > median);
        }
    }
}
