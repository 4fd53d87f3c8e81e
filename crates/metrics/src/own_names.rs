//! The names and labels of Rookeeper's own metrics, which only the Prometheus endpoint has (C-119).

use wire::OpCode;

use super::family::{Family, Sample};
use super::names::metrics;

metrics! {
    /// A family of Rookeeper's own.
    OwnMetric {
        /// 1 for the server's current state, and 0 for the others: `loading`, `looking`,
        /// `standalone`, `leader`, `follower`, `observer` and `read-only`.
        ServerState = "rookeeper_server_state",
        /// 1 while the server has a [finding](../operations/troubleshooting.md#findings) with this
        /// id, or else 0. `severity` is `error`, `note` or `unchecked`.
        Finding = "rookeeper_finding",
        /// The epoch of the newest zxid that clients can see.
        Epoch = "rookeeper_epoch",
        /// Requests answered.
        Requests = "rookeeper_requests_total",
        /// Time from reading a request to queuing its reply; under load, estimated from a sample.
        RequestDuration = "rookeeper_request_duration_seconds",
        /// Replies with an error code in their header, such as `NoNode` or `NoAuth`.
        RequestErrors = "rookeeper_request_errors_total",
        /// Connections and requests that the server has refused or closed.
        Refusals = "rookeeper_refusals_total",
        /// Replies with a child list of 768 KiB or more. By default, Java clients fail at 1 MiB.
        LargeChildLists = "rookeeper_large_child_lists_total",
        /// Time of one fsync of the transaction log.
        FsyncDuration = "rookeeper_fsync_duration_seconds",
        /// Leader only: proposals that a synchronized follower has not acknowledged.
        FollowerLagTransactions = "rookeeper_follower_lag_transactions",
        /// Leader only: age of the oldest proposal that a synchronized follower has not
        /// acknowledged.
        FollowerLagSeconds = "rookeeper_follower_lag_seconds",
        /// Members only: bytes that wait to be sent to a leader or a learner.
        PeerUnsentBytes = "rookeeper_peer_unsent_bytes",
        /// Estimated memory for each use.
        MemoryBytes = "rookeeper_memory_bytes",
        /// Resident memory that is not backed by files, which is compared with the limit.
        MemoryUsedBytes = "rookeeper_memory_used_bytes",
        /// The memory limit.
        MemoryLimitBytes = "rookeeper_memory_limit_bytes",
        /// 1 while writes that grow the tree are refused.
        MemoryShort = "rookeeper_memory_short",
        /// Free space on the disk of `dataDir` (`data`) and of the transaction log (`log`).
        DiskFreeBytes = "rookeeper_disk_free_bytes",
        /// The size of that disk.
        DiskSizeBytes = "rookeeper_disk_size_bytes",
        /// Estimated recent request rate of the ten busiest paths.
        BusiestPaths = "rookeeper_busiest_path_requests_per_second",
        /// Estimated recent request rate of the ten busiest client addresses.
        BusiestClients = "rookeeper_busiest_client_requests_per_second",
        /// With a limits file: requests and sessions beyond each limit of each rule. `mode` is
        /// `enforce` or `report`.
        LimitExceeded = "rookeeper_limit_exceeded_total",
        /// 1 for each client address that has exceeded a rule in the last minute; at most 10 for a
        /// rule, and 100 in all.
        LimitedClient = "rookeeper_limited_client",
        /// 0 while the limits file has an error and the previous rules are in force, or else 1.
        LimitsFileValid = "rookeeper_limits_file_valid",
    }
}

impl OwnMetric {
    /// The Prometheus type and the label names, for `docs/reference/metrics.md`.
    #[must_use]
    pub const fn shape(self) -> (&'static str, &'static [&'static str]) {
        match self {
            Self::ServerState => ("gauge", &["state"]),
            Self::Finding => ("gauge", &["id", "severity"]),
            Self::Requests => ("counter", &["op"]),
            Self::RequestDuration => ("histogram", &["op"]),
            Self::RequestErrors => ("counter", &["error"]),
            Self::Refusals => ("counter", &["cause"]),
            Self::LargeChildLists => ("counter", &[]),
            Self::FsyncDuration => ("histogram", &[]),
            Self::FollowerLagTransactions | Self::FollowerLagSeconds | Self::PeerUnsentBytes => {
                ("gauge", &["server"])
            }
            Self::MemoryBytes => ("gauge", &["use"]),
            Self::DiskFreeBytes | Self::DiskSizeBytes => ("gauge", &["dir"]),
            Self::BusiestPaths => ("gauge", &["path", "kind"]),
            Self::BusiestClients => ("gauge", &["client", "kind"]),
            Self::LimitExceeded => ("counter", &["rule", "limit", "mode"]),
            Self::LimitedClient => ("gauge", &["rule", "client", "mode"]),
            Self::Epoch
            | Self::LimitsFileValid
            | Self::MemoryUsedBytes
            | Self::MemoryLimitBytes
            | Self::MemoryShort => ("gauge", &[]),
        }
    }

    /// Creates the family from its series, each with the values of its labels.
    ///
    /// # Panics
    /// Panics if the metric does not have `N` labels.
    #[must_use]
    pub fn family<const N: usize>(
        self,
        series: impl IntoIterator<Item = ([String; N], Sample)>,
    ) -> Family {
        let mut family = Family::new(self.name(), self.meaning());
        let (_, names) = self.shape();
        assert_eq!(names.len(), N, "{} has other labels", self.name());
        for (values, sample) in series {
            let labels = names.iter().copied().zip(values.iter().map(String::as_str));
            family.insert(&labels.collect::<Vec<_>>(), sample);
        }
        family
    }
}

metrics! {
    /// The label `op`: a group of opcodes.
    Operation {
        /// All kinds of `create`.
        Create = "create",
        /// `delete` and `deleteContainer`.
        Delete = "delete",
        /// `setData`.
        SetData = "setData",
        /// `setACL`.
        SetAcl = "setACL",
        /// `multi` with writes.
        Multi = "multi",
        /// `exists`.
        Exists = "exists",
        /// `getData`.
        GetData = "getData",
        /// `getChildren`, with or without a stat.
        GetChildren = "getChildren",
        /// `getACL`.
        GetAcl = "getACL",
        /// `multi` with reads.
        MultiRead = "multiRead",
        /// `sync`.
        Sync = "sync",
        /// `addWatch`, `checkWatches`, `removeWatches` and `setWatches`.
        Watches = "watches",
        /// A ping.
        Ping = "ping",
        /// The creation of a global session.
        CreateSession = "createSession",
        /// `closeSession`.
        CloseSession = "closeSession",
        /// `reconfig`, `getEphemerals`, `getAllChildrenNumber` and `whoAmI`.
        Other = "other",
    }
}

impl Operation {
    #[inline]
    pub(super) const fn of(op: OpCode) -> Operation {
        match op {
            OpCode::Create
            | OpCode::Create2
            | OpCode::CreateContainer
            | OpCode::CreateTtl
            | OpCode::CreateIfNotExists => Self::Create,
            OpCode::Delete
            | OpCode::DeleteContainer
            | OpCode::TryRemove
            | OpCode::RemoveRecursive => Self::Delete,
            OpCode::SetData => Self::SetData,
            OpCode::SetAcl => Self::SetAcl,
            OpCode::Multi | OpCode::KeeperMulti => Self::Multi,
            OpCode::Exists => Self::Exists,
            OpCode::GetData => Self::GetData,
            OpCode::GetChildren
            | OpCode::GetChildren2
            | OpCode::FilteredList
            | OpCode::ListWithData
            | OpCode::ListRecursive => Self::GetChildren,
            OpCode::GetAcl => Self::GetAcl,
            OpCode::MultiRead | OpCode::KeeperMultiRead => Self::MultiRead,
            OpCode::Sync => Self::Sync,
            OpCode::AddWatch
            | OpCode::CheckWatches
            | OpCode::RemoveWatches
            | OpCode::SetWatches
            | OpCode::SetWatches2 => Self::Watches,
            OpCode::Ping => Self::Ping,
            OpCode::CreateSession => Self::CreateSession,
            OpCode::CloseSession => Self::CloseSession,
            _ => Self::Other,
        }
    }
}

metrics! {
    /// The label `cause`: why a connection or a request was refused.
    Refusal {
        /// A connection beyond `maxClientCnxns` or `maxCnxns`.
        ConnectionLimit = "connection_limit",
        /// A connection while the process is almost out of file descriptors.
        FileLimit = "file_limit",
        /// A handshake that the connection throttle dropped.
        ConnectionThrottle = "connection_throttle",
        /// A handshake while the server had no leader.
        NotServing = "not_serving",
        /// A connection that did not complete its handshake in time.
        HandshakeTimeout = "handshake_timeout",
        /// A TLS handshake while too many were in progress.
        TlsHandshakeLimit = "tls_handshake_limit",
        /// A TLS handshake that failed.
        TlsHandshakeFailed = "tls_handshake_failed",
        /// A connection whose authentication failed, or that lacked a required one.
        Authentication = "authentication",
        /// A connection that named another ensemble.
        WrongEnsemble = "wrong_ensemble",
        /// A connection that sent a malformed frame, or one beyond `jute.maxbuffer`.
        BadRequest = "bad_request",
        /// A connection whose request exceeded `largeRequestMaxBytes`, or stalled while others
        /// waited for memory.
        LargeRequest = "large_request",
        /// A write, connection or session that was refused while memory was short.
        Memory = "memory",
        /// A request that waited longer than `throttled_op_wait_time`.
        QueueTimeout = "queue_timeout",
        /// A stale request that the request throttle dropped.
        StaleRequest = "stale_request",
        /// A write beyond a hard quota, counted by the leader.
        Quota = "quota",
        /// A connection that did not read its replies and events.
        SlowClient = "slow_client",
        /// A connection that fast failover could not keep, or whose session has moved or ended.
        Failover = "failover",
        /// A connection with too many watches.
        WatchLimit = "watch_limit",
        /// A request that failed while it waited for a client limit.
        LimitQueue = "limit_queue",
    }
}
