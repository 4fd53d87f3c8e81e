//! Opens, loses and closes the connection of a session.

use base::{SessionId, mutant};
use wire::{ConnectRequest, OpCode, PASSWORD_LEN, begin_frame, end_frame};

use super::{HANDSHAKE_MS_MIN, Link, OPENING_MS_MIN, Sent, Session};
use crate::effect::{Effect, State};
use crate::request::{Outcome, Watching};

impl Session {
    pub(super) fn connect(&mut self, now_ms: i64) {
        let limit_ms = self.connect_timeout_per_server_ms().max(OPENING_MS_MIN);
        self.link =
            Link::Opening { until_ms: now_ms + self.session_timeout_per_server_ms().min(limit_ms) };
        self.server = self.servers.next();
        self.effects.push_back(Effect::Connect(self.server));
    }

    /// Returns one server's share of the session timeout, so that all can be tried before expiry.
    fn session_timeout_per_server_ms(&self) -> i64 {
        (self.timeout_ms / i64::try_from(self.servers.count()).unwrap_or(1)).max(1)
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
        if !matches!(self.link, Link::Opening { .. }) {
            return;
        }
        self.link = Link::Handshaking { until_ms: now_ms + self.handshake_timeout_ms() };
        if !self.is_global {
            // Only a read-only or unresponsive server knew the session, so request a new one.
            (self.id, self.password) = (SessionId::NONE, [0; PASSWORD_LEN]);
        }
        let request = ConnectRequest {
            protocol_version: 0,
            last_zxid_seen: self.zxid,
            timeout_ms: self.settings.timeout_ms,
            session: self.id,
            password: Some(&self.password),
            read_only: Some(self.settings.may_be_read_only),
        };
        let start = begin_frame(&mut self.output);
        request.write(&mut self.output);
        end_frame(&mut self.output, start);
        self.last_sent_ms = now_ms;
    }

    /// Closes the connection and schedules a reconnect.
    pub(super) fn disconnect(&mut self, now_ms: i64) {
        self.effects.push_back(Effect::Disconnect);
        self.handle_connection_loss(now_ms);
    }

    /// Fails the requests in flight, and drops the bytes of the closed connection.
    fn discard_in_flight(&mut self) {
        self.output.clear();
        self.unnumbered_ms.clear();
        self.sasl_event = None;
        self.move_by_ms = None;
        for sent in core::mem::take(&mut self.sent) {
            self.forget_removed(&sent.watching);
            if let Some(request_id) = sent.request_id {
                self.effects.push_back(Effect::Done(request_id, Outcome::ConnectionLost));
            }
        }
        mutant!(HalfFrameKept, return);
        self.input.clear();
    }

    pub(super) fn handle_connection_loss(&mut self, now_ms: i64) {
        self.discard_in_flight();
        if self.link == Link::Finished {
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
        self.link = Link::Down { retry_ms: now_ms + backoff_ms };
    }

    /// Ends the session and fails all pending requests.
    pub(super) fn finish(&mut self, state: State) {
        self.link = Link::Finished;
        self.effects.push_back(Effect::Disconnect);
        self.discard_in_flight();
        for (request_id, ..) in core::mem::take(&mut self.waiting) {
            self.effects.push_back(Effect::Done(request_id, Outcome::SessionOver));
        }
        self.set_state(state);
    }

    pub(super) fn close(&mut self, now_ms: i64) {
        self.is_closing = true;
        match self.link {
            Link::Up => {
                // Requests that a move held back precede the close.
                self.move_by_ms = None;
                self.send_waiting(now_ms);
                let xid = self.next_xid();
                let op = OpCode::CloseSession;
                self.send(now_ms, xid, op, &[]);
                let (request_id, watching, read_body) = (None, Watching::Unchanged, None);
                self.sent.push_back(Sent {
                    xid,
                    op,
                    request_id,
                    watching,
                    sent_ms: now_ms,
                    read_body,
                });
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
