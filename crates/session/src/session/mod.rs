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
mod replies;

use alloc::collections::{BTreeMap, VecDeque};
use alloc::vec::Vec;

use base::{Prng, SessionId, Zxid, mutant};
use wire::{
    AuthPacket, Limits, OpCode, PASSWORD_LEN, Record, ReplyHeader, RequestHeader, begin_frame,
    end_frame,
};

use crate::effect::{Effect, SaslEvent, State};
use crate::request::{Outcome, OversizedReply, Request, RequestId, Watching};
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

/// The state of the connection. Times are monotonic milliseconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Link {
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

/// A request in flight.
#[derive(Debug)]
struct Sent {
    xid: i32,
    op: OpCode,
    /// `None` for the session's own requests.
    request_id: Option<RequestId>,
    watching: Watching,
    sent_ms: i64,
    /// The body of a read, which starts with its path. Kept to name an oversized reply.
    read_body: Option<Vec<u8>>,
}

/// A client session, across any number of connections.
#[derive(Debug)]
pub struct Session {
    settings: Settings,
    prng: Prng,
    servers: Servers,
    /// The server of the current or last connection.
    server: usize,
    link: Link,
    /// The deadline of a pending move to another server. Set only while the link is up.
    move_by_ms: Option<i64>,
    state: State,
    id: SessionId,
    password: [u8; PASSWORD_LEN],
    /// The negotiated session timeout.
    timeout_ms: i64,
    /// The highest zxid seen.
    zxid: Zxid,
    last_xid: i32,
    /// Unsent requests with their deadlines.
    waiting: VecDeque<(RequestId, Request, i64)>,
    sent: VecDeque<Sent>,
    watches: Watches,
    /// Encoded auth packets, sent again on each connection.
    credentials: Vec<Vec<u8>>,
    requires_sasl: bool,
    sasl_event: Option<SaslEvent>,
    /// Received bytes of an incomplete frame.
    input: Vec<u8>,
    output: Vec<u8>,
    effects: VecDeque<Effect>,
    /// Send time of the newest answered message. The server renewed the session then or later.
    confirmed_ms: i64,
    last_reply_ms: i64,
    last_sent_ms: i64,
    /// Send times of unanswered pings, auth packets and SetWatches requests, by reserved xid.
    unnumbered_ms: BTreeMap<i32, VecDeque<i64>>,
    protocol_errors: usize,
    oversized_reply: Option<OversizedReply>,
    /// True once the application has asked to close the session.
    is_closing: bool,
    /// True once a read-write server has granted the session, so that it can move between servers.
    is_global: bool,
    /// The time of the next probe for a writable server, and the delay after it.
    probe: (i64, i64),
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
            server: 0,
            link: Link::Down { retry_ms: now_ms },
            move_by_ms: None,
            state: State::New,
            id: SessionId::NONE,
            password: [0; PASSWORD_LEN],
            timeout_ms: settings.timeout_ms.into(),
            zxid: Zxid::ZERO,
            last_xid: 0,
            waiting: VecDeque::new(),
            sent: VecDeque::new(),
            watches: Watches::default(),
            credentials: Vec::new(),
            requires_sasl: false,
            sasl_event: None,
            input: Vec::new(),
            output: Vec::new(),
            effects: VecDeque::new(),
            confirmed_ms: now_ms,
            last_reply_ms: now_ms,
            last_sent_ms: now_ms,
            unnumbered_ms: BTreeMap::new(),
            protocol_errors: 0,
            oversized_reply: None,
            is_closing: false,
            is_global: false,
            probe: (now_ms, PROBE_MS_MIN),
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

    /// Returns the server that the session is connected to.
    #[must_use]
    pub fn server(&self) -> Option<usize> {
        (self.link == Link::Up).then_some(self.server)
    }

    /// Replaces the server list with `servers`, a set of numbers. An empty one changes nothing.
    ///
    /// The session moves if its server is removed. If the list grows, it moves with the probability
    /// that evens out the load.
    pub fn update_servers(&mut self, now_ms: i64, servers: &[usize]) {
        if servers.is_empty() || self.is_closing || self.link == Link::Finished {
            return;
        }
        let is_down = matches!(self.link, Link::Down { .. });
        let is_leaving = is_down || self.move_by_ms.is_some();
        let home = if is_leaving { self.servers.peek() } else { self.server };
        self.servers.replace(servers, home, &mut self.prng);
        if is_down {
            return;
        }
        if self.servers.peek() == self.server {
            self.servers.skip();
            if self.move_by_ms.take().is_some() {
                self.send_waiting(now_ms);
            }
        } else if self.link == Link::Up && !self.sent.is_empty() {
            let drain_ms = DRAIN_MS_MAX.min(self.timeout_ms / 3);
            self.move_by_ms.get_or_insert(now_ms + drain_ms);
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
        self.protocol_errors
    }

    /// Returns and clears the details of the last [`Outcome::TooLong`].
    pub fn take_oversized_reply(&mut self) -> Option<OversizedReply> {
        self.oversized_reply.take()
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
        if self.is_closing || self.link == Link::Finished {
            self.effects.push_back(Effect::Done(request_id, Outcome::SessionOver));
            return Ok(());
        }
        if self.waiting.len() + self.sent.len() >= self.settings.requests_max {
            return Err(Full);
        }
        let until_ms = now_ms.saturating_add(self.settings.connect_timeout_ms);
        self.waiting.push_back((request_id, request, until_ms));
        if self.link == Link::Up && self.move_by_ms.is_none() {
            self.send_waiting(now_ms);
        }
        Ok(())
    }

    /// Withdraws an unsent request, which then gets no outcome. Returns false if it is too late.
    pub fn withdraw(&mut self, request_id: RequestId) -> bool {
        let index = self.waiting.iter().position(|(waits, ..)| *waits == request_id);
        index.is_some_and(|index| self.waiting.remove(index).is_some())
    }

    /// Adds credentials for this and all later connections. They apply to all later requests.
    pub fn authenticate(&mut self, now_ms: i64, scheme: &str, credentials: &[u8]) {
        let mut auth_body = Vec::new();
        let packet = AuthPacket { kind: 0, scheme: Some(scheme.into()), auth: Some(credentials) };
        packet.write(&mut auth_body);
        if self.link == Link::Up {
            self.send(now_ms, ReplyHeader::AUTH_XID, OpCode::Auth, &auth_body);
        }
        self.credentials.push(auth_body);
    }

    /// Makes every later connection begin with a SASL exchange. The shell then calls
    /// [`poll_sasl`](Self::poll_sasl) after each [`Input::Received`].
    pub fn require_sasl(&mut self) {
        self.requires_sasl = true;
    }

    /// Takes the pending step of the SASL exchange. Answer it with
    /// [`answer_sasl`](Self::answer_sasl) or [`fail_sasl`](Self::fail_sasl).
    #[must_use]
    pub fn poll_sasl(&mut self) -> Option<SaslEvent> {
        self.sasl_event.take()
    }

    /// Sends the next SASL token, or with `None` completes the exchange.
    pub fn answer_sasl(&mut self, now_ms: i64, token: Option<&[u8]>) {
        let Link::Authenticating { until_ms, is_read_only, .. } = self.link else { return };
        if token.is_none() {
            return self.establish(now_ms, is_read_only);
        }
        let (xid, mut body) = (self.next_xid(), Vec::new());
        token.write(&mut body);
        self.send(now_ms, xid, OpCode::Sasl, &body);
        self.link = Link::Authenticating { until_ms, xid: Some(xid), is_read_only };
    }

    /// Ends the session because its SASL credentials were refused.
    pub fn fail_sasl(&mut self) {
        if self.link != Link::Finished {
            self.finish(State::Refused);
        }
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
        core::mem::take(&mut self.output)
    }

    /// Takes the bytes to send in exchange for an empty buffer, whose allocation is reused.
    pub fn swap_output(&mut self, empty: &mut Vec<u8>) {
        debug_assert!(empty.is_empty(), "the replacement buffer must be empty");
        core::mem::swap(&mut self.output, empty);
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
        let link_ms = match self.link {
            Link::Down { retry_ms } => retry_ms,
            Link::Opening { until_ms }
            | Link::Handshaking { until_ms }
            | Link::Authenticating { until_ms, .. } => until_ms,
            Link::Up if self.is_read_only() => {
                self.read_deadline_ms().min(self.ping_due_ms()).min(self.probe.0)
            }
            Link::Up => self.read_deadline_ms().min(self.ping_due_ms()),
            Link::Finished => return None,
        };
        let waits_ms = self.waiting.front().map_or(i64::MAX, |(.., until_ms)| *until_ms);
        let is_suspended = self.state == State::Suspended;
        let ends_ms = if is_suspended { self.session_deadline_ms() } else { i64::MAX };
        Some(link_ms.min(waits_ms).min(ends_ms).min(self.move_by_ms.unwrap_or(i64::MAX)))
    }

    fn is_read_only(&self) -> bool {
        matches!(self.state, State::ReadOnly(_))
    }

    /// Returns when to abandon the server. As in the Java client, that is after two thirds of the
    /// timeout without a reply, which leaves a third to find another. A server that replies slowly
    /// is kept until the session may have expired.
    fn read_deadline_ms(&self) -> i64 {
        (self.last_reply_ms + self.timeout_ms * 2 / 3).min(self.session_deadline_ms())
    }

    fn ping_due_ms(&self) -> i64 {
        self.last_sent_ms + self.timeout_ms / 3
    }

    /// Returns the earliest time at which the session can expire: the newest answered message may
    /// be the last that the server received.
    fn session_deadline_ms(&self) -> i64 {
        self.confirmed_ms + self.timeout_ms
    }

    fn handle_timeouts(&mut self, now_ms: i64) {
        self.check_session_lost(now_ms);
        while let Some((request_id, request, _)) =
            self.waiting.pop_front_if(|(.., until)| *until <= now_ms)
        {
            self.forget_removed(&request.watching);
            self.effects.push_back(Effect::Done(request_id, Outcome::Unreachable));
        }
        if self.is_read_only() && now_ms >= self.probe.0 {
            let (_, backoff_ms) = self.probe;
            self.probe = (now_ms + backoff_ms, PROBE_MS_MAX.min(2 * backoff_ms));
            self.effects.push_back(Effect::Probe(self.servers.next()));
        }
        match self.link {
            Link::Down { retry_ms } if now_ms >= retry_ms => self.connect(now_ms),
            Link::Opening { until_ms }
            | Link::Handshaking { until_ms }
            | Link::Authenticating { until_ms, .. }
                if now_ms >= until_ms =>
            {
                self.disconnect(now_ms);
            }
            Link::Up if now_ms >= self.read_deadline_ms() => self.disconnect(now_ms),
            Link::Up if self.move_by_ms.is_some_and(|by_ms| now_ms >= by_ms) => {
                self.disconnect(now_ms);
            }
            Link::Up if now_ms >= self.ping_due_ms() => {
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
        if self.state == State::Suspended && now_ms >= self.session_deadline_ms() {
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

    fn next_xid(&mut self) -> i32 {
        // As in the Java client, xids are positive.
        self.last_xid = self.last_xid.checked_add(1).unwrap_or(1);
        self.last_xid
    }

    fn send(&mut self, now_ms: i64, xid: i32, op: OpCode, body: &[u8]) {
        let start = begin_frame(&mut self.output);
        RequestHeader { xid, op: op.code() }.write(&mut self.output);
        self.output.extend_from_slice(body);
        end_frame(&mut self.output, start);
        if xid < 0 {
            self.unnumbered_ms.entry(xid).or_default().push_back(now_ms);
        }
        self.last_sent_ms = now_ms;
    }

    fn send_waiting(&mut self, now_ms: i64) {
        while let Some((request_id, Request { op, body, watching }, _)) = self.waiting.pop_front() {
            let xid = self.next_xid();
            self.send(now_ms, xid, op, &body);
            let is_read = matches!(
                op,
                OpCode::GetData | OpCode::GetChildren | OpCode::GetChildren2 | OpCode::GetAcl
            );
            let (request_id, read_body) = (Some(request_id), is_read.then_some(body));
            self.sent.push_back(Sent { xid, op, request_id, watching, sent_ms: now_ms, read_body });
        }
    }
}
