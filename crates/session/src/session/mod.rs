//! The client's session state machine (sans-IO): one connection at a time, and the state that
//! survives reconnects.
//!
//! # Invariants
//! - Requests are sent in submission order and answered in that order. An out-of-order reply closes
//!   the connection.
//! - Every accepted request gets exactly one outcome, unless it is withdrawn.
//! - After a reconnect, credentials and then watches are sent before any other request. Missed
//!   events therefore pass the ACL check, and arrive before any reply that reflects them.
//! - If SASL is required, its exchange precedes all of these, and the session counts as connected
//!   only after it.
//! - A move to another server first waits for the replies in flight, and sends no new requests.

mod connection;
mod keep_alive;
mod legacy;
mod replies;
mod requests;

use alloc::collections::VecDeque;
use alloc::vec::Vec;

use base::{Prng, SessionId, Zxid, mutant};
use wire::{
    AuthPacket, Limits, OpCode, PASSWORD_LEN, Record, ReplyHeader, RequestHeader, begin_frame,
    end_frame,
};

use self::connection::{Connection, Link};
use self::keep_alive::KeepAlive;
use self::legacy::Versions;
use self::requests::Requests;
use crate::effect::{Effect, SaslEvent, State};
use crate::request::{Outcome, OversizedReply, Request, RequestId};
use crate::servers::Servers;
use crate::watches::Watches;

/// A smaller negotiated session timeout is a protocol error.
const TIMEOUT_MS_MIN: i32 = 10;

/// Minimum time for one server to accept the connection and to complete the handshake, however
/// short the connect timeout is.
const OPENING_MS_MIN: i64 = 1000;
const HANDSHAKE_MS_MIN: i64 = 5000;

/// Initial delay between probes for a writable server. It doubles each time.
const PROBE_MS_MIN: i64 = 100;
const PROBE_MS_MAX: i64 = 60_000;

/// Maximum time for which a move to another server waits for the replies in flight.
const DRAIN_MS_MAX: i64 = 1000;

/// The configuration of a session.
#[derive(Clone, Copy, Debug)]
pub struct Settings {
    /// Initial number of servers; at least one. They are numbered from 0.
    pub servers: usize,
    /// The session timeout to request, in milliseconds.
    pub timeout_ms: i32,
    /// Maximum number of pending requests.
    pub requests_max: usize,
    /// How long a request may wait for a connection, in milliseconds.
    pub connect_timeout_ms: i64,
    /// Whether servers in read-only mode are accepted.
    pub may_be_read_only: bool,
    /// Size limits for frames and fields from servers.
    pub limits: Limits,
}

/// An event that the shell reports to the session.
#[derive(Clone, Debug)]
pub enum Input<'a> {
    /// The connection requested by [`Effect::Connect`] is open.
    Connected,
    /// Bytes arrived on the connection.
    Received(&'a [u8]),
    /// The connection closed, or the attempt failed.
    Disconnected,
    /// The application is closing the session.
    Closed,
    /// The server probed by [`Effect::Probe`] accepts writes.
    Writable(usize),
    /// The deadline from [`Session::poll_timeout`] has passed.
    TimePassed,
}

/// The limit on pending requests is reached.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("too many requests in flight")]
pub struct Full;

/// A client session, across any number of connections.
#[derive(Debug)]
pub struct Session {
    settings: Settings,
    prng: Prng,
    servers: Servers,
    conn: Connection,
    keep_alive: KeepAlive,
    requests: Requests,
    versions: Versions,
    state: State,
    id: SessionId,
    password: [u8; PASSWORD_LEN],
    /// The highest zxid seen.
    zxid: Zxid,
    watches: Watches,
    /// Encoded auth packets, sent again on each connection.
    credentials: Vec<Vec<u8>>,
    effects: VecDeque<Effect>,
    /// True once the application has asked to close the session.
    is_closing: bool,
    /// True once a read-write server has granted the session, so that it can move between servers.
    is_global: bool,
}

impl Session {
    /// Creates a session and starts connecting. `seed` determines the order of the servers.
    #[must_use]
    pub fn new(settings: Settings, seed: u64, now_ms: i64) -> Session {
        let mut prng = Prng::new(seed);
        let mut session = Session {
            settings,
            servers: Servers::new(settings.servers.max(1), &mut prng),
            prng,
            conn: Connection::default(),
            keep_alive: KeepAlive::new(settings.timeout_ms),
            requests: Requests::default(),
            versions: Versions::default(),
            state: State::New,
            id: SessionId::NONE,
            password: [0; PASSWORD_LEN],
            zxid: Zxid::ZERO,
            watches: Watches::default(),
            credentials: Vec::new(),
            effects: VecDeque::new(),
            is_closing: false,
            is_global: false,
        };

        session.connect(now_ms);
        session
    }

    /// Returns the current state.
    #[must_use]
    pub fn state(&self) -> State {
        self.state
    }

    /// Returns the highest zxid seen in a reply.
    #[must_use]
    pub fn zxid(&self) -> Zxid {
        self.zxid
    }

    /// Returns the negotiated session timeout, or the requested one before the first connection.
    #[must_use]
    pub fn timeout_ms(&self) -> i64 {
        self.keep_alive.timeout_ms
    }

    /// Returns the earliest time at which the ensemble can expire the session for its silence.
    #[must_use]
    pub fn deadline_ms(&self) -> i64 {
        self.keep_alive.session_deadline_ms()
    }

    /// Returns the server that the session is connected to.
    #[must_use]
    pub fn server(&self) -> Option<usize> {
        (self.conn.link == Link::Up).then_some(self.conn.server)
    }

    /// Replaces the server list with `servers`, a set of numbers. An empty one changes nothing.
    ///
    /// The session moves if its server is removed. If the list grows, it moves with the probability
    /// that evens out the load.
    pub fn update_servers(&mut self, now_ms: i64, servers: &[usize]) {
        if servers.is_empty() || self.is_closing || self.conn.link == Link::Finished {
            return;
        }

        let is_down = matches!(self.conn.link, Link::Down { .. });
        let is_leaving = is_down || self.conn.move_by_ms.is_some();
        let home = if is_leaving { self.servers.peek() } else { self.conn.server };
        self.servers.replace(servers, home, &mut self.prng);
        if is_down {
            return;
        }

        if self.servers.peek() == self.conn.server {
            self.servers.skip();
            if self.conn.move_by_ms.take().is_some() {
                self.send_waiting(now_ms);
            }
        } else if self.conn.link == Link::Up && !self.requests.sent.is_empty() {
            let drain_ms = DRAIN_MS_MAX.min(self.keep_alive.timeout_ms / 3);
            self.conn.move_by_ms.get_or_insert(now_ms + drain_ms);
        } else {
            self.disconnect(now_ms);
        }
    }

    /// Returns the size limits for replies.
    #[must_use]
    pub fn limits(&self) -> Limits {
        self.settings.limits
    }

    /// Returns the number of connections that were closed because of an invalid frame.
    #[must_use]
    pub fn protocol_errors(&self) -> usize {
        self.conn.protocol_errors
    }

    /// Returns and clears the details of the last [`Outcome::TooLong`].
    pub fn take_oversized_reply(&mut self) -> Option<OversizedReply> {
        self.requests.oversized_reply.take()
    }

    /// Queues a request. Its outcome arrives as [`Effect::Done`].
    ///
    /// # Errors
    /// Returns [`Full`], without queuing the request, if too many are pending.
    pub fn submit(
        &mut self,
        now_ms: i64,
        request_id: RequestId,
        request: Request,
    ) -> Result<(), Full> {
        if self.is_closing || self.conn.link == Link::Finished {
            self.effects.push_back(Effect::Done(request_id, Outcome::SessionOver));
            return Ok(());
        }
        if self.requests.waiting.len() + self.requests.sent.len() >= self.settings.requests_max {
            return Err(Full);
        }

        let until_ms = now_ms.saturating_add(self.settings.connect_timeout_ms);
        self.requests.waiting.push_back((request_id, request, until_ms));
        if self.conn.link == Link::Up && self.conn.move_by_ms.is_none() {
            self.send_waiting(now_ms);
        }
        Ok(())
    }

    /// Withdraws an unsent request, which then gets no outcome. Returns false if it is too late.
    pub fn withdraw(&mut self, request_id: RequestId) -> bool {
        let index = self.requests.waiting.iter().position(|(waits, ..)| *waits == request_id);
        index.is_some_and(|index| self.requests.waiting.remove(index).is_some())
    }

    /// Adds credentials for this and all later connections. They apply to all later requests.
    pub fn authenticate(&mut self, now_ms: i64, scheme: &str, credentials: &[u8]) {
        let mut auth_body = Vec::new();
        let packet = AuthPacket { kind: 0, scheme: Some(scheme.into()), auth: Some(credentials) };
        packet.write(&mut auth_body);
        if self.conn.link == Link::Up {
            self.send(now_ms, ReplyHeader::AUTH_XID, OpCode::Auth, &auth_body);
        }
        self.credentials.push(auth_body);
    }

    /// Makes every later connection begin with a SASL exchange. The shell then calls
    /// [`poll_sasl`](Self::poll_sasl) after each [`Input::Received`].
    pub fn require_sasl(&mut self) {
        self.conn.requires_sasl = true;
    }

    /// Takes the pending step of the SASL exchange. Answer it with
    /// [`answer_sasl`](Self::answer_sasl) or [`fail_sasl`](Self::fail_sasl).
    #[must_use]
    pub fn poll_sasl(&mut self) -> Option<SaslEvent> {
        self.conn.sasl_event.take()
    }

    /// Sends the next SASL token, or with `None` completes the exchange.
    pub fn answer_sasl(&mut self, now_ms: i64, token: Option<&[u8]>) {
        let Link::Authenticating { until_ms, is_read_only, .. } = self.conn.link else { return };
        if token.is_none() {
            return self.establish(now_ms, is_read_only);
        }
        let xid = self.requests.next_xid();
        let mut body = Vec::new();
        token.write(&mut body);
        self.send(now_ms, xid, OpCode::Sasl, &body);
        self.conn.link = Link::Authenticating { until_ms, xid: Some(xid), is_read_only };
    }

    /// Ends the session because its SASL credentials were refused.
    pub fn fail_sasl(&mut self) {
        if self.conn.link != Link::Finished {
            self.finish(State::Refused);
        }
    }

    /// Ends a [`State::Lost`] session as expired. Returns false, and does nothing, in another state.
    pub fn abandon(&mut self) -> bool {
        let is_lost = self.state == State::Lost;
        if is_lost {
            self.finish(State::Expired);
        }
        is_lost
    }

    /// Processes an input.
    pub fn handle(&mut self, now_ms: i64, input: Input<'_>) {
        match input {
            Input::Connected => self.send_connect_request(now_ms),
            Input::Received(bytes) => self.receive(now_ms, bytes),
            Input::Disconnected => self.handle_connection_loss(now_ms),
            Input::Closed => self.close(now_ms),
            Input::TimePassed => self.handle_timeouts(now_ms),
            Input::Writable(server) => {
                if self.is_read_only() && self.servers.contains(server) {
                    self.servers.prefer(server);
                    self.disconnect(now_ms);
                }
            }
        }
    }

    /// Takes the bytes to send, which may be none.
    #[must_use]
    pub fn take_output(&mut self) -> Vec<u8> {
        core::mem::take(&mut self.conn.output)
    }

    /// Takes the bytes to send in exchange for an empty buffer, whose allocation is reused.
    pub fn swap_output(&mut self, empty: &mut Vec<u8>) {
        debug_assert!(empty.is_empty(), "the replacement buffer must be empty");
        core::mem::swap(&mut self.conn.output, empty);
    }

    /// Takes the next effect.
    #[must_use]
    pub fn poll_effect(&mut self) -> Option<Effect> {
        self.effects.pop_front()
    }

    /// Returns when [`Input::TimePassed`] is next due, in monotonic milliseconds, or `None` if the
    /// session has ended.
    #[must_use]
    pub fn poll_timeout(&self) -> Option<i64> {
        let link_ms = match self.conn.link {
            Link::Down { retry_ms } => retry_ms,
            Link::Opening { until_ms }
            | Link::Handshaking { until_ms }
            | Link::Authenticating { until_ms, .. } => until_ms,
            Link::Up if self.is_read_only() => self
                .keep_alive
                .read_deadline_ms()
                .min(self.keep_alive.ping_due_ms())
                .min(self.conn.probe.0),
            Link::Up => self.keep_alive.read_deadline_ms().min(self.keep_alive.ping_due_ms()),
            Link::Finished => return None,
        };

        let waits_ms = self.requests.waiting.front().map_or(i64::MAX, |(.., until_ms)| *until_ms);
        let is_suspended = self.state == State::Suspended;
        let ends_ms = if is_suspended { self.keep_alive.session_deadline_ms() } else { i64::MAX };
        Some(link_ms.min(waits_ms).min(ends_ms).min(self.conn.move_by_ms.unwrap_or(i64::MAX)))
    }

    fn is_read_only(&self) -> bool {
        matches!(self.state, State::ReadOnly(_))
    }

    fn handle_timeouts(&mut self, now_ms: i64) {
        self.check_session_lost(now_ms);

        while let Some((request_id, request, _)) =
            self.requests.waiting.pop_front_if(|(.., until)| *until <= now_ms)
        {
            self.forget_removed(&request.watching);
            self.effects.push_back(Effect::Done(request_id, Outcome::Unreachable));
        }

        if self.is_read_only() && now_ms >= self.conn.probe.0 {
            let (_, backoff_ms) = self.conn.probe;
            self.conn.probe = (now_ms + backoff_ms, PROBE_MS_MAX.min(2 * backoff_ms));
            self.effects.push_back(Effect::Probe(self.servers.next()));
        }

        match self.conn.link {
            Link::Down { retry_ms } if now_ms >= retry_ms => self.connect(now_ms),
            Link::Opening { until_ms }
            | Link::Handshaking { until_ms }
            | Link::Authenticating { until_ms, .. }
                if now_ms >= until_ms =>
            {
                self.disconnect(now_ms);
            }
            Link::Up if now_ms >= self.keep_alive.read_deadline_ms() => self.disconnect(now_ms),
            Link::Up if self.conn.move_by_ms.is_some_and(|by_ms| now_ms >= by_ms) => {
                self.disconnect(now_ms);
            }
            Link::Up if now_ms >= self.keep_alive.ping_due_ms() => {
                self.send(now_ms, ReplyHeader::PING_XID, OpCode::Ping, &[]);
            }
            Link::Down { .. }
            | Link::Opening { .. }
            | Link::Handshaking { .. }
            | Link::Authenticating { .. }
            | Link::Up
            | Link::Finished => {}
        }
    }

    /// Reports `Lost` as soon as the session may have expired, so that a process resuming from a
    /// long pause stops at once.
    fn check_session_lost(&mut self, now_ms: i64) {
        mutant!(LossOverlooked, return);
        if self.state == State::Suspended && now_ms >= self.keep_alive.session_deadline_ms() {
            self.set_state(State::Lost);
        }
    }

    fn set_state(&mut self, state: State) {
        if state != self.state {
            self.state = state;
            self.effects.push_back(Effect::Changed(state));
        }
    }

    // --- Requests

    fn send(&mut self, now_ms: i64, xid: i32, op: OpCode, body: &[u8]) {
        let start = begin_frame(&mut self.conn.output);
        RequestHeader { xid, op: op.code() }.write(&mut self.conn.output);
        self.conn.output.extend_from_slice(body);
        end_frame(&mut self.conn.output, start);
        self.keep_alive.record_sent(now_ms, xid);
    }

    fn send_request(&mut self, now_ms: i64, request_id: Option<RequestId>, request: Request) {
        let xid = self.requests.next_xid();
        self.send(now_ms, xid, request.op, &request.body);
        self.requests.record_sent(now_ms, request_id, request);
    }
}
