use base::SessionId;
use tokio::sync::watch;

/// How a session stands.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum State {
    /// No server has served it yet.
    Connecting,
    /// A server serves it.
    Connected,
    /// A server serves it that has lost the others, and only shows what it has.
    ReadOnly,
    /// Its connection is lost, and another server is looked for. It lives on, and so do its ephemeral znodes, but others may be heard
    /// meanwhile and it is not.
    Suspended,
    /// It was not heard for its whole timeout: the servers may have ended it, and given to others what it stood for. Some server may still take
    /// it back.
    Lost,
    /// The servers have ended it.
    Expired,
    /// The server does not believe who it says it is.
    AuthFailed,
    /// It was closed.
    Closed,
}

impl State {
    /// Whether it has ended. Another client is needed then.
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

/// A session at a moment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Status {
    /// How it stands.
    pub state: State,
    /// Its id, once there is one. It changes only when a session of a server without a leader is given up for one that all know.
    pub session: Option<SessionId>,
    /// How many connections have served it: more than before means that it was reconnected, however short the break was.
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

/// Follows how a session stands.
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

    /// How it stands now.
    #[must_use]
    pub fn current(&self) -> Status {
        *self.receiver.borrow()
    }

    /// Waits until it stands otherwise than it did when this was asked last. Only the last of several changes is told. None once it is over, and
    /// that was told.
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

    /// Waits until it stands so, or is over.
    pub async fn wait_for(&mut self, mut predicate: impl FnMut(Status) -> bool) -> Status {
        loop {
            let now = self.current();
            if predicate(now) || now.state.is_terminal() || self.changed().await.is_none() {
                return now;
            }
        }
    }
}
