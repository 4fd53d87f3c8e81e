//! Prepares ClickHouse Keeper's writes as ordinary records of a multi (C-216).
//!
//! # Invariants
//! The client's member builds the reply from the request and these records alone.
//! - Each operation ends in one record: its create, delete or error, or else a check of `/`.
//! - Only a successful removeRecursive has more: its deletes, children first, precede its check.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use wire::keeper::{KeeperWrite, SubtreeRequest};
use wire::{CheckTxn, CreateMode, DeleteTxn, ErrorCode, Perms, Stat, Txn, WriteRequest};

use crate::txn::overlay::Overlay;
use crate::txn::prepare::{Preparer, Rules, deletable_parent_of, parent_of, validate, write_part};

/// The most descendants that the removeRecursive operations of one request delete (C-219).
pub const REMOVED_DESCENDANTS_MAX: usize = 20_000;

/// The most znodes and pending changes that one request examines to find them.
const STEPS_MAX: usize = 1 << 20;

/// The bytes of a delete in a multi, apart from its path.
const DELETE_BYTES: usize = 12;

/// More than a record adds to its operation's request, or a log entry to its records.
const OVERHEAD_BYTES: usize = 64;

/// What the removeRecursive operations of one request may still take.
pub(super) struct Removals {
    descendants: usize,
    bytes: usize,
    steps: usize,
    /// The records so far, beyond one for each operation.
    pub(super) extra_records: usize,
}

impl Removals {
    /// The budget of a request. It leaves room in the log entry for all other records.
    pub(super) fn new(rules: &Rules, parts: &[WriteRequest<'_>]) -> Removals {
        let mut encoded = Vec::new();
        for part in parts {
            part.write(&mut encoded);
        }

        let bytes = match rules.entry_bytes_max {
            0 => usize::MAX,
            max => max.saturating_sub(encoded.len() + (parts.len() + 1) * OVERHEAD_BYTES),
        };
        Removals { descendants: REMOVED_DESCENDANTS_MAX, bytes, steps: STEPS_MAX, extra_records: 0 }
    }

    /// Adds a path to those that will be deleted, if its record fits in the log entry.
    fn add_path(&mut self, path: String, paths: &mut Vec<String>) -> Result<(), ErrorCode> {
        spend(&mut self.bytes, DELETE_BYTES + path.len())?;
        paths.push(path);
        Ok(())
    }
}

/// Takes from a budget. After NOTEMPTY, ClickHouse deletes the subtree in smaller steps.
fn spend(budget: &mut usize, amount: usize) -> Result<(), ErrorCode> {
    *budget = budget.checked_sub(amount).ok_or(ErrorCode::NotEmpty)?;
    Ok(())
}

impl Preparer<'_> {
    /// Returns the operation's last record, and appends the earlier ones to `out`.
    #[inline(never)]
    pub(super) fn keeper_write<'a>(
        &self,
        overlay: &mut Overlay,
        write: &KeeperWrite<'a>,
        removals: &mut Removals,
        out: &mut Vec<u8>,
    ) -> Result<Txn<'a>, ErrorCode> {
        use ErrorCode::{BadArguments, BadVersion, NoAuth, NoNode, NodeExists, NotEmpty};

        match write {
            KeeperWrite::CheckNotExists(check) => match self.check(overlay, check) {
                Ok(_) => return Err(NodeExists),
                Err(NoNode | BadVersion) => {}
                failed => return failed,
            },
            KeeperWrite::CreateIfNotExists(create) => {
                if CreateMode::from_code(create.flags).is_some_and(CreateMode::is_sequential) {
                    return Err(BadArguments);
                }

                match self.create(overlay, create) {
                    Err(NodeExists) => {}
                    // ClickHouse sends this for each ancestor, in place of `exists`.
                    Err(NoAuth) => {
                        let node = overlay.node(self.tree, &create.path).or(Err(NoAuth))?;
                        self.check_permission(Perms::READ, &node.acl)?;
                    }
                    prepared => return prepared,
                }
            }
            KeeperWrite::RemoveRecursive(remove) => {
                match self.remove_recursive(overlay, remove, removals, out) {
                    Ok(()) | Err(NoNode) => {}
                    Err(code) => return Err(code),
                }
            }
            KeeperWrite::CheckStat(check, expected) => {
                self.check(overlay, check)?;
                self.compare_stat(overlay, &check.path, expected)?;
            }
            KeeperWrite::TryRemove(delete) => match self.delete(overlay, delete) {
                Err(NoNode | BadVersion | NotEmpty) => {}
                prepared => return prepared,
            },
        }

        // The reply is built from the records, so an operation without an effect needs one too.
        Ok(Txn::Check(CheckTxn { path: "/".into(), version: 0 }))
    }

    fn compare_stat(
        &self,
        overlay: &Overlay,
        path: &str,
        expected: &Stat,
    ) -> Result<(), ErrorCode> {
        let node = overlay.node(self.tree, path)?;
        let data_length = i32::try_from(node.data_len).unwrap_or(i32::MAX);
        let stat =
            node.stat().shown(self.owner_of(&node).client_visible(), data_length, node.children);

        let fields = |stat: &Stat| {
            let counts =
                [stat.version, stat.cversion, stat.aversion, stat.data_length, stat.num_children];
            [stat.czxid.0, stat.mzxid.0, stat.pzxid.0, stat.ctime, stat.mtime, stat.ephemeral_owner]
                .into_iter()
                .chain(counts.map(i64::from))
        };

        let is_equal = |(expected, actual)| expected == -1 || expected == actual;
        let is_match = fields(expected).zip(fields(&stat)).all(is_equal);
        if is_match { Ok(()) } else { Err(ErrorCode::BadVersion) }
    }

    fn remove_recursive(
        &self,
        overlay: &mut Overlay,
        remove: &SubtreeRequest<'_>,
        removals: &mut Removals,
        out: &mut Vec<u8>,
    ) -> Result<(), ErrorCode> {
        validate(&remove.path)?;
        let parent = overlay.node(self.tree, deletable_parent_of(&remove.path)?)?;
        self.check_permission(Perms::DELETE, &parent.acl)?;

        // A path sorts before its descendants, so the reverse order deletes children first.
        let mut paths = self.removable_paths(overlay, remove, removals)?;
        paths.sort_unstable();
        for path in paths.into_iter().rev() {
            let node = overlay.node(self.tree, &path).expect("the search has found the znode");
            assert_eq!(node.children, 0, "a znode is removed before its children");

            overlay.add_hint(self.context.zxid, node.id, 0);
            self.remove(overlay, &path, parent_of(&path)?, node);
            write_part(&Txn::Delete(DeleteTxn { path: path.into() }), out);
            removals.extra_records += 1;
        }

        Ok(())
    }

    /// The paths that the subtree will have after all pending transactions.
    fn removable_paths(
        &self,
        overlay: &Overlay,
        remove: &SubtreeRequest<'_>,
        removals: &mut Removals,
    ) -> Result<Vec<String>, ErrorCode> {
        let tree = self.tree;
        let prefix = format!("{}/", remove.path);
        let mut paths = Vec::from([String::from(&*remove.path)]);
        let mut expected = 1;
        let mut visited = 0;

        // The size is judged first, so that the error does not depend on the order of the children.
        let mut permission = Ok(());
        while let Some(path) = paths.get(visited).cloned() {
            let node = overlay.node(tree, &path)?;
            permission = permission.and_then(|()| self.check_permission(Perms::DELETE, &node.acl));

            let children = node.children.unsigned_abs() as usize;
            spend(&mut removals.descendants, children)?;
            visited += 1;
            expected += children;
            if expected > remove.limit as usize {
                return Err(ErrorCode::NotEmpty);
            }
            if children > 0 {
                self.add_applied_children(overlay, &path, removals, &mut paths)?;
            }

            if visited == paths.len() && visited < expected {
                // The missing znodes are not applied yet, and the overlay has no lists of children.
                spend(&mut removals.steps, overlay.pending_changes())?;
                let is_new = |path: &&str| path.starts_with(&prefix) && tree.node(path).is_none();
                for created in overlay.surviving_paths().filter(is_new) {
                    removals.add_path(created.into(), &mut paths)?;
                }
            }
        }

        permission.map(|()| paths)
    }

    /// Adds the children that are in the tree, and will exist after all pending transactions.
    fn add_applied_children(
        &self,
        overlay: &Overlay,
        parent: &str,
        removals: &mut Removals,
        paths: &mut Vec<String>,
    ) -> Result<(), ErrorCode> {
        let Some(node) = self.tree.node(parent) else { return Ok(()) };

        for name in node.children() {
            spend(&mut removals.steps, 1)?;
            let child = format!("{parent}/{name}");
            if overlay.node(self.tree, &child).is_ok() {
                removals.add_path(child, paths)?;
            }
        }
        Ok(())
    }
}
