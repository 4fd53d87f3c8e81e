//! Session states and subscriptions to them.

use std::fmt;
use std::pin::Pin;
use std::sync::{Mutex, PoisonError};
use std::task::{Context, Poll, ready};

use base::SessionId;
use futures_core::Stream;
use tokio::sync::watch;

use crate::runtime::BoxFuture;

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
    /// The ensemble expired the session, or the client [abandoned](crate::Client::abandon) it.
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

    /// Logs that the session has entered this status.
    pub(crate) fn log(self, server: &str) {
        let session = tracing::field::display(self.session.unwrap_or(SessionId::NONE));
        match self.state {
            State::Connecting => {}
            State::Connected => tracing::info!(session, server, "connected"),
            State::ReadOnly => tracing::warn!(session, server, "connected in read-only mode"),
            State::Suspended => tracing::warn!(session, server, "disconnected; reconnecting"),
            State::Lost => {
                tracing::warn!(session, server, "no contact for a session timeout; reconnecting");
            }
            State::Expired => tracing::warn!(session, "session expired"),
            State::AuthFailed => tracing::warn!(session, server, "credentials refused"),
            State::Closed => tracing::info!(session, "session closed"),
        }
    }
}

/// A subscription to the status of a session. As a [`Stream`], it yields the results of
/// [`changed`](Self::changed).
pub struct StatusWatch {
    receiver: watch::Receiver<Status>,
    last_seen: Status,
    /// The wait of a pending `poll_next`. The mutex is never locked; it keeps the type `Sync`.
    next_change: Mutex<Option<BoxFuture<'static, Option<Status>>>>,
}

impl Clone for StatusWatch {
    fn clone(&self) -> StatusWatch {
        StatusWatch { last_seen: self.last_seen, ..StatusWatch::new(self.receiver.clone()) }
    }
}

impl fmt::Debug for StatusWatch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("StatusWatch").field("last_seen", &self.last_seen).finish_non_exhaustive()
    }
}

impl Stream for StatusWatch {
    type Item = Status;

    fn poll_next(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Status>> {
        let mut copy = self.clone();
        let pending = self.next_change.get_mut().unwrap_or_else(PoisonError::into_inner);
        let change = pending.get_or_insert_with(|| Box::pin(async move { copy.changed().await }));
        let status = ready!(change.as_mut().poll(cx));

        *pending = None;
        self.last_seen = status.unwrap_or(self.last_seen);
        Poll::Ready(status)
    }
}

impl StatusWatch {
    pub(crate) fn new(receiver: watch::Receiver<Status>) -> StatusWatch {
        let last_seen = *receiver.borrow();
        StatusWatch { receiver, last_seen, next_change: Mutex::default() }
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
        // A wait that the stream began would report the same change again.
        self.next_change = Mutex::default();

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
