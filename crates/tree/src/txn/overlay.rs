//! The effects of prepared transactions that are not yet applied (Java: `outstandingChanges`).
//!
//! # Invariants
//! - The tree plus the overlay equals the tree after all pending transactions.
//! - An entry stays until the last transaction that changes it is applied.
//! - A failed request leaves the overlay unchanged: an undo log rolls its changes back.

use alloc::collections::{BTreeSet, VecDeque};
use alloc::sync::Arc;
use alloc::vec::Vec;

use base::{SessionId, Zxid, mutant};
use foldhash::quality::FixedState;
use hashbrown::HashMap;
use hashbrown::hash_map::{Entry, EntryRef};
use wire::{Acl, ErrorCode, Perms, StatPersisted};

use crate::acl::table::AclList;
use crate::state::digest;
use crate::state::owner::Owner;
use crate::state::tree::{NodeRef, Tree, length};

/// A node as it will be once every pending transaction is applied.
#[derive(Clone, Debug)]
pub(crate) struct PendingNode {
    /// The last transaction that changes it.
    pub(crate) zxid: Zxid,
    /// False if the node will be deleted.
    pub(crate) exists: bool,
    pub(crate) stat: StatPersisted,
    pub(crate) children: i32,
    pub(crate) acl: AclList,
    pub(crate) digest_prefix: u32,
    pub(crate) data_len: i64,
    /// The node's contribution to the digest as of the last recorded change, or 0 if it is
    /// excluded.
    pub(crate) digest_contribution: u64,
}

impl PendingNode {
    fn of(node: NodeRef<'_>, in_digest: bool) -> PendingNode {
        let (prefix, stat) = (node.digest_prefix(), node.stat_persisted());
        PendingNode {
            zxid: Zxid::ZERO,
            exists: true,
            stat,
            children: node.child_count(),
            acl: node.acl().clone(),
            digest_prefix: prefix,
            data_len: node.data().map_or(0, length),
            digest_contribution: if in_digest { digest::contribution(prefix, &stat) } else { 0 },
        }
    }
}

type Path = Arc<str>;

/// The changes of pending transactions. Requests are prepared against the overlay, but nothing is
/// applied from it.
///
/// It can be dropped and recreated from the tree, as happens when the leader changes.
pub struct Overlay {
    nodes: HashMap<Path, PendingNode, FixedState>,
    /// Every change in zxid order, so that entries can be pruned once they are applied.
    changes: VecDeque<(Zxid, Path)>,
    /// The ephemerals in `nodes` that will exist, by session.
    created: HashMap<SessionId, BTreeSet<Path>, FixedState>,
    /// The tree's digest after the last pending transaction.
    digest: u64,
    /// The undo log of the request that is being prepared.
    undo: Undo,
    open_acl: AclList,
    /// The last path rejected by a hard quota.
    pub(crate) exceeded_quota: Option<Path>,
}

/// The undo log of one request.
#[derive(Default)]
struct Undo {
    /// Newest last.
    replaced: Vec<(Path, Option<PendingNode>)>,
    changes_before: usize,
    digest: u64,
}

impl Overlay {
    /// Creates an empty overlay over `tree`.
    #[must_use]
    pub fn new(tree: &Tree) -> Overlay {
        let hasher = || FixedState::with_seed(tree.options.hash_seed);
        Overlay {
            nodes: HashMap::with_hasher(hasher()),
            changes: VecDeque::new(),
            created: HashMap::with_hasher(hasher()),
            digest: tree.digest(),
            undo: Undo::default(),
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
        self.changes.len()
    }

    /// Whether a pending transaction changes the node at `path`, or its children.
    #[must_use]
    pub fn is_changing(&self, path: &str) -> bool {
        self.nodes.contains_key(path)
    }

    /// Drops the changes up to `applied`, which the tree now holds.
    pub fn prune_applied(&mut self, applied: Zxid) {
        while self.changes.front().is_some_and(|(zxid, _)| *zxid <= applied) {
            let Some((zxid, path)) = self.changes.pop_front() else {
                return;
            };
            let Entry::Occupied(entry) = self.nodes.entry(path) else { continue };
            if entry.get().zxid == zxid {
                let (path, node) = entry.remove_entry();
                self.untrack_ephemeral(&path, &node);
            }
        }
    }

    /// Removes a pruned or replaced node from `created`.
    fn untrack_ephemeral(&mut self, path: &Path, node: &PendingNode) {
        if node.stat.ephemeral_owner == 0 {
            return;
        }
        let session = SessionId(node.stat.ephemeral_owner);
        if let Some(paths) = self.created.get_mut(&session) {
            paths.remove(path);
            if paths.is_empty() {
                self.created.remove(&session);
            }
        }
    }

    fn track_ephemeral(&mut self, tree: &Tree, path: &Path, node: &PendingNode) {
        let owner = Owner::read(node.stat.ephemeral_owner, tree.options.types);
        if let (Owner::Session(session), true) = (owner, node.exists) {
            self.created.entry(session).or_default().insert(path.clone());
        }
    }

    /// The node at `path` after all pending transactions.
    pub(crate) fn node(&self, tree: &Tree, path: &str) -> Result<PendingNode, ErrorCode> {
        let path = if path == "/" { "" } else { path };
        match self.nodes.get(path) {
            Some(node) if node.exists => Ok(node.clone()),
            Some(_) => Err(ErrorCode::NoNode),
            None => {
                let applied_state = tree.node(path).ok_or(ErrorCode::NoNode)?;
                Ok(PendingNode::of(applied_state, tree.is_in_digest(path)))
            }
        }
    }

    /// Records the state in which the transaction `zxid` leaves the node at `path`, and updates the
    /// digest.
    pub(crate) fn change(&mut self, tree: &Tree, path: &str, zxid: Zxid, node: PendingNode) {
        let path = if path == "/" { "" } else { path };
        let in_digest = node.exists && tree.is_in_digest(path);
        let added =
            if in_digest { digest::contribution(node.digest_prefix, &node.stat) } else { 0 };
        self.digest = self.digest.wrapping_sub(node.digest_contribution).wrapping_add(added);
        let node = PendingNode { zxid, digest_contribution: added, ..node };
        let is_owned = node.stat.ephemeral_owner != 0;
        let (path, replaced) = match self.nodes.entry_ref(path) {
            EntryRef::Occupied(mut entry) => {
                (entry.key().clone(), Some(core::mem::replace(entry.get_mut(), node)))
            }
            EntryRef::Vacant(entry) => (entry.insert_entry(node).key().clone(), None),
        };
        self.changes.push_back((zxid, path.clone()));
        if let Some(before) = &replaced {
            self.untrack_ephemeral(&path, before);
        }
        if is_owned && let Some(node) = self.nodes.get(&path).cloned() {
            self.track_ephemeral(tree, &path, &node);
        }
        self.undo.replaced.push((path, replaced));
    }

    /// Starts a request, whose changes can then be rolled back.
    pub(crate) fn begin(&mut self) {
        self.undo.replaced.clear();
        self.undo.changes_before = self.changes.len();
        self.undo.digest = self.digest;
    }

    /// Ends the request and keeps its changes.
    pub(crate) fn clear_undo(&mut self) {
        self.undo.replaced.clear();
    }

    /// Rolls back the changes since [`Overlay::begin`].
    pub(crate) fn rollback(&mut self, tree: &Tree) {
        while let Some((path, replaced)) = self.undo.replaced.pop() {
            if let Some(node) = self.nodes.remove(&path) {
                self.untrack_ephemeral(&path, &node);
            }
            if let Some(node) = replaced {
                self.track_ephemeral(tree, &path, &node);
                self.nodes.insert(path, node);
            }
        }
        self.changes.truncate(self.undo.changes_before);
        self.digest = self.undo.digest;
    }

    /// The ephemerals that `session` will own, in the order of their deletion.
    pub(crate) fn ephemerals(&self, tree: &Tree, session: SessionId) -> BTreeSet<Path> {
        let created = self.created.get(&session);
        mutant!(PendingEphemeralsStay, let created = None);
        // For paths with pending changes only `created` counts, because the path may get another
        // owner.
        let applied_state = tree.ephemerals(session).map(Path::from);
        let unchanged = applied_state.filter(|path| !self.nodes.contains_key(path));
        unchanged.chain(created.into_iter().flatten().cloned()).collect()
    }

    /// Converts a list to an owned one. The open ACL, which nearly every node has, is shared.
    pub(crate) fn to_acl_list(&self, acl: &[Acl<'_>]) -> AclList {
        if *acl == *self.open_acl {
            return self.open_acl.clone();
        }
        acl.iter().map(|entry| entry.clone().into_owned()).collect()
    }
}
