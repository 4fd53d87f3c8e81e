//! The writes of an undo, and their division into multis.

use std::iter::{from_fn, repeat_n};
use std::sync::Arc;
use std::time::Duration;

use rookeeper_client::{Acl, Create, Delete, Multi, Perms, Set};
use tree::Owner;

use super::parent_of;
use super::present::Versions;
use crate::subtree::counters::{self, Raise};

/// What an operation takes in a request, a transaction or a reply, besides its path, data and ACL.
const OVERHEAD_BYTES: usize = 96;

/// A write that a multi can hold.
pub(super) struct Write {
    pub(super) path: Arc<str>,
    pub(super) kind: Kind,
}

/// `seen` is the znode as the plan has read it.
pub(super) enum Kind {
    Create {
        data: Option<Box<[u8]>>,
        acl: Arc<[Acl<'static>]>,
        owner: Owner,
    },
    /// Without `seen`, the znode is one that the undo has just created.
    Set {
        data: Option<Box<[u8]>>,
        seen: Option<Versions>,
    },
    Delete {
        seen: Versions,
    },
    /// Creates and deletes an interim child. `request` is its data if the counter jumps.
    Counter {
        raise: Box<Raise>,
        request: String,
    },
}

/// A setACL, which no multi can hold.
#[derive(Clone)]
pub(super) struct AclWrite {
    pub(super) path: Arc<str>,
    pub(super) acl: Arc<[Acl<'static>]>,
    pub(super) version: i32,
}

impl Write {
    /// The znode that the write is made for.
    pub(super) fn restored_path(&self) -> &str {
        match &self.kind {
            Kind::Counter { raise, .. } => &raise.parent,
            Kind::Create { .. } | Kind::Set { .. } | Kind::Delete { .. } => &self.path,
        }
    }

    /// The znode whose ACL decides on this write, and the permissions that it takes.
    pub(super) fn needs(&self) -> (&str, i32) {
        let parent = parent_of(&self.path).unwrap_or_default();
        match &self.kind {
            Kind::Create { .. } => (parent, Perms::CREATE),
            Kind::Set { .. } => (&*self.path, Perms::WRITE),
            Kind::Delete { .. } => (parent, Perms::DELETE),
            Kind::Counter { raise, .. } => (parent, raise.perms()),
        }
    }

    /// The number of its operations in a multi.
    pub(super) fn parts(&self) -> usize {
        if matches!(self.kind, Kind::Counter { .. }) { 2 } else { 1 }
    }

    /// How often it is sent.
    fn repetitions(&self) -> usize {
        match &self.kind {
            Kind::Counter { raise, .. } if !raise.jumps => raise.steps as usize,
            Kind::Counter { .. } | Kind::Create { .. } | Kind::Set { .. } | Kind::Delete { .. } => {
                1
            }
        }
    }

    /// `hidden` is the ACL of an interim child.
    pub(super) fn add_to<'a>(&'a self, multi: Multi<'a>, hidden: &'a [Acl<'a>]) -> Multi<'a> {
        let path = &*self.path;
        match &self.kind {
            Kind::Create { data, acl, owner } => {
                let create = Create::new(path, data.as_deref().unwrap_or_default()).acl(acl);
                let create = if data.is_none() { create.without_data() } else { create };
                multi.create(match owner {
                    Owner::Container => create.container(),
                    Owner::Ttl(ttl_ms) => create.ttl(Duration::from_millis(ttl_ms.unsigned_abs())),
                    Owner::Persistent | Owner::Session(_) => create,
                })
            }
            Kind::Set { data, seen } => {
                let set = Set::new(path, data.as_deref().unwrap_or_default());
                let set = set.version(seen.map_or(0, |seen| seen.version));
                multi.set(if data.is_none() { set.without_data() } else { set })
            }
            Kind::Delete { seen } => multi.delete(Delete::new(path).version(seen.version)),
            Kind::Counter { raise, request } => {
                let step = Create::new(path, b"").acl(hidden);
                let create = if raise.jumps { counters::jump(path, request) } else { step };
                multi.create(create).delete(Delete::new(path))
            }
        }
    }
}

/// How much a multi holds.
#[derive(Clone, Copy)]
pub(super) struct Capacity {
    pub(super) bytes: usize,
    pub(super) chroot_bytes: usize,
}

impl Capacity {
    /// An upper bound of the bytes that a write takes.
    pub(super) fn size_of(self, write: &Write) -> usize {
        let entry_bytes = |it: &Acl<'_>| 12 + it.id.scheme().len() + it.id.name().len();
        let content = match &write.kind {
            Kind::Create { data, acl, .. } => {
                data.as_deref().map_or(0, <[u8]>::len) + acl.iter().map(entry_bytes).sum::<usize>()
            }
            Kind::Set { data, .. } => data.as_deref().map_or(0, <[u8]>::len),
            Kind::Delete { .. } | Kind::Counter { .. } => 0,
        };
        content + write.parts() * (OVERHEAD_BYTES + self.chroot_bytes + write.path.len())
    }

    /// Divides the writes into multis, in order.
    pub(super) fn batches(self, writes: &[Write]) -> impl Iterator<Item = Vec<&Write>> {
        let mut rest = writes.iter().flat_map(|it| repeat_n(it, it.repetitions())).peekable();
        from_fn(move || {
            let first = rest.next()?;
            let mut batch = vec![first];
            let mut bytes = self.size_of(first);
            while let Some(next) = rest.next_if(|next| bytes + self.size_of(next) <= self.bytes) {
                bytes += self.size_of(next);
                batch.push(next);
            }
            Some(batch)
        })
    }
}
