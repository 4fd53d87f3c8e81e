//! Applies transactions to the tree (Java: `DataTree.processTxn`).
//!
//! Applying is deterministic: transactions were validated when they were prepared, and every server
//! gets the same result. It also tolerates transactions that a fuzzy snapshot already contains.

use alloc::string::{String, ToString};
use alloc::vec::Vec;

use base::{SessionId, Zxid};
use wire::{
    Acl, Buffer, CreateContainerTxn, CreateTtlTxn, CreateTxn, ErrorCode, LogEntry, OpCode,
    SetAclTxn, SetDataTxn, Stat, StatPersisted, SubTxn, Text, Txn, TxnHeader,
};

use crate::acl::table::AclList;
use crate::state::owner::{Owner, TTL_MS_MAX};
use crate::state::quota;
use crate::state::tree::{CONFIG, NewNode, Tree, length, signed};
use crate::store::{NodeId, PREFETCH_MAX, Store};
use crate::txn::hints::{Hint, Hints};
use crate::txn::overlay::Overlay;

/// What happened to a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ChangeKind {
    /// It was created.
    Created,
    /// It was deleted.
    Deleted,
    /// Its data was set.
    DataChanged,
}

/// A change that may trigger watches, with the ACLs that decide which watchers are notified.
#[derive(Clone, Copy)]
pub struct Change<'a> {
    /// What happened.
    pub kind: ChangeKind,
    /// The node's path.
    pub path: &'a str,
    /// The node's ACL; for a deleted node, its last one.
    pub acl: &'a AclList,
    /// The parent's ACL. A data change does not notify the parent, and repeats `acl` here.
    pub parent_acl: &'a AclList,
    /// The length of the written data in bytes; 0 for a deleted node.
    pub data_bytes: usize,
    /// The node's id; for a deleted node, its last one.
    pub(crate) node: NodeId,
    /// The parent's id. The root is its own parent.
    pub(crate) parent: NodeId,
    /// The store that the ids refer to.
    pub(crate) store: &'a Store,
}

/// The common fields of the four create transactions.
pub(super) struct Creation<'t, 'a> {
    pub(super) path: &'t Text<'a>,
    pub(super) data: Buffer<'a>,
    acl: Option<&'t [Acl<'a>]>,
    pub(super) parent_cversion: i32,
    owner: Owner,
    plain: bool,
}

impl<'t, 'a> Creation<'t, 'a> {
    pub(super) fn node(
        create: &'t CreateTxn<'a>,
        session: SessionId,
        plain: bool,
    ) -> Creation<'t, 'a> {
        Creation {
            path: &create.path,
            data: create.data,
            acl: create.acl.as_deref(),
            parent_cversion: create.parent_cversion,
            owner: if create.ephemeral { Owner::Session(session) } else { Owner::Persistent },
            plain,
        }
    }

    pub(super) fn container(create: &'t CreateContainerTxn<'a>) -> Creation<'t, 'a> {
        Creation {
            path: &create.path,
            data: create.data,
            acl: create.acl.as_deref(),
            parent_cversion: create.parent_cversion,
            owner: Owner::Container,
            plain: false,
        }
    }

    pub(super) fn with_ttl(create: &'t CreateTtlTxn<'a>) -> Creation<'t, 'a> {
        Creation {
            path: &create.path,
            data: create.data,
            acl: create.acl.as_deref(),
            parent_cversion: create.parent_cversion,
            owner: Owner::Ttl(create.ttl_ms),
            plain: false,
        }
    }

    /// The stat with which the transaction creates the node.
    pub(super) fn stat(&self, header: &TxnHeader) -> StatPersisted {
        StatPersisted {
            czxid: header.zxid,
            mzxid: header.zxid,
            pzxid: header.zxid,
            ctime: header.time_ms,
            mtime: header.time_ms,
            ephemeral_owner: self.owner.write(),
            ..StatPersisted::default()
        }
    }
}

/// Updates a parent's stat for a create that names `cversion` as its new counter.
#[inline]
pub(super) fn count_child(parent: &mut StatPersisted, cversion: i32, zxid: Zxid) {
    let cversion = if cversion == -1 { parent.cversion.wrapping_add(1) } else { cversion };

    // A fuzzy snapshot may have a later counter, which must not go back. As in Java, the counter
    // also stays at 2147483647 (C-223).
    if cversion > parent.cversion {
        parent.cversion = cversion;
        parent.pzxid = zxid;
    }
}

/// The result of a transaction, from which the reply is built.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Outcome<'a> {
    /// A node was created, with its full path and its stat.
    Created {
        /// The path, sequence number included.
        path: Text<'a>,
        /// The new node's stat.
        stat: Stat,
        /// Whether the request was a plain create, whose reply has no stat.
        plain: bool,
    },
    /// A node was deleted.
    Deleted,
    /// Data or ACL was set; the node's stat afterwards.
    Set(Stat),
    /// A reconfig was applied: the new configuration, and the stat of the config node.
    Configured(Option<&'a [u8]>, Stat),
    /// A version check passed.
    Checked,
    /// A session was created or closed.
    Session,
    /// Nothing changed. Holds the error code, or 0 for an operation of a multi that a later one
    /// rolled back.
    Failed(i32),
    /// The results of a multi's operations.
    Multi(Vec<Outcome<'a>>),
}

impl Outcome<'_> {
    fn error(code: ErrorCode) -> Outcome<'static> {
        Outcome::Failed(code.code())
    }
}

/// The result of replaying a log entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Replayed {
    /// The entry was applied, and its digest matches or cannot be compared.
    Applied,
    /// The tree's digest differs from the entry's.
    DigestMismatch {
        /// The entry's digest.
        expected: u64,
        /// The tree's digest.
        actual: u64,
    },
}

impl Tree {
    /// Applies a transaction, and calls `on_change` for every change, in order.
    pub fn apply<'a>(
        &mut self,
        header: &TxnHeader,
        txn: &Txn<'a>,
        on_change: &mut dyn FnMut(Change<'_>),
    ) -> Outcome<'a> {
        self.apply_prepared(header, txn, None, on_change)
    }

    /// Like [`Tree::apply`], but reuses the lookups and checksums of the overlay that has prepared
    /// the transaction against this tree.
    pub fn apply_prepared<'a>(
        &mut self,
        header: &TxnHeader,
        txn: &Txn<'a>,
        overlay: Option<&mut Overlay>,
        on_change: &mut dyn FnMut(Change<'_>),
    ) -> Outcome<'a> {
        let no_hints = &mut Hints::default();
        let hints = overlay.map_or(no_hints, |overlay| &mut overlay.hints);
        let outcome = self.apply_one(header, txn, hints, on_change);

        self.advance_zxid(header.zxid);
        self.log_digest(header.zxid);
        outcome
    }

    /// Applies a log entry. Entries that a fuzzy snapshot already contains are harmless. Until the
    /// replay has caught up with such a snapshot, the tree's digest matches no real state, so only
    /// digests that an entry confirms enter the digest log.
    pub fn replay(&mut self, entry: &LogEntry<'_>) -> Replayed {
        let zxid = entry.header.zxid;
        self.apply_one(&entry.header, &entry.txn, &mut Hints::default(), &mut |_| {});
        self.advance_zxid(zxid);

        let Some(logged) = entry.digest else { return Replayed::Applied };
        let expected = logged.tree_digest.cast_unsigned();
        if self.compare_digest(expected) == 0 {
            self.log_digest(zxid);
            return Replayed::Applied;
        }

        // Java may have hashed a path in another charset. A difference then proves nothing (C-222).
        let is_comparable = self.has_portable_digest() && !self.options.digest_disabled;
        if is_comparable {
            return Replayed::DigestMismatch { expected, actual: self.digest };
        }
        Replayed::Applied
    }

    fn apply_one<'a>(
        &mut self,
        header: &TxnHeader,
        txn: &Txn<'a>,
        hints: &mut Hints,
        on_change: &mut dyn FnMut(Change<'_>),
    ) -> Outcome<'a> {
        let zxid = header.zxid;

        // The operations of a multi share a zxid. One without a hint must not take the next one's.
        let has_hint = !matches!(txn, Txn::Multi(_) | Txn::Check(_) | Txn::SetAcl(_));
        let hint = if has_hint { hints.take(zxid, &self.store) } else { None };

        match txn {
            Txn::Create(create) => {
                self.create(header, &Creation::node(create, header.session, true), hint, on_change)
            }
            Txn::Create2(create) => {
                self.create(header, &Creation::node(create, header.session, false), hint, on_change)
            }
            Txn::CreateContainer(create) => {
                self.create(header, &Creation::container(create), hint, on_change)
            }
            Txn::CreateTtl(create) => {
                self.create(header, &Creation::with_ttl(create), hint, on_change)
            }
            Txn::Delete(delete) | Txn::DeleteContainer(delete) => {
                self.delete(zxid, &delete.path, hint, on_change)
            }
            Txn::SetData(set) => self.set_data(header, set, hint, on_change),
            Txn::Reconfig(set) => {
                let outcome = self.set_data(header, set, hint, on_change);
                if let Outcome::Set(stat) = outcome {
                    Outcome::Configured(set.data, stat)
                } else {
                    outcome
                }
            }
            Txn::SetAcl(set) => self.set_acl(set),
            Txn::Check(_) => Outcome::Checked,
            Txn::CreateSession(timeout_ms) => {
                self.sessions.insert(header.session, *timeout_ms);
                Outcome::Session
            }
            Txn::CloseSession(closing) => {
                let paths = closing.as_ref().map(|closing| closing.paths.as_slice());
                self.close_session(header.session, zxid, paths.unwrap_or_default(), on_change);
                Outcome::Session
            }
            Txn::Error(code) => Outcome::Failed(*code),
            Txn::Multi(parts) => self.multi(header, parts, hints, on_change),
        }
    }

    /// The znode at `path`, if the hint knows it.
    fn hinted(&self, hint: Option<Hint>, path: &str) -> Option<NodeId> {
        let id = hint?.node?;
        debug_assert_eq!(Some(id), self.store.find(path), "wrong hint for {path}");
        Some(id)
    }

    fn create<'a>(
        &mut self,
        header: &TxnHeader,
        creation: &Creation<'_, 'a>,
        hint: Option<Hint>,
        on_change: &mut dyn FnMut(Change<'_>),
    ) -> Outcome<'a> {
        // Java logs a create with an out-of-range TTL and then fails on it at every start (C-004).
        // Such a node is unusable, so it is not created.
        if matches!(creation.owner, Owner::Ttl(ttl_ms) if !(1..=TTL_MS_MAX).contains(&ttl_ms)) {
            return Outcome::error(ErrorCode::BadArguments);
        }

        let Creation { path, data, parent_cversion, .. } = *creation;
        let Some((parent, name)) = wire::path::split(path) else {
            return Outcome::error(ErrorCode::NodeExists);
        };
        let Some(parent_id) = self.hinted(hint, parent).or_else(|| self.store.find_parent(parent))
        else {
            return Outcome::error(ErrorCode::NoNode);
        };

        // The node can exist only if a fuzzy snapshot contained it. Restore its ACL and, as in
        // Java, for a plain create (type 1) the parent's stat.
        let lookup = self.store.lookup(path);
        if let Some(id) = lookup.node {
            self.replace_acl(id, creation.acl);
            if creation.plain {
                self.update_parent_on_create(parent_id, parent, parent_cversion, header.zxid);
            }
            return Outcome::error(ErrorCode::NodeExists);
        }

        self.update_parent_on_create(parent_id, parent, parent_cversion, header.zxid);

        let stat = creation.stat(header);
        let acl = self.acls.acquire(creation.acl);
        let prefix = hint.map_or_else(|| self.digest_prefix(path, data), |hint| hint.digest_prefix);
        let digest = self.digest_of(path, prefix, &stat);
        let new_node = NewNode { path, name, data, acl, stat, digest };
        let id = self.insert_node(parent_id, lookup, &new_node);
        self.ttl_changes.created += u64::from(matches!(creation.owner, Owner::Ttl(_)));

        // Read the stat first: the quota update overwrites a new stats node at once.
        let stat = self.node_ref(id).show(&stat);
        self.quota_after_create(parent, name, path, data);

        on_change(Change {
            kind: ChangeKind::Created,
            path,
            acl: self.acl_of(id),
            parent_acl: self.acl_of(parent_id),
            data_bytes: data.map_or(0, <[u8]>::len),
            node: id,
            parent: parent_id,
            store: &self.store,
        });
        Outcome::Created { path: path.clone(), stat, plain: creation.plain }
    }

    fn update_parent_on_create(&mut self, parent: NodeId, path: &str, cversion: i32, zxid: Zxid) {
        self.update_stat(parent, path, |stat| count_child(stat, cversion, zxid));
        self.record_counter(path, cversion);
    }

    fn delete(
        &mut self,
        zxid: Zxid,
        path: &str,
        hint: Option<Hint>,
        on_change: &mut dyn FnMut(Change<'_>),
    ) -> Outcome<'static> {
        let Some((parent, name)) = wire::path::split(path) else {
            return Outcome::error(ErrorCode::BadArguments);
        };

        let found = self.hinted(hint, path).or_else(|| self.store.find(path));
        let linked = found.map(|id| self.store.node(id).links().parent);

        // A fuzzy snapshot can lack the node and still have its parent's older stat. It can also
        // have a later `pzxid`, which must not go back.
        let Some(parent_id) = linked.or_else(|| self.store.find(parent)) else {
            return Outcome::error(ErrorCode::NoNode);
        };
        self.update_stat(parent_id, parent, |stat| stat.pzxid = stat.pzxid.max(zxid));

        let Some(id) = found else {
            return Outcome::error(ErrorCode::NoNode);
        };
        self.delete_descendants(id);

        // The watchers are checked against this ACL, and the table may free it with the node.
        let acl = self.acl_of(id).clone();
        let data_len = self.remove_node(id, path);
        self.quota_after_delete(parent, name, path, data_len);

        on_change(Change {
            kind: ChangeKind::Deleted,
            path,
            acl: &acl,
            parent_acl: self.acl_of(parent_id),
            data_bytes: 0,
            node: id,
            parent: parent_id,
            store: &self.store,
        });
        Outcome::Deleted
    }

    /// A prepared delete has no descendants. Only a fuzzy snapshot can hold children of a node that
    /// is yet to be deleted. They belong to a later node at the same path, and the log recreates
    /// both.
    fn delete_descendants(&mut self, top: NodeId) {
        let mut descendants = Vec::new();
        let mut at = top;
        while let Some(id) = self.store.next_preorder(at, top) {
            descendants.push(id);
            at = id;
        }

        // Reversed preorder removes each node before its parent.
        for id in descendants.into_iter().rev() {
            let path = self.store.path(id);
            let data_len = self.remove_node(id, &path);
            self.count_usage(&path, -signed(data_len), -1);
        }
    }

    fn set_data(
        &mut self,
        header: &TxnHeader,
        set: &SetDataTxn<'_>,
        hint: Option<Hint>,
        on_change: &mut dyn FnMut(Change<'_>),
    ) -> Outcome<'static> {
        let Some(id) = self.hinted(hint, &set.path).or_else(|| self.store.find(&set.path)) else {
            return Outcome::error(ErrorCode::NoNode);
        };

        let prefix =
            hint.map_or_else(|| self.digest_prefix(&set.path, set.data), |hint| hint.digest_prefix);
        let (old_len, stat) = self.update_hashed_data(id, &set.path, set.data, prefix, |stat| {
            stat.version = set.version;
            stat.mzxid = header.zxid;
            stat.mtime = header.time_ms;
        });
        self.count_usage(&set.path, set.data.map_or(0, length) - signed(old_len), 0);

        let node = self.node_ref(id);
        let parent = if id == NodeId::ROOT { id } else { node.parent() };
        on_change(Change {
            kind: ChangeKind::DataChanged,
            path: &set.path,
            acl: node.acl(),
            parent_acl: node.acl(),
            data_bytes: set.data.map_or(0, <[u8]>::len),
            node: id,
            parent,
            store: &self.store,
        });
        Outcome::Set(node.show(&stat))
    }

    /// Publishes the ensemble's members in `/zookeeper/config`. Each server does this locally,
    /// without a transaction, and the node is not part of the digest.
    pub fn set_config_node(&mut self, list: &str, version: Zxid, wall_ms: i64) {
        let header = TxnHeader {
            session: SessionId::NONE,
            cxid: 0,
            zxid: version,
            time_ms: wall_ms,
            op: OpCode::Reconfig.code(),
        };
        let set = SetDataTxn { path: CONFIG.into(), data: Some(list.as_bytes()), version: -1 };

        self.add_config_node();
        let _ = self.set_data(&header, &set, None, &mut |_| {});
    }

    fn set_acl(&mut self, set: &SetAclTxn<'_>) -> Outcome<'static> {
        let Some(id) = self.store.find(&set.path) else {
            return Outcome::error(ErrorCode::NoNode);
        };

        self.replace_acl(id, set.acl.as_deref());
        self.update_stat(id, &set.path, |stat| stat.aversion = set.version);
        Outcome::Set(self.node_ref(id).stat())
    }

    fn replace_acl(&mut self, id: NodeId, acl: Option<&[Acl<'_>]>) {
        let acl = self.acls.acquire(acl);
        let old = self.store.set_acl(id, acl);
        self.acls.release(old);
    }

    fn close_session(
        &mut self,
        session: SessionId,
        zxid: Zxid,
        listed: &[Text<'_>],
        on_change: &mut dyn FnMut(Change<'_>),
    ) {
        self.sessions.remove(&session);
        for path in listed {
            self.delete(zxid, path, None, on_change);
        }

        // Delete the ephemerals that the transaction does not list. That is all of them if it
        // carries no paths. Slots differ between servers, so only sorting gives all the same order.
        let mut rest: Vec<String> = self.ephemerals(session).collect();
        rest.sort_unstable();
        for path in rest {
            self.delete(zxid, &path, None, on_change);
        }
    }

    fn multi<'a>(
        &mut self,
        header: &TxnHeader,
        parts: &[SubTxn<'a>],
        hints: &mut Hints,
        on_change: &mut dyn FnMut(Change<'_>),
    ) -> Outcome<'a> {
        let limits = self.options.limits;

        // In a failed multi only the error records are decoded. The other operations never ran, and
        // their records may be undecodable.
        if parts.iter().any(|part| part.op == OpCode::Error.code()) {
            return Outcome::Multi(failed_parts(parts, limits));
        }

        let mut outcomes = Vec::with_capacity(parts.len());
        for (index, part) in parts.iter().enumerate() {
            // With hints, `Hints::take` prefetches the nodes, and needs no lookup by path.
            if index % PREFETCH_MAX == 0 && !hints.covers(header.zxid) {
                let next = parts[index..].iter().take(PREFETCH_MAX).filter_map(|part| part.data);
                self.prefetch(next.filter_map(wire::path::leading));
            }

            let header = TxnHeader { op: part.op, ..*header };
            outcomes.push(match part.txn(limits) {
                Ok(txn) => self.apply_one(&header, &txn, hints, on_change),
                Err(_) => {
                    // The next operation must not get this one's hint.
                    hints.discard_upto(header.zxid);
                    Outcome::error(ErrorCode::MarshallingError)
                }
            });
        }

        Outcome::Multi(outcomes)
    }

    #[inline]
    fn acl_of(&self, id: NodeId) -> &AclList {
        self.acls.list(self.store.node(id).acl())
    }

    fn quota_after_create(&mut self, parent: &str, name: &str, path: &str, data: Option<&[u8]>) {
        if let Some(quota_path) = quota::limited_path(parent) {
            match name {
                quota::LIMITS => self.limited.insert(quota_path),
                quota::STATS => self.recount_quota(quota_path),
                _ => {}
            }
        }

        self.count_usage(path, data.map_or(0, length), 1);
    }

    fn quota_after_delete(&mut self, parent: &str, name: &str, path: &str, data_len: usize) {
        if let (Some(quota_path), quota::LIMITS) = (quota::limited_path(parent), name) {
            self.limited.remove(quota_path);
        }
        self.count_usage(path, -signed(data_len), -1);
    }

    /// Adds to the usage of the deepest quota that covers `path`.
    fn count_usage(&mut self, path: &str, bytes: i64, count: i64) {
        let Some(top) = self.limited.covering(path) else {
            return;
        };
        let stats = quota::stats_path(top);
        let Some(id) = self.store.find(&stats) else {
            return;
        };

        let used = quota::Limits::parse(self.store.node(id).data().unwrap_or_default());
        let used = used.plus(count, bytes);
        self.update_data(id, &stats, Some(used.to_string().as_bytes()), |_| {});
    }
}

/// The results of a failed multi. The operations before the failure report 0.
fn failed_parts(parts: &[SubTxn<'_>], limits: wire::Limits) -> Vec<Outcome<'static>> {
    let mut failed = false;
    let code_of = |part: &SubTxn<'_>| {
        if part.op == OpCode::Error.code() {
            failed = true;
            match part.txn(limits) {
                Ok(Txn::Error(code)) => code,
                Ok(_) | Err(_) => ErrorCode::MarshallingError.code(),
            }
        } else if failed {
            ErrorCode::RuntimeInconsistency.code()
        } else {
            0
        }
    };

    parts.iter().map(code_of).map(Outcome::Failed).collect()
}
