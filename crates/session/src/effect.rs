use alloc::string::String;

use base::{SessionId, Zxid};
use wire::EventType;

use crate::request::{Outcome, RequestId};

/// How a session stands.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum State {
    /// There is no session yet.
    New,
    /// A server serves it.
    Connected(SessionId),
    /// A server serves it that has lost the others: it only shows what it has.
    ReadOnly(SessionId),
    /// No server does at the moment; it lives on until its timeout.
    Suspended,
    /// It was not heard for its whole timeout: no server need keep it any more. What it stood for must
    /// be given up, even if a server should still know it and take it back.
    Lost,
    /// A server has said that it is over.
    Expired,
    /// A server does not believe that the client is who it says it is.
    Refused,
    /// It was ended on purpose.
    Closed,
}

impl State {
    /// Whether nothing can be asked any more.
    #[must_use]
    pub fn is_terminal(self) -> bool {
        matches!(self, State::Expired | State::Refused | State::Closed)
    }
}

/// A watch fired.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WatchEvent {
    /// What happened.
    pub kind: EventType,
    /// To which node.
    pub path: String,
    /// In which transaction; -1 if that was while no server served the session.
    pub zxid: Zxid,
}

/// What the owner of the connection is to do, or to know.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Effect {
    /// Open a connection to the server at this place of the list.
    Connect(usize),
    /// Ask the server at this place whether it has a leader, beside the connection that there is; if so, tell [`Input::Writable`](crate::Input).
    Probe(usize),
    /// End the connection, or the attempt. Nothing more may be told of it.
    Disconnect,
    /// A request has its outcome.
    Done(RequestId, Outcome),
    /// Something happened to a node that is watched.
    Fired(WatchEvent),
    /// The session stands otherwise now.
    Changed(State),
}
