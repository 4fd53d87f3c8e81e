//! Opens, loses and closes the connection of a session.

use alloc::vec::Vec;

use base::{SessionId, mutant};
use wire::{ConnectRequest, OpCode, PASSWORD_LEN, begin_frame, end_frame};

use super::{HANDSHAKE_MS_MIN, OPENING_MS_MIN, Session};
use crate::effect::{Effect, SaslEvent, State};
use crate::request::{Outcome, Request, Watching};

/// The state of the connection. Times are monotonic milliseconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Link {
    /// Disconnected until the next attempt at `retry_ms`.
    Down { retry_ms: i64 },
    /// Connecting, with a deadline.
    Opening { until_ms: i64 },
    /// The connect request was sent, and its response has a deadline.
    Handshaking { until_ms: i64 },
    /// The session is granted, and the SASL exchange has a deadline. `xid` is that of the
    /// unanswered token, if there is one.
    Authenticating { until_ms: i64, xid: Option<i32>, is_read_only: bool },
    /// Established.
    Up,
    /// The session has ended and will not reconnect.
    Finished,
}

impl Default for Link {
    fn default() -> Link {
        Link::Down { retry_ms: 0 }
    }
}

/// The current connection, or the wait for the next.
#[derive(Debug, Default)]
pub(super) struct Connection {
    /// The server of the current or last connection.
    pub(super) server: usize,
    pub(super) link: Link,
    /// The deadline of a pending move to another server. Set only while the link is up.
    pub(super) move_by_ms: Option<i64>,
    pub(super) requires_sasl: bool,
    pub(super) sasl_event: Option<SaslEvent>,
    /// Received bytes of an incomplete frame.
    pub(super) input: Vec<u8>,
    pub(super) output: Vec<u8>,
    pub(super) protocol_errors: usize,
    /// The time of the next probe for a writable server, and the delay after it.
    pub(super) probe: (i64, i64),
}

impl Session {
    pub(super) fn connect(&mut self, now_ms: i64) {
        let limit_ms = self.connect_timeout_per_server_ms().max(OPENING_MS_MIN);
        self.conn.link =
            Link::Opening { until_ms: now_ms + self.session_timeout_per_server_ms().min(limit_ms) };
        self.conn.server = self.servers.next();
        self.effects.push_back(Effect::Connect(self.conn.server));
    }

    /// Returns one server's share of the session timeout, so that all can be tried before expiry.
    fn session_timeout_per_server_ms(&self) -> i64 {
        (self.keep_alive.timeout_ms / i64::try_from(self.servers.count()).unwrap_or(1)).max(1)
    }

    /// Returns one server's share of the connect timeout, so that all can be tried before waiting
    /// requests fail.
    fn connect_timeout_per_server_ms(&self) -> i64 {
        self.settings.connect_timeout_ms / i64::try_from(self.servers.count()).unwrap_or(1)
    }

    pub(super) fn handshake_timeout_ms(&self) -> i64 {
        let limit_ms = self.connect_timeout_per_server_ms().max(HANDSHAKE_MS_MIN);
        self.session_timeout_per_server_ms().min(limit_ms)
    }

    pub(super) fn send_connect_request(&mut self, now_ms: i64) {
        if !matches!(self.conn.link, Link::Opening { .. }) {
            return;
        }

        self.conn.link = Link::Handshaking { until_ms: now_ms + self.handshake_timeout_ms() };
        if !self.is_global {
            // Only a read-only or unresponsive server knew the session, so request a new one.
            self.id = SessionId::NONE;
            self.password = [0; PASSWORD_LEN];
        }

        let request = ConnectRequest {
            protocol_version: 0,
            last_zxid_seen: self.zxid,
            timeout_ms: self.settings.timeout_ms,
            session: self.id,
            password: Some(&self.password),
            read_only: Some(self.settings.may_be_read_only),
        };
        let start = begin_frame(&mut self.conn.output);
        request.write(&mut self.conn.output);
        end_frame(&mut self.conn.output, start);
        self.keep_alive.record_connect_request(now_ms);
    }

    /// Closes the connection and schedules a reconnect.
    pub(super) fn disconnect(&mut self, now_ms: i64) {
        self.effects.push_back(Effect::Disconnect);
        self.handle_connection_loss(now_ms);
    }

    /// Fails the requests in flight, and drops the bytes of the closed connection.
    fn discard_in_flight(&mut self) {
        self.conn.output.clear();
        self.versions.forget_connection();
        self.conn.sasl_event = None;
        self.conn.move_by_ms = None;

        for sent in core::mem::take(&mut self.requests.sent) {
            self.forget_removed(&sent.watching);
            if let Some(request_id) = sent.request_id {
                self.effects.push_back(Effect::Done(request_id, Outcome::ConnectionLost));
            }
        }

        mutant!(HalfFrameKept, return);
        self.conn.input.clear();
    }

    pub(super) fn handle_connection_loss(&mut self, now_ms: i64) {
        self.discard_in_flight();
        if self.conn.link == Link::Finished {
            return;
        }
        if self.is_closing {
            // The server closes the session, either on this request or by expiry.
            return self.finish(State::Closed);
        }

        if matches!(self.state, State::Connected(_) | State::ReadOnly(_)) {
            self.set_state(State::Suspended);
            self.check_session_lost(now_ms);
        }

        let backoff_ms = i64::try_from(self.servers.backoff_ms(&mut self.prng)).unwrap_or(0);
        self.conn.link = Link::Down { retry_ms: now_ms + backoff_ms };
    }

    /// Ends the session and fails all pending requests.
    pub(super) fn finish(&mut self, state: State) {
        self.conn.link = Link::Finished;
        self.effects.push_back(Effect::Disconnect);
        self.discard_in_flight();
        for (request_id, ..) in core::mem::take(&mut self.requests.waiting) {
            self.effects.push_back(Effect::Done(request_id, Outcome::SessionOver));
        }
        self.set_state(state);
    }

    pub(super) fn close(&mut self, now_ms: i64) {
        self.is_closing = true;
        match self.conn.link {
            Link::Up => {
                // Requests that a move held back precede the close.
                self.conn.move_by_ms = None;
                self.send_waiting(now_ms);
                let op = OpCode::CloseSession;
                let watching = Watching::Unchanged;
                self.send_request(now_ms, None, Request { op, body: Vec::new(), watching });
            }
            Link::Finished => {}
            // The session will expire on the server.
            Link::Down { .. }
            | Link::Opening { .. }
            | Link::Handshaking { .. }
            | Link::Authenticating { .. } => {
                self.finish(State::Closed);
            }
        }
    }
}
