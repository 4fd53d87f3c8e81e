//! Reduces the changes of a subtree to the latest ones, and to its deleted root and children.

use std::collections::{BTreeMap, VecDeque};

use inspect::history::{Cause, Change, Clients, Operation};
use ops::undo::Chroot;
use rookeeper_client::{SessionId, Zxid};
use serde_json::{Value, json};

/// The length of each list.
const ENTRIES_MAX: usize = 200;

/// The bytes of one difference that a reply has.
const DIFF_BYTES_MAX: usize = 16 << 10;

/// Deletes of one session belong to one recursive delete unless it pauses for this long.
const PAUSE_MS: i64 = 10_000;

/// The number of recursive deletes that are followed at a time.
const RUNS_MAX: usize = 10_000;

/// Consecutive deletes of one session in one subtree.
struct Run {
    session: SessionId,
    first: Zxid,
    last_ms: i64,
}

pub(super) struct Timeline {
    root: String,
    latest: VecDeque<Change>,
    bytes: usize,
    bytes_max: usize,
    total: usize,
    /// By the path of the root or of one of its children.
    runs: BTreeMap<String, Run>,
    /// Each with the first zxid of its recursive delete, before which it had all its descendants.
    deleted: VecDeque<(Change, Zxid)>,
}

impl Timeline {
    pub(super) fn new(root: &str, bytes_max: usize) -> Timeline {
        Timeline {
            root: root.to_owned(),
            latest: VecDeque::new(),
            bytes: 0,
            bytes_max,
            total: 0,
            runs: BTreeMap::new(),
            deleted: VecDeque::new(),
        }
    }

    pub(super) fn add(&mut self, change: Change) {
        if change.path.ends_with(ops::undo::INTERIM_CHILD) {
            return;
        }

        let path = &change.path;
        let root_bytes = self.root.len();
        let Some(root) = path.get(..root_bytes) else { return };
        self.track_deletions(root, &change);
        if path != root {
            let end = path.match_indices('/').map(|(at, _)| at).find(|at| *at > root_bytes);
            self.track_deletions(&path[..end.unwrap_or(path.len())], &change);
        }

        self.total += 1;
        self.bytes += size_of_change(&change);
        self.latest.push_back(change);
        while self.latest.len() > if self.bytes > self.bytes_max { 1 } else { ENTRIES_MAX } {
            self.bytes -= self.latest.pop_front().as_ref().map_or(0, size_of_change);
        }
    }

    /// Follows the subtree of `top`, which has the change.
    fn track_deletions(&mut self, top: &str, change: &Change) {
        let Change { session, zxid, time_ms, operation, .. } = *change;
        let run =
            self.runs.remove(top).filter(|run| time_ms.saturating_sub(run.last_ms) < PAUSE_MS);
        let is_delete = operation == Operation::Delete && change.cause != Cause::SessionEnd;
        let first = run.as_ref().filter(|run| run.session == session).map_or(zxid, |run| run.first);

        if change.path != top {
            let others = run.filter(|run| run.session != session);
            let next =
                if is_delete { Some(Run { session, first, last_ms: time_ms }) } else { others };
            self.runs.extend(next.map(|run| (top.to_owned(), run)));
        } else if is_delete {
            self.deleted.truncate(ENTRIES_MAX - 1);
            let bare = Change {
                path: change.path.clone(),
                before: None,
                after: None,
                acls: [None, None],
                ..*change
            };
            self.deleted.push_front((bare, first));
        } else if operation == Operation::Create {
            self.deleted.retain(|(deleted, _)| deleted.path != top);
        }

        if self.runs.len() > RUNS_MAX {
            self.runs.pop_last();
        }
    }

    /// Keeps the entries whose paths are shown. Returns true if it has removed any.
    pub(super) fn restrict(&mut self, shows: impl Fn(&str) -> bool) -> bool {
        let changes = self.latest.len();
        let deleted = self.deleted.len();
        self.latest.retain(|change| shows(&change.path));
        self.deleted.retain(|(change, _)| shows(&change.path));
        self.total -= changes - self.latest.len();
        (changes, deleted) != (self.latest.len(), self.deleted.len())
    }

    /// Both lists have the newest entry first.
    pub(super) fn describe(&self, clients: &Clients, chroot: &Chroot) -> Value {
        let entry = |change: &Change, first: Zxid| {
            json!({
                "zxid": change.zxid.to_string(),
                "before": Zxid(first.0.saturating_sub(1)).to_string(),
                "timeMs": change.time_ms,
                "operation": change.operation,
                "cause": change.cause,
                "path": chroot.to_client(&change.path),
                "session": format!("{:#x}", change.session.0),
                "client": clients.describe(change),
            })
        };

        let changes = self.latest.iter().rev().map(|change| {
            let mut entry = entry(change, change.zxid);
            let mut decoded = change.clone();
            let values = decoded.before.iter_mut().chain(&mut decoded.after);
            for data in values.filter_map(|it| it.data.as_mut()?.0.as_mut()) {
                *data = super::charset::to_utf8(data).into_owned();
            }

            // Only the charset may have changed.
            let shown = if decoded.before == decoded.after { change } else { &decoded };
            entry["diff"] = shorten(&shown.diff()).into();
            entry
        });

        let deleted: Value =
            self.deleted.iter().map(|(change, first)| entry(change, *first)).collect();
        json!({ "changes": changes.collect::<Value>(), "total": self.total, "deleted": deleted })
    }
}

/// Returns as much of a unified diff as a reply has room for.
pub(super) fn shorten(diff: &str) -> String {
    let diff = super::diff::abridge(diff);
    let (shown, rest) = diff.split_at(diff.floor_char_boundary(DIFF_BYTES_MAX));
    let more = if rest.is_empty() { "" } else { "\n\\ rookeeper history --diff shows the rest" };
    format!("{shown}{more}")
}

fn size_of_change(change: &Change) -> usize {
    let values = || change.before.iter().chain(&change.after);
    let data = values().filter_map(|it| it.data.as_ref()?.0.as_ref()).map(Vec::len);
    let acls = values().flat_map(|it| it.acl.iter().flatten()).map(String::len);
    change.path.len() + data.chain(acls).sum::<usize>()
}
