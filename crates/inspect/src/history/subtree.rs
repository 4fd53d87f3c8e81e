//! Replays transactions on the selected znodes only.
//!
//! A `Tree` would need every ancestor and child for that. Here each path stands alone, and a create
//! replaces whatever a fuzzy snapshot had, so the result is exact once the log has passed the
//! snapshot's end.

use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;

use base::{SessionId, Zxid};
use foldhash::fast::RandomState;
use tree::Owner;
use wire::{Acl, Limits, LogEntry, OpCode, Perms, StatPersisted, Txn, TxnHeader};

use super::change::{Cause, Operation, Value, Znode};
use super::query::Selection;
use crate::Result;

/// An estimate of the memory for a znode beside its path and data, while the table grows.
const ZNODE_BYTES: usize = 400;

/// What a transaction does to one znode.
#[derive(Clone, Copy)]
pub(crate) struct Edit<'a> {
    pub(crate) operation: Operation,
    pub(super) cause: Cause,
    pub(crate) path: &'a str,
    pub(crate) data: Option<&'a [u8]>,
    acl: Option<&'a [Acl<'a>]>,
    /// The new version of the data or the ACL; for a create, the parent's new counter.
    pub(super) version: i32,
    pub(crate) owner: Owner,
}

impl<'a> Edit<'a> {
    fn new(operation: Operation, cause: Cause, path: &'a str) -> Edit<'a> {
        Edit { operation, cause, path, data: None, acl: None, version: 0, owner: Owner::Persistent }
    }

    fn from_txn(txn: &'a Txn<'a>, session: SessionId, cause: Cause) -> Option<Edit<'a>> {
        let edit = |operation, path| Edit::new(operation, cause, path);
        let create = |path, data, acl, version, owner| Edit {
            data,
            acl,
            version,
            owner,
            ..edit(Operation::Create, path)
        };

        Some(match txn {
            Txn::Create(it) | Txn::Create2(it) => {
                let owner = if it.ephemeral { Owner::Session(session) } else { Owner::Persistent };
                create(&*it.path, it.data, it.acl.as_deref(), it.parent_cversion, owner)
            }
            Txn::CreateContainer(it) => {
                create(&it.path, it.data, it.acl.as_deref(), it.parent_cversion, Owner::Container)
            }
            // A server skips a create with any other TTL (C-004).
            Txn::CreateTtl(it) if (1..=tree::TTL_MS_MAX).contains(&it.ttl_ms) => create(
                &it.path,
                it.data,
                it.acl.as_deref(),
                it.parent_cversion,
                Owner::Ttl(it.ttl_ms),
            ),
            Txn::Delete(it) => edit(Operation::Delete, &it.path),
            Txn::DeleteContainer(it) => Edit::new(Operation::Delete, Cause::Cleanup, &it.path),
            Txn::SetData(it) => {
                Edit { data: it.data, version: it.version, ..edit(Operation::SetData, &it.path) }
            }
            Txn::Reconfig(it) => {
                Edit { data: it.data, version: it.version, ..edit(Operation::Reconfig, &it.path) }
            }
            Txn::SetAcl(it) => Edit {
                acl: it.acl.as_deref(),
                version: it.version,
                ..edit(Operation::SetAcl, &it.path)
            },
            _ => return None,
        })
    }

    pub(super) fn new_value(&self) -> Option<Value> {
        (self.operation != Operation::Delete)
            .then(|| Value::new(self.operation, self.data, self.acl.unwrap_or_default()))
    }
}

/// The selected znodes.
pub(crate) struct Subtree<'a> {
    selection: &'a Selection,
    /// False to keep only the ephemerals, without their data.
    keeps_values: bool,
    /// Boxed, because half of the table's slots may be empty.
    pub(super) znodes: HashMap<Box<str>, Box<Znode>, RandomState>,
    /// The paths of each session, because a closeSession need not list them.
    ephemerals: HashMap<SessionId, BTreeSet<String>, RandomState>,
    /// Sessions whose ephemerals the server deletes in multis (C-051).
    closing: BTreeSet<SessionId>,
    /// The last ACL that was used, which the next znode is likely to share.
    last_acl: Arc<[Acl<'static>]>,
    /// An estimate of the memory in use.
    pub(super) bytes: usize,
}

impl<'a> Subtree<'a> {
    pub(crate) fn new(selection: &'a Selection, keeps_values: bool) -> Subtree<'a> {
        Subtree {
            selection,
            keeps_values,
            znodes: HashMap::default(),
            ephemerals: HashMap::default(),
            closing: BTreeSet::new(),
            last_acl: Arc::default(),
            bytes: 0,
        }
    }

    /// Adds a selected znode that is absent. Without an ACL it gets the open one.
    pub(super) fn insert(
        &mut self,
        path: &str,
        data: Option<&[u8]>,
        acl: Option<&[Acl<'_>]>,
        stat: StatPersisted,
    ) {
        if !self.keeps_values && stat.ephemeral_owner == 0 {
            return;
        }
        let data = data.filter(|_| self.keeps_values).map(<[u8]>::to_vec);
        let znode = Znode { data, acl: self.share(acl), stat };
        if let Owner::Session(session) = znode.owner() {
            self.ephemerals.entry(session).or_default().insert(path.to_owned());
        }
        self.bytes += weigh(path, &znode);
        self.znodes.insert(path.into(), Box::new(znode));
    }

    fn share(&mut self, acl: Option<&[Acl<'_>]>) -> Arc<[Acl<'static>]> {
        let open = [Acl::world(Perms::ALL)];
        let acl = acl.unwrap_or(&open);
        if *acl != *self.last_acl {
            self.last_acl = acl.iter().cloned().map(Acl::into_owned).collect();
        }
        self.last_acl.clone()
    }

    fn remove(&mut self, path: &str) {
        let Some(znode) = self.znodes.remove(path) else { return };
        self.bytes -= weigh(path, &znode);
        let session = SessionId(znode.stat.ephemeral_owner);
        if self.ephemerals.get_mut(&session).is_some_and(|it| it.remove(path) && it.is_empty()) {
            self.ephemerals.remove(&session);
        }
    }

    /// Passes the edits of a transaction to `visit`, whether they are selected or not.
    pub(crate) fn for_each_edit(
        &mut self,
        LogEntry { header, txn, .. }: &LogEntry<'_>,
        visit: &mut dyn FnMut(&mut Self, &Edit<'_>) -> Result<()>,
    ) -> Result<()> {
        let session = header.session;
        let mut visit_txn = |this: &mut Self, txn: &Txn<'_>, cause| {
            Edit::from_txn(txn, session, cause).map_or(Ok(()), |edit| visit(this, &edit))
        };

        match txn {
            Txn::Multi(parts) if parts.iter().any(|part| part.op == OpCode::Error.code()) => {}
            Txn::Multi(parts) => {
                let cause =
                    if self.closing.contains(&session) { Cause::SessionEnd } else { Cause::Multi };
                for part in parts {
                    let txn = part.txn(Limits::new(u32::MAX, 0));
                    let txn =
                        txn.map_err(|it| format!("the multi {} is damaged: {it}", header.zxid))?;
                    visit_txn(self, &txn, cause)?;
                }
            }
            Txn::CreateSession(0) => drop(self.closing.insert(session)),
            Txn::CloseSession(listed) => {
                self.closing.remove(&session);
                let mut owned = self.ephemerals.remove(&session).unwrap_or_default();
                for path in listed.iter().flat_map(|it| &it.paths) {
                    owned.remove(&**path);
                    visit(self, &Edit::new(Operation::Delete, Cause::SessionEnd, path))?;
                }
                for path in &owned {
                    visit(self, &Edit::new(Operation::Delete, Cause::SessionEnd, path))?;
                }
            }
            _ => visit_txn(self, txn, Cause::Request)?,
        }
        Ok(())
    }

    /// The value that `edit` replaces, unless a fuzzy snapshot has supplied a later one.
    pub(super) fn old_value(&self, edit: &Edit<'_>, zxid: Zxid, is_fuzzy: bool) -> Option<Value> {
        let Znode { data, acl, stat } = &**self.znodes.get(edit.path)?;
        let is_later = match edit.operation {
            Operation::Create => true,
            Operation::SetAcl => {
                is_fuzzy && stat.czxid >= zxid || stat.aversion.wrapping_sub(edit.version) >= 0
            }
            _ => is_fuzzy && stat.mzxid >= zxid,
        };
        (!is_later).then(|| Value::new(edit.operation, data.as_deref(), acl))
    }

    pub(super) fn apply(&mut self, &TxnHeader { zxid, time_ms, .. }: &TxnHeader, edit: &Edit<'_>) {
        let is_selected = self.selection.contains(edit.path);
        if matches!(edit.operation, Operation::Create | Operation::Delete) {
            self.update_parent(zxid, edit);
            if is_selected {
                self.remove(edit.path);
            }
            if is_selected && edit.operation == Operation::Create {
                let stat = StatPersisted {
                    czxid: zxid,
                    mzxid: zxid,
                    pzxid: zxid,
                    ctime: time_ms,
                    mtime: time_ms,
                    ephemeral_owner: edit.owner.write(),
                    ..StatPersisted::default()
                };
                self.insert(edit.path, edit.data, edit.acl, stat);
            }
        } else if is_selected && self.keeps_values {
            let acl = (edit.operation == Operation::SetAcl).then(|| self.share(edit.acl));
            let Some(znode) = self.znodes.get_mut(edit.path) else { return };

            self.bytes -= weigh(edit.path, znode);
            if let Some(acl) = acl {
                znode.acl = acl;
                znode.stat.aversion = edit.version;
            } else {
                match (&mut znode.data, edit.data) {
                    (Some(old), Some(new)) if old.len() == new.len() => old.copy_from_slice(new),
                    (old, new) => *old = new.map(<[u8]>::to_vec),
                }
                znode.stat = StatPersisted {
                    version: edit.version,
                    mzxid: zxid,
                    mtime: time_ms,
                    ..znode.stat
                };
            }
            self.bytes += weigh(edit.path, znode);
        }
    }

    fn update_parent(&mut self, zxid: Zxid, edit: &Edit<'_>) {
        let parent = wire::path::split(edit.path).filter(|(it, _)| self.selection.contains(it));
        let Some(parent) = parent.and_then(|(it, _)| self.znodes.get_mut(it)) else {
            return;
        };

        let stat = &mut parent.stat;
        stat.pzxid = stat.pzxid.max(zxid);
        let counter = if edit.version == -1 { stat.cversion.wrapping_add(1) } else { edit.version };
        if edit.operation == Operation::Create && counter.wrapping_sub(stat.cversion) > 0 {
            stat.cversion = counter;
        }
    }
}

pub(super) fn check_memory(bytes: usize, bytes_max: usize) -> Result<()> {
    if bytes <= bytes_max {
        return Ok(());
    }
    Err(format!(
        "the subtree needs more than the {} MiB that a query may take here; name a smaller one, or \
         run the command on the data directory or a backup",
        bytes_max >> 20
    ))
}

pub(super) fn weigh(path: &str, znode: &Znode) -> usize {
    ZNODE_BYTES + 2 * path.len() + znode.data.as_ref().map_or(0, Vec::len) + weigh_acl(&znode.acl)
}

pub(super) fn weigh_acl(acl: &[Acl<'_>]) -> usize {
    size_of_val(acl) + acl.iter().map(|it| it.id.name().len()).sum::<usize>()
}
