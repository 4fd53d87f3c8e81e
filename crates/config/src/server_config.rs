//! The typed server configuration, with one small struct per concern.
//!
//! Every `Default` is the value that applies when the key is absent, and follows ZooKeeper unless
//! the field says otherwise. The constructors supply what has no default: the directories and the
//! client port.

use std::fmt;
use std::net::IpAddr;
use std::path::PathBuf;

use storage::Compression;
use tree::DigestAlgorithm;

pub use node::RequestThrottle;

use super::audit::Audit;
use super::ensemble::Ensemble;
use super::http::Http;
use super::notice::Notice;
use super::sasl::ClientSasl;
use super::tls::Tls;
use super::whitelist::Whitelist;

/// The complete configuration of a server.
#[derive(Debug, Clone, PartialEq)]
pub struct ServerConfig {
    /// Where clients connect.
    pub listen: Listen,
    /// The ensemble; `None` for a standalone server.
    pub ensemble: Option<Ensemble>,
    /// The tick and the bounds of session timeouts.
    pub sessions: Sessions,
    /// Caps on connections, frames and requests in flight.
    pub limits: Limits,
    /// `rookeeper.memoryLimit`: the memory limit of the process, unless the system's limit is
    /// lower.
    pub memory_limit_bytes: Option<usize>,
    /// Request throttling.
    pub request_throttle: RequestThrottle,
    /// Connection throttling.
    pub connection_throttle: ConnectionThrottle,
    /// The snapshot and log directories.
    pub dirs: Dirs,
    /// The transaction log.
    pub txn_log: TxnLog,
    /// Snapshot and recovery settings.
    pub snapshots: Snapshots,
    /// The removal of old snapshots and logs.
    pub purge: Purge,
    /// ACL and authentication settings.
    pub access: Access,
    /// The audit log; `None` if it is disabled.
    pub audit: Option<Audit>,
    /// TLS for clients and between servers.
    pub tls: Tls,
    /// Feature flags for the tree and its transactions.
    pub features: Features,
    /// The reaper of containers and TTL nodes.
    pub reaper: Reaper,
    /// The enabled four-letter words.
    pub whitelist: Whitelist,
    /// The admin server and the Prometheus endpoint.
    pub http: Http,
    /// Messages to log at startup: ignored keys, suspicious values and their replacements.
    pub notices: Vec<Notice>,
    /// One line for each key in use whose effect has changed since the last release.
    pub upgrade_notes: Vec<String>,
}

impl ServerConfig {
    /// Returns the default configuration with the given address, and `data_dir` for both snapshots
    /// and logs.
    #[must_use]
    pub fn with_defaults(ip: Option<IpAddr>, port: u16, data_dir: PathBuf) -> Self {
        let data_log_dir = data_dir.clone();
        Self {
            listen: Listen { ip, port, ..Listen::default() },
            ensemble: None,
            sessions: Sessions::default(),
            limits: Limits::default(),
            memory_limit_bytes: None,
            request_throttle: RequestThrottle::default(),
            connection_throttle: ConnectionThrottle::default(),
            dirs: Dirs { data_dir, data_log_dir, autocreate: true },
            txn_log: TxnLog::default(),
            snapshots: Snapshots::default(),
            purge: Purge::default(),
            access: Access::default(),
            audit: None,
            tls: Tls::default(),
            features: Features::default(),
            reaper: Reaper::default(),
            whitelist: Whitelist::parse(None, false),
            http: Http::default(),
            notices: Vec::new(),
            upgrade_notes: Vec::new(),
        }
    }
}

/// Where clients connect, and how their sockets are set up.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Listen {
    /// `clientPortAddress`. `None` binds all IPv6 and IPv4 addresses.
    pub ip: Option<IpAddr>,
    /// The interface of a link-local IPv6 address; 0 if none is named.
    pub scope_id: u32,
    /// `clientPort`; 0 (only by `0 <dataDir>` on the command line) lets the system choose.
    pub port: u16,
    /// False if only `secureClientPort` is set. The three fields above then have no meaning.
    pub has_plain_port: bool,
    /// `secureClientPort` and `secureClientPortAddress`.
    pub secure: Option<SecureAddress>,
    /// `clientPortListenBacklog`. With `None` (`-1`), the server uses 4,096; Java's default is 50.
    pub backlog: Option<u32>,
    /// `clientTcpKeepAlive`: SO_KEEPALIVE on client sockets.
    pub tcp_keep_alive: bool,
    /// `nio.sessionlessCnxnTimeout`: a connection that completes no handshake is closed after this.
    pub sessionless_cnxn_timeout_ms: u32,
    /// `nio.numSelectorThreads`: number of I/O threads. `None` means one per two cores, at most 8.
    pub io_threads: Option<u32>,
}

/// The address of the port that serves only TLS.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SecureAddress {
    /// `None` binds all IPv6 and IPv4 addresses.
    pub ip: Option<IpAddr>,
    /// The interface of a link-local IPv6 address; 0 if none is named.
    pub scope_id: u32,
    /// The port.
    pub port: u16,
}

impl Default for Listen {
    fn default() -> Self {
        Self {
            ip: None,
            scope_id: 0,
            port: 2181,
            has_plain_port: true,
            secure: None,
            backlog: None,
            tcp_keep_alive: false,
            sessionless_cnxn_timeout_ms: 10_000,
            io_threads: None,
        }
    }
}

/// The tick and the bounds of session timeouts. All three are at most `i32::MAX`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Sessions {
    /// `tickTime`, more than 0.
    pub tick_time_ms: u32,
    /// `minSessionTimeout`, 2 ticks unless given.
    pub min_session_timeout_ms: u32,
    /// `maxSessionTimeout`, 20 ticks unless given; not below the minimum.
    pub max_session_timeout_ms: u32,
}

impl Default for Sessions {
    fn default() -> Self {
        Self { tick_time_ms: 3_000, min_session_timeout_ms: 6_000, max_session_timeout_ms: 60_000 }
    }
}

/// Caps on connections, frames and requests in flight.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Limits {
    /// `maxClientCnxns`: connections per remote address; 0 means unlimited.
    pub max_client_cnxns: u32,
    /// `maxCnxns`: total connections; 0 means unlimited.
    pub max_cnxns: u32,
    /// `jute.maxbuffer`: the largest accepted frame or field, in bytes.
    pub jute_max_buffer_bytes: u32,
    /// `jute.maxbuffer.extrasize`: how far a field read from disk or from a peer may exceed
    /// `jute.maxbuffer`.
    pub jute_max_buffer_extra_bytes: u32,
    /// `globalOutstandingLimit`: requests in flight before backpressure starts.
    pub global_outstanding_limit: u32,
    /// `largeRequestMaxBytes`: total size of large requests in flight.
    pub large_request_max_bytes: u32,
    /// `largeRequestThreshold`: the size that makes a request large. `None` disables the check.
    pub large_request_threshold_bytes: Option<u32>,
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            max_client_cnxns: 60,
            max_cnxns: 0,
            jute_max_buffer_bytes: 0xf_ffff,
            jute_max_buffer_extra_bytes: 0xf_ffff,
            global_outstanding_limit: 1_000,
            large_request_max_bytes: 100 * 1024 * 1024,
            large_request_threshold_bytes: None,
        }
    }
}

/// The token bucket for new connections, and its drop probability (`connection_throttle_*`).
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct ConnectionThrottle {
    /// `connection_throttle_tokens`: the size of the bucket; 0 disables the throttle.
    pub tokens: u32,
    /// `connection_throttle_fill_time`: the interval of refills.
    pub fill_time_ms: u32,
    /// `connection_throttle_fill_count`: tokens per refill.
    pub fill_count: u32,
    /// `connection_throttle_freeze_time`: minimum time between changes of the drop probability.
    /// `None` disables random drops.
    pub freeze_time_ms: Option<u32>,
    /// `connection_throttle_drop_increase`.
    pub drop_increase: f64,
    /// `connection_throttle_drop_decrease`.
    pub drop_decrease: f64,
    /// `connection_throttle_decrease_ratio`.
    pub decrease_ratio: f64,
    /// Token cost per kind of connect. With `None` (`connection_throttle_weight_enabled=false`),
    /// each costs 1.
    pub weights: Option<ConnectionWeights>,
}

impl Default for ConnectionThrottle {
    fn default() -> Self {
        Self {
            tokens: 0,
            fill_time_ms: 1,
            fill_count: 1,
            freeze_time_ms: None,
            drop_increase: 0.02,
            drop_decrease: 0.002,
            decrease_ratio: 0.0,
            weights: None,
        }
    }
}

/// Tokens that a connect costs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ConnectionWeights {
    /// `connection_throttle_global_session_weight`: a new global session.
    pub global_session: u32,
    /// `connection_throttle_renew_session_weight`: a reconnect.
    pub renew_session: u32,
    /// `connection_throttle_local_session_weight`: a new local session.
    pub local_session: u32,
}

impl Default for ConnectionWeights {
    fn default() -> Self {
        Self { global_session: 3, renew_session: 2, local_session: 1 }
    }
}

/// The snapshot and log directories. Both paths are absolute.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Dirs {
    /// `dataDir`: snapshots (in `version-2`), `myid`.
    pub data_dir: PathBuf,
    /// `dataLogDir`: transaction logs (in `version-2`); the data directory unless given.
    pub data_log_dir: PathBuf,
    /// `datadir.autocreate`: create missing directories.
    pub autocreate: bool,
}

impl Dirs {
    /// The options for opening these directories.
    #[must_use]
    pub fn options(&self) -> storage::DirectoryOptions {
        let Dirs { data_dir, data_log_dir, autocreate } = self.clone();
        storage::DirectoryOptions { data_dir, data_log_dir, autocreate }
    }
}

/// The transaction log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TxnLog {
    /// `preAllocSize`, in KB; 0 disables preallocation.
    pub pre_alloc_kb: u64,
    /// `txnLogSizeLimitInKb`: roll the log above this size. `None` means no limit.
    pub size_limit_kb: Option<u64>,
    /// `forceSync`: fsync before acknowledging. `no` gives up durability.
    pub force_sync: bool,
    /// `fsync.warningthresholdms`: a slower fsync is logged.
    pub fsync_warning_threshold_ms: u64,
}

impl Default for TxnLog {
    fn default() -> Self {
        Self {
            pre_alloc_kb: 65_536,
            size_limit_kb: None,
            force_sync: true,
            fsync_warning_threshold_ms: 1_000,
        }
    }
}

/// Snapshot and recovery settings.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Snapshots {
    /// `snapCount`: transactions between snapshots, at least 2, because half of it is randomized.
    /// `None` means 100,000, or more for a large tree.
    pub snap_count: Option<u32>,
    /// `snapSizeLimitInKb`: log size between snapshots. `None` means no limit.
    pub size_limit_kb: Option<u64>,
    /// `snapshot.compression.method`.
    pub compression: Compression,
    /// `snapshot.trust.empty`: accept logs without a snapshot.
    pub trust_empty: bool,
    /// `serializeLastProcessedZxid.enabled`: write the last processed zxid at the end of a
    /// snapshot.
    pub serialize_last_processed_zxid: bool,
    /// `db.autocreate`: treat an empty directory as a new database.
    pub db_autocreate: bool,
}

impl Default for Snapshots {
    fn default() -> Self {
        Self {
            snap_count: None,
            size_limit_kb: Some(4_194_304),
            compression: Compression::None,
            trust_empty: false,
            serialize_last_processed_zxid: true,
            db_autocreate: true,
        }
    }
}

/// The removal of old snapshots and logs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Purge {
    /// `autopurge.snapRetainCount`: snapshots to keep, at least 3.
    pub snap_retain_count: u32,
    /// `autopurge.purgeInterval`, in hours. `None` disables purging.
    pub interval_hours: Option<u32>,
}

impl Default for Purge {
    fn default() -> Self {
        Self { snap_retain_count: 3, interval_hours: None }
    }
}

/// ACL and authentication settings.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Access {
    /// `skipACL=yes`: skip all ACL checks.
    pub skip_acl: bool,
    /// `DigestAuthenticationProvider.enabled`: enable the `digest` scheme.
    pub digest_provider_enabled: bool,
    /// `DigestAuthenticationProvider.digestAlg`.
    pub digest_alg: DigestAlgorithm,
    /// `DigestAuthenticationProvider.superDigest`: the superuser's `user:hash`.
    pub super_digest: Option<Secret>,
    /// `ensembleAuthName`: the names that clients may expect of this ensemble. `None` if the
    /// `ensemble` scheme is off, and empty if it accepts every name.
    pub ensemble_names: Option<Vec<String>>,
    /// SASL on the client port.
    pub sasl: ClientSasl,
    /// `enforce.auth.*`, `sessionRequireClientSASLAuth` and `allowSaslFailedClients`.
    pub policy: node::AuthPolicy,
}

impl Default for Access {
    fn default() -> Self {
        Self {
            skip_acl: false,
            digest_provider_enabled: true,
            digest_alg: DigestAlgorithm::Sha1,
            super_digest: None,
            ensemble_names: None,
            sasl: ClientSasl::default(),
            policy: node::AuthPolicy::default(),
        }
    }
}

/// A value that must not be logged. `Debug` prints a placeholder.
#[derive(Clone, PartialEq, Eq)]
pub struct Secret(String);

impl Secret {
    /// Wraps a value so that it cannot be printed by accident.
    #[must_use]
    pub fn new(value: impl Into<String>) -> Self {
        Self(value.into())
    }

    /// Returns the secret, for comparing credentials.
    #[must_use]
    pub fn reveal(&self) -> &str {
        &self.0
    }
}

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("(hidden)")
    }
}

/// Feature flags for the tree and its transactions.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Features {
    /// `digest.enabled`: maintain, log and check the tree digest.
    pub digest: bool,
    /// `closeSessionTxn.enabled`: list a session's ephemeral znodes in its `closeSession`
    /// transaction.
    pub close_session_txn: bool,
    /// `extendedTypesEnabled`: TTL nodes may be created.
    pub extended_types: bool,
    /// `emulate353TTLNodes`: encode the owner of TTL nodes as 3.5.3 did.
    pub emulate_353_ttl_nodes: bool,
    /// `enforceQuota`: reject writes that exceed a hard quota.
    pub enforce_quota: bool,
    /// `reconfigEnabled`: an ensemble accepts `reconfig`. A standalone server always rejects it.
    pub reconfig: bool,
    /// `readonlymode.enabled` (`-D` only): enables read-only mode in an ensemble, and whitelists
    /// `isro`.
    pub read_only_mode: bool,
}

impl Default for Features {
    fn default() -> Self {
        Self {
            digest: true,
            close_session_txn: true,
            extended_types: false,
            emulate_353_ttl_nodes: false,
            enforce_quota: false,
            reconfig: false,
            read_only_mode: false,
        }
    }
}

/// The reaper of containers and TTL nodes (`znode.container.*`, by `-D` only).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Reaper {
    /// `znode.container.checkIntervalMs`: interval between scans.
    pub check_interval_ms: u32,
    /// `znode.container.maxPerMinute`: deletions per minute, at least 1.
    pub max_per_minute: u32,
    /// `znode.container.maxNeverUsedIntervalMs`: age at which a container that never had children
    /// is deleted. `None` means never.
    pub max_never_used_interval_ms: Option<u64>,
}

impl Default for Reaper {
    fn default() -> Self {
        Self { check_interval_ms: 60_000, max_per_minute: 10_000, max_never_used_interval_ms: None }
    }
}
