//! The session itself: one connection at a time, and what outlives it.
//!
//! # Invariants
//! - Requests are sent in the order in which they were asked for, and answered in that order; an
//!   answer out of order ends the connection.
//! - Every ticket gets one outcome.
//! - After a reconnect the session proves again who it is, and the watches are set again, before anything else is asked: what was
//!   missed is told to those who may know it, and before any answer that shows it.

use alloc::collections::{BTreeMap, VecDeque};
use alloc::vec::Vec;

use base::{Mutant, Prng, SessionId, Zxid, is_planted};
use wire::{
    AuthPacket, ConnectRequest, ConnectResponse, ErrorCode, EventType, FrameError, Frames, Limits,
    OpCode, PASSWORD_LEN, PathRequest, Reader, Record, ReplyHeader, RequestHeader, WatcherEvent,
    begin_frame, end_frame,
};

use crate::effect::{Effect, State, WatchEvent};
use crate::request::{Outcome, OversizedReply, Reply, Request, RequestId, Watching};
use crate::servers::Servers;
use crate::watches::{Watch, WatchKind, Watches};

/// No server in order grants less, in milliseconds.
const TIMEOUT_MS_MIN: i32 = 10;

/// A server has at least so long to be reached, and to give a session, however soon requests give up, in milliseconds.
const OPENING_MS_MIN: i64 = 1000;
const HANDSHAKE_MS_MIN: i64 = 5000;

/// The first pause between two looks for a server that has a leader, in milliseconds; it doubles each time.
const PROBE_MS_MIN: i64 = 100;
const PROBE_MS_MAX: i64 = 60_000;

/// What a session is told at its birth.
#[derive(Clone, Copy, Debug)]
pub struct Settings {
    /// Number of servers; at least one.
    pub servers: usize,
    /// The session timeout to ask for, in milliseconds.
    pub timeout_ms: i32,
    /// How many requests may be without an outcome at once.
    pub requests_max: usize,
    /// How long a request may wait for a server, in milliseconds.
    pub connect_timeout_ms: i64,
    /// Whether servers will do that have lost the others, and only show what they have.
    pub may_be_read_only: bool,
    /// How long frames and fields may be that servers send.
    pub limits: Limits,
}

/// What has happened.
#[derive(Clone, Debug)]
pub enum Input<'a> {
    /// The connection that [`Effect::Connect`] asked for is open.
    Connected,
    /// Bytes have come on it.
    Received(&'a [u8]),
    /// It has ended, or never came about.
    Disconnected,
    /// The session is not wanted any more.
    Closed,
    /// The server that [`Effect::Probe`] named has a leader.
    Writable(usize),
    /// The time of [`Session::poll_timeout`] has come.
    TimePassed,
}

/// So many requests are without an outcome that no more are taken.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("too many requests wait for their answers")]
pub struct Full;

/// How far the connection has come. Times are on the monotonic clock, in milliseconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Link {
    /// There is none; the next attempt is due then.
    Down { retry_ms: i64 },
    /// It is being opened, and given up then.
    Opening { until_ms: i64 },
    /// The session was asked for, and the answer is awaited until then.
    Handshaking { until_ms: i64 },
    /// Requests are sent.
    Up,
    /// There will be no other.
    Finished,
}

/// A request that was sent.
#[derive(Debug)]
struct Sent {
    xid: i32,
    op: OpCode,
    /// None of our own.
    request_id: Option<RequestId>,
    watching: Watching,
    sent_ms: i64,
    /// The body of a read, which starts with its path. Kept to name an oversized reply.
    read_body: Option<Vec<u8>>,
}

/// A session of a client, over any number of connections.
#[derive(Debug)]
pub struct Session {
    settings: Settings,
    prng: Prng,
    servers: Servers,
    link: Link,
    state: State,
    id: SessionId,
    password: [u8; PASSWORD_LEN],
    /// As negotiated, in milliseconds.
    timeout_ms: i64,
    /// The newest state that was seen.
    zxid: Zxid,
    last_xid: i32,
    /// What is to be sent, and until when it may wait.
    waiting: VecDeque<(RequestId, Request, i64)>,
    sent: VecDeque<Sent>,
    watches: Watches,
    /// What proves who it is, as each server is told it.
    credentials: Vec<Vec<u8>>,
    /// What has come of a frame that is not whole yet.
    input: Vec<u8>,
    output: Vec<u8>,
    effects: VecDeque<Effect>,
    /// When the newest message was sent that was answered: a server heard of us then, or later.
    confirmed_ms: i64,
    /// When the last answer came.
    last_reply_ms: i64,
    last_sent_ms: i64,
    /// When messages were sent that have no number of their own and no answer yet, by what stands for it.
    unnumbered_ms: BTreeMap<i32, VecDeque<i64>>,
    protocol_errors: usize,
    oversized_reply: Option<OversizedReply>,
    /// Whether the session's end was asked for.
    is_closing: bool,
    /// Whether more than one server knows of the session.
    is_global: bool,
    /// When to look next for a server that has a leader, and the pause after that.
    probe: (i64, i64),
}

impl Session {
    /// A session that is asked for at once. `seed` decides which servers it tries first.
    #[must_use]
    pub fn new(settings: Settings, seed: u64, now_ms: i64) -> Session {
        let mut prng = Prng::new(seed);
        let mut session = Session {
            settings,
            servers: Servers::new(settings.servers.max(1), &mut prng),
            prng,
            link: Link::Down { retry_ms: now_ms },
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

    /// How the session stands.
    #[must_use]
    pub fn state(&self) -> State {
        self.state
    }

    /// The newest state that was seen.
    #[must_use]
    pub fn zxid(&self) -> Zxid {
        self.zxid
    }

    /// The longest that is taken of a server.
    #[must_use]
    pub fn limits(&self) -> Limits {
        self.settings.limits
    }

    /// How many connections were given up because the server said what cannot be.
    #[must_use]
    pub fn protocol_errors(&self) -> usize {
        self.protocol_errors
    }

    /// Returns and clears the details of the last [`Outcome::TooLong`].
    pub fn take_oversized_reply(&mut self) -> Option<OversizedReply> {
        self.oversized_reply.take()
    }

    /// Takes a request; its outcome comes as [`Effect::Done`].
    ///
    /// # Errors
    /// [`Full`]; the request is not taken then.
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
        if self.link == Link::Up {
            self.send_waiting(now_ms);
        }
        Ok(())
    }

    /// Takes a request back that was not sent yet; it gets no outcome. Whether it could be.
    pub fn withdraw(&mut self, request_id: RequestId) -> bool {
        let index = self.waiting.iter().position(|(waits, ..)| *waits == request_id);
        index.is_some_and(|index| self.waiting.remove(index).is_some())
    }

    /// Proves to be somebody, to this server and to all later ones. What is asked for from now on may rely on it.
    pub fn authenticate(&mut self, now_ms: i64, scheme: &str, credentials: &[u8]) {
        let mut auth_body = Vec::new();
        let packet = AuthPacket { kind: 0, scheme: Some(scheme.into()), auth: Some(credentials) };
        packet.write(&mut auth_body);
        if self.link == Link::Up {
            self.send(now_ms, ReplyHeader::AUTH_XID, OpCode::Auth, &auth_body);
        }
        self.credentials.push(auth_body);
    }

    /// Takes in what has happened.
    pub fn handle(&mut self, now_ms: i64, input: Input<'_>) {
        match input {
            Input::Connected => self.send_connect_request(now_ms),
            Input::Received(bytes) => self.receive(now_ms, bytes),
            Input::Disconnected => self.handle_connection_loss(now_ms),
            Input::Closed => self.close(now_ms),
            Input::TimePassed => self.handle_timeouts(now_ms),
            Input::Writable(server) => {
                if self.is_read_only() {
                    self.servers.prefer(server);
                    self.disconnect(now_ms);
                }
            }
        }
    }

    /// What is to be sent; empty if there is nothing.
    #[must_use]
    pub fn take_output(&mut self) -> Vec<u8> {
        core::mem::take(&mut self.output)
    }

    /// The same, in exchange for an empty buffer that was used before.
    pub fn swap_output(&mut self, empty: &mut Vec<u8>) {
        debug_assert!(empty.is_empty(), "what was not sent yet would be lost");
        core::mem::swap(&mut self.output, empty);
    }

    /// What is to be done next.
    #[must_use]
    pub fn poll_effect(&mut self) -> Option<Effect> {
        self.effects.pop_front()
    }

    /// When [`Input::TimePassed`] has something to do next, in milliseconds of the monotonic clock.
    #[must_use]
    pub fn poll_timeout(&self) -> Option<i64> {
        let link_ms = match self.link {
            Link::Down { retry_ms } => retry_ms,
            Link::Opening { until_ms } | Link::Handshaking { until_ms } => until_ms,
            Link::Up if self.is_read_only() => {
                self.read_deadline_ms().min(self.ping_due_ms()).min(self.probe.0)
            }
            Link::Up => self.read_deadline_ms().min(self.ping_due_ms()),
            Link::Finished => return None,
        };
        let waits_ms = self.waiting.front().map_or(i64::MAX, |(.., until_ms)| *until_ms);
        let is_suspended = self.state == State::Suspended;
        let ends_ms = if is_suspended { self.session_deadline_ms() } else { i64::MAX };
        Some(link_ms.min(waits_ms).min(ends_ms))
    }

    fn is_read_only(&self) -> bool {
        matches!(self.state, State::ReadOnly(_))
    }

    /// A server that answers nothing for so long is not there any more. As Java's client has it: a
    /// third of the timeout is left to find another. One that is behind with its answers is left only when it may not
    /// have heard of us for the whole timeout.
    fn read_deadline_ms(&self) -> i64 {
        (self.last_reply_ms + self.timeout_ms * 2 / 3).min(self.session_deadline_ms())
    }

    fn ping_due_ms(&self) -> i64 {
        self.last_sent_ms + self.timeout_ms / 3
    }

    /// No server need keep the session for longer: what it heard of us last may be what it answered
    /// last.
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
            Link::Opening { until_ms } | Link::Handshaking { until_ms } if now_ms >= until_ms => {
                self.disconnect(now_ms);
            }
            Link::Up if now_ms >= self.read_deadline_ms() => self.disconnect(now_ms),
            Link::Up if now_ms >= self.ping_due_ms() => {
                self.send(now_ms, ReplyHeader::PING_XID, OpCode::Ping, &[]);
            }
            Link::Down { .. }
            | Link::Opening { .. }
            | Link::Handshaking { .. }
            | Link::Up
            | Link::Finished => {}
        }
    }

    /// Tells at once if servers need not keep the session any more: whoever has slept for long is not to go on for a moment.
    fn check_session_lost(&mut self, now_ms: i64) {
        let is_overlooked = is_planted(Mutant::LossOverlooked);
        if self.state == State::Suspended && now_ms >= self.session_deadline_ms() && !is_overlooked
        {
            self.set_state(State::Lost);
        }
    }

    fn set_state(&mut self, state: State) {
        if state != self.state {
            self.state = state;
            self.effects.push_back(Effect::Changed(state));
        }
    }

    // --- the connection

    fn connect(&mut self, now_ms: i64) {
        let limit_ms = self.connect_timeout_per_server_ms().max(OPENING_MS_MIN);
        self.link =
            Link::Opening { until_ms: now_ms + self.session_timeout_per_server_ms().min(limit_ms) };
        self.effects.push_back(Effect::Connect(self.servers.next()));
    }

    /// How long one server may take for anything, so that all have their turn before the session is over.
    fn session_timeout_per_server_ms(&self) -> i64 {
        (self.timeout_ms / i64::try_from(self.servers.count()).unwrap_or(1)).max(1)
    }

    /// The same, so that others have their turn before those give up who wait for one.
    fn connect_timeout_per_server_ms(&self) -> i64 {
        self.settings.connect_timeout_ms / i64::try_from(self.servers.count()).unwrap_or(1)
    }

    fn send_connect_request(&mut self, now_ms: i64) {
        if !matches!(self.link, Link::Opening { .. }) {
            return;
        }
        let limit_ms = self.connect_timeout_per_server_ms().max(HANDSHAKE_MS_MIN);
        self.link = Link::Handshaking {
            until_ms: now_ms + self.session_timeout_per_server_ms().min(limit_ms),
        };
        if !self.is_global {
            // The one server that knew it has lost the others, or has not answered.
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

    /// The connection is of no use any more.
    fn disconnect(&mut self, now_ms: i64) {
        self.effects.push_back(Effect::Disconnect);
        self.handle_connection_loss(now_ms);
    }

    fn handle_connection_loss(&mut self, now_ms: i64) {
        if !is_planted(Mutant::HalfFrameKept) {
            self.input.clear();
        }
        self.output.clear();
        self.unnumbered_ms.clear();
        for sent in core::mem::take(&mut self.sent) {
            self.forget_removed(&sent.watching);
            if let Some(request_id) = sent.request_id {
                self.effects.push_back(Effect::Done(request_id, Outcome::ConnectionLost));
            }
        }
        if self.link == Link::Finished {
            return;
        }
        if self.is_closing {
            // The server ends it, now or when it has been silent for long enough.
            return self.finish(State::Closed);
        }
        if matches!(self.state, State::Connected(_) | State::ReadOnly(_)) {
            self.set_state(State::Suspended);
            self.check_session_lost(now_ms);
        }
        let backoff_ms = i64::try_from(self.servers.backoff_ms(&mut self.prng)).unwrap_or(0);
        self.link = Link::Down { retry_ms: now_ms + backoff_ms };
    }

    /// Nothing can be asked any more.
    fn finish(&mut self, state: State) {
        self.link = Link::Finished;
        self.effects.push_back(Effect::Disconnect);
        self.handle_connection_loss(0);
        for (request_id, ..) in core::mem::take(&mut self.waiting) {
            self.effects.push_back(Effect::Done(request_id, Outcome::SessionOver));
        }
        self.set_state(state);
    }

    fn close(&mut self, now_ms: i64) {
        self.is_closing = true;
        match self.link {
            Link::Up => {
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
            // The server will find out by itself.
            Link::Down { .. } | Link::Opening { .. } | Link::Handshaking { .. } => {
                self.finish(State::Closed);
            }
        }
    }

    // --- requests

    fn next_xid(&mut self) -> i32 {
        // As Java's client: numbers above 0 alone.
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

    // --- what comes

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
            // Whoever sends what cannot be is no server to rely on.
            if taken.is_none() {
                self.protocol_errors += 1;
                return self.disconnect(now_ms);
            }
            if !self.is_receiving() {
                return;
            }
        }
        let consumed = frames.consumed();
        input.drain(..consumed);
        self.input = input;
    }

    /// What is too long is the answer to what was asked first: asked again it would be no shorter.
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
        matches!(self.link, Link::Up | Link::Handshaking { .. })
    }

    /// None if the frame cannot be from a server in order.
    fn handle_frame(&mut self, now_ms: i64, payload: &[u8]) -> Option<()> {
        match self.link {
            Link::Handshaking { .. } => self.handle_connect_response(now_ms, payload),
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
        self.link = Link::Up;
        if response.read_only == Some(true) {
            self.probe = (now_ms + PROBE_MS_MIN, 2 * PROBE_MS_MIN);
            self.set_state(State::ReadOnly(self.id));
        } else {
            self.is_global = true;
            self.set_state(State::Connected(self.id));
        }
        let credentials = core::mem::take(&mut self.credentials);
        let is_silent = is_planted(Mutant::ProofNotRepeated) && self.zxid > Zxid::ZERO;
        for auth_body in credentials.iter().filter(|_| !is_silent) {
            self.send(now_ms, ReplyHeader::AUTH_XID, OpCode::Auth, auth_body);
        }
        self.credentials = credentials;
        for (op, body) in self.watches.restore_requests(self.zxid) {
            self.send(now_ms, ReplyHeader::SET_WATCHES_XID, op, &body);
        }
        self.send_waiting(now_ms);
        Some(())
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
                // No other server will believe it either.
                ReplyHeader::AUTH_XID if header.err != 0 => self.finish(State::Refused),
                // Watches that are not set are watches lost.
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

    /// The server answers now what was sent then.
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

    /// A watch that was to be removed is gone with the connection, and is not set again.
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
            // Watches set again are answered one by one: a deletion is told for each of a node's.
            return Some(());
        }
        let path = event.path.into_owned();
        self.effects.push_back(Effect::Fired(WatchEvent { kind, path, zxid }));
        Some(())
    }
}
