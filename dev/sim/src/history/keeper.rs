//! ClickHouse Keeper's operations in the workload.

use base::Prng;
use session::{Request, Watch, WatchKind, Watching};
use wire::keeper::{ANY_STAT, KeeperWrite, ListFilter, SubtreeRequest};
use wire::{CreateMode, CreateRequest, OpCode, Record, Stat, WatchRequest, WriteRequest};

use super::operation::{Operation, Permissions, random_path};

/// One of Keeper's operations. Most vary an ordinary one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum KeeperOperation {
    /// The opposite of this check.
    CheckNotExists(Operation),
    /// This create, unless the node exists.
    CreateIfNotExists(Operation),
    /// Deletes a subtree of at most so many nodes.
    RemoveRecursive(String, u32),
    /// This check, and one of the number of children.
    CheckStat(Operation, i32),
    /// This delete, if it is possible.
    TryRemove(Operation),
    /// A filtered list of children.
    List {
        /// The parent's path.
        path: String,
        /// Whether to set a watch.
        watch: bool,
        /// The children to list.
        filter: ListFilter,
        /// Whether to return their stats and data.
        with_data: bool,
    },
    /// Lists at most so many descendants.
    ListRecursive(String, u32),
}

impl KeeperOperation {
    /// Generates a read, a write, or a multi that mixes Keeper's writes with ordinary ones.
    pub(crate) fn random(prng: &mut Prng, name: &str) -> Operation {
        let (path, watch, with_data) = (random_path(prng), prng.one_in(2), prng.one_in(2));
        let filter = [ListFilter::All, ListFilter::Persistent, ListFilter::Ephemeral][prng.pick(3)];
        let part = |prng: &mut Prng, number: u64| {
            let name = format!("{number}.{name}");
            match Operation::random_write(prng, &name) {
                write if prng.one_in(4) && !matches!(write, Operation::SetAcl { .. }) => write,
                _ => Operation::Keeper(Box::new(KeeperOperation::random_write(prng, name))),
            }
        };
        Operation::Keeper(Box::new(match prng.below(8) {
            0 => KeeperOperation::List { path, watch, filter, with_data },
            1 => KeeperOperation::ListRecursive(path, random_limit(prng)),
            2..5 => KeeperOperation::random_write(prng, name.into()),
            _ => {
                return Operation::Multi((0..2 + prng.below(4)).map(|it| part(prng, it)).collect());
            }
        }))
    }

    fn random_write(prng: &mut Prng, data: String) -> KeeperOperation {
        let (path, version) = (random_path(prng), [-1, -1, 0, 1][prng.pick(4)]);
        match prng.below(10) {
            0 => KeeperOperation::CheckNotExists(Operation::Check { path, version }),
            1 => KeeperOperation::CheckStat(
                Operation::Check { path, version },
                [-1, 0, 1][prng.pick(3)],
            ),
            2 => KeeperOperation::TryRemove(Operation::Delete { path, version }),
            3..5 => KeeperOperation::RemoveRecursive(path, random_limit(prng)),
            _ => {
                let mode =
                    if prng.one_in(5) { CreateMode::Ephemeral } else { CreateMode::Persistent };
                let permissions = Permissions::random(prng);
                KeeperOperation::CreateIfNotExists(Operation::Create {
                    path,
                    data,
                    mode,
                    permissions,
                })
            }
        }
    }

    pub(crate) fn is_write(&self) -> bool {
        !matches!(self, KeeperOperation::List { .. } | KeeperOperation::ListRecursive(..))
    }

    pub(super) fn request(&self) -> Request {
        let (mut body, mut watching) = (Vec::new(), Watching::Unchanged);
        let op = match self {
            KeeperOperation::List { path, watch, filter, with_data } => {
                WatchRequest { path: path.into(), watch: *watch }.write(&mut body);
                body.push(*filter as u8);
                body.extend(with_data.then_some([1, 1]).iter().flatten());
                if *watch {
                    watching =
                        Watching::Adds(Watch { kind: WatchKind::Children, path: path.clone() });
                }
                if *with_data { OpCode::ListWithData } else { OpCode::FilteredList }
            }
            KeeperOperation::ListRecursive(path, limit) => {
                SubtreeRequest { path: path.into(), limit: *limit }.write(&mut body);
                OpCode::ListRecursive
            }
            write => {
                let write = write.write_request();
                write.write(&mut body);
                write.op()
            }
        };
        Request { op, body, watching }
    }

    pub(super) fn write_request(&self) -> WriteRequest<'_> {
        let ordinary = match self {
            KeeperOperation::CheckNotExists(it)
            | KeeperOperation::CreateIfNotExists(it)
            | KeeperOperation::CheckStat(it, _)
            | KeeperOperation::TryRemove(it) => Some(it.write_request()),
            _ => None,
        };
        WriteRequest::from(match (self, ordinary) {
            (KeeperOperation::RemoveRecursive(path, limit), _) => {
                KeeperWrite::RemoveRecursive(SubtreeRequest { path: path.into(), limit: *limit })
            }
            (KeeperOperation::CheckStat(_, children), Some(WriteRequest::Check(check))) => {
                KeeperWrite::CheckStat(check, Stat { num_children: *children, ..ANY_STAT })
            }
            (_, Some(WriteRequest::Check(check))) => KeeperWrite::CheckNotExists(check),
            (_, Some(WriteRequest::Create(create))) => {
                KeeperWrite::CreateIfNotExists(CreateRequest { op: OpCode::Create, ..create })
            }
            (_, Some(WriteRequest::Delete(delete))) => KeeperWrite::TryRemove(delete),
            _ => unreachable!("{self:?} is not a write"),
        })
    }
}

fn random_limit(prng: &mut Prng) -> u32 {
    [0, 1, 2, 3, 5, 1000, u32::MAX][prng.pick(7)]
}
