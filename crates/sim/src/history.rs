//! What clients saw, and what the log held: all that the checkers know.

use std::collections::BTreeMap;
use std::fmt;

use base::SessionId;
use session::{Outcome, RequestId, State, WatchEvent};
use wire::{ErrorCode, Stat};

use crate::operation::Operation;

/// Something that a client did or saw.
#[derive(Clone, Debug)]
pub enum SessionEvent {
    /// It asked for something.
    Requested(RequestId, Operation),
    /// That has an outcome.
    Completed(RequestId, Outcome),
    /// A watch fired.
    WatchFired(WatchEvent),
    /// Its session stands otherwise.
    StateChanged(State),
}

/// A client's session, from its beginning to its end.
#[derive(Clone, Debug, Default)]
pub struct SessionHistory {
    /// Whether it has proved to be a friend.
    pub is_authenticated: bool,
    /// In the order in which the client saw them, with the times in microseconds.
    pub events: Vec<(u64, SessionEvent)>,
}

/// All there is to judge a run by.
#[derive(Clone, Debug, Default)]
pub struct History {
    /// The sessions of all clients.
    pub sessions: Vec<SessionHistory>,
    /// The payloads of the log as it was in the end, from the first on.
    pub log: Vec<Vec<u8>>,
    /// The server's tree as it was in the end: data and stat of each path.
    pub tree: BTreeMap<String, (Vec<u8>, Stat)>,
    /// Whether there was one server: others may be behind.
    pub is_standalone: bool,
}

/// As far as it says something by itself: which request an outcome belongs to, the one who prints it knows.
impl fmt::Display for SessionEvent {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            SessionEvent::Requested(_, operation) => write!(f, "asks: {operation}"),
            SessionEvent::Completed(_, Outcome::Answered(reply)) => {
                match ErrorCode::from_code(reply.err) {
                    None => write!(f, "is answered at {}", reply.zxid),
                    Some(error) => write!(f, "is refused at {}: {error:?}", reply.zxid),
                }
            }
            SessionEvent::Completed(_, outcome) => write!(f, "hears nothing of it: {outcome:?}"),
            SessionEvent::WatchFired(event) => {
                write!(f, "is told at {}: {:?} {}", event.zxid, event.kind, event.path)
            }
            SessionEvent::StateChanged(state) => write!(f, "is {state:?}"),
        }
    }
}

impl SessionHistory {
    /// The session, once it had one.
    #[must_use]
    pub fn session(&self) -> Option<SessionId> {
        self.events.iter().find_map(|(_, fact)| match fact {
            SessionEvent::StateChanged(State::Connected(id)) => Some(*id),
            _ => None,
        })
    }
}
