//! Session states and subscriptions to them.

use base::SessionId;
use tokio::sync::watch;

/// The state of a session, as seen by the client.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum State {
    /// The client has not connected yet.
    Connecting,
    /// The client is connected to a server.
    Connected,
    /// The client is connected to a server in read-only mode, which has lost quorum and may serve
    /// stale data.
    ReadOnly,
    /// The connection was lost, and the client is reconnecting. The session and its ephemeral
    /// znodes still exist, but the client sees no changes meanwhile.
    Suspended,
    /// A whole session timeout has passed without contact. The ensemble may have expired the
    /// session and given its locks to others. A reconnect can still succeed.
    Lost,
    /// The ensemble expired the session.
    Expired,
    /// The server rejected the credentials.
    AuthFailed,
    /// The client closed the session.
    Closed,
}

impl State {
    /// Returns `true` if the session has ended for good, so that a new client is needed.
    #[must_use]
    pub fn is_terminal(self) -> bool {
        matches!(self, State::Expired | State::AuthFailed | State::Closed)
    }
}

impl From<session::State> for State {
    fn from(state: session::State) -> State {
        match state {
            session::State::New => State::Connecting,
            session::State::Connected(_) => State::Connected,
            session::State::ReadOnly(_) => State::ReadOnly,
            session::State::Suspended => State::Suspended,
            session::State::Lost => State::Lost,
            session::State::Expired => State::Expired,
            session::State::Refused => State::AuthFailed,
            session::State::Closed => State::Closed,
        }
    }
}

/// A snapshot of a session's state and identity.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Status {
    /// The state of the session.
    pub state: State,
    /// The session id, once assigned. It changes only when a session from a read-only server is
    /// replaced by a global one.
    pub session: Option<SessionId>,
    /// The number of connections established so far. An increase reveals a reconnect, however
    /// brief.
    pub connections: u64,
}

impl Status {
    pub(crate) const NEW: Status =
        Status { state: State::Connecting, session: None, connections: 0 };

    pub(crate) fn change(&mut self, state: session::State) {
        if let session::State::Connected(id) | session::State::ReadOnly(id) = state {
            self.session = Some(id);
            self.connections += 1;
        }
        self.state = state.into();
    }
}

/// A subscription to the status of a session.
#[derive(Clone, Debug)]
pub struct StatusWatch {
    receiver: watch::Receiver<Status>,
    last_seen: Status,
}

impl StatusWatch {
    pub(crate) fn new(receiver: watch::Receiver<Status>) -> StatusWatch {
        let last_seen = *receiver.borrow();
        StatusWatch { receiver, last_seen }
    }

    /// Returns the current status.
    #[must_use]
    pub fn current(&self) -> Status {
        *self.receiver.borrow()
    }

    /// Waits until the status differs from the one last returned, and returns it.
    ///
    /// Intermediate changes may be skipped. Returns `None` after the terminal status has been
    /// returned.
    pub async fn changed(&mut self) -> Option<Status> {
        loop {
            let now = *self.receiver.borrow_and_update();
            if now != self.last_seen {
                self.last_seen = now;
                return Some(now);
            }
            if now.state.is_terminal() || self.receiver.changed().await.is_err() {
                let last = self.current();
                let has_changed = last != self.last_seen;
                self.last_seen = last;
                return has_changed.then_some(last);
            }
        }
    }

    /// Waits until `predicate` accepts the status or the session ends, and returns that status.
    pub async fn wait_for(&mut self, mut predicate: impl FnMut(Status) -> bool) -> Status {
        loop {
            let now = self.current();
            if predicate(now) || now.state.is_terminal() || self.changed().await.is_none() {
                return now;
            }
        }
    }
}
