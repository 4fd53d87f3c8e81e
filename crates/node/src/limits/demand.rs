//! What a request takes from each limit of a rule.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;

use tree::ConnId;
use wire::keeper::KeeperRead;
use wire::{AddWatchMode, Limits, MultiReadPart, OpCode, ReadRequest, WatchedKind, WriteRequest};

use super::rule::LimitRule;
use crate::replica::Replica;

/// The part of a request that a rule covers. All fields are zero if it covers nothing.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Demand {
    pub(super) operations: usize,
    pub(super) bytes: usize,
    pub(super) watches: usize,
    pub(super) ephemerals: usize,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum WatchTable {
    Data,
    Child,
}

/// True if a read starts above the rule's paths, and shows something of them.
fn reaches_into(read: &KeeperRead<'_>, rule: &LimitRule) -> bool {
    let depth = match read {
        KeeperRead::Exists(_) | KeeperRead::GetData(_) => 0,
        KeeperRead::List(list) => list.reads_children().into(),
        KeeperRead::ListRecursive(_) => usize::MAX,
    };
    !rule.covers(read.path()) && rule.covers_down_to(read.path(), depth)
}

/// A decoded request.
pub(crate) enum Request<'a> {
    Read(ReadRequest<'a>),
    Write(WriteRequest<'a>),
    KeeperReads(Vec<KeeperRead<'a>>),
    /// Malformed, or of a kind without a path.
    Other,
}

impl<'a> Request<'a> {
    pub(crate) fn decode(op: OpCode, body: &'a [u8], limits: Limits) -> Request<'a> {
        if op.is_write() {
            WriteRequest::decode(op, body, limits).map_or(Request::Other, Request::Write)
        } else if op.is_keeper() {
            Request::KeeperReads(KeeperRead::parts(op, body, limits).flatten().collect())
        } else {
            ReadRequest::decode(op, body, limits).map_or(Request::Other, Request::Read)
        }
    }

    /// The operations of a multi, or the single write.
    fn writes(&self) -> &[WriteRequest<'a>] {
        match self {
            Request::Write(write) => write.parts(),
            Request::Read(_) | Request::KeeperReads(_) | Request::Other => &[],
        }
    }

    pub(super) fn demand(&self, rule: &LimitRule, frame_bytes: usize) -> Demand {
        let mut demand = Demand::default();
        let is_covered = |write: &&WriteRequest<'_>| {
            let depth = if write.op() == OpCode::RemoveRecursive { usize::MAX } else { 0 };
            write.path().is_some_and(|path| rule.covers_down_to(path, depth))
        };
        for write in self.writes().iter().filter(is_covered) {
            demand.operations += 1;
            demand.ephemerals += usize::from(write.makes_ephemeral());
        }

        self.visit_reads(|path, tables| {
            if rule.covers(path) {
                demand.operations += 1;
                demand.watches += tables.len();
            }
        });
        if let Request::KeeperReads(parts) = self {
            demand.operations += parts.iter().filter(|part| reaches_into(part, rule)).count();
        }

        if matches!(self, Request::Read(ReadRequest::SetWatches(_))) {
            // Each watch was charged when it was set. A failover must not stall its client.
            demand.operations = demand.operations.min(1);
        }

        // A rule without paths also covers the requests that name none.
        if rule.paths.is_empty() {
            demand.operations = demand.operations.max(1);
        }
        if demand.operations > 0 {
            demand.bytes = frame_bytes;
        }
        demand
    }

    /// The covered watches that the connection does not have yet.
    pub(super) fn count_new_watches(
        &self,
        rule: &LimitRule,
        replica: &Replica,
        conn: ConnId,
    ) -> usize {
        use WatchedKind::{Children, Data, Persistent, PersistentRecursive};

        let mut wanted = Vec::new();
        self.visit_reads(|path, tables| wanted.extend(tables.iter().map(|table| (path, *table))));
        let wanted: BTreeSet<_> = wanted.into_iter().filter(|it| rule.covers(it.0)).collect();

        replica.watches.with(|watches| {
            let is_new = |(path, table): &(&str, WatchTable)| {
                let kinds: &[_] = match table {
                    WatchTable::Data => &[Data, Persistent, PersistentRecursive],
                    WatchTable::Child => &[Children, Persistent],
                };
                !kinds.iter().any(|kind| watches.contains(&replica.tree, conn, path, *kind))
            };
            wanted.into_iter().filter(is_new).count()
        })
    }

    /// Calls `visit` with each path of a read, and the tables in which it sets a watch.
    fn visit_reads<'s>(&'s self, mut visit: impl FnMut(&'s str, &[WatchTable])) {
        use WatchTable::{Child, Data};

        if let Request::KeeperReads(parts) = self {
            for part in parts {
                let table = if matches!(part, KeeperRead::List(_)) { Child } else { Data };
                visit(part.path(), part.has_watch().then_some(table).as_slice());
            }
        }

        let Request::Read(read) = self else { return };
        match read {
            ReadRequest::Exists(it) | ReadRequest::GetData(it) => {
                visit(&it.path, it.watch.then_some(Data).as_slice());
            }
            ReadRequest::GetChildren(it) | ReadRequest::GetChildren2(it) => {
                visit(&it.path, it.watch.then_some(Child).as_slice());
            }
            ReadRequest::GetAcl(it)
            | ReadRequest::GetAllChildrenNumber(it)
            | ReadRequest::Sync(it) => {
                visit(&it.path, &[]);
            }
            ReadRequest::CheckWatches(it) | ReadRequest::RemoveWatches(it) => visit(&it.path, &[]),
            ReadRequest::AddWatch(it) => match it.mode {
                AddWatchMode::Persistent => visit(&it.path, &[Data, Child]),
                AddWatchMode::PersistentRecursive => visit(&it.path, &[Data]),
            },
            ReadRequest::MultiRead(parts) => {
                for MultiReadPart::GetChildren(it) | MultiReadPart::GetData(it) in parts {
                    visit(&it.path, &[]);
                }
            }
            ReadRequest::SetWatches(set) => {
                for path in set.data.iter().chain(&set.exist).chain(&set.persistent_recursive) {
                    visit(path, &[Data]);
                }
                for path in &set.child {
                    visit(path, &[Child]);
                }
                for path in &set.persistent {
                    visit(path, &[Data, Child]);
                }
            }
            ReadRequest::GetEphemerals(Some(prefix)) => visit(prefix, &[]),
            ReadRequest::GetEphemerals(None) | ReadRequest::Ping | ReadRequest::WhoAmI => {}
        }
    }
}
