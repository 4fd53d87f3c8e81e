//! The requests that check, remove and restore a connection's watches.

use alloc::vec::Vec;

use base::{Zxid, mutant};
use tree::{AclCache, NodeRef, Tree};
use wire::{
    AddWatchMode, CheckWatchesRequest, ErrorCode, EventType, Perms, SetWatchesRequest, Stat,
    WatcherEvent,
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

/// The type of a watch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WatchType {
    /// Fires once, when the znode is created, changed or deleted.
    Data,
    /// Fires once, when the znode's children change or it is deleted.
    Children,
    /// Stays until the client removes it.
    Persistent(AddWatchMode),
}

/// A watch that a client restores after a reconnect.
#[derive(Clone, Copy)]
pub struct RestoredWatch<'a> {
    /// Its type.
    pub watch_type: WatchType,
    /// Its path.
    pub path: &'a str,
    /// The znode at that path.
    pub node: Option<NodeRef<'a>>,
    /// The change that the client has missed. It triggers the watch at once.
    pub missed: Option<EventType>,
}

/// The watches of a setWatches request, in the order in which they are restored.
pub fn restored_watches<'a>(
    tree: &'a Tree,
    set: &'a SetWatchesRequest<'_>,
) -> impl Iterator<Item = RestoredWatch<'a>> {
    type FindMissed = fn(Option<Stat>, Zxid) -> Option<EventType>;

    let lists: [(_, _, FindMissed); 5] = [
        (&set.data, WatchType::Data, missed_data_change),
        (&set.exist, WatchType::Data, |stat, _| stat.map(|_| EventType::NodeCreated)),
        (&set.child, WatchType::Children, missed_child_change),
        (&set.persistent, WatchType::Persistent(AddWatchMode::Persistent), |_, _| None),
        (
            &set.persistent_recursive,
            WatchType::Persistent(AddWatchMode::PersistentRecursive),
            |_, _| None,
        ),
    ];

    lists.into_iter().flat_map(move |(paths, watch_type, find_missed)| {
        paths.iter().map(move |path| {
            let node = tree.node(path);
            let missed = find_missed(node.map(|it| it.stat()), set.relative_zxid);
            RestoredWatch { watch_type, path, node, missed }
        })
    })
}

fn missed_data_change(stat: Option<Stat>, seen: Zxid) -> Option<EventType> {
    mutant!(MissedDeletionNotReported, stat?);
    let Some(stat) = stat else { return Some(EventType::NodeDeleted) };
    (stat.mzxid > seen).then_some(EventType::NodeDataChanged)
}

fn missed_child_change(stat: Option<Stat>, seen: Zxid) -> Option<EventType> {
    mutant!(MissedChildrenNotReported, let seen = Zxid(i64::MAX));
    let Some(stat) = stat else { return Some(EventType::NodeDeleted) };
    (stat.pzxid > seen).then_some(EventType::NodeChildrenChanged)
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

    for RestoredWatch { watch_type, path, node, missed } in restored_watches(tree, set) {
        if let Some(event) = missed {
            if node.is_none_or(|node| context.check_acl(Perms::READ, node).is_ok()) {
                WatcherEvent::new(event, path).write_framed(Zxid(-1), out);
            }
            continue;
        }

        // The lock is taken for each path, so that other readers can set watches meanwhile.
        replica.watches.with(|watches| match watch_type {
            WatchType::Data => watches.watch_data(node, conn, path),
            WatchType::Children => watches.watch_children(node, conn, path),
            WatchType::Persistent(mode) => watches.watch_persistent(tree, conn, path, mode),
        });
    }
}
