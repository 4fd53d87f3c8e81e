//! Reads the selected znodes of a snapshot, and finds out from when they are exact.

use std::collections::{HashMap, HashSet};
use std::io::Read;

use base::Zxid;
use storage::{Seen, SnapshotFile};
use wire::{LogEntry, StatPersisted};

use super::change::Operation;
use super::moment::Point;
use super::query::{Query, Selection};
use super::subtree::{Subtree, weigh_acl};
use crate::Result;

/// The snapshot at which a scan starts or resumes.
#[derive(Clone, Copy, Default)]
pub(super) struct Start {
    pub(super) point: Point,
    /// The highest zxid of which the snapshot shows an effect.
    pub(super) exact_from: Zxid,
    /// The highest zxid in a znode's stat.
    pub(super) changed: Zxid,
    pub(super) digest: Option<u64>,
}

impl Start {
    /// The tree before the very first transaction.
    pub(super) fn empty(query: &Query) -> (Start, Subtree<'_>) {
        let mut subtree = Subtree::new(query.selection(), query.needs_values());
        for path in ["/", "/zookeeper", "/zookeeper/quota"] {
            if query.selection().contains(path) {
                subtree.insert(path, Some(&[]), None, StatPersisted::default());
            }
        }
        (Start::default(), subtree)
    }

    /// Reads a snapshot. Once the subtree exceeds `bytes_max`, nothing more is added to it.
    pub(super) fn read<'q>(
        input: &mut (dyn Read + Send),
        file: &SnapshotFile,
        query: &'q Query,
        bytes_max: usize,
        progress: &mut dyn FnMut(u64),
    ) -> Result<(Start, Subtree<'q>)> {
        let mut subtree = Subtree::new(query.selection(), query.needs_values());
        let mut acls = HashMap::new();
        let lost = tree::deny_all_acl();
        let mut changed = Zxid::ZERO;
        let mut timed = (Zxid::ZERO, 0);

        let end = storage::verify_snapshot_stream(input, file, progress, &mut |seen| match seen {
            _ if subtree.bytes > bytes_max => {}
            Seen::Acl(id, list) if query.needs_values() => {
                subtree.bytes += weigh_acl(list);
                acls.insert(id, list.to_vec());
            }
            Seen::Session(_) | Seen::Acl(..) => {}
            Seen::Node { path, data, acl_id, stat } => {
                // The configuration node carries a version that need not be a zxid of this log.
                if path != "/zookeeper/config" {
                    changed = changed.max(stat.mzxid).max(stat.pzxid);
                    timed = timed.max((stat.mzxid, stat.mtime));
                }

                let path = if path.is_empty() { "/" } else { path };
                if query.selection().contains(path) {
                    // The log supplies an ACL that a fuzzy snapshot lacks (C-024).
                    let acl = acls.get(&acl_id).map(Vec::as_slice);
                    subtree.insert(path, data, acl.or((acl_id != -1).then_some(&lost)), *stat);
                }
            }
        });
        let end = end.map_err(|error| error.to_string())?;

        let time_ms = (timed.0 == file.zxid && changed > Zxid::ZERO).then_some(timed.1);
        let point = Point { zxid: file.zxid, time_ms };
        Ok((
            Start { point, exact_from: end.zxid.max(changed), changed, digest: end.digest },
            subtree,
        ))
    }

    /// True if no change precedes the snapshot.
    pub(super) fn is_initial(&self) -> bool {
        self.point.zxid == Zxid::ZERO
            || self.point.zxid.counter() == 0 && self.changed == Zxid::ZERO
    }

    /// True if the snapshot may reach beyond `exact_from`. Only a digest records where it ended.
    pub(super) fn has_open_end(&self) -> bool {
        self.digest.is_none() && !self.is_initial()
    }
}

/// Finds later deletes and ACL changes that a state already shows. They leave no zxid in a fuzzy
/// snapshot.
#[derive(Default)]
pub(super) struct Lookahead {
    /// The znodes that were created after the state, and still exist.
    created: HashSet<String>,
}

impl Lookahead {
    /// True if `subtree` has an effect of this later transaction.
    pub(super) fn is_shown(
        &mut self,
        subtree: &mut Subtree<'_>,
        selection: &Selection,
        entry: &LogEntry<'_>,
    ) -> Result<bool> {
        let mut is_shown = false;
        subtree.for_each_edit(entry, &mut |subtree, edit| {
            let znode = subtree.znodes.get(edit.path);
            match edit.operation {
                _ if !selection.contains(edit.path) => {}
                Operation::Create => drop(self.created.insert(edit.path.to_owned())),
                Operation::Delete => is_shown |= !self.created.remove(edit.path) && znode.is_none(),
                Operation::SetAcl if !self.created.contains(edit.path) => {
                    is_shown |= znode.is_none_or(|it| it.stat.aversion >= edit.version);
                }
                _ => {}
            }
            Ok(())
        })?;
        Ok(is_shown)
    }
}
