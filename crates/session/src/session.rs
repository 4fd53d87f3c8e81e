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

use alloc::collections::{BTreeMap, VecDeque};
use alloc::vec::Vec;

use base::{Prng, SessionId, Zxid, mutant};
use wire::{
    AuthPacket, ConnectRequest, ConnectResponse, ErrorCode, EventType, FrameError, Frames, Limits,
    OpCode, PASSWORD_LEN, PathRequest, Reader, Record, ReplyHeader, RequestHeader, WatcherEvent,
    begin_frame, end_frame,
};

use crate::effect::{Effect, SaslEvent, State, WatchEvent};
use crate::request::{Outcome, OversizedReply, Reply, Request, RequestId, Watching};
use crate::servers::Servers;
use crate::watches::{Watch, WatchKind, Watches};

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

    // --- Connection

    fn connect(&mut self, now_ms: i64) {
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

    fn handshake_timeout_ms(&self) -> i64 {
        let limit_ms = self.connect_timeout_per_server_ms().max(HANDSHAKE_MS_MIN);
        self.session_timeout_per_server_ms().min(limit_ms)
    }

    fn send_connect_request(&mut self, now_ms: i64) {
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
    fn disconnect(&mut self, now_ms: i64) {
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

    fn handle_connection_loss(&mut self, now_ms: i64) {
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
    fn finish(&mut self, state: State) {
        self.link = Link::Finished;
        self.effects.push_back(Effect::Disconnect);
        self.discard_in_flight();
        for (request_id, ..) in core::mem::take(&mut self.waiting) {
            self.effects.push_back(Effect::Done(request_id, Outcome::SessionOver));
        }
        self.set_state(state);
    }

    fn close(&mut self, now_ms: i64) {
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

    // --- Replies

    fn receive(&mut self, now_ms: i64, bytes: &[u8]) {
        if !self.is_receiving() {
            return;
        }
        let mut input = core::mem::take(&mut self.input);
        input.extend_from_slice(bytes);
        let mut frames = Frames::new(&input, self.settings.limits);
        loop {
            let taken = match frames.next_frame() {
                Ok(Some(payload)) => self.handle_frame(now_ms, payload),
                Ok(None) => break,
                Err(FrameError { length, .. }) => {
                    self.record_oversized_reply(length);
                    None
                }
            };
            // Disconnect from a server that violates the protocol.
            if taken.is_none() {
                self.protocol_errors += 1;
                return self.disconnect(now_ms);
            }
            // A server may follow its rejection with a close frame, which must not hide it.
            if !self.is_receiving() || self.sasl_event == Some(SaslEvent::Rejected) {
                return;
            }
        }
        let consumed = frames.consumed();
        input.drain(..consumed);
        self.input = input;
        if self.move_by_ms.is_some() && self.sent.is_empty() {
            self.disconnect(now_ms);
        }
    }

    /// Fails the oldest request in flight, which the oversized frame answers. A retry would not
    /// help.
    fn record_oversized_reply(&mut self, length: i32) {
        if self.link != Link::Up || length < 0 {
            return;
        }
        let Some(Sent { request_id: Some(request_id), read_body, .. }) = self.sent.pop_front()
        else {
            return;
        };
        let path = read_body.and_then(|body| {
            let request: PathRequest<'_> = Reader::new(&body, Limits::default()).read().ok()?;
            Some(request.path.into_owned())
        });
        let (bytes, bytes_max) = (length.unsigned_abs(), self.settings.limits.frame_bytes_max);
        self.oversized_reply = Some(OversizedReply { path, bytes, bytes_max });
        self.effects.push_back(Effect::Done(request_id, Outcome::TooLong));
    }

    fn is_receiving(&self) -> bool {
        matches!(self.link, Link::Up | Link::Handshaking { .. } | Link::Authenticating { .. })
    }

    /// Returns `None` on a protocol violation.
    fn handle_frame(&mut self, now_ms: i64, payload: &[u8]) -> Option<()> {
        match self.link {
            Link::Handshaking { .. } => self.handle_connect_response(now_ms, payload),
            Link::Authenticating { .. } => self.handle_sasl_reply(now_ms, payload),
            Link::Up => self.handle_message(now_ms, payload),
            Link::Down { .. } | Link::Opening { .. } | Link::Finished => None,
        }
    }

    fn handle_connect_response(&mut self, now_ms: i64, payload: &[u8]) -> Option<()> {
        let response = ConnectResponse::decode(payload, self.settings.limits).ok()?;
        if response.session == SessionId::NONE || response.timeout_ms <= 0 {
            self.finish(State::Expired);
            return Some(());
        }
        let is_another = self.id != SessionId::NONE && response.session != self.id;
        if response.timeout_ms < TIMEOUT_MS_MIN || is_another {
            return None;
        }
        (self.id, self.password) = (response.session, response.password);
        self.timeout_ms = response.timeout_ms.into();
        (self.confirmed_ms, self.last_reply_ms) = (self.last_sent_ms, now_ms);
        let is_read_only = response.read_only == Some(true);
        self.is_global |= !is_read_only;
        if self.requires_sasl {
            let until_ms = now_ms + self.handshake_timeout_ms();
            self.link = Link::Authenticating { until_ms, xid: None, is_read_only };
            self.sasl_event = Some(SaslEvent::Started);
        } else {
            self.establish(now_ms, is_read_only);
        }
        Some(())
    }

    fn handle_sasl_reply(&mut self, now_ms: i64, payload: &[u8]) -> Option<()> {
        let mut input = Reader::new(payload, self.settings.limits);
        let header: ReplyHeader = input.read().ok()?;
        let Link::Authenticating { xid, .. } = &mut self.link else { return None };
        if xid.take()? != header.xid {
            return None;
        }
        // A SASL request does not renew the session, so `confirmed_ms` stays.
        self.last_reply_ms = now_ms;
        self.sasl_event = Some(match header.err {
            0 => SaslEvent::Token(input.read::<Option<&[u8]>>().ok()?.unwrap_or_default().to_vec()),
            _ => SaslEvent::Rejected,
        });
        Some(())
    }

    /// Reports the connection, and sends credentials, watches and waiting requests.
    fn establish(&mut self, now_ms: i64, is_read_only: bool) {
        self.link = Link::Up;
        if is_read_only {
            self.probe = (now_ms + PROBE_MS_MIN, 2 * PROBE_MS_MIN);
            self.set_state(State::ReadOnly(self.id));
        } else {
            self.set_state(State::Connected(self.id));
        }
        let credentials = core::mem::take(&mut self.credentials);
        for auth_body in &credentials {
            mutant!(
                CredentialsNotResent,
                if self.zxid > Zxid::ZERO {
                    break;
                }
            );
            self.send(now_ms, ReplyHeader::AUTH_XID, OpCode::Auth, auth_body);
        }
        self.credentials = credentials;
        for (op, body) in self.watches.restore_requests(self.zxid) {
            self.send(now_ms, ReplyHeader::SET_WATCHES_XID, op, &body);
        }
        self.send_waiting(now_ms);
    }

    fn handle_message(&mut self, now_ms: i64, payload: &[u8]) -> Option<()> {
        let mut input = Reader::new(payload, self.settings.limits);
        let header: ReplyHeader = input.read().ok()?;
        if header.xid == ReplyHeader::NOTIFICATION_XID {
            return self.handle_event(header.zxid, &mut input);
        }
        if header.xid < 0 {
            let sent_ms = self.unnumbered_ms.get_mut(&header.xid)?.pop_front()?;
            self.confirm(now_ms, sent_ms);
            match header.xid {
                // Other servers would reject the credentials too.
                ReplyHeader::AUTH_XID if header.err != 0 => self.finish(State::Refused),
                // The watches were not restored, so try another connection.
                ReplyHeader::SET_WATCHES_XID if header.err != 0 => return None,
                _ => {}
            }
            return Some(());
        }
        let sent = self.sent.pop_front_if(|sent| sent.xid == header.xid)?;
        self.confirm(now_ms, sent.sent_ms);
        if header.zxid.0 > 0 {
            self.zxid = self.zxid.max(header.zxid);
        }
        self.update_watches(&sent, header.err);
        if sent.op == OpCode::CloseSession {
            self.finish(State::Closed);
        } else if let Some(request_id) = sent.request_id {
            let reply = Reply { zxid: header.zxid, err: header.err, body: input.rest().to_vec() };
            self.effects.push_back(Effect::Done(request_id, Outcome::Answered(reply)));
        }
        Some(())
    }

    /// Records a reply to the message that was sent at `sent_ms`.
    fn confirm(&mut self, now_ms: i64, sent_ms: i64) {
        self.last_reply_ms = now_ms;
        self.confirmed_ms = self.confirmed_ms.max(sent_ms);
        self.servers.succeeded();
    }

    fn update_watches(&mut self, sent: &Sent, err: i32) {
        let is_absent = sent.op == OpCode::Exists && err == ErrorCode::NoNode.code();
        match &sent.watching {
            Watching::Adds(watch) if is_absent => {
                self.watches.add(Watch { kind: WatchKind::Exist, ..watch.clone() });
            }
            Watching::Adds(watch) if err == 0 => self.watches.add(watch.clone()),
            Watching::Removes(path, kind) if err == 0 => self.watches.remove(path, *kind),
            Watching::Adds(_) | Watching::Removes(..) | Watching::Unchanged => {}
        }
    }

    /// Treats a failed watch removal as done: the watch ends with the connection and is not
    /// restored.
    fn forget_removed(&mut self, watching: &Watching) {
        if let Watching::Removes(path, kind) = watching {
            self.watches.remove(path, *kind);
        }
    }

    fn handle_event(&mut self, zxid: Zxid, input: &mut Reader<'_>) -> Option<()> {
        let event: WatcherEvent<'_> = input.read().ok()?;
        let kind = EventType::from_code(event.event_type)?;
        let is_new = self.watches.fired(kind, &event.path) || zxid.0 >= 0;
        if !is_new {
            // A duplicate: after SetWatches, a deletion is reported once for each watch on the
            // znode.
            return Some(());
        }
        let path = event.path.into_owned();
        self.effects.push_back(Effect::Fired(WatchEvent { kind, path, zxid }));
        Some(())
    }
}
