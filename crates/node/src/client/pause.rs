//! Why a connection's socket is not read, and whether its session ages meanwhile.

use super::connection::{ClientConnection, Stage};
use super::host::ConnectionHost;
use super::limited::LimitHost;

/// Why the input of a connection is not processed now.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Pause {
    /// The handshake is being processed, or the connection is closing.
    NotServing,
    /// The connection has used up its turn, and others go first.
    TurnEnded,
    /// Too many requests are in flight, on this connection or on the server.
    TooManyInFlight,
    /// Its requests wait in the core for their share.
    AwaitingShare,
    /// Too many bytes are in flight on the server.
    Overloaded,
    /// The client does not read its output.
    OutboxFull,
    /// The requests that a client limit delays have filled their queue.
    ClientLimit,
}

impl Pause {
    /// True if the server causes the pause. Pings may then be unread, so the session must not age.
    fn stops_session_clock(self) -> bool {
        match self {
            Pause::TurnEnded | Pause::TooManyInFlight | Pause::AwaitingShare => true,
            Pause::Overloaded => true,
            Pause::NotServing | Pause::OutboxFull | Pause::ClientLimit => false,
        }
    }
}

/// What the shell must do next for a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Step {
    /// Call [`ClientConnection::resume`].
    Resume,
    /// Read the socket, and pass its bytes to [`ClientConnection::receive`].
    Read,
    /// Wait until the task is woken.
    Wait(Pause),
}

/// The result of [`ClientConnection::poll_step`].
#[derive(Clone, Copy, Debug)]
pub struct Polled {
    /// The next step.
    pub step: Step,
    /// True if the outbox must be flushed.
    pub has_output: bool,
    /// True if the session has been renewed without input. The shell must then close the connection
    /// if the client stops taking its output.
    pub has_probed: bool,
    /// When to poll again at the latest, on the monotonic clock.
    pub wake_ms: Option<i64>,
}

impl ClientConnection {
    /// Starts the requests that client limits allow, and returns what to do next. The thread that
    /// ends a pause wakes the connection's task.
    #[inline]
    pub fn poll_step(&mut self, host: &mut impl LimitHost) -> Polled {
        let polled = if !self.has_budget() {
            self.next_step(Some(if self.is_delayed() {
                Pause::ClientLimit
            } else {
                Pause::TurnEnded
            }))
        } else if host.limits_version() == 0 {
            let pause = self.find_pause(host);
            self.next_step(pause)
        } else {
            self.apply_limits(host)
        };

        let is_stopped = matches!(polled.step, Step::Wait(pause) if pause.stops_session_clock());
        self.state.set_backpressured(is_stopped, || host.now_ms());
        polled
    }

    pub(super) fn next_step(&self, pause: Option<Pause>) -> Polled {
        let step = match pause {
            Some(pause) => Step::Wait(pause),
            None if self.has_backlog => Step::Resume,
            None => Step::Read,
        };
        Polled { step, has_output: false, has_probed: false, wake_ms: None }
    }

    /// Returns why no input may be processed now, apart from the budget and client limits.
    pub(super) fn find_pause(&mut self, host: &impl ConnectionHost) -> Option<Pause> {
        self.complete_handshake(host);

        let is_paused = self.state.gate.pause_unless(|| self.can_read(host));
        is_paused.then(|| self.explain_pause(host))
    }

    /// The client's own fault comes first, so that its session ages whatever else holds it up.
    pub(super) fn explain_pause(&self, host: &impl ConnectionHost) -> Pause {
        if self.stage != Stage::Serving {
            Pause::NotServing
        } else if host.is_outbox_full() {
            Pause::OutboxFull
        } else if self.state.is_awaiting_share() {
            Pause::AwaitingShare
        } else if self.state.backpressure.is_overloaded() {
            Pause::Overloaded
        } else {
            Pause::TooManyInFlight
        }
    }
}
