//! The operation counts of Apache ZooKeeper 3.10. They are sums of the cells that count requests
//! by opcode, so they cost a request nothing.

use wire::OpCode;

use super::cells::read;
use super::names::metrics;
use super::own_cells::opcode_slot;
use super::recorder::Shard;

metrics! {
    /// A count of executed requests, until `srst` resets it.
    OpCount {
        /// All requests that the other `op_count_*` count. These count what this server has
        /// executed for its own clients: a failed read or multi, but no other rejected write.
        Total = "op_count_total",
        /// `addWatch` requests.
        AddWatch = "op_count_add_watch",
        /// Checks outside a multi, which only Keeper's extensions allow.
        Check = "op_count_check",
        /// `checkWatches` requests.
        CheckWatches = "op_count_check_watches",
        /// Sessions that their client has closed.
        CloseSession = "op_count_close_session",
        /// Creations of any kind, outside a multi.
        Create = "op_count_create",
        /// Sessions opened.
        CreateSession = "op_count_create_session",
        /// Deletions outside a multi.
        Delete = "op_count_delete",
        /// `exists` requests.
        Exists = "op_count_exists",
        /// `getACL` requests.
        GetAcl = "op_count_get_acl",
        /// `getAllChildrenNumber` requests.
        GetAllChildrenNumber = "op_count_get_all_children_number",
        /// Requests for a child list, of any kind.
        GetChildren = "op_count_get_children",
        /// `getData` requests.
        GetData = "op_count_get_data",
        /// `getEphemerals` requests.
        GetEphemerals = "op_count_get_ephemerals",
        /// Multis of writes; each counts once.
        Multi = "op_count_multi",
        /// Multis of reads; each counts once.
        MultiRead = "op_count_multi_read",
        /// Pings.
        Ping = "op_count_ping",
        /// Reconfigurations.
        Reconfig = "op_count_reconfig",
        /// `removeWatches` requests.
        RemoveWatches = "op_count_remove_watches",
        /// `setACL` requests.
        SetAcl = "op_count_set_acl",
        /// `setData` requests outside a multi.
        SetData = "op_count_set_data",
        /// Requests that restore watches after a reconnect.
        SetWatches = "op_count_set_watches",
        /// `sync` requests.
        Sync = "op_count_sync",
        /// `whoAmI` requests.
        WhoAmI = "op_count_who_am_i",
    }
}

impl OpCount {
    /// Returns the count of an opcode, if it has one. Keeper's extensions count as the nearest
    /// operation of ZooKeeper.
    const fn of(op: OpCode) -> Option<OpCount> {
        Some(match op {
            OpCode::AddWatch => Self::AddWatch,
            OpCode::Check | OpCode::CheckNotExists | OpCode::CheckStat => Self::Check,
            OpCode::CheckWatches => Self::CheckWatches,
            OpCode::CloseSession => Self::CloseSession,
            OpCode::Create
            | OpCode::Create2
            | OpCode::CreateContainer
            | OpCode::CreateTtl
            | OpCode::CreateIfNotExists => Self::Create,
            OpCode::CreateSession => Self::CreateSession,
            OpCode::Delete
            | OpCode::DeleteContainer
            | OpCode::TryRemove
            | OpCode::RemoveRecursive => Self::Delete,
            OpCode::Exists => Self::Exists,
            OpCode::GetAcl => Self::GetAcl,
            OpCode::GetAllChildrenNumber => Self::GetAllChildrenNumber,
            OpCode::GetChildren
            | OpCode::GetChildren2
            | OpCode::FilteredList
            | OpCode::ListWithData
            | OpCode::ListRecursive => Self::GetChildren,
            OpCode::GetData => Self::GetData,
            OpCode::GetEphemerals => Self::GetEphemerals,
            OpCode::Multi | OpCode::KeeperMulti => Self::Multi,
            OpCode::MultiRead | OpCode::KeeperMultiRead => Self::MultiRead,
            OpCode::Ping => Self::Ping,
            OpCode::Reconfig => Self::Reconfig,
            OpCode::RemoveWatches => Self::RemoveWatches,
            OpCode::SetAcl => Self::SetAcl,
            OpCode::SetData => Self::SetData,
            OpCode::SetWatches | OpCode::SetWatches2 => Self::SetWatches,
            OpCode::Sync => Self::Sync,
            OpCode::WhoAmI => Self::WhoAmI,
            OpCode::Error | OpCode::Notification | OpCode::Auth | OpCode::Sasl | OpCode::Admin => {
                return None;
            }
        })
    }

    /// Sums the shards, in the order of [`OpCount::ALL`]. Each cell is read once, so the total
    /// always equals the sum of the others.
    pub(super) fn sum_all(shards: &[&Shard]) -> Vec<u64> {
        let mut sums = vec![0; OpCount::ALL.len()];
        for op in OpCode::ALL {
            let Some(count) = OpCount::of(*op) else { continue };
            let cells = shards.iter().map(|shard| &shard.own.requests[opcode_slot(*op)]);
            let executed: u64 = cells.map(read).sum();

            sums[count.index()] += executed;
            sums[OpCount::Total.index()] += executed;
        }
        sums
    }
}
