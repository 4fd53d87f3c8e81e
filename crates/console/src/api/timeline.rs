//! Reduces the changes of a subtree to the latest ones, and to its deleted root and children.

use std::collections::VecDeque;

use inspect::history::{Change, Clients};
use ops::undo::Chroot;
use rookeeper_client::Zxid;
use serde_json::{Value, json};

use super::deletions::{Deleted, Deletions};

/// The number of changes that are kept.
const ENTRIES_MAX: usize = 200;

/// The bytes of one difference that a reply has.
const DIFF_BYTES_MAX: usize = 16 << 10;

pub(super) struct Timeline {
    root_bytes: usize,
    /// Each with the zxid from which its undo starts.
    latest: VecDeque<(Change, Zxid)>,
    bytes: usize,
    bytes_max: usize,
    total: usize,
    deletions: Deletions,
}

impl Timeline {
    pub(super) fn new(root: &str, bytes_max: usize) -> Timeline {
        Timeline {
            root_bytes: root.len(),
            latest: VecDeque::new(),
            bytes: 0,
            bytes_max,
            total: 0,
            deletions: Deletions::default(),
        }
    }

    pub(super) fn add(&mut self, change: Change) {
        if change.path.ends_with(ops::undo::INTERIM_CHILD) {
            return;
        }

        let path = &change.path;
        let Some(root) = path.get(..self.root_bytes) else { return };
        let end = path.match_indices('/').map(|(at, _)| at).find(|at| *at > self.root_bytes);
        let tops = [root, &path[..end.unwrap_or(path.len())]];
        let first = self.deletions.add(if path == root { &tops[..1] } else { &tops }, &change);

        self.total += 1;
        self.bytes += size_of_change(&change);
        self.latest.push_back((change, first));
        while self.latest.len() > if self.bytes > self.bytes_max { 1 } else { ENTRIES_MAX } {
            self.bytes -= self.latest.pop_front().map_or(0, |(change, _)| size_of_change(&change));
        }
    }

    /// Both lists have the newest entry first.
    pub(super) fn describe(&self, clients: &Clients, chroot: &Chroot) -> Value {
        let before = |zxid: Zxid| Zxid(zxid.0.saturating_sub(1)).to_string();
        let entry = |change: &Change, first: Zxid| {
            json!({
                "zxid": change.zxid.to_string(),
                "before": before(first),
                "timeMs": change.time_ms,
                "operation": change.operation,
                "cause": change.cause,
                "path": chroot.to_client(&change.path),
                "session": format!("{:#x}", change.session.0),
                "client": clients.describe(change),
            })
        };

        let changes = self.latest.iter().rev().map(|(change, first)| {
            let mut entry = entry(change, *first);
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

        let deleted =
            self.deletions.deleted.iter().map(|Deleted { change, first, others, .. }| {
                let mut entry = entry(change, *first);
                entry["others"] = others
                    .map(|(first, count)| json!({ "before": before(first), "count": count }))
                    .into();
                entry
            });
        let deleted: Value = deleted.collect();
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
