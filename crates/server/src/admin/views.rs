//! The status model: plain copies of the server's state, which the four-letter words and the admin
//! server render without holding a lock. A view that is a whole JSON object of Java's serializes
//! with Java's keys.

use std::fmt::{self, Display};
use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use base::{ServerId, SessionId, Zxid};
use metrics::{Entry, Value};
use serde::ser::SerializeMap;
use serde::{Serialize, Serializer};
use wire::OpCode;

use crate::driver::membership::MembershipView;

/// The mode of a server that is serving.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mode {
    /// Not part of an ensemble.
    Standalone,
    /// Leading an ensemble.
    Leader,
    /// Following and voting.
    Follower,
    /// Following as an observer, without a vote.
    Observer,
    /// Partitioned from the quorum, and serving only reads.
    ReadOnly,
}

impl Mode {
    /// The value of `zk_peer_state` in `mntr`. A member serves only in the broadcast phase.
    pub(super) fn peer_state(self) -> Option<&'static str> {
        match self {
            Mode::Leader => Some("leading - broadcast"),
            Mode::Follower => Some("following - broadcast"),
            Mode::Observer => Some("observing - broadcast"),
            Mode::Standalone | Mode::ReadOnly => None,
        }
    }
}

impl Display for Mode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Mode::Standalone => "standalone",
            Mode::Leader => "leader",
            Mode::Follower => "follower",
            Mode::Observer => "observer",
            Mode::ReadOnly => "read-only",
        })
    }
}

/// What `srvr` and `stat` show of the server.
#[derive(Clone, Debug, PartialEq)]
pub struct ServerView<'a> {
    /// See [`crate::version::full_version`].
    pub version: &'a str,
    /// The server's mode.
    pub mode: Mode,
    /// Request latency since the last reset.
    pub latency: LatencyView,
    /// Packets received.
    pub received: u64,
    /// Packets sent.
    pub sent: u64,
    /// Open connections, including the requesting one.
    pub connections: u64,
    /// Requests received and not yet answered.
    pub outstanding: u64,
    /// The last transaction applied.
    pub zxid: Zxid,
    /// Number of znodes.
    pub node_count: u64,
    /// Proposal sizes; `None` unless this server leads.
    pub proposal_sizes: Option<BufferSizes>,
}

/// Request latency in milliseconds.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct LatencyView {
    /// The minimum.
    pub min: u64,
    /// The average, to four decimals.
    pub avg: f64,
    /// The maximum.
    pub max: u64,
}

/// Sizes of proposals or responses in bytes, -1 before the first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct BufferSizes {
    /// The size of the last one.
    #[serde(rename = "last_buffer_size")]
    pub last: i64,
    /// The minimum size.
    #[serde(rename = "min_buffer_size")]
    pub min: i64,
    /// The maximum size.
    #[serde(rename = "max_buffer_size")]
    pub max: i64,
}

/// The configuration that `conf` shows.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct ConfView {
    /// The plaintext client port; -1 if there is none.
    pub client_port: i32,
    /// The TLS client port; -1 if there is none.
    #[serde(skip)]
    pub secure_client_port: i32,
    /// Directory of the snapshots, `version-2` included.
    #[serde(serialize_with = "serialize_path")]
    pub data_dir: PathBuf,
    /// Directory of the transaction log, `version-2` included.
    #[serde(serialize_with = "serialize_path")]
    pub data_log_dir: PathBuf,
    /// The sizes of both directories.
    #[serde(skip)]
    pub sizes: DirsView,
    /// `tickTime`.
    #[serde(rename = "tick_time")]
    pub tick_time_ms: i64,
    /// Connections allowed per client address; 0 if unlimited.
    pub max_client_cnxns: i64,
    /// `minSessionTimeout`.
    #[serde(rename = "min_session_timeout")]
    pub min_session_timeout_ms: i64,
    /// `maxSessionTimeout`.
    #[serde(rename = "max_session_timeout")]
    pub max_session_timeout_ms: i64,
    /// The listen backlog; -1 for the default.
    pub client_port_listen_backlog: i64,
    /// This server's id; 0 if standalone.
    pub server_id: i64,
    /// The ensemble settings; `None` if standalone.
    #[serde(skip)]
    pub quorum: Option<QuorumConf>,
}

/// The ensemble settings that `conf` shows.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct QuorumConf {
    /// `initLimit`: ticks within which a learner must synchronize.
    pub init_limit: u32,
    /// `syncLimit`: ticks without contact after which a leader and a learner disconnect.
    pub sync_limit: u32,
    /// The port for leader election.
    pub election_port: u16,
    /// The port that learners connect to.
    pub quorum_port: u16,
    /// True unless this server is an observer.
    pub votes: bool,
    /// The member list, in the format that the servers exchange.
    pub membership: String,
}

/// Sizes in bytes of all files in the two directories.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub struct DirsView {
    /// Size of the snapshot directory.
    #[serde(rename = "datadir_size")]
    pub data_dir_bytes: u64,
    /// Size of the transaction log directory.
    #[serde(rename = "logdir_size")]
    pub log_dir_bytes: u64,
}

/// What `cons` and `stat` show of a connection.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConnectionView {
    /// The client's address.
    pub remote: SocketAddr,
    /// Java NIO interest flags: 1 for read, 4 for write. It is 0 for the requesting connection.
    pub interest_ops: u32,
    /// Requests received and not yet answered.
    pub queued: u64,
    /// Packets received.
    pub received: u64,
    /// Packets sent.
    pub sent: u64,
    /// The session; `None` before the handshake.
    pub session: Option<SessionView>,
}

/// What `cons` shows of a connection that has a session.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SessionView {
    /// The session id.
    pub id: SessionId,
    /// The last operation; `None` before the first.
    pub last_operation: Option<OpCode>,
    /// When the connection was accepted, in milliseconds since the Unix epoch.
    pub established_ms: i64,
    /// The negotiated session timeout.
    pub timeout_ms: i64,
    /// The xid of the last request; `None` before the first.
    pub last_cxid: Option<i64>,
    /// The zxid in the last response; -1 before the first.
    pub last_zxid: Zxid,
    /// When the last response was sent, on the monotonic clock.
    pub last_response_ms: i64,
    /// Latency of the last request.
    pub last_latency_ms: u64,
    /// Minimum latency.
    pub min_latency_ms: u64,
    /// Average latency, rounded down.
    pub avg_latency_ms: u64,
    /// Maximum latency.
    pub max_latency_ms: u64,
}

/// Sessions or connections, grouped by the time at which they expire without further activity.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ExpirySets<T> {
    /// The sets, earliest first.
    pub sets: Vec<ExpirySet<T>>,
    /// The total number of members in all sets.
    pub member_count: usize,
}

/// The sessions or connections that expire at the same time.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ExpirySet<T> {
    /// The expiry time, in milliseconds since the Unix epoch.
    pub expires_ms: i64,
    /// The sessions or connections.
    pub members: Vec<T>,
}

/// A session in a `dump`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SessionEntry(pub SessionId);

/// A connection in a `dump`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ConnectionEntry {
    /// The client's address.
    pub remote: SocketAddr,
    /// The session id; [`SessionId::NONE`] before the handshake.
    pub session: SessionId,
}

/// The global sessions.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Sessions {
    /// Grouped by expiry time, on a leader or standalone server, which expires them.
    ByExpiry(ExpirySets<SessionEntry>),
    /// Sorted by id, with their timeouts in milliseconds, on a follower or observer.
    Known(Vec<(SessionId, i32)>),
}

/// Counts of data watches. As in Apache ZooKeeper, child watches are not counted.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub struct WatchSummary {
    /// Connections with at least one watch.
    #[serde(rename = "num_connections")]
    pub connections: u64,
    /// Paths that are watched.
    #[serde(rename = "num_paths")]
    pub paths: u64,
    /// The total number of watches.
    #[serde(rename = "num_total_watches")]
    pub watches: u64,
}

/// A connection, with what only the admin server shows of it.
pub(crate) struct ClientView {
    pub(crate) connection: ConnectionView,
    /// When the connection was accepted, in milliseconds since the Unix epoch.
    pub(crate) established_ms: i64,
    pub(crate) is_tls: bool,
}

/// What `dump` shows besides the ephemerals.
pub(crate) struct DumpView {
    pub(crate) sessions: Sessions,
    /// The local sessions, if there are any.
    pub(crate) locals: Option<ExpirySets<SessionEntry>>,
    pub(crate) connections: ExpirySets<ConnectionEntry>,
}

/// A member that has a leader.
pub(crate) struct MemberView {
    pub(crate) id: ServerId,
    pub(crate) leader: Option<ServerId>,
    pub(crate) view: MembershipView,
}

/// What `mntr` shows.
pub(crate) struct MonitorView {
    pub(crate) version: &'static str,
    pub(crate) mode: Mode,
    /// The leader that this server follows or observes.
    pub(crate) leader: Option<ServerId>,
    pub(crate) entries: Vec<Entry>,
}

impl Serialize for MonitorView {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut map = serializer.serialize_map(None)?;
        map.serialize_entry("version", self.version)?;
        map.serialize_entry("server_state", &self.mode)?;
        if let Some(state) = self.mode.peer_state() {
            map.serialize_entry("peer_state", state)?;
        }
        if let (Mode::Observer, Some(ServerId(id))) = (self.mode, self.leader) {
            map.serialize_entry("observer_master_id", &id)?;
        }

        for Entry { key, value } in &self.entries {
            match value {
                Value::Integer(value) => map.serialize_entry(key, value)?,
                Value::Decimal(value) => map.serialize_entry(key, value)?,
            }
        }
        map.end()
    }
}

impl Serialize for Mode {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

/// Unlike serde's own, it accepts a path that is not UTF-8.
fn serialize_path<S: Serializer>(path: &Path, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.collect_str(&path.display())
}
