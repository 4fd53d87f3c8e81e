//! The bodies of [`OpCode::Admin`](crate::OpCode::Admin), with which an operator lists, traces and
//! closes sessions, and switches their passwords. They are an extension of the client protocol
//! (C-195).
//!
//! Members of different releases answer the same client, so a released record never changes. A new
//! field needs a new request.

use alloc::vec::Vec;

use base::{ServerId, SessionId};

use crate::jute::{DecodeError, Reader, Record, Text};
use crate::trace::TraceFilter;

/// The `cxid` of a closeSession transaction that an operator has asked for. An expiry has 0, and no
/// client uses this xid.
pub const OPERATOR_CXID: i32 = -0x524b;

tagged_records! {
    /// A request to the server that the client is connected to.
    pub enum AdminRequest {
        /// Asks for a [`SessionPage`].
        1 => ListSessions {
            /// The lowest id to list. Ids are ordered as signed numbers.
            first: SessionId,
        }
        /// Asks for a [`SessionDetail`]. Fails with NONODE if the server knows no such session.
        2 => DescribeSession {
            /// The session id.
            session: SessionId,
        }
        /// Asks for a vector of [`PathRate`]s, in descending order.
        3 => BusiestPaths {}
        /// Starts to close a session. The reply is empty, and does not wait for the transaction.
        4 => CloseSession {
            /// The session id.
            session: SessionId,
        }
        /// Like `BusiestPaths`, with the address of a client in the place of each path.
        5 => BusiestAddresses {}
        /// Starts to switch the session passwords. The reply is the [`SwitchState`] before that, so
        /// the request is repeated until the switch is done.
        6 => SwitchPasswords {
            /// False for Java's.
            is_secret: bool,
        }
        /// Closes a session's connection, and keeps the session. Fails with NONODE unless this
        /// server has that connection. The reply is empty.
        7 => DisconnectSession {
            /// The session id.
            session: SessionId,
        }
        /// Asks for a vector of [`ErrorCount`]s, for the sessions of one [`SessionPage`].
        8 => CountErrors {
            /// The sessions.
            sessions: Vec<SessionId>,
        }
        /// Starts a trace for the asking session, in place of any that it has. The reply is empty.
        /// Fails with QUOTAEXCEEDED if the server has too many traces.
        9 => StartTrace {
            /// What to record.
            filter: TraceFilter,
        }
        /// Asks for a [`TracePage`](crate::trace::TracePage). Fails with NONODE if the asking
        /// session has no trace, as after a long time without this request.
        10 => PollTrace {
            /// The `next` of the last page that has arrived, or 0. The server frees that page.
            cursor: i64,
        }
    }
}

records! {
    /// What one server knows about a live session.
    pub struct SessionInfo<'a> {
        /// The session id.
        pub session: SessionId,
        /// The session timeout.
        pub timeout_ms: i32,
        /// True if no other server knows the session.
        pub is_local: bool,
        /// True if its client is connected to this server.
        pub is_connected: bool,
        /// The member that last served it; -1 if that is unknown, or the server is standalone.
        pub member: ServerId,
        /// The client's last address. It has no port if the client was on another member.
        pub address: Option<Text<'a>>,
        /// The client's identities apart from its address, as `scheme:name` without secrets.
        pub identities: Vec<Text<'a>>,
        /// The time since the client's last activity; -1 if that is unknown.
        pub idle_ms: i64,
        /// The number of its ephemeral znodes.
        pub ephemerals: i64,
        /// All zero unless it is connected.
        pub traffic: Traffic,
    }

    /// The counters of a connection.
    #[derive(Copy, Default)]
    pub struct Traffic {
        /// When the connection was opened, in milliseconds since the Unix epoch.
        pub opened_wall_ms: i64,
        /// The time since then, on the monotonic clock.
        pub age_ms: i64,
        /// The requests received, pings included.
        pub requests: i64,
        /// The bytes of the answered requests.
        pub bytes_in: i64,
        /// The bytes of replies and events.
        pub bytes_out: i64,
        /// The requests in flight.
        pub queued: i64,
        /// The watches that are set.
        pub watches: i64,
    }

    /// Some sessions, in the order of their ids.
    pub struct SessionPage<'a> {
        /// The sessions. There can be none, and yet more pages.
        pub sessions: Vec<SessionInfo<'a>>,
        /// The `first` of the next page; [`SessionId::NONE`] after the last.
        pub next: SessionId,
    }

    /// A session with a bounded number of its paths.
    pub struct SessionDetail<'a> {
        /// The session.
        pub info: SessionInfo<'a>,
        /// Its ephemeral znodes.
        pub ephemerals: Vec<Text<'a>>,
        /// The paths of its watches on this server.
        pub watches: Vec<Text<'a>>,
    }

    /// How often a session's connection has had one error.
    pub struct ErrorCount {
        /// The session id.
        pub session: SessionId,
        /// The error code.
        pub code: i32,
        /// The replies with that code. A withheld watch event counts as NOAUTH.
        pub count: i64,
    }

    /// How far a switch of the session passwords has come.
    pub struct SwitchState {
        /// True if the passwords are as requested.
        pub is_done: bool,
        /// The running members that cannot check secret passwords.
        pub unsupported: Vec<ServerId>,
    }

    /// The estimated recent requests for a path, by this server's clients.
    pub struct PathRate<'a> {
        /// The path, which may be shortened.
        pub path: Text<'a>,
        /// The reads within the window.
        pub reads: i64,
        /// The writes within the window.
        pub writes: i64,
        /// The length of the window.
        pub window_ms: i64,
    }
}
