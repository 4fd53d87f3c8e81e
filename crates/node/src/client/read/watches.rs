//! The requests that check, remove and restore a connection's watches.

use alloc::vec::Vec;

use base::{Zxid, mutant};
use tree::AclCache;
use wire::{
    AddWatchMode, CheckWatchesRequest, ErrorCode, EventType, Perms, SetWatchesRequest, WatcherEvent,
};

use super::ReadContext;
use crate::replica::Replica;

pub(super) fn check_watches(
    replica: &Replica,
    context: &ReadContext<'_>,
    args: &CheckWatchesRequest<'_>,
) -> Result<(), ErrorCode> {
    let found = replica
        .watches
        .with(|watches| watches.contains(&replica.tree, context.conn.id, &args.path, args.kind));
    found.then_some(()).ok_or(ErrorCode::NoWatcher)
}

pub(super) fn remove_watches(
    replica: &Replica,
    context: &ReadContext<'_>,
    args: &CheckWatchesRequest<'_>,
) -> Result<(), ErrorCode> {
    let found = replica
        .watches
        .with(|watches| watches.remove(&replica.tree, context.conn.id, &args.path, args.kind));
    found.then_some(()).ok_or(ErrorCode::NoWatcher)
}

/// Restores watches after a reconnect. A missed change triggers its watch at once, with zxid -1;
/// otherwise the watch is set. The event is dropped if the client may not read the node. A deleted
/// node has no ACL, and `exists` tells any client that it is gone.
pub(super) fn set_watches(
    replica: &Replica,
    context: &ReadContext<'_>,
    set: &SetWatchesRequest<'_>,
    out: &mut Vec<u8>,
) {
    let tree = &replica.tree;
    let conn = context.conn.id;
    let acl_cache = AclCache::default();
    let context = context.with_acl_cache(&acl_cache);
    let mut notify = |event: EventType, path: &str| {
        if tree.node(path).is_none_or(|node| context.check_acl(Perms::READ, node).is_ok()) {
            WatcherEvent::new(event, path).write_framed(Zxid(-1), out);
        }
    };

    // The lock is taken for each path, so that other readers can set watches meanwhile.
    let watches = &replica.watches;
    let seen = set.relative_zxid;
    for path in &set.data {
        mutant!(
            MissedDeletionNotReported,
            if tree.node(path).is_none() {
                continue;
            }
        );
        match tree.node(path) {
            None => notify(EventType::NodeDeleted, path),
            Some(node) if node.stat().mzxid > seen => notify(EventType::NodeDataChanged, path),
            node => watches.with(|it| it.watch_data(node, conn, path)),
        }
    }

    for path in &set.exist {
        match tree.node(path) {
            Some(_) => notify(EventType::NodeCreated, path),
            None => watches.with(|it| it.watch_data(None, conn, path)),
        }
    }

    mutant!(MissedChildrenNotReported, let seen = Zxid(i64::MAX));
    for path in &set.child {
        match tree.node(path) {
            None => notify(EventType::NodeDeleted, path),
            Some(node) if node.stat().pzxid > seen => {
                notify(EventType::NodeChildrenChanged, path);
            }
            node => watches.with(|it| it.watch_children(node, conn, path)),
        }
    }

    for path in &set.persistent {
        watches.with(|it| it.watch_persistent(tree, conn, path, AddWatchMode::Persistent));
    }
    for path in &set.persistent_recursive {
        watches.with(|it| it.watch_persistent(tree, conn, path, AddWatchMode::PersistentRecursive));
    }
}
