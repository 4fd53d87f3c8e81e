//! What a [`ClientConnection`](super::ClientConnection) needs from the shell, and what it sends to
//! the core.

use alloc::boxed::Box;
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;

use bytes::Bytes;
use tree::{AuthError, ConnId};
use wire::{DecodeError, FrameError, Id, OpCode};

use super::backpressure::Load;
use super::direct_reads::DirectReads;
use super::session::Handshake;
use super::state::ConnectionState;
use super::wrong_protocol::WrongProtocol;
use crate::replica::Replica;

/// The shell's services for one connection, lent for the duration of one call.
pub trait ConnectionHost {
    /// The monotonic time in milliseconds.
    fn now_ms(&self) -> i64;

    /// Appends whole replies to the outbox. Does nothing if the connection is closing.
    fn append(&mut self, write: impl FnOnce(&mut Vec<u8>));

    /// Takes the replica's read lock and the outbox, and calls [`DirectReads::serve_next`] until it
    /// returns `None`, and then [`DirectReads::into_tail`]. Does nothing if the connection is closing.
    fn serve_reads(&mut self, reads: DirectReads<'_, '_>);

    /// Passes 64-bit xids to the outbox's [`WideReplies`](crate::WideReplies), which the first call
    /// creates. It must widen all output after the connect response. A shell without Keeper's
    /// extensions is never called.
    fn expect_wide_xids(&mut self, _xids: &[i64]) {}

    /// Queues an input for the core.
    fn submit(&mut self, input: ClientInput);

    /// Closes the connection once its outbox is sent.
    fn close(&mut self, error: Option<ClientError<'_>>);

    /// Runs `work` under the replica's read lock.
    fn with_replica<R>(&self, work: impl FnOnce(&Replica) -> R) -> R;

    /// True if the unsent output and this many more bytes exceed the connection's share.
    fn is_at_share(&self, reserved_bytes: usize) -> bool;

    /// True if the socket has been full for long enough to show that the client does not read.
    fn is_lagging(&self) -> bool {
        self.is_at_share(0)
    }

    /// Queues [`Input::OutboxDrained`](crate::Input::OutboxDrained) for the core. A shell whose
    /// outboxes are never full is never called.
    fn report_outbox_drained(&mut self) {}

    /// How many bytes have arrived from the client, and have not been read.
    fn unread_bytes(&self) -> usize {
        0
    }

    /// Answers the four-letter word that a connection's first bytes may start with.
    fn answer_word(&mut self, _bytes: &[u8]) -> WordMatch {
        WordMatch::None
    }

    /// Returns how long a limit delays a new session of this client; `None` if it refuses one.
    fn delay_session_ms(&mut self, _identities: &[Id<'static>]) -> Option<i64> {
        Some(0)
    }

    /// Returns false if too many clients connect at once.
    fn admit_handshake(&mut self, _handshake: &Handshake) -> bool {
        true
    }

    /// Starts the server's side of a SASL exchange. Returns `None` if the server has no SASL login.
    fn begin_sasl(&mut self) -> Option<Box<dyn SaslExchange>> {
        None
    }

    /// Called for logs and metrics.
    fn on_event(&mut self, _event: ConnectionEvent<'_>) {}
}

/// The server's side of one SASL exchange, in the mechanism that the shell has chosen.
pub trait SaslExchange: Send {
    /// Evaluates the client's next token. It is called again only after a
    /// [challenge](SaslStep::Challenge).
    fn step(&mut self, token: &[u8]) -> SaslStep;
}

/// The result of one step of a [`SaslExchange`].
pub enum SaslStep {
    /// The client must answer this token.
    Challenge(Vec<u8>),
    /// The exchange has succeeded.
    Authenticated {
        /// The name that the mechanism has verified, never one that the client only claims.
        name: String,
        /// The last token for the client, if the mechanism has one.
        token: Option<Vec<u8>>,
    },
    /// The exchange has failed for this reason, which is logged and not sent.
    Failed(String),
}

/// Whether a connection starts with a four-letter word.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WordMatch {
    /// It does not.
    None,
    /// It does, and the word's argument has yet to arrive.
    Incomplete,
    /// It does, and the answer is in the outbox.
    Answered,
    /// It does, and the shell will send the answer and close the connection.
    Deferred,
}

/// An event that only logs and metrics need.
#[derive(Clone, Copy, Debug)]
pub enum ConnectionEvent<'a> {
    /// A frame other than a direct read has arrived.
    PacketReceived,
    /// The client has authenticated with this scheme.
    Authenticated(&'a str),
    /// A SASL exchange has authenticated the client under this name.
    SaslAuthenticated(&'a str),
    /// A SASL exchange has failed for this reason, and the client stays connected.
    SaslFailureAllowed(&'a str),
    /// The client expects this ensemble.
    EnsembleNameMatched,
    /// The client or the server has no ensemble name to compare.
    EnsembleNameSkipped,
    /// A request has this unknown opcode, so the connection is closed.
    UnknownOperation(i32),
}

/// Why the server closes a client's connection.
#[derive(Debug, thiserror::Error)]
pub enum ClientError<'a> {
    /// A frame has an invalid length.
    #[error(transparent)]
    BadFrame(FrameError),
    /// A multiRead of ClickHouse exceeds its own limit, which is above that of other frames.
    #[error("multiRead of {} bytes: the limit is {}; lower ClickHouse's max_block_size", .0.length, .0.limit)]
    LongMultiRead(FrameError),
    /// A multi of ClickHouse is longer than a transaction that Java can read.
    #[error("multi of {} bytes: the limit is {}; raise jute.maxbuffer on all members", .0.length, .0.limit)]
    LongMulti(FrameError),
    /// A frame's content cannot be decoded.
    #[error(transparent)]
    Malformed(DecodeError),
    /// The client does not speak ZooKeeper's protocol.
    #[error(transparent)]
    WrongProtocol(WrongProtocol),
    /// The connect request is far longer than any that clients send.
    #[error("connect request too large")]
    HandshakeTooLong,
    /// The connect request asks for the extension that this setting of ClickHouse turns on.
    #[error("ClickHouse's {0} is not supported; turn it off in the client's <zookeeper> section")]
    KeeperSetting(&'static str),
    /// The client has sent a request that only a server may issue.
    #[error("deleteContainer is internal to servers; use delete")]
    InternalRequest,
    /// A request of this size exceeds the large-request budget.
    #[error("request of {0} bytes: too many large requests in flight (largeRequestMaxBytes)")]
    TooLarge(usize),
    /// Authentication with this scheme has failed.
    #[error("{1}")]
    AuthFailed(&'a str, AuthError),
    /// Authentication with this scheme would exceed the limit on identities.
    #[error("too many authenticated identities")]
    TooManyIdentities(&'a str),
    /// The SASL exchange has failed for this reason.
    #[error("SASL authentication failed: {0}")]
    SaslFailed(&'a str),
    /// The client has sent a request without an identity of a required scheme.
    #[error("the client has not authenticated with a required scheme")]
    AuthRequired,
    /// The client still lacks an identity of a required scheme after one session timeout.
    #[error("the client has not authenticated with a required scheme within its session timeout")]
    AuthTimedOut,
    /// The `ensemble` auth scheme names another ensemble.
    #[error("the client expects another ensemble")]
    WrongEnsemble,
}

/// An event on a client connection, for the core. For all but `Disconnected`, the sender has
/// entered the connection's gate.
#[derive(Debug)]
pub enum ClientInput {
    /// The connect request has arrived.
    Connected {
        /// The connection.
        state: Arc<ConnectionState>,
        /// The connection's authenticated identities.
        identities: Arc<[Id<'static>]>,
        /// The decoded connect request.
        handshake: Handshake,
    },
    /// The client has authenticated. A read that needs the new identity waits at the gate until
    /// watch events are checked against that identity too.
    Authenticated {
        /// The connection.
        conn: ConnId,
        /// All identities that the connection now has.
        identities: Arc<[Id<'static>]>,
    },
    /// A request has arrived that must be processed in order.
    Requested {
        /// The connection.
        conn: ConnId,
        /// The request's xid.
        xid: i32,
        /// The operation.
        op: OpCode,
        /// The encoded request body.
        body: Bytes,
        /// How many bytes the client has sent on the connection before this request.
        offset: u64,
        /// Arrival time on the monotonic clock, in milliseconds.
        received_ms: i64,
        /// What the request takes of the connection's share until it is answered.
        reserved_bytes: u32,
    },
    /// The connection has closed.
    Disconnected {
        /// The connection.
        conn: ConnId,
    },
}

impl ClientInput {
    pub(crate) fn conn(&self) -> ConnId {
        match self {
            ClientInput::Connected { state, .. } => state.id,
            ClientInput::Authenticated { conn, .. }
            | ClientInput::Requested { conn, .. }
            | ClientInput::Disconnected { conn } => *conn,
        }
    }

    /// What this input adds to the requests in flight.
    #[must_use]
    pub fn load(&self) -> Load {
        if let ClientInput::Requested { body, .. } = self {
            Load { requests: 1, bytes: body.len() }
        } else {
            Load::default()
        }
    }
}
