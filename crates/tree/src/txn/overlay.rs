//! The effects of prepared transactions that are not yet applied (Java: `outstandingChanges`).
//!
//! # Invariants
//! - The tree plus the overlay equals the tree after all pending transactions.
//! - A change stays until its transaction is applied. The index has the last change of each path.
//! - A failed request leaves the overlay unchanged: its changes are rolled back.

use alloc::collections::{BTreeSet, VecDeque};
use alloc::string::String;
use alloc::sync::Arc;
use core::hash::BuildHasher;

use base::{SessionId, Zxid, mutant};
use foldhash::quality::FixedState;
use hashbrown::hash_table::Entry;
use hashbrown::{HashMap, HashTable};
use wire::{Acl, ErrorCode, Perms, StatPersisted};

use crate::acl::permission::is_open;
use crate::acl::table::AclList;
use crate::state::digest;
use crate::state::node_ref::NodeRef;
use crate::state::owner::Owner;
use crate::state::tree::{Tree, length};
use crate::store::NodeId;
use crate::txn::hints::{Hint, Hints};

/// A node as it will be once every pending transaction is applied.
#[derive(Clone, Debug)]
pub(crate) struct PendingNode {
    /// The last transaction that changes it.
    pub(crate) zxid: Zxid,
    /// Its slot in the tree. `None` if a pending transaction has created it.
    pub(crate) id: Option<NodeId>,
    /// False if the node will be deleted.
    pub(crate) exists: bool,
    /// Private, because `crc` must change with it.
    stat: StatPersisted,
    pub(crate) children: i32,
    pub(crate) acl: AclList,
    pub(crate) data_len: i64,
    /// The CRC-32 of path, data and stat. Meaningless if the node is not part of the digest.
    crc: u32,
    /// The node's contribution to the digest as of the last recorded change, or 0 if it is
    /// excluded.
    counted_crc: u32,
}

impl PendingNode {
    /// A node that is being created, with the [`Tree::digest_prefix`] of its path and data.
    pub(crate) fn new(stat: StatPersisted, acl: AclList, prefix: u32, data_len: i64) -> Self {
        PendingNode {
            zxid: stat.czxid,
            id: None,
            exists: true,
            stat,
            children: 0,
            acl,
            data_len,
            crc: digest::contribution(prefix, &stat),
            counted_crc: 0,
        }
    }

    fn of(node: NodeRef<'_>) -> PendingNode {
        PendingNode {
            zxid: Zxid::ZERO,
            id: Some(node.id()),
            exists: true,
            stat: node.stat_persisted(),
            children: node.child_count(),
            acl: node.acl().clone(),
            data_len: node.data().map_or(0, length),
            crc: node.crc(),
            counted_crc: node.crc(),
        }
    }

    pub(crate) fn stat(&self) -> &StatPersisted {
        &self.stat
    }

    /// Changes the stat alone.
    #[inline]
    pub(crate) fn update_stat(&mut self, change: impl FnOnce(&mut StatPersisted)) {
        let before = self.stat;
        change(&mut self.stat);
        self.crc = digest::with_new_stat(self.crc, &before, &self.stat);
    }

    /// Records a setData, with the [`Tree::digest_prefix`] of the path and the new data.
    #[inline]
    pub(crate) fn set_data(&mut self, prefix: u32, version: i32, zxid: Zxid, time_ms: i64) {
        self.stat.version = version;
        self.stat.mzxid = zxid;
        self.stat.mtime = time_ms;
        self.crc = digest::contribution(prefix, &self.stat);
    }

    pub(crate) fn deleted(self) -> PendingNode {
        PendingNode { exists: false, ..self }
    }
}

type Path = Arc<str>;

/// The root is `/` as the target of a request, and empty as a parent. Both must find one change.
fn canonical(path: &str) -> &str {
    if path == "/" { "" } else { path }
}

/// The capacity in changes that an empty overlay keeps: about 1 MB.
const RETAINED_CHANGES: usize = 8192;
/// The capacity for paths that an empty overlay keeps.
const RETAINED_PATH_BYTES: usize = 512 << 10;

/// The state in which a pending transaction leaves one node.
struct Change {
    /// The position of the path in [`Changes::paths`], counted from its dropped start.
    path_at: usize,
    path_len: usize,
    /// The hash of the path.
    hash: u64,
    node: PendingNode,
    /// The number of the change to the same path that this one has replaced in the index.
    replaced: Option<usize>,
    /// How often the transaction changes the node.
    updates: usize,
}

/// The pending changes in zxid order. They are numbered consecutively, and numbers wrap around.
#[derive(Default)]
struct Changes {
    queue: VecDeque<Change>,
    first_number: usize,
    /// The paths of the changes, one after the other. This saves an allocation for each.
    paths: String,
    /// The bytes that have been dropped from the start of `paths`. The count wraps around.
    dropped_bytes: usize,
    /// The sum of `updates`.
    updates: usize,
}

impl Changes {
    fn get(&self, number: usize) -> &Change {
        &self.queue[number.wrapping_sub(self.first_number)]
    }

    fn get_mut(&mut self, number: usize) -> &mut Change {
        &mut self.queue[number.wrapping_sub(self.first_number)]
    }

    fn next_number(&self) -> usize {
        self.first_number.wrapping_add(self.queue.len())
    }

    #[inline]
    fn path(&self, change: &Change) -> &str {
        &self.paths[self.path_offset(change)..][..change.path_len]
    }

    fn path_offset(&self, change: &Change) -> usize {
        change.path_at.wrapping_sub(self.dropped_bytes)
    }

    /// Stores the path of the next change, and returns its position.
    fn push_path(&mut self, path: &str) -> usize {
        let at = self.dropped_bytes.wrapping_add(self.paths.len());
        self.paths.push_str(path);
        at
    }

    /// Drops the paths of pruned changes. That moves the others, so it waits until they are fewer.
    fn drop_pruned_paths(&mut self) {
        let pruned = self.queue.front().map_or(self.paths.len(), |first| self.path_offset(first));
        if pruned >= self.paths.len() / 2 {
            self.paths.drain(..pruned);
            self.dropped_bytes = self.dropped_bytes.wrapping_add(pruned);
        }
    }
}

/// The ephemerals that pending transactions change and that will exist, by session.
struct PendingEphemerals(HashMap<SessionId, BTreeSet<Path>, FixedState>);

impl PendingEphemerals {
    #[inline]
    fn add(&mut self, tree: &Tree, changes: &Changes, change: &Change) {
        let owner = Owner::read(change.node.stat.ephemeral_owner, tree.options.types);
        if change.node.exists
            && let Owner::Session(session) = owner
        {
            self.0.entry(session).or_default().insert(Path::from(changes.path(change)));
        }
    }

    #[inline]
    fn remove(&mut self, changes: &Changes, change: &Change) {
        let session = SessionId(change.node.stat.ephemeral_owner);
        if session != SessionId::NONE
            && let Some(paths) = self.0.get_mut(&session)
        {
            paths.remove(changes.path(change));
            if paths.is_empty() {
                self.0.remove(&session);
            }
        }
    }
}

/// The changes of pending transactions. Requests are prepared against the overlay. Transactions
/// are applied from the log, and take only hints from here.
///
/// It can be dropped and recreated from the tree, as happens when the leader changes.
pub struct Overlay {
    changes: Changes,
    pub(super) hints: Hints,
    /// The number of the last change of each path.
    index: HashTable<usize>,
    hasher: FixedState,
    /// The ephemerals among the changes in `index`.
    created: PendingEphemerals,
    /// The tree's digest after the last pending transaction.
    digest: u64,
    /// The state before the request that is being prepared.
    savepoint: Savepoint,
    open_acl: AclList,
    /// The last path rejected by a hard quota.
    pub(crate) exceeded_quota: Option<Path>,
}

/// What a rollback returns to.
#[derive(Default)]
struct Savepoint {
    changes: usize,
    hints: usize,
    digest: u64,
}

impl Overlay {
    /// Creates an empty overlay over `tree`.
    #[must_use]
    pub fn new(tree: &Tree) -> Overlay {
        let hasher = || FixedState::with_seed(tree.options.hash_seed);
        Overlay {
            changes: Changes::default(),
            hints: Hints::default(),
            index: HashTable::new(),
            hasher: hasher(),
            created: PendingEphemerals(HashMap::with_hasher(hasher())),
            digest: tree.digest(),
            savepoint: Savepoint::default(),
            open_acl: Arc::from([Acl::world(Perms::ALL)]),
            exceeded_quota: None,
        }
    }

    /// The digest that the tree will have once all pending transactions are applied.
    #[must_use]
    pub fn digest(&self) -> u64 {
        self.digest
    }

    /// Takes the last path that a hard quota has rejected since the previous call.
    pub fn take_exceeded_quota(&mut self) -> Option<Arc<str>> {
        self.exceeded_quota.take()
    }

    /// The number of node changes that are not yet applied.
    #[must_use]
    pub fn pending_changes(&self) -> usize {
        self.changes.updates
    }

    /// Whether a pending transaction changes the node at `path`, or its children.
    #[must_use]
    pub fn is_changing(&self, path: &str) -> bool {
        self.last_change(path).is_some()
    }

    /// Drops the changes up to `applied`, which the tree now holds.
    pub fn prune_applied(&mut self, applied: Zxid) {
        let mut pruned = 0;
        for change in self.changes.queue.iter().take_while(|it| it.node.zxid <= applied) {
            let number = self.changes.first_number.wrapping_add(pruned);
            pruned += 1;
            self.changes.updates -= change.updates;

            // If the path has a later change, the index refers to that one and must keep it.
            if let Ok(entry) = self.index.find_entry(change.hash, |last| *last == number) {
                entry.remove();
                self.created.remove(&self.changes, change);
            }
        }

        self.changes.queue.drain(..pruned);
        self.changes.first_number = self.changes.first_number.wrapping_add(pruned);
        self.changes.drop_pruned_paths();
        self.hints.discard_upto(applied);

        let capacity = self.changes.queue.capacity().max(self.hints.queue.capacity());
        let is_large =
            capacity > RETAINED_CHANGES || self.changes.paths.capacity() > RETAINED_PATH_BYTES;
        if self.changes.queue.is_empty() && is_large {
            self.changes = Changes::default();
            self.index = HashTable::new();
            self.hints = Hints::default();
        }
    }

    /// The paths that pending transactions change and that will exist, in no order.
    pub(crate) fn surviving_paths(&self) -> impl Iterator<Item = &str> {
        let last_changes = self.index.iter().map(|number| self.changes.get(*number));
        last_changes.filter(|change| change.node.exists).map(|change| self.changes.path(change))
    }

    #[inline]
    fn last_change(&self, path: &str) -> Option<&Change> {
        let is_match = |number: &usize| self.changes.path(self.changes.get(*number)) == path;
        let number = self.index.find(self.hasher.hash_one(path), is_match)?;
        Some(self.changes.get(*number))
    }

    /// The node at `path` after all pending transactions.
    pub(crate) fn node(&self, tree: &Tree, path: &str) -> Result<PendingNode, ErrorCode> {
        let path = canonical(path);
        match self.last_change(path).map(|change| &change.node) {
            Some(node) if node.exists => Ok(node.clone()),
            Some(_) => Err(ErrorCode::NoNode),
            None => tree.node(path).map(PendingNode::of).ok_or(ErrorCode::NoNode),
        }
    }

    /// Records the state in which the transaction `zxid` leaves the node at `path`, and updates the
    /// digest.
    pub(crate) fn change(&mut self, tree: &Tree, path: &str, zxid: Zxid, node: PendingNode) {
        let path = canonical(path);
        let in_digest = node.exists && tree.is_in_digest(path);
        let counted_crc = if in_digest { node.crc } else { 0 };
        self.digest = digest::replace(self.digest, node.counted_crc, counted_crc);

        self.record(tree, path, PendingNode { zxid, counted_crc, ..node });
    }

    /// Makes `node` the last change of `path`.
    #[inline]
    fn record(&mut self, tree: &Tree, path: &str, node: PendingNode) {
        let changes = &mut self.changes;
        changes.updates += 1;

        let hash = self.hasher.hash_one(path);
        let is_match = |number: &usize| changes.path(changes.get(*number)) == path;
        let replaced = match self.index.entry(hash, is_match, |number| changes.get(*number).hash) {
            Entry::Occupied(mut entry) => {
                let number = *entry.get();
                self.created.remove(changes, changes.get(number));

                // A large multi often changes one parent for each of its operations. The change of
                // an earlier transaction is never overwritten, because a rollback returns to it.
                let last = changes.get_mut(number);
                if last.node.zxid == node.zxid {
                    last.node = node;
                    last.updates += 1;
                    self.created.add(tree, changes, changes.get(number));
                    return;
                }
                Some(core::mem::replace(entry.get_mut(), changes.next_number()))
            }
            Entry::Vacant(entry) => {
                entry.insert(changes.next_number());
                None
            }
        };

        let path_at = changes.push_path(path);
        let change = Change { path_at, path_len: path.len(), hash, node, replaced, updates: 1 };
        self.created.add(tree, changes, &change);
        changes.queue.push_back(change);
    }

    /// Records the hint for the next operation of the transaction `zxid`.
    #[inline]
    pub(super) fn add_hint(&mut self, zxid: Zxid, node: Option<NodeId>, digest_prefix: u32) {
        self.hints.queue.push_back(Hint { zxid, node, digest_prefix });
    }

    /// Starts a request, whose changes can be rolled back until the next one starts or any change
    /// is pruned.
    pub(crate) fn begin(&mut self) {
        let changes = self.changes.queue.len();
        let hints = self.hints.queue.len();
        self.savepoint = Savepoint { changes, hints, digest: self.digest };
    }

    /// Rolls back the changes since [`Overlay::begin`].
    pub(crate) fn rollback(&mut self, tree: &Tree) {
        while self.changes.queue.len() > self.savepoint.changes
            && let Some(change) = self.changes.queue.pop_back()
        {
            self.changes.updates -= change.updates;

            let number = self.changes.next_number();
            let entry = self.index.find_entry(change.hash, |last| *last == number);
            let mut entry = entry.expect("the newest change is the last one of its path");

            self.created.remove(&self.changes, &change);
            self.changes.paths.truncate(self.changes.path_offset(&change));
            if let Some(replaced) = change.replaced {
                *entry.get_mut() = replaced;
                self.created.add(tree, &self.changes, self.changes.get(replaced));
            } else {
                entry.remove();
            }
        }

        self.hints.queue.truncate(self.savepoint.hints);
        self.digest = self.savepoint.digest;
    }

    /// The ephemerals that `session` will own, in the order of their deletion.
    pub(crate) fn ephemerals(&self, tree: &Tree, session: SessionId) -> BTreeSet<Path> {
        // Ephemerals whose creation is pending count too, because they precede the close in the
        // log.
        let created = self.created.0.get(&session);
        mutant!(PendingEphemeralsStay, let created = None);

        // For paths with pending changes only `created` counts, because the path may get another
        // owner.
        let applied_state = tree.ephemerals(session).map(Path::from);
        let unchanged = applied_state.filter(|path| !self.is_changing(path));
        unchanged.chain(created.into_iter().flatten().cloned()).collect()
    }

    /// Converts a list to an owned one. The open ACL, which nearly every node has, is shared.
    pub(crate) fn to_acl_list(&self, acl: &[Acl<'_>]) -> AclList {
        if is_open(acl) {
            return self.open_acl.clone();
        }
        acl.iter().map(|entry| entry.clone().into_owned()).collect()
    }
}

#[cfg(test)]
mod tests {
    use alloc::format;

    use super::*;
    use crate::state::options::Options;

    /// Records a change to each path, all in one transaction.
    fn overlay_with(paths: impl Iterator<Item = impl AsRef<str>>) -> Overlay {
        let tree = Tree::new(Options::default());
        let mut overlay = Overlay::new(&tree);
        let node = overlay.node(&tree, "/").unwrap();
        paths.for_each(|path| overlay.change(&tree, path.as_ref(), Zxid(1), node.clone()));
        overlay
    }

    #[test]
    fn transaction_keeps_one_change_per_path() {
        let overlay = overlay_with(["/a", "/b"].into_iter().cycle().take(100));
        assert_eq!((overlay.changes.queue.len(), overlay.pending_changes()), (2, 100));
    }

    #[test]
    fn paths_of_an_overlay_that_never_empties_are_found_and_bounded() {
        let tree = Tree::new(Options::default());
        let mut overlay = Overlay::new(&tree);
        let node = overlay.node(&tree, "/").unwrap();
        let path = |zxid: i64| format!("/é{zxid}");

        for zxid in 1..1000 {
            overlay.begin();
            overlay.change(&tree, "/failed", Zxid(zxid), node.clone());
            overlay.rollback(&tree);
            overlay.change(&tree, &path(zxid), Zxid(zxid), node.clone());
            overlay.prune_applied(Zxid(zxid - 3));

            let pending: BTreeSet<_> = overlay.surviving_paths().map(String::from).collect();
            assert_eq!(pending, ((zxid - 2).max(1)..=zxid).map(path).collect());
            assert!(overlay.changes.paths.len() <= 7 * path(999).len());
        }
    }

    #[test]
    fn memory_of_a_burst_is_freed() {
        let mut overlay = overlay_with((0..=RETAINED_CHANGES).map(|number| format!("/{number}")));
        overlay.prune_applied(Zxid(1));
        assert_eq!((overlay.changes.queue.capacity(), overlay.index.capacity()), (0, 0));
    }
}
