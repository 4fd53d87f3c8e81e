//! The outputs of a session: states, watch events and effects.

use alloc::string::String;
use alloc::vec::Vec;

use base::{SessionId, Zxid};
use wire::EventType;

use crate::request::{Outcome, RequestId};

/// The state of a session.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum State {
    /// No session has been established yet.
    New,
    /// Connected to a server.
    Connected(SessionId),
    /// Connected to a server in read-only mode.
    ReadOnly(SessionId),
    /// Disconnected. The session stays valid until its timeout.
    Suspended,
    /// Out of contact for a whole session timeout, so the session may have expired. The application
    /// must give up its locks, even though a reconnect can still succeed.
    Lost,
    /// A server reported that the session expired, or the application abandoned it.
    Expired,
    /// A server rejected the credentials.
    Refused,
    /// The client closed the session.
    Closed,
}

impl State {
    /// Returns true if the session has ended and accepts no more requests.
    #[must_use]
    pub fn is_terminal(self) -> bool {
        matches!(self, State::Expired | State::Refused | State::Closed)
    }
}

/// A watch notification.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WatchEvent {
    /// The type of change.
    pub kind: EventType,
    /// The path of the changed znode.
    pub path: String,
    /// The zxid of the change, or -1 if it happened while the session was disconnected.
    pub zxid: Zxid,
}

/// An action for the shell to perform, or an event for it to deliver.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Effect {
    /// Open a connection to the server with this number.
    Connect(usize),
    /// Ask the server with this number, on a separate connection, whether it accepts writes. If so,
    /// report [`Input::Writable`](crate::Input).
    Probe(usize),
    /// Close the connection or abort the attempt. Report no further input from it.
    Disconnect,
    /// A request completed.
    Done(RequestId, Outcome),
    /// A watch fired.
    Fired(WatchEvent),
    /// The session's state changed.
    Changed(State),
}

/// A step of the SASL exchange, which the shell must answer before the session can be used.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SaslEvent {
    /// The server granted the session, and awaits the first token.
    Started,
    /// The server replied with this token. A null token counts as empty.
    Token(Vec<u8>),
    /// The server replied with an error.
    Rejected,
}
