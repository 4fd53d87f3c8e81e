//! The operations of a request, each with the permission that it needs.
//!
//! The checks themselves are in `tree` and `node`. A test runs every operation against every
//! permission, so that this table cannot drift from them.

use node::WatchType;
use wire::keeper::{KeeperRead, KeeperWrite};
use wire::{Limits, MultiReadPart, OpCode, Perms, ReadRequest, WatchRequest, WriteRequest, path};

const CONFIG: &str = "/zookeeper/config";

/// A request with a path, or a part of a multi.
#[derive(Clone, Copy)]
pub(super) struct Operation<'a> {
    pub(super) op: OpCode,
    pub(super) path: &'a str,
    /// Most operations check one ACL.
    pub(super) needs: [Option<Need<'a>>; 2],
    /// The watch that it asks for.
    pub(super) watch: Option<WatchType>,
}

/// A check of an ACL.
#[derive(Clone, Copy)]
pub(super) struct Need<'a> {
    pub(super) znode: &'a str,
    /// Any one of these permissions is enough.
    pub(super) perms: i32,
    /// True if descendants are checked too.
    pub(super) is_deep: bool,
}

impl<'a> Operation<'a> {
    fn unchecked(op: OpCode, path: &'a str) -> Operation<'a> {
        Operation { op, path, needs: [None; 2], watch: None }
    }

    fn on_znode(op: OpCode, path: &'a str, perms: i32) -> Operation<'a> {
        let need = Need { znode: path, perms, is_deep: false };
        Operation { needs: [Some(need), None], ..Operation::unchecked(op, path) }
    }

    fn on_parent(op: OpCode, path: &'a str, perms: i32) -> Operation<'a> {
        // The name of a sequential znode may be empty.
        let parent = path::split(path).map_or("/", |(parent, _)| parent);
        Operation { path, ..Operation::on_znode(op, parent, perms) }
    }

    fn read(op: OpCode, read: &'a WatchRequest<'_>, watch_type: WatchType) -> Operation<'a> {
        let watch = read.watch.then_some(watch_type);
        Operation { watch, ..Operation::on_znode(op, &read.path, Perms::READ) }
    }

    fn with_subtree(mut self, perms: i32) -> Operation<'a> {
        self.needs[1] = Some(Need { znode: self.path, perms, is_deep: true });
        self
    }

    fn of_write(write: &'a WriteRequest<'_>) -> Option<Operation<'a>> {
        let op = write.op();
        let path = if op == OpCode::Reconfig { CONFIG } else { write.path()? };

        Some(match write {
            WriteRequest::Create(_) => Operation::on_parent(op, path, Perms::CREATE),
            WriteRequest::Delete(_) => Operation::on_parent(op, path, Perms::DELETE),
            WriteRequest::SetData(_) | WriteRequest::Reconfig(_) => {
                Operation::on_znode(op, path, Perms::WRITE)
            }
            WriteRequest::SetAcl(_) => Operation::on_znode(op, path, Perms::ADMIN),
            WriteRequest::Check(_) => Operation::on_znode(op, path, Perms::READ),
            WriteRequest::Keeper(write) => match **write {
                KeeperWrite::CheckNotExists(_) | KeeperWrite::CheckStat(..) => {
                    Operation::on_znode(op, path, Perms::READ)
                }
                KeeperWrite::CreateIfNotExists(_) => Operation::on_parent(op, path, Perms::CREATE),
                KeeperWrite::TryRemove(_) => Operation::on_parent(op, path, Perms::DELETE),
                KeeperWrite::RemoveRecursive(_) => {
                    Operation::on_parent(op, path, Perms::DELETE).with_subtree(Perms::DELETE)
                }
            },
            WriteRequest::DeleteContainer(_)
            | WriteRequest::Multi(_)
            | WriteRequest::CloseSession => {
                return None;
            }
        })
    }

    fn of_read(op: OpCode, read: &'a ReadRequest<'_>) -> Option<Operation<'a>> {
        Some(match read {
            ReadRequest::Exists(read) | ReadRequest::GetData(read) => {
                Operation::read(op, read, WatchType::Data)
            }
            ReadRequest::GetChildren(read) | ReadRequest::GetChildren2(read) => {
                Operation::read(op, read, WatchType::Children)
            }
            ReadRequest::GetAcl(read) => {
                Operation::on_znode(op, &read.path, Perms::READ | Perms::ADMIN)
            }
            ReadRequest::GetAllChildrenNumber(read) => {
                Operation::on_znode(op, &read.path, Perms::READ)
            }
            ReadRequest::AddWatch(add) => Operation {
                watch: Some(WatchType::Persistent(add.mode)),
                ..Operation::unchecked(op, &add.path)
            },
            ReadRequest::Sync(sync) => Operation::unchecked(op, &sync.path),
            ReadRequest::CheckWatches(watch) | ReadRequest::RemoveWatches(watch) => {
                Operation::unchecked(op, &watch.path)
            }
            ReadRequest::GetEphemerals(prefix) => Operation::unchecked(op, prefix.as_deref()?),
            ReadRequest::Ping
            | ReadRequest::MultiRead(_)
            | ReadRequest::SetWatches(_)
            | ReadRequest::WhoAmI => return None,
        })
    }

    /// A part of ZooKeeper's multiRead, which sets no watch.
    fn of_multi_read(part: &'a MultiReadPart<'_>) -> Operation<'a> {
        let (op, read) = match part {
            MultiReadPart::GetChildren(read) => (OpCode::GetChildren, read),
            MultiReadPart::GetData(read) => (OpCode::GetData, read),
        };
        Operation::on_znode(op, &read.path, Perms::READ)
    }

    fn of_keeper_read(read: &'a KeeperRead<'_>) -> Operation<'a> {
        let (op, watch_type, is_deep) = match read {
            KeeperRead::Exists(_) => (OpCode::Exists, WatchType::Data, false),
            KeeperRead::GetData(_) => (OpCode::GetData, WatchType::Data, false),
            KeeperRead::List(list) => (list.op, WatchType::Children, list.reads_children()),
            KeeperRead::ListRecursive(_) => (OpCode::ListRecursive, WatchType::Children, true),
        };

        let watch = read.has_watch().then_some(watch_type);
        let operation = Operation { watch, ..Operation::on_znode(op, read.path(), Perms::READ) };
        if is_deep { operation.with_subtree(Perms::READ) } else { operation }
    }
}

/// Calls `visit` for each operation of a request, in order. A malformed request has none.
pub(super) fn visit_operations(
    op: OpCode,
    body: &[u8],
    limits: Limits,
    mut visit: impl FnMut(Operation<'_>),
) {
    if op.is_write() {
        if let Ok(write) = WriteRequest::decode(op, body, limits) {
            write.parts().iter().filter_map(Operation::of_write).for_each(visit);
        }
    } else if op.is_keeper() {
        for read in KeeperRead::parts(op, body, limits).flatten() {
            visit(Operation::of_keeper_read(&read));
        }
    } else if let Ok(read) = ReadRequest::decode(op, body, limits) {
        if let ReadRequest::MultiRead(parts) = &read {
            parts.iter().map(Operation::of_multi_read).for_each(visit);
        } else if let Some(operation) = Operation::of_read(op, &read) {
            visit(operation);
        }
    }
}

pub(super) fn is_multi_read(op: OpCode) -> bool {
    matches!(op, OpCode::MultiRead | OpCode::KeeperMultiRead)
}

/// The name of the client's method. The variants of a request on the wire share it.
pub(super) fn name_of(op: OpCode) -> &'static str {
    match op {
        OpCode::Create | OpCode::Create2 | OpCode::CreateContainer | OpCode::CreateTtl => "create",
        OpCode::Delete | OpCode::DeleteContainer => "delete",
        OpCode::Exists => "exists",
        OpCode::GetData => "getData",
        OpCode::SetData => "setData",
        OpCode::GetAcl => "getACL",
        OpCode::SetAcl => "setACL",
        OpCode::GetChildren
        | OpCode::GetChildren2
        | OpCode::FilteredList
        | OpCode::ListWithData => "getChildren",
        OpCode::Sync => "sync",
        OpCode::Check => "check",
        OpCode::Multi | OpCode::KeeperMulti => "multi",
        OpCode::MultiRead | OpCode::KeeperMultiRead => "multiRead",
        OpCode::Reconfig => "reconfig",
        OpCode::CheckWatches => "checkWatches",
        OpCode::RemoveWatches => "removeWatches",
        OpCode::SetWatches | OpCode::SetWatches2 => "setWatches",
        OpCode::AddWatch => "addWatch",
        OpCode::GetEphemerals => "getEphemerals",
        OpCode::GetAllChildrenNumber => "getAllChildrenNumber",
        OpCode::WhoAmI => "whoAmI",
        OpCode::CheckNotExists => "checkNotExists",
        OpCode::CreateIfNotExists => "createIfNotExists",
        OpCode::RemoveRecursive => "removeRecursive",
        OpCode::CheckStat => "checkStat",
        OpCode::TryRemove => "tryRemove",
        OpCode::ListRecursive => "listRecursive",
        OpCode::Error
        | OpCode::Notification
        | OpCode::Ping
        | OpCode::Auth
        | OpCode::Sasl
        | OpCode::CreateSession
        | OpCode::CloseSession
        | OpCode::Admin => "other",
    }
}
