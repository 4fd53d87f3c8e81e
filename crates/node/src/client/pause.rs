//! Why a connection's socket is not read, and whether its session ages meanwhile.
//!
//! While the server does not read a client, it looks at that client's input at intervals. Input
//! that it withholds renews the session, because it may contain pings. A frozen client cannot add
//! to it, so input that stays the same does that for one session timeout only. If the client
//! causes the pause by not reading its output, only new input counts.

use alloc::boxed::Box;

use base::mutant;

use super::connection::{ClientConnection, Stage};
use super::host::ConnectionHost;
use super::limited::LimitHost;

/// How often the input of a paused connection is looked at, per session timeout.
const LOOKS_PER_TIMEOUT: i64 = 8;

/// Why the input of a connection is not processed now.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Pause {
    /// The handshake is being processed, or the connection is closing.
    NotServing,
    /// The connection has used up its turn, and others go first.
    TurnEnded,
    /// Too many requests or bytes are in flight, on this connection or on the server.
    TooManyInFlight,
    /// Its requests wait in the core for their share.
    AwaitingShare,
    /// A large request has begun, and waits for the memory to receive the rest.
    InputMemory,
    /// The client does not read its output.
    OutboxFull,
    /// The requests that a client limit delays have filled their queue.
    ClientLimit,
}

impl Pause {
    /// True if the input that waits during the pause can renew the session.
    fn counts_input(self) -> bool {
        match self {
            Pause::TurnEnded
            | Pause::TooManyInFlight
            | Pause::AwaitingShare
            | Pause::InputMemory
            | Pause::OutboxFull => true,
            Pause::NotServing | Pause::ClientLimit => false,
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

/// What a paused connection had waiting at the last look.
pub(super) struct Withheld {
    progress: Progress,
    /// Since when it has been unchanged.
    since_ms: i64,
}

/// It changes whenever the client sends more, or the server gets on with what it has sent.
#[derive(Clone, Copy, PartialEq, Eq)]
struct Progress {
    arrived_bytes: u64,
    unprocessed_bytes: usize,
    unanswered_requests: usize,
}

impl ClientConnection {
    /// Starts the requests that client limits allow, and returns what to do next. The thread that
    /// ends a pause wakes the connection's task.
    #[inline]
    pub fn poll_step(&mut self, host: &mut impl LimitHost) -> Polled {
        if self.state.has_deferred_reads() && !host.is_at_share(0) && self.state.begin_resuming() {
            host.report_outbox_drained();
        }

        let mut polled = if !self.has_budget() {
            self.next_step(Some(Pause::TurnEnded))
        } else if host.limits_version() == 0 {
            let pause = self.find_pause(host);
            self.next_step(pause)
        } else {
            self.apply_limits(host)
        };

        if let Step::Wait(pause) = polled.step {
            let look_ms = self.wait(pause, host);
            polled.wake_ms = polled.wake_ms.into_iter().chain(look_ms).min();
        }
        polled
    }

    /// Applies a pause to the session's clock, and returns when to poll again. The shell calls it
    /// for [`Pause::InputMemory`], when it cannot follow [`Step::Read`], and for
    /// [`Pause::OutboxFull`], when it waits for the socket without asking for a step.
    pub fn wait(&mut self, pause: Pause, host: &impl ConnectionHost) -> Option<i64> {
        mutant!(UnreadSessionAges, return None);
        if self.stage != Stage::Serving || !pause.counts_input() {
            return None;
        }

        // Most pauses end long before the first look.
        let now_ms = host.now_ms();
        let interval_ms = i64::from(self.state.timeout_ms()) / LOOKS_PER_TIMEOUT + 1;
        let due_ms = self.state.last_seen_ms() + interval_ms;
        if now_ms < due_ms {
            return Some(due_ms);
        }

        if pause == Pause::OutboxFull {
            self.renew_if_sending(now_ms, host);
        } else {
            self.renew_if_withheld(now_ms, host);
        }
        Some(now_ms + interval_ms)
    }

    /// Renews the session if more input has arrived, as Java does when it reads a ping. The
    /// client's reading is not evidence enough: the kernel reports room only once a third of the
    /// send buffer is free, which can take a slow reader too long.
    #[cold]
    fn renew_if_sending(&mut self, now_ms: i64, host: &impl ConnectionHost) {
        let unread_bytes = host.unread_bytes();
        let progress = self.progress(unread_bytes);
        let last_arrived_bytes = self.withheld.as_ref().map(|last| last.progress.arrived_bytes);

        if unread_bytes > 0 && last_arrived_bytes != Some(progress.arrived_bytes) {
            self.withheld = Some(Box::new(Withheld { progress, since_ms: now_ms }));
            self.state.touch(now_ms);
        }
    }

    #[cold]
    fn renew_if_withheld(&mut self, now_ms: i64, host: &impl ConnectionHost) {
        let unread_bytes = host.unread_bytes();
        let progress = self.progress(unread_bytes);

        // The C client sends no ping while it awaits replies, so requests count until they start.
        // Those that a limit delays do not: that wait is the client's own doing.
        let has_unstarted = self.state.is_awaiting_share() || self.has_unstarted_requests();
        let is_withholding = unread_bytes + progress.unprocessed_bytes > 0 || has_unstarted;
        mutant!(IdleSessionIsRenewed, return self.state.touch(now_ms));
        if !is_withholding {
            return;
        }

        self.withheld.take_if(|last| last.progress != progress);
        let withheld =
            self.withheld.get_or_insert_with(|| Box::new(Withheld { progress, since_ms: now_ms }));
        if now_ms - withheld.since_ms <= self.state.timeout_ms().into() {
            self.state.touch(now_ms);
        }
    }

    fn progress(&self, unread_bytes: usize) -> Progress {
        Progress {
            arrived_bytes: self.state.received_bytes() + unread_bytes as u64,
            unprocessed_bytes: self.unprocessed_bytes(),
            // A low rate would otherwise spread the progress of a frozen client over minutes.
            unanswered_requests: if self.is_delayed() { 0 } else { self.state.queued_requests() },
        }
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
        } else if host.is_at_share(0) {
            Pause::OutboxFull
        } else if self.state.is_awaiting_share() {
            Pause::AwaitingShare
        } else {
            Pause::TooManyInFlight
        }
    }
}
