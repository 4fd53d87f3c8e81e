//! The records of a trace (C-258), which [`AdminRequest`](crate::admin::AdminRequest)s start and
//! poll. A released record never changes.

use alloc::string::String;
use alloc::vec::Vec;

use base::{ServerId, SessionId};

use crate::acl::Acl;
use crate::jute::{Buffer, Text};

/// The values of [`TraceLine::kind`].
pub mod kind {
    /// A request, with its result.
    pub const REQUEST: &str = "request";
    /// A watch is `set`, `fired` or `withheld`.
    pub const WATCH: &str = "watch";
    /// A session has `opened`, `resumed`, `authenticated`, `disconnected` or `ended`.
    pub const SESSION: &str = "session";
    /// A client limit is `exceeded`.
    pub const LIMIT: &str = "limit";
    /// The verdict of a trial on a request, a watch or an ephemeral znode.
    pub const TRIAL: &str = "trial";
}

/// The operation of a session's last line. Several members may report it.
pub const SESSION_ENDED: &str = "ended";

records! {
    /// Selects the lines of a trace. A line must match all fields; the default selects every line.
    #[derive(Default, Hash)]
    pub struct TraceFilter {
        /// Only this session, unless it is [`SessionId::NONE`].
        pub session: SessionId,
        /// Only clients in this network, `IP` or `IP/BITS`, unless it is empty.
        pub network: String,
        /// Only clients with this port, unless it is 0.
        pub port: i32,
        /// Only clients with an identity that contains this text, unless it is empty.
        pub identity: String,
        /// Only lines about this subtree, unless it is empty.
        pub path: String,
        /// Only failures.
        pub only_errors: bool,
        /// Only requests that take at least this long, unless it is 0.
        pub latency_min_us: i64,
        /// If there are any, the trace is a trial. Its only lines are the verdicts of these ACLs on
        /// requests, watches and ephemerals, each once for a session and an operation.
        pub trial: Vec<TrialAcl>,
    }

    /// An ACL that is not set yet. For each znode, the one with the longest path applies.
    #[derive(Hash)]
    pub struct TrialAcl {
        /// The znode.
        pub path: String,
        /// True if its descendants get the ACL too.
        pub is_recursive: bool,
        /// Empty if the znodes keep their ACLs.
        pub entries: Vec<TrialEntry>,
    }

    /// An entry of a [`TrialAcl`].
    #[derive(Hash)]
    pub struct TrialEntry {
        /// The permission bits.
        pub perms: i32,
        /// The scheme of the identity.
        pub scheme: String,
        /// The name within that scheme.
        pub name: String,
    }

    /// The oldest lines that the client has not confirmed.
    pub struct TracePage<'a> {
        /// The cursor of the next poll.
        pub next: i64,
        /// True if the next poll should follow at once.
        pub has_more: bool,
        /// The lines that the buffer had no room for, since the trace began.
        pub lost: i64,
        /// The ensemble's members, so that the client notices a new one.
        pub members: Vec<ServerId>,
        /// Each is an encoded [`TraceLine`], and the oldest is first.
        pub lines: Vec<Buffer<'a>>,
    }

    /// One thing that has happened to a client. It has no value, password or hash.
    #[derive(Default)]
    pub struct TraceLine<'a> {
        /// When, in milliseconds since the Unix epoch.
        pub time_ms: i64,
        /// [`SessionId::NONE`] before the handshake.
        pub session: SessionId,
        /// The client's address, with its port if that is known.
        pub address: Option<Text<'a>>,
        /// The client's identities apart from its address, as `scheme:name`.
        pub identities: Vec<Text<'a>>,
        /// One of [`kind`].
        pub kind: Text<'a>,
        /// The name of a request, or what has happened.
        pub operation: Text<'a>,
        /// The znode, which may be shortened.
        pub path: Option<Text<'a>>,
        /// The error code, or 0. That of a multi is its first failed operation's.
        pub error: i32,
        /// The time from a request's arrival to its reply.
        pub latency_us: i64,
        /// The size of a request.
        pub bytes_in: i64,
        /// The size of its reply.
        pub bytes_out: i64,
        /// The number of a multi's operations.
        pub part_count: i64,
        /// Some of those, each as `OPERATION PATH`.
        pub parts: Vec<Text<'a>>,
        /// The type of a watch or an event, or a cause.
        pub detail: Option<Text<'a>>,
        /// The permission that is missing, if there is one.
        pub refusals: Vec<TraceRefusal<'a>>,
        /// The names of the client limits that have applied.
        pub limits: Vec<Text<'a>>,
    }

    /// Why an ACL refuses a client.
    pub struct TraceRefusal<'a> {
        /// Any one of these permissions would do.
        pub perms: i32,
        /// The znode that has the ACL.
        pub znode: Text<'a>,
        /// Its first entries, without hashes.
        pub acl: Vec<Acl<'a>>,
        /// The number of all its entries.
        pub entry_count: i32,
    }
}
