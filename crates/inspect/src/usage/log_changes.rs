//! The net effect of a log on the sizes in its snapshot.
//!
//! The log is read first, and the snapshot is then streamed past it. So memory grows with the
//! znodes that the log changes, and not with the tree, which may already fill the machine.

use std::collections::{HashMap, HashSet};

use base::Zxid;
use foldhash::fast::RandomState;
use tree::{Footprint, Owner};
use wire::{LogEntry, StatPersisted, Txn};

use super::totals::{ZnodeSize, data_bytes};
use crate::Result;
use crate::history::{Depth, Edit, Operation, Selection, Subtree};

/// What the log has done at one path.
#[derive(Clone, Copy)]
enum Change {
    /// It has set the data of the snapshot's znode.
    Set { data_bytes: u32, mtime: i64 },
    /// It has deleted the snapshot's znode.
    Deleted,
    /// It has created a znode that the snapshot lacks.
    Created(ZnodeSize),
    /// It has deleted the snapshot's znode, and created another.
    Replaced(ZnodeSize),
}

type ByName<T> = HashMap<Box<str>, T, RandomState>;

/// The changes of a tree.
pub struct LogChanges {
    /// All znodes.
    selection: Selection,
    /// The zxid of the snapshot.
    start: Zxid,
    /// The zxid of the last transaction, or else `start`.
    pub last: Zxid,
    /// The changes by parent and name. For `/`, both are empty.
    directories: ByName<ByName<Change>>,
    /// A closeSession need not list the ephemerals that it deletes.
    closed_sessions: HashSet<i64, RandomState>,
}

impl LogChanges {
    /// No changes yet after the snapshot with the zxid `start`.
    pub fn new(start: Zxid) -> LogChanges {
        LogChanges {
            selection: Selection { path: "/".to_owned(), depth: Depth::Subtree },
            start,
            last: start,
            directories: HashMap::default(),
            closed_sessions: HashSet::default(),
        }
    }

    /// Takes the next entry of the log.
    pub fn record(&mut self, entry: &LogEntry<'_>) -> Result<()> {
        let header = &entry.header;
        if header.zxid <= self.last {
            return Ok(());
        }
        self.last = header.zxid;

        if matches!(entry.txn, Txn::CloseSession(_)) && header.session.0 != 0 {
            self.closed_sessions.insert(header.session.0);
        }

        let LogChanges { selection, directories, .. } = self;
        Subtree::new(selection, false).for_each_edit(entry, &mut |_, edit| {
            record_edit(directories, edit, header.time_ms);
            Ok(())
        })
    }

    /// Visits a znode of the snapshot as the log has left it, and its new descendants, in preorder.
    pub fn visit_stored(
        &self,
        path: &str,
        stat: &StatPersisted,
        data: Option<&[u8]>,
        visit: &mut dyn FnMut(&str, ZnodeSize),
    ) {
        // A fuzzy snapshot also has some of the znodes that the log creates.
        let is_from_log = self.start < stat.czxid && stat.czxid <= self.last;
        if is_from_log {
            return;
        }

        let mut size = ZnodeSize::from_stored(stat, data);
        match self.get(path) {
            None => {}
            Some(Change::Set { data_bytes, mtime }) => set_data(&mut size, data_bytes, mtime),
            Some(Change::Deleted | Change::Created(_) | Change::Replaced(_)) => return,
        }

        size.footprint.had_children |= self.directories.contains_key(path);
        self.visit_with_created(path, size, visit);
    }

    fn get(&self, path: &str) -> Option<Change> {
        let (parent, name) = wire::path::split(path).unwrap_or_default();
        self.directories.get(parent)?.get(name).copied()
    }

    fn visit_with_created(
        &self,
        path: &str,
        size: ZnodeSize,
        visit: &mut dyn FnMut(&str, ZnodeSize),
    ) {
        // Visits one znode, and returns the changes of its children.
        let mut enter = |path: &str, size: ZnodeSize| {
            let children = self.directories.get_key_value(path);
            if !self.closed_sessions.contains(&size.session) {
                visit(path, size);
            }
            children.map(|(path, changes)| (path.trim_end_matches('/'), changes.iter()))
        };

        let mut open = Vec::from_iter(enter(path, size));
        while let Some((parent, changes)) = open.last_mut() {
            match changes.next() {
                Some((name, Change::Created(size) | Change::Replaced(size))) => {
                    let path = format!("{parent}/{name}");
                    open.extend(enter(&path, *size));
                }
                Some((_, Change::Set { .. } | Change::Deleted)) => {}
                None => open.truncate(open.len() - 1),
            }
        }
    }
}

fn record_edit(directories: &mut ByName<ByName<Change>>, edit: &Edit<'_>, mtime: i64) {
    if edit.operation == Operation::Delete
        && directories.get(edit.path).is_some_and(HashMap::is_empty)
    {
        directories.remove(edit.path);
    }

    let (parent, name) = wire::path::split(edit.path).unwrap_or_default();
    if edit.operation == Operation::Create {
        mark_as_parent(directories, parent);
    }

    let siblings = directories.entry(parent.into()).or_default();
    let data_bytes = data_bytes(edit.data);
    let change = match (edit.operation, siblings.get_mut(name)) {
        (Operation::SetAcl, _) => return,
        (Operation::Create, earlier) => {
            let has_owner = edit.owner != Owner::Persistent;
            let footprint = Footprint { data_bytes, has_owner, ..Footprint::default() };
            let size = ZnodeSize { footprint, session: edit.owner.client_visible(), mtime };
            if earlier.is_some() { Change::Replaced(size) } else { Change::Created(size) }
        }
        // The many short-lived znodes of locks and queues must not add up.
        (Operation::Delete, Some(Change::Created(_))) => {
            siblings.remove(name);
            if siblings.is_empty() {
                siblings.shrink_to_fit();
            }
            return;
        }
        (Operation::Delete, _) => Change::Deleted,
        (_, Some(Change::Created(size) | Change::Replaced(size))) => {
            return set_data(size, data_bytes, mtime);
        }
        (Operation::SetData | Operation::Reconfig, _) => Change::Set { data_bytes, mtime },
    };

    siblings.insert(name.into(), change);
}

/// Notes that a znode from the log has got a child. Its directory does not show that, because it
/// can also hold the deleted children of an earlier znode at `path`.
fn mark_as_parent(directories: &mut ByName<ByName<Change>>, path: &str) {
    let (parent, name) = wire::path::split(path).unwrap_or_default();
    let change = directories.get_mut(parent).and_then(|siblings| siblings.get_mut(name));
    if let Some(Change::Created(size) | Change::Replaced(size)) = change {
        size.footprint.had_children = true;
    }
}

fn set_data(size: &mut ZnodeSize, data_bytes: u32, mtime: i64) {
    size.footprint.data_bytes = data_bytes;
    size.footprint.was_set = true;
    size.mtime = mtime;
}

#[cfg(test)]
mod tests {
    use base::SessionId;
    use wire::{CreateTxn, DeleteTxn, TxnHeader};

    use super::*;

    fn create(path: &str) -> Txn<'_> {
        let path = path.into();
        Txn::Create(CreateTxn { path, data: None, acl: None, ephemeral: false, parent_cversion: 1 })
    }

    fn delete(path: &str) -> Txn<'_> {
        Txn::Delete(DeleteTxn { path: path.into() })
    }

    /// The znodes that have had children, among the root and those that `log` creates.
    fn parents_after(log: Vec<Txn<'_>>) -> Vec<String> {
        let mut changes = LogChanges::new(Zxid(0));
        for (txn, zxid) in log.into_iter().zip((1..).map(Zxid)) {
            let header = TxnHeader { session: SessionId(1), cxid: 0, zxid, time_ms: 0, op: 0 };
            changes.record(&LogEntry { header, txn, digest: None }).unwrap();
        }

        let mut parents = Vec::new();
        changes.visit_stored("/", &StatPersisted::default(), None, &mut |path, size| {
            parents.extend(size.footprint.had_children.then(|| path.to_owned()));
        });
        parents
    }

    #[test]
    fn a_znode_that_is_created_again_has_had_only_its_own_children() {
        let mut log = vec![delete("/a/old"), delete("/a"), create("/a")];
        assert_eq!(parents_after(log.clone()), ["/"]);

        log.extend([create("/a/new"), delete("/a/new")]);
        assert_eq!(parents_after(log), ["/", "/a"]);
    }
}
