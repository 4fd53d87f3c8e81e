//! The metric names, in the order in which Apache ZooKeeper 3.9.5 happens to print its hash tables,
//! so that the `mntr` output of both servers lines up in a diff. Those that 3.10 has added come
//! last.
//!
//! Times are in milliseconds and sizes in bytes. All other values are counts.

macro_rules! metrics {
    ($(#[$meta:meta])* $enum:ident { $($(#[doc = $doc:literal])+ $variant:ident = $name:literal,)* }) => {
        $(#[$meta])*
        #[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
        pub enum $enum {
            $($(#[doc = $doc])+ $variant,)*
        }

        impl $enum {
            /// All variants, in output order.
            pub const ALL: &'static [$enum] = &[$($enum::$variant,)*];

            /// Returns the exported name, without `mntr`'s prefix `zk_`.
            #[must_use]
            pub const fn name(self) -> &'static str {
                match self {
                    $($enum::$variant => $name,)*
                }
            }

            /// Returns the variant's documentation, for `docs/reference/metrics.md`.
            #[must_use]
            pub const fn meaning(self) -> &'static str {
                match self {
                    $($enum::$variant => concat!($($doc),+).trim_ascii(),)*
                }
            }

            #[allow(dead_code, reason = "an `OwnMetric` has no cell")]
            #[inline]
            pub(super) const fn index(self) -> usize {
                self as usize
            }
        }
    };
}
pub(super) use metrics;

metrics! {
    /// A value that only increases, until `srst` resets it.
    Counter {
        /// Bytes of watch events sent.
        WatchBytes = "watch_bytes",
        /// Stale requests that the request throttle dropped.
        StaleRequestsDropped = "stale_requests_dropped",
        /// Requests rejected because memory is short or they waited too long.
        ThrottledOps = "throttled_ops",
        /// Admin requests received without TLS.
        InsecureAdminCount = "insecure_admin_count",
        /// Connections refused by the connection throttle, or by a connection or file limit.
        ConnectionRejected = "connection_rejected",
        /// Connections closed because no session was set up in time.
        SessionlessConnectionsExpired = "sessionless_connections_expired",
        /// Dead watchers queued for cleanup.
        DeadWatchersQueued = "dead_watchers_queued",
        /// Requests processed although their connection had closed or they had timed out.
        StaleRequests = "stale_requests",
        /// Connections that the client closed.
        ConnectionDropCount = "connection_drop_count",
        /// Reads served from the response cache.
        ResponsePacketCacheHits = "response_packet_cache_hits",
        /// Bytes read from clients.
        BytesReceivedCount = "bytes_received_count",
        /// Time spent waiting to queue dead watchers for cleanup.
        AddDeadWatcherStallTime = "add_dead_watcher_stall_time",
        /// Times that a request waited for the throttle.
        RequestThrottleWaitCount = "request_throttle_wait_count",
        /// Requests that skipped the commit stage.
        RequestsNotForwardedToCommitProcessor = "requests_not_forwarded_to_commit_processor",
        /// Reads that missed the response cache.
        ResponsePacketCacheMisses = "response_packet_cache_misses",
        /// Requests passed to the prepare stage.
        PrepProcessorRequestQueued = "prep_processor_request_queued",
        /// Requests that were in flight when their connection closed.
        StaleReplies = "stale_replies",
        /// Bytes of replies sent, except those to pings and authentication.
        ResponseBytes = "response_bytes",
        /// Connections that named another ensemble.
        EnsembleAuthFail = "ensemble_auth_fail",
        /// Learners synchronized by DIFF or TRUNC.
        DiffCount = "diff_count",
        /// Admitted handshakes that asked to resume a session.
        ConnectionRevalidateCount = "connection_revalidate_count",
        /// Times that a new leader gave up because of `leader.maxTimeToWaitForEpoch`.
        QuitLeadingDueToDisloyalVoter = "quit_leading_due_to_disloyal_voter",
        /// Faults that stopped the server.
        UnrecoverableErrorCount = "unrecoverable_error_count",
        /// TLS handshakes that failed.
        UnsuccessfulHandshake = "unsuccessful_handshake",
        /// Transactions committed as leader.
        CommitCount = "commit_count",
        /// Pending changes added by the prepare stage.
        OutstandingChangesQueued = "outstanding_changes_queued",
        /// Members only: requests that were queued for the core.
        RequestCommitQueued = "request_commit_queued",
        /// Ensemble name checks that were skipped.
        EnsembleAuthSkip = "ensemble_auth_skip",
        /// Learner requests that skipped the next processor.
        SkipLearnerRequestToNextProcessorCount = "skip_learner_request_to_next_processor_count",
        /// Transactions proposed as leader.
        ProposalCount = "proposal_count",
        /// Large requests rejected because too many bytes were in flight.
        LargeRequestsRejected = "large_requests_rejected",
        /// Pending changes that were applied.
        OutstandingChangesRemoved = "outstanding_changes_removed",
        /// Restores that failed.
        RestoreErrorCount = "restore_error_count",
        /// Handshakes refused because the server had no leader.
        CnxnClosedWithoutZkServerRunning = "cnxn_closed_without_zk_server_running",
        /// Elections entered.
        LookingCount = "looking_count",
        /// Snapshot commands rejected by their rate limit.
        SnapshotRateLimitedCount = "snapshot_rate_limited_count",
        /// Proposals received as follower, after synchronizing.
        LearnerProposalReceivedCount = "learner_proposal_received_count",
        /// Digest mismatches detected.
        DigestMismatchesCount = "digest_mismatches_count",
        /// Dead watchers cleaned up.
        DeadWatchersCleared = "dead_watchers_cleared",
        /// Connections that named this ensemble.
        EnsembleAuthSuccess = "ensemble_auth_success",
        /// Committed transactions received as follower or observer.
        LearnerCommitReceivedCount = "learner_commit_received_count",
        /// Snapshots that failed.
        SnapshotErrorCount = "snapshot_error_count",
        /// Handshakes that the connection throttle admitted.
        ConnectionRequestCount = "connection_request_count",
        /// `getChildren` requests that missed the response cache.
        ResponsePacketGetChildrenCacheMisses = "response_packet_get_children_cache_misses",
        /// Learners synchronized by SNAP.
        SnapCount = "snap_count",
        /// Sessions that expired.
        StaleSessionsExpired = "stale_sessions_expired",
        /// Restore commands rejected by their rate limit.
        RestoreRateLimitedCount = "restore_rate_limited_count",
        /// `getChildren` requests served from the response cache.
        ResponsePacketGetChildrenCacheHits = "response_packet_get_children_cache_hits",
        /// Transactions queued for the log.
        SyncProcessorRequestQueued = "sync_processor_request_queued",
        /// TLS handshakes rejected because too many were in progress.
        TlsHandshakeExceeded = "tls_handshake_exceeded",
        /// Requests from learners to revalidate a session.
        RevalidateCount = "revalidate_count",
        /// TTL znodes created, also by other members' clients and by replaying the log.
        TtlNodeCreatedCount = "ttl_node_created_count",
        /// TTL znodes deleted or expired, also on other members and by replaying the log.
        TtlNodeDeletedCount = "ttl_node_deleted_count",
    }
}

metrics! {
    /// A sampled value, reported as average, minimum, maximum, count and sum. The variants from
    /// [`Summary::PrepProcessorQueueTimeMs`] on also have percentiles (ZooKeeper's level ADVANCED).
    Summary {
        /// Time to close a socket.
        SocketClosingTime = "socket_closing_time",
        /// Leader only: time to prepare and propose a batch.
        ProposalProcessTime = "proposal_process_time",
        /// New leader only: its `unavailable_time`.
        LeaderUnavailableTime = "leader_unavailable_time",
        /// Watches fired by one creation.
        NodeCreatedWatchCount = "node_created_watch_count",
        /// Members only: sessions whose last request in flight one commit batch has answered.
        SessionQueuesDrained = "session_queues_drained",
        /// Members only: writes taken from the input queue at once.
        WriteCommitProcReqQueued = "write_commit_proc_req_queued",
        /// Tokens missing from the connection throttle's bucket at a handshake.
        ConnectionTokenDeficit = "connection_token_deficit",
        /// Members only: reads taken from the input queue at once, which wait for earlier writes.
        ReadCommitProcReqQueued = "read_commit_proc_req_queued",
        /// Watches fired by one deletion.
        NodeDeletedWatchCount = "node_deleted_watch_count",
        /// Time to replay the log at startup.
        StartupTxnsLoadTime = "startup_txns_load_time",
        /// Transactions taken from the log queue at once.
        SyncProcessorQueueSize = "sync_processor_queue_size",
        /// Time to synchronize as a follower.
        FollowerSyncTime = "follower_sync_time",
        /// Requests taken from the input queue at once, including forwarded ones.
        PrepProcessorQueueSize = "prep_processor_queue_size",
        /// Time of one fsync of the log.
        FsyncTime = "fsynctime",
        /// Snapshots being sent to learners, when one starts or ends.
        InflightSnapCount = "inflight_snap_count",
        /// Members only: waiting reads that one commit batch has released.
        ReadsIssuedFromSessionQueue = "reads_issued_from_session_queue",
        /// Time of an online restore, from the received snapshot until the new state is durable.
        RestoreTime = "restore_time",
        /// Leader only: forwarded requests taken from the input queue at once.
        LearnerRequestProcessorQueueSize = "learner_request_processor_queue_size",
        /// Time to write a snapshot.
        SnapshotTime = "snapshottime",
        /// Time from the start, or the loss of a leader, until this server serves with a quorum.
        UnavailableTime = "unavailable_time",
        /// Transactions replayed at startup.
        StartupTxnsLoaded = "startup_txns_loaded",
        /// Members only: reads that have waited for one write of their session, if any have.
        ReadsAfterWriteInSessionQueue = "reads_after_write_in_session_queue",
        /// Members only: requests in flight per session that has any; sampled once a second.
        RequestsInSessionQueue = "requests_in_session_queue",
        /// Members only: transactions applied in one commit batch.
        WriteCommitProcIssued = "write_commit_proc_issued",
        /// Time to prepare a batch of requests.
        PrepProcessTime = "prep_process_time",
        /// Members only: sessions with requests in flight; sampled once a second while there are
        /// any.
        PendingSessionQueueSize = "pending_session_queue_size",
        /// Members only: time that a commit batch waits for reads to release the tree.
        TimeWaitingEmptyPoolInCommitProcessorReadMs =
            "time_waiting_empty_pool_in_commit_processor_read_ms",
        /// Members only: time to apply a commit batch, including the wait for reads.
        CommitProcessTime = "commit_process_time",
        /// Time to load the database: at startup, or again after a TRUNC or a failed SNAP.
        DbInitTime = "dbinittime",
        /// DIFFs being sent to learners, when one starts or ends.
        InflightDiffCount = "inflight_diff_count",
        /// Bytes queued for a client.
        NettyQueuedBufferCapacity = "netty_queued_buffer_capacity",
        /// Voters only: duration of an election.
        ElectionTime = "election_time",
        /// Members only: committed transactions that wait to be applied; the same as
        /// `write_commit_proc_issued`.
        CommitCommitProcReqQueued = "commit_commit_proc_req_queued",
        /// Transactions written with one fsync.
        SyncProcessorBatchSize = "sync_processor_batch_size",
        /// Child watches fired by one change.
        NodeChildrenWatchCount = "node_children_watch_count",
        /// Members only: time to apply a commit batch.
        WriteBatchTimeInCommitProcessor = "write_batch_time_in_commit_processor",
        /// Members only: reads of one connection that are answered at once, without waiting.
        ReadCommitProcIssued = "read_commit_proc_issued",
        /// Requests processed concurrently.
        ConcurrentRequestProcessingInCommitProcessor =
            "concurrent_request_processing_in_commit_processor",
        /// Time to synchronize as an observer.
        ObserverSyncTime = "observer_sync_time",
        /// Watches fired by one change of data.
        NodeChangedWatchCount = "node_changed_watch_count",
        /// Time to write and fsync a batch of transactions.
        SyncProcessTime = "sync_process_time",
        /// Time to load the snapshot at startup.
        StartupSnapLoadTime = "startup_snap_load_time",
        /// Time from receiving a request until it is prepared.
        PrepProcessorQueueTimeMs = "prep_processor_queue_time_ms",
        /// Duration of pauses of the process that last at least 500 ms.
        JvmPauseTimeMs = "jvm_pause_time_ms",
        /// Time to prepare a client's `closeSession`.
        CloseSessionPrepTime = "close_session_prep_time",
        /// Members only: time that a read waits for earlier requests of its session.
        ReadCommitProcTimeMs = "read_commitproc_time_ms",
        /// Time from receiving a write to answering it.
        UpdateLatency = "updatelatency",
        /// Members only: time from learning of a commit to applying it, for a write of this
        /// server's clients.
        LocalWriteCommittedTimeMs = "local_write_committed_time_ms",
        /// Time from receiving a request until it is admitted.
        RequestThrottleQueueTimeMs = "request_throttle_queue_time_ms",
        /// Time from receiving a read to answering it; 0 for a read that is answered at once.
        ReadLatency = "readlatency",
        /// Time from a proposal until a quorum has acknowledged it.
        QuorumAckLatency = "quorum_ack_latency",
        /// Observer masters only: time to handle a batch of commits, and to queue them for the
        /// observers.
        OmCommitProcessTimeMs = "om_commit_process_time_ms",
        /// Time to answer a read that does not wait; estimated from a sample.
        ReadFinalProcTimeMs = "read_final_proc_time_ms",
        /// Learners only: time from a transaction's timestamp until its commit arrives.
        CommitPropagationLatency = "commit_propagation_latency",
        /// Time of one round of dead watcher cleanup.
        DeadWatchersCleanerLatency = "dead_watchers_cleaner_latency",
        /// Members only: time to apply and answer a write, as the average of its batch.
        WriteFinalProcTimeMs = "write_final_proc_time_ms",
        /// Leader and followers: time from the timestamp of a batch's first transaction until the
        /// batch is durable here.
        ProposalAckCreationLatency = "proposal_ack_creation_latency",
        /// Followers only: time from a transaction's timestamp until its proposal arrives.
        ProposalLatency = "proposal_latency",
        /// Observer masters only: time to add a batch of proposals to the history that observers
        /// are served from.
        OmProposalProcessTimeMs = "om_proposal_process_time_ms",
        /// Time from queuing a batch for the log until it is durable.
        SyncProcessorQueueAndFlushTimeMs = "sync_processor_queue_and_flush_time_ms",
        /// Time from a transaction's timestamp until this server applies it.
        PropagationLatency = "propagation_latency",
        /// Members only: time from learning of a commit to applying it, for any other transaction.
        ServerWriteCommittedTimeMs = "server_write_committed_time_ms",
        /// Time that a batch waits in the log queue.
        SyncProcessorQueueTimeMs = "sync_processor_queue_time_ms",
        /// Time of one fsync of the log; the same as `fsynctime`.
        SyncProcessorQueueFlushTimeMs = "sync_processor_queue_flush_time_ms",
        /// Members only: time that a write waits for its commit.
        WriteCommitProcTimeMs = "write_commitproc_time_ms",
    }
}

impl Summary {
    /// Returns true if the summary has percentiles (ZooKeeper's level ADVANCED).
    #[must_use]
    pub const fn has_percentiles(self) -> bool {
        self.index() >= Summary::PrepProcessorQueueTimeMs.index()
    }
}

metrics! {
    /// A summary per key. The key is the first component of a path, or a server id.
    SummarySet {
        /// Bytes read (path, data and stat).
        ReadPerNamespace = "read_per_namespace",
        /// Bytes written (path and data).
        WritePerNamespace = "write_per_namespace",
        /// Leader only: proposals that a follower has not acknowledged, at each ping.
        LearnerHandlerQpSize = "learner_handler_qp_size",
        /// Leader only: age of the oldest such proposal, at each ping.
        LearnerHandlerQpTimeMs = "learner_handler_qp_time_ms",
        /// Leader only: time from proposing a batch to one server's acknowledgment.
        AckLatency = "ack_latency",
    }
}

impl SummarySet {
    /// Returns true if the set has percentiles (ZooKeeper's level ADVANCED).
    #[must_use]
    pub const fn has_percentiles(self) -> bool {
        matches!(self, Self::LearnerHandlerQpTimeMs | Self::AckLatency)
    }
}

metrics! {
    /// A counter per key, until `srst` resets it.
    CounterSet {
        /// Writes rejected by a hard quota.
        QuotaExceededErrorPerNamespace = "quota_exceeded_error_per_namespace",
    }
}

/// Returns the first component of a path, which is the key of the per-namespace sets, or `None` for
/// the root.
#[must_use]
#[inline]
pub fn namespace(path: &str) -> Option<&str> {
    let namespace = path.strip_prefix('/')?.split('/').next()?;
    (!namespace.is_empty()).then_some(namespace)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_namespace_is_the_first_component() {
        assert_eq!(namespace("/a/b/c"), Some("a"));
        assert_eq!(namespace("/a"), Some("a"));
        assert_eq!(namespace("/"), None);
        assert_eq!(namespace(""), None);
    }

    #[test]
    fn percentiles_belong_to_the_last_third_of_the_table() {
        assert!(Summary::ReadLatency.has_percentiles() && !Summary::FsyncTime.has_percentiles());
    }
}
