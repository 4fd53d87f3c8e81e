//! The input of the checkers: what clients observed, the log, and the final tree.

pub mod keeper;
pub mod operation;
pub mod reconfig;
pub(crate) mod trace;

use std::collections::BTreeMap;
use std::fmt;

use base::SessionId;
use session::{Outcome, RequestId, State, WatchEvent};
use wire::{ErrorCode, Stat};

use self::operation::Operation;
use crate::model::members::MemberList;

/// An action or observation of a client.
#[derive(Clone, Debug)]
pub enum SessionEvent {
    /// The client issued a request.
    Requested(RequestId, Operation),
    /// A request completed or failed.
    Completed(RequestId, Outcome),
    /// A watch fired.
    WatchFired(WatchEvent),
    /// The session's state changed.
    StateChanged(State),
}

/// The events of one client session, from start to end.
#[derive(Clone, Debug, Default)]
pub struct SessionHistory {
    /// True if the client authenticates as the test user.
    pub is_authenticated: bool,
    /// The events in the order observed, with their times in microseconds.
    pub events: Vec<(u64, SessionEvent)>,
}

/// The complete record of a run.
#[derive(Clone, Debug, Default)]
pub struct History {
    /// The sessions of all clients.
    pub sessions: Vec<SessionHistory>,
    /// The payloads of the final log, from the first transaction on.
    pub log: Vec<Vec<u8>>,
    /// The final tree: the data and stat of each path.
    pub tree: BTreeMap<String, (Vec<u8>, Stat)>,
    /// True if there was only one server. In an ensemble, reads may be stale.
    pub is_standalone: bool,
    /// True if all sessions are local, and cannot be upgraded.
    pub has_only_local_sessions: bool,
    /// True if a client limit or low memory may have refused requests.
    pub has_refusals: bool,
    /// The configuration with which each epoch began. Empty if reconfiguration is disabled.
    pub configs: BTreeMap<i64, MemberList>,
    /// The fewest voters that a reconfiguration may leave.
    pub voters_min: usize,
}

/// An outcome is printed without its request, which the caller adds.
impl fmt::Display for SessionEvent {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            SessionEvent::Requested(_, operation) => write!(f, "requests: {operation}"),
            SessionEvent::Completed(_, Outcome::Answered(reply)) => {
                match ErrorCode::from_code(reply.err) {
                    None => write!(f, "gets a reply at {}", reply.zxid),
                    Some(error) => write!(f, "gets an error at {}: {error:?}", reply.zxid),
                }
            }
            SessionEvent::Completed(_, outcome) => write!(f, "gets no reply: {outcome:?}"),
            SessionEvent::WatchFired(event) => {
                write!(f, "gets an event at {}: {:?} {}", event.zxid, event.kind, event.path)
            }
            SessionEvent::StateChanged(state) => write!(f, "is {state:?}"),
        }
    }
}

impl SessionHistory {
    /// The session id, if the session was ever established.
    #[must_use]
    pub fn session(&self) -> Option<SessionId> {
        self.events.iter().find_map(|(_, fact)| match fact {
            SessionEvent::StateChanged(State::Connected(id)) => Some(*id),
            _ => None,
        })
    }
}
