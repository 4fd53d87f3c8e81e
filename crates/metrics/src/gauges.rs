//! Gauges: the metrics that are read from the server's state on request.

use super::snapshot::{Sampled, ServerStats};
use super::value::{Entry, Value};

/// The name and meaning of each gauge of `mntr`, for `docs/reference/metrics.md`.
#[rustfmt::skip]
pub const GAUGES: &[(&str, &str)] = &[
    ("version", "Version and build date."),
    ("server_state", "`standalone`, `leader`, `follower`, `observer` or `read-only`."),
    ("peer_state", "Members only: the role and the Zab phase, such as `following - broadcast`."),
    ("observer_master_id", "Observers only: the id of its leader or observer master."),
    ("uptime", "Time since the server started."),
    ("znode_count", "Znodes in the tree."),
    ("ephemerals_count", "Ephemeral znodes."),
    ("watch_count", "Watches set on this server."),
    ("approximate_data_size", "Bytes of all paths and data."),
    ("global_sessions", "Sessions that every member knows."),
    ("local_sessions", "Sessions that only this server knows."),
    ("num_alive_connections", "Open client connections."),
    ("connection_drop_probability", "Probability that the connection throttle drops the next handshake."),
    ("auth_failed_count", "Failed authentications; `srst` does not reset it."),
    ("outstanding_requests", "Requests received and not yet answered."),
    ("packets_received", "Packets received from clients."),
    ("packets_sent", "Packets sent to clients."),
    ("avg_latency", "Average time from receiving a request to answering it."),
    ("min_latency", "Shortest time from receiving a request to answering it."),
    ("max_latency", "Longest time from receiving a request to answering it."),
    ("last_client_response_size", "Size of a recent reply; -1 before the first."),
    ("min_client_response_size", "Size of the smallest reply; -1 before the first."),
    ("max_client_response_size", "Size of the largest reply; -1 before the first."),
    ("open_file_descriptor_count", "Open file descriptors."),
    ("max_file_descriptor_count", "Limit on open file descriptors."),
    ("KEY_quota_count_limit_per_namespace", "Znodes that the quota allows; -1 is unlimited."),
    ("KEY_quota_count_usage_per_namespace", "Znodes under the quota."),
    ("KEY_quota_bytes_limit_per_namespace", "Bytes that the quota allows; -1 is unlimited."),
    ("KEY_quota_bytes_usage_per_namespace", "Bytes under the quota."),
    ("quorum_size", "Members only: the number of voters."),
    ("learners", "Leader only: connected learners."),
    ("synced_followers", "Leader only: synchronized followers that vote."),
    ("synced_non_voting_followers", "Leader only: synchronized followers without a vote."),
    ("synced_observers", "Leader and observer masters only: their own synchronized observers."),
    ("pending_syncs", "Leader only: unanswered `sync` requests."),
    ("leader_uptime", "Leader only: time since it became leader."),
    ("last_proposal_size", "Leader only: size of the last proposal; -1 before the first."),
    ("min_proposal_size", "Leader only: size of the smallest proposal; -1 before the first."),
    ("max_proposal_size", "Leader only: size of the largest proposal; -1 before the first."),
    ("outstanding_tls_handshake", "TLS handshakes with clients in progress."),
    ("non_mtls_local_conn_count", "Plaintext connections so far from a loopback address; zero unless a client port has TLS."),
    ("non_mtls_remote_conn_count", "Plaintext connections so far from other addresses; zero unless a client port has TLS."),
    ("rookeeper_client_port_cert_expiry_seconds", "With TLS for clients: seconds until this server's certificate or one in its chain expires."),
    ("rookeeper_quorum_cert_expiry_seconds", "With TLS between servers: seconds until this member's certificate or one in its chain expires."),
];

/// The current values of all gauges.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct GaugeValues {
    /// Requests received and not yet answered.
    pub outstanding_requests: u64,
    /// Milliseconds since the server started.
    pub uptime_ms: u64,
    /// Tree gauges.
    pub tree: TreeGauges,
    /// Session gauges.
    pub sessions: SessionGauges,
    /// Client connection gauges.
    pub connections: ConnectionGauges,
    /// File descriptor gauges.
    pub files: FileDescriptors,
    /// The configured quotas.
    pub quotas: Vec<NamespaceQuota>,
    /// Quorum gauges; `None` if standalone.
    pub quorum: Option<QuorumGauges>,
    /// Seconds until the certificate of the client ports expires; `None` without TLS.
    pub client_port_cert_expiry_seconds: Option<i64>,
    /// Seconds until the certificate of the peer ports expires; `None` without TLS.
    pub quorum_cert_expiry_seconds: Option<i64>,
}

/// The gauges of an ensemble member.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct QuorumGauges {
    /// Number of voting servers.
    pub size: u64,
    /// Leader gauges; `None` unless this server leads.
    pub leader: Option<LeaderGauges>,
    /// Synchronized observers; `None` unless this server is an observer master.
    pub served_observers: Option<u64>,
}

/// The gauges of a leader.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct LeaderGauges {
    /// Connected learners.
    pub learners: u64,
    /// Synchronized voting followers.
    pub synced_followers: u64,
    /// Synchronized followers without a vote.
    pub synced_non_voting_followers: u64,
    /// Synchronized observers.
    pub synced_observers: u64,
    /// Unanswered `sync` requests.
    pub pending_syncs: u64,
    /// Milliseconds since this server became leader.
    pub uptime_ms: u64,
    /// The last, minimum and maximum proposal size; `None` before the first proposal.
    pub proposal_bytes: Option<[u64; 3]>,
}

impl QuorumGauges {
    fn entries(&self) -> Vec<Entry> {
        let mut named: Vec<(&str, Value)> = vec![("quorum_size", self.size.into())];
        named.extend(self.served_observers.map(|count| ("synced_observers", count.into())));

        if let Some(leader) = &self.leader {
            let size = |index: usize| {
                let bytes = leader.proposal_bytes.map(|bytes| bytes[index]);
                bytes.map_or(Value::Integer(-1), Value::from)
            };
            named.extend([
                ("learners", leader.learners.into()),
                ("synced_followers", leader.synced_followers.into()),
                ("synced_non_voting_followers", leader.synced_non_voting_followers.into()),
                ("synced_observers", leader.synced_observers.into()),
                ("pending_syncs", leader.pending_syncs.into()),
                ("leader_uptime", leader.uptime_ms.into()),
                ("last_proposal_size", size(0)),
                ("min_proposal_size", size(1)),
                ("max_proposal_size", size(2)),
            ]);
        }

        named.into_iter().map(|(name, value)| Entry::new(name, value)).collect()
    }
}

/// Sizes of the tree.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TreeGauges {
    /// Number of znodes.
    pub znode_count: u64,
    /// Number of watches.
    pub watch_count: u64,
    /// Number of ephemeral znodes.
    pub ephemerals_count: u64,
    /// Bytes of all paths and data.
    pub approximate_data_size: u64,
}

/// Session counts.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SessionGauges {
    /// Global sessions, which every member knows.
    pub global: u64,
    /// Local sessions, which only this server knows.
    pub local: u64,
}

/// Client connection gauges.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ConnectionGauges {
    /// Open connections.
    pub alive: u64,
    /// Probability that the connection throttle drops the next connection.
    pub drop_probability: f64,
    /// TLS handshakes in progress.
    pub outstanding_tls_handshake: u64,
    /// Failed authentications; `srst` does not reset them.
    pub auth_failed_count: u64,
    /// Plaintext connections so far from other addresses.
    pub non_mtls_remote_count: u64,
    /// Plaintext connections so far from a loopback address.
    pub non_mtls_local_count: u64,
}

/// File descriptor counts.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct FileDescriptors {
    /// Open descriptors.
    pub open: u64,
    /// The limit on open descriptors.
    pub max: u64,
}

/// The quota on a znode and its usage. A namespace has several if quotas are set below its top
/// znode; the last one given is shown.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct NamespaceQuota {
    /// First component of the path.
    pub namespace: String,
    /// Maximum number of znodes; -1 if unlimited.
    pub count_limit: i64,
    /// Maximum bytes; -1 if unlimited.
    pub bytes_limit: i64,
    /// Current number of znodes.
    pub count_usage: i64,
    /// Current bytes.
    pub bytes_usage: i64,
}

impl FileDescriptors {
    /// Reads the counts for this process. `open` is 0 if it cannot be determined.
    #[must_use]
    pub fn of_process() -> Self {
        use platform::process::{open_files, open_files_max};
        Self { open: open_files().unwrap_or(0), max: open_files_max().unwrap_or(u64::MAX) }
    }
}

impl GaugeValues {
    /// Returns the entries in the order in which Apache ZooKeeper prints them.
    #[must_use]
    pub fn entries(&self, server: &ServerStats) -> Vec<Entry> {
        let latency = &server.request_latency;
        let responses = ResponseSizes::of(server);
        let named: [(&str, Value); 24] = [
            ("ephemerals_count", self.tree.ephemerals_count.into()),
            ("num_alive_connections", self.connections.alive.into()),
            ("avg_latency", latency.average().into()),
            ("outstanding_requests", self.outstanding_requests.into()),
            ("znode_count", self.tree.znode_count.into()),
            ("global_sessions", self.sessions.global.into()),
            ("non_mtls_remote_conn_count", self.connections.non_mtls_remote_count.into()),
            ("last_client_response_size", responses.last),
            ("packets_sent", server.packets_sent.into()),
            ("packets_received", server.packets_received.into()),
            ("max_client_response_size", responses.max),
            ("connection_drop_probability", self.connections.drop_probability.into()),
            ("watch_count", self.tree.watch_count.into()),
            ("auth_failed_count", self.connections.auth_failed_count.into()),
            ("min_latency", latency.min.into()),
            ("max_file_descriptor_count", self.files.max.into()),
            ("approximate_data_size", self.tree.approximate_data_size.into()),
            ("open_file_descriptor_count", self.files.open.into()),
            ("local_sessions", self.sessions.local.into()),
            ("uptime", self.uptime_ms.into()),
            ("max_latency", latency.max.into()),
            ("outstanding_tls_handshake", self.connections.outstanding_tls_handshake.into()),
            ("min_client_response_size", responses.min),
            ("non_mtls_local_conn_count", self.connections.non_mtls_local_count.into()),
        ];

        let named = named.into_iter().map(|(name, value)| Entry::new(name, value));
        let quorum = self.quorum.iter().flat_map(QuorumGauges::entries);
        let quotas = self.quotas.iter().flat_map(NamespaceQuota::entries);
        named.chain(quorum).chain(quotas).chain(self.expiry_entries()).collect()
    }

    /// Returns the entries of the certificates that are in use.
    pub(super) fn expiry_entries(&self) -> impl Iterator<Item = Entry> {
        let expiries = [
            ("rookeeper_client_port_cert_expiry_seconds", self.client_port_cert_expiry_seconds),
            ("rookeeper_quorum_cert_expiry_seconds", self.quorum_cert_expiry_seconds),
        ];
        expiries.into_iter().filter_map(|(name, left)| Some(Entry::new(name, left?)))
    }
}

type QuotaGauge = (&'static str, fn(&NamespaceQuota) -> i64);

impl NamespaceQuota {
    pub(super) const GAUGES: [QuotaGauge; 4] = [
        ("quota_bytes_limit_per_namespace", |quota| quota.bytes_limit),
        ("quota_count_usage_per_namespace", |quota| quota.count_usage),
        ("quota_count_limit_per_namespace", |quota| quota.count_limit),
        ("quota_bytes_usage_per_namespace", |quota| quota.bytes_usage),
    ];

    fn entries(&self) -> [Entry; 4] {
        Self::GAUGES
            .map(|(name, read)| Entry::new(format!("{}_{name}", self.namespace), read(self)))
    }
}

/// Response sizes; -1 before the first response.
struct ResponseSizes {
    last: Value,
    min: Value,
    max: Value,
}

impl ResponseSizes {
    fn of(server: &ServerStats) -> Self {
        let Some(last) = server.last_response_bytes else {
            return Self {
                last: Value::Integer(-1),
                min: Value::Integer(-1),
                max: Value::Integer(-1),
            };
        };
        let Sampled { min, max, .. } = server.response_bytes;
        Self { last: last.into(), min: min.into(), max: max.into() }
    }
}
