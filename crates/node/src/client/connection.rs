//! The protocol of one client connection, as a sans-I/O state machine: framing, the handshake,
//! dispatch and backpressure.
//!
//! A read is served directly from the replica if the connection has nothing in flight (its
//! [`ReadGate`](super::ReadGate) is open). Other reads and all writes go through the core, which
//! preserves each client's FIFO order.
//!
//! # Invariants
//! - Backpressure is applied by not processing input. The shell then stops reading the socket.
//! - No request is started while the connection's unsent output and its reservations exceed its
//!   share. The last one may be of any size.
//! - A connection that has processed all its input holds no buffer.
//! - Each turn has a cost budget, so that one connection cannot starve the others on its thread.
//! - Until a connection has an identity of a required scheme, only its auth and SASL packets are
//!   processed, and only for one session timeout.

use alloc::boxed::Box;
use alloc::string::ToString;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::mem;
use core::net::IpAddr;

use base::{SessionId, Zxid, mutant};
use bytes::Bytes;
use wire::keeper::KeeperConnect;
use wire::{
    ConnectRequest, ErrorCode, Frames, Id, OpCode, Reader, ReplyHeader, RequestHeader, write_reply,
};

use super::direct_reads::{DirectReads, READ_LOCK_COST_MAX, cost};
use super::host::{
    ClientError, ClientInput, ConnectionEvent, ConnectionHost, SaslExchange, WordMatch,
};
use super::keeper::WideRequests;
use super::limited::{Limiter, Selection};
use super::pause::Withheld;
use super::read::ReadContext;
use super::reservation::LargestWrite;
use super::session::Handshake;
use super::state::ConnectionState;
use super::wrong_protocol::WrongProtocol;
use crate::settings::Settings;

/// In-flight requests per connection at which its input is no longer processed.
const IN_FLIGHT_MAX: usize = 4096;

/// The [`cost`] that a connection may spend in one turn.
const TURN_BUDGET: u16 = 512;

/// The budget of a short turn.
const SHORT_TURN_BUDGET: u16 = 72;

/// A turn also ends after this time, in case its requests cost more than their size suggests.
const TURN_MS_MAX: i64 = 2;

/// Maximum size of a buffered partial handshake. Clients send 49 bytes.
const HANDSHAKE_BYTES_MAX: usize = 1 << 10;

/// The input that is copied along with a request, for the next ones. Backpressure may stop at any
/// of them, and the rest is then copied again.
const COPY_AHEAD_BYTES: usize = 4 << 10;

/// The lifecycle of a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Stage {
    /// Waiting for a handshake or a four-letter word.
    AwaitingHandshake,
    /// The core is processing the handshake. Further input is not processed yet.
    Connecting,
    /// Requests are processed.
    Serving,
    /// Nothing more is read. The connection closes once all output is sent.
    Closing,
}

/// A SASL exchange that has begun. A connection gets one attempt.
pub(super) enum SaslStage {
    Exchanging(Box<dyn SaslExchange>),
    Finished,
}

/// The protocol state of one client connection.
///
/// In each turn the shell calls [`begin_turn`](Self::begin_turn), and then does what
/// [`poll_step`](Self::poll_step) says, until that is to wait.
pub struct ClientConnection {
    pub(super) settings: Arc<Settings>,
    pub(super) state: Arc<ConnectionState>,
    pub(super) peer: IpAddr,
    pub(super) identities: Arc<[Id<'static>]>,
    /// True if `identities` satisfy the [`AuthPolicy`](crate::AuthPolicy).
    pub(super) may_request: bool,
    /// When a connection that lacks a required identity must have one, on the monotonic clock.
    auth_deadline_ms: i64,
    /// Boxed to keep connections without SASL small.
    pub(super) sasl: Option<Box<SaslStage>>,
    /// Set while client limits apply to the connection.
    pub(super) limiter: Option<Box<Limiter>>,
    /// A handshake that a limit delays until this time.
    pub(super) delayed_handshake: Option<Box<(i64, Handshake)>>,
    pub(super) selection: Selection,
    /// What was waiting when a long pause was last examined.
    pub(super) withheld: Option<Box<Withheld>>,
    pub(super) stage: Stage,
    /// True until a new session's first request has shown whether the client is ClickHouse.
    pub(super) awaits_first_request: bool,
    /// Set if the client sends 64-bit xids.
    pub(super) wide_requests: Option<Box<WideRequests>>,
    /// Unprocessed input: a partial frame, or frames deferred by backpressure or the budget.
    input: Vec<u8>,
    /// Bytes at the front of `input` that have been processed.
    consumed: usize,
    /// True if `input` may contain complete frames.
    pub(super) has_backlog: bool,
    pub(super) largest_write: LargestWrite,
    pub(super) budget: u16,
    is_short_turn: bool,
}

impl ClientConnection {
    /// Starts the protocol for a client at the address `peer`.
    #[must_use]
    pub fn new(
        settings: Arc<Settings>,
        state: Arc<ConnectionState>,
        peer: IpAddr,
    ) -> ClientConnection {
        let identities = [Id::new("ip", peer.to_string())];
        ClientConnection {
            may_request: settings.auth_policy.is_satisfied_by(&identities),
            auth_deadline_ms: i64::MAX,
            sasl: None,
            limiter: None,
            delayed_handshake: None,
            selection: Selection::None,
            withheld: None,
            settings,
            state,
            peer,
            identities: identities.into(),
            stage: Stage::AwaitingHandshake,
            awaits_first_request: false,
            wide_requests: None,
            input: Vec::new(),
            consumed: 0,
            has_backlog: false,
            largest_write: LargestWrite::default(),
            budget: 0,
            is_short_turn: false,
        }
    }

    /// True until a complete connect request or four-letter word has arrived.
    #[must_use]
    pub fn is_awaiting_handshake(&self) -> bool {
        self.stage == Stage::AwaitingHandshake
    }

    /// Renews the budget.
    pub fn begin_turn(&mut self) {
        self.budget = TURN_BUDGET;
        self.is_short_turn = false;
    }

    /// Grants a small budget, which ends before a costly read instead of after it.
    pub fn begin_short_turn(&mut self) {
        self.budget = SHORT_TURN_BUDGET;
        self.is_short_turn = true;
    }

    /// False once the connection must yield to others.
    #[must_use]
    pub fn has_budget(&self) -> bool {
        self.budget > 0
    }

    /// Begins to serve requests, if the core has established the session.
    pub(super) fn complete_handshake(&mut self, host: &impl ConnectionHost) {
        if self.stage == Stage::Connecting && self.state.is_established() {
            self.stage = Stage::Serving;
            // Requests may have arrived with the handshake, and no socket read would find those.
            self.has_backlog = true;
            self.auth_deadline_ms = host.now_ms() + i64::from(self.state.timeout_ms());
        }
    }

    /// Processes bytes from the client. Returns true if that has completed a buffered frame.
    pub fn receive(&mut self, bytes: &[u8], host: &mut impl ConnectionHost) -> bool {
        let now_ms = host.now_ms();
        if !self.may_request && now_ms > self.auth_deadline_ms {
            // Otherwise any input would keep the session alive, even another client's (C-087). A
            // silent connection needs no timer, because it closes when its session expires.
            self.close(Some(ClientError::AuthTimedOut), host);
            return false;
        }

        self.state.touch(now_ms);
        self.state.record_received(bytes.len());
        self.state.begin_receiving();
        self.spend(cost(bytes.len()));

        if self.wide_requests.is_some() {
            self.buffer_wide_requests(bytes, host);
            return self.resume(host);
        }

        let has_progress = if self.input.is_empty() {
            let consumed = self.process(bytes, host);
            self.input.extend_from_slice(&bytes[consumed..]);
            false
        } else {
            self.input.extend_from_slice(bytes);
            self.resume(host)
        };

        if self.is_awaiting_handshake() && self.input.len() > HANDSHAKE_BYTES_MAX {
            self.close(Some(ClientError::HandshakeTooLong), host);
        } else if self.wide_requests.is_some() {
            // These requests have arrived together with the handshake.
            let rest = mem::take(&mut self.input).split_off(mem::take(&mut self.consumed));
            self.buffer_wide_requests(&rest, host);
        }
        has_progress
    }

    #[cold]
    fn buffer_wide_requests(&mut self, bytes: &[u8], host: &mut impl ConnectionHost) {
        if let Some(wide_requests) = &mut self.wide_requests {
            let (frames, xids) = wide_requests.narrow(bytes);
            host.expect_wide_xids(&xids);
            self.input.extend_from_slice(&frames);
        }
    }

    /// Records that the socket had nothing to read.
    pub fn handle_empty_socket(&self) {
        if self.unprocessed_bytes() == 0 {
            self.state.set_drained();
        }
    }

    /// Processes buffered input. Returns true if it has consumed any.
    pub fn resume(&mut self, host: &mut impl ConnectionHost) -> bool {
        let input = mem::take(&mut self.input);
        let consumed = self.process(&input[self.consumed..], host);
        self.consumed += consumed;

        if self.consumed < input.len() {
            self.input = input;
        } else {
            self.consumed = 0;
        }
        consumed > 0
    }

    /// Frees the processed input, and returns the rest.
    pub fn compact_input(&mut self) -> &[u8] {
        if self.consumed > 0 {
            self.input = self.input.split_off(mem::take(&mut self.consumed));
        }
        &self.input
    }

    /// The size of the input buffer's contents.
    #[must_use]
    pub fn buffered_bytes(&self) -> usize {
        self.input.len()
    }

    /// The buffered input that has not been processed.
    pub(super) fn unprocessed_bytes(&self) -> usize {
        self.input.len() - self.consumed
    }

    /// Frees the buffered input and accepts no more, because the shell closes the connection.
    pub fn discard_input(&mut self) {
        self.stage = Stage::Closing;
        self.input = Vec::new();
        self.consumed = 0;
    }

    pub(super) fn can_read(&self, host: &impl ConnectionHost) -> bool {
        match self.stage {
            Stage::AwaitingHandshake => true,
            Stage::Serving => self.has_room(host),
            Stage::Connecting | Stage::Closing => false,
        }
    }

    fn has_room(&self, host: &impl ConnectionHost) -> bool {
        let in_flight = self.state.gate.in_flight();
        if in_flight == 0 {
            // Each connection may have one request in flight, so no load shuts a client out.
            return !host.is_at_share(0);
        }

        // A further write would force the core to answer the deferred reads.
        in_flight < IN_FLIGHT_MAX
            && !self.state.is_awaiting_share()
            && !self.state.has_deferred_reads()
            && !self.state.backpressure.is_over_soft_limit()
            && !host.is_at_share(self.state.reserved_bytes())
    }

    pub(super) fn spend(&mut self, cost: usize) {
        self.budget = self.budget.saturating_sub(cost.try_into().unwrap_or(u16::MAX));
    }

    pub(super) fn close(&mut self, error: Option<ClientError<'_>>, host: &mut impl ConnectionHost) {
        self.stage = Stage::Closing;
        host.close(error);
    }

    /// Passes an input to the core, and closes the gate until the core has answered it.
    pub(super) fn submit(&self, input: ClientInput, host: &mut impl ConnectionHost) {
        // The gate is entered first, because the core may answer at once on another thread.
        self.state.gate.enter();
        host.submit(input);
    }

    /// Processes the frames at the front of `bytes`. Returns the number of bytes consumed.
    fn process(&mut self, bytes: &[u8], host: &mut impl ConnectionHost) -> usize {
        self.has_backlog = false;
        let mut frames = self.frames(bytes);
        let result = match self.stage {
            Stage::AwaitingHandshake => self.process_first_frame(bytes, &mut frames, host),
            Stage::Serving if self.limiter.is_some() => self.hold_requests(bytes, &mut frames),
            Stage::Serving => self.process_requests(bytes, 0, &mut frames, host),
            Stage::Connecting | Stage::Closing => Ok(()),
        };
        if let Err(error) = result {
            self.close(Some(error), host);
        }

        if self.stage == Stage::Closing { bytes.len() } else { frames.consumed() }
    }

    fn process_first_frame(
        &mut self,
        bytes: &[u8],
        frames: &mut Frames<'_>,
        host: &mut impl ConnectionHost,
    ) -> Result<(), ClientError<'static>> {
        match host.answer_word(bytes) {
            WordMatch::None => {}
            WordMatch::Incomplete => return Ok(()),
            WordMatch::Deferred => {
                self.stage = Stage::Closing;
                return Ok(());
            }
            WordMatch::Answered => {
                self.close(None, host);
                return Ok(());
            }
        }

        if self.settings.keeper_extensions
            && let Some(connect) = KeeperConnect::detect(bytes)
        {
            let consumed = self.connect_as_keeper(connect, host)?;
            frames.skip(consumed);
            return Ok(());
        }

        let explain = |error| {
            WrongProtocol::detect(bytes)
                .map_or(ClientError::BadFrame(error), ClientError::WrongProtocol)
        };
        let Some(payload) = frames.next_frame().map_err(explain)? else { return Ok(()) };
        self.connect(payload, host)
    }

    pub(super) fn connect(
        &mut self,
        payload: &[u8],
        host: &mut impl ConnectionHost,
    ) -> Result<(), ClientError<'static>> {
        host.on_event(ConnectionEvent::PacketReceived);
        let request = ConnectRequest::decode(payload, self.settings.limits)
            .map_err(ClientError::Malformed)?;
        let handshake = Handshake {
            last_zxid_seen: request.last_zxid_seen,
            timeout_ms: request.timeout_ms,
            session: request.session,
            password: request.password.and_then(|password| password.try_into().ok()),
            read_only: request.read_only,
        };

        let is_new_session = request.session == SessionId::NONE;
        self.awaits_first_request = is_new_session;
        self.stage = Stage::Connecting;
        if is_new_session {
            self.request_new_session(handshake, host);
        } else {
            self.submit_handshake(handshake, host);
        }
        Ok(())
    }

    /// Submits the handshake of a new session, unless a client limit delays or refuses it.
    fn request_new_session(&mut self, handshake: Handshake, host: &mut impl ConnectionHost) {
        match host.delay_session_ms(&self.identities) {
            Some(..=0) => self.submit_handshake(handshake, host),
            Some(delay_ms) => {
                self.delayed_handshake = Some(Box::new((host.now_ms() + delay_ms, handshake)));
            }
            None => self.close(None, host),
        }
    }

    pub(super) fn submit_handshake(
        &mut self,
        handshake: Handshake,
        host: &mut impl ConnectionHost,
    ) {
        if host.admit_handshake(&handshake) {
            let state = self.state.clone();
            let identities = self.identities.clone();
            self.submit(ClientInput::Connected { state, identities, handshake }, host);
        } else {
            self.close(None, host);
        }
    }

    /// Processes complete requests until backpressure or the budget stops it. `later_bytes` have
    /// been received after `bytes`.
    pub(super) fn process_requests(
        &mut self,
        bytes: &[u8],
        later_bytes: usize,
        frames: &mut Frames<'_>,
        host: &mut impl ConnectionHost,
    ) -> Result<(), ClientError<'static>> {
        let offset = self.state.received_bytes().saturating_sub((bytes.len() + later_bytes) as u64);
        let mut batch = Batch { bytes, offset, end: 0, copy: None, received_ms: host.now_ms() };

        while self.stage == Stage::Serving {
            if self.budget == 0 || !self.can_read(host) {
                self.has_backlog = true;
                break;
            }
            if self.serve_direct_reads(frames, batch.received_ms, host) {
                continue;
            }

            let explain = |error| ClientError::of_frame(error, self.settings.limits);
            let Some(payload) = frames.next_frame().map_err(explain)? else {
                return self.check_partial_frame(&bytes[frames.consumed()..]);
            };

            self.spend(cost(payload.len()));
            batch.end = frames.consumed();
            self.dispatch(payload, &mut batch, host)?;
        }
        Ok(())
    }

    /// Rejects a large request that does not fit, before its body is read.
    #[inline]
    fn check_partial_frame(&self, partial: &[u8]) -> Result<(), ClientError<'static>> {
        let length = partial.first_chunk().map_or(0, |length| u32::from_be_bytes(*length) as usize);
        let fits = self.state.backpressure.has_room_for_request(length);
        if fits { Ok(()) } else { Err(ClientError::TooLarge(length)) }
    }

    /// Serves the leading reads, if the connection has nothing in flight. Returns true if there
    /// were any.
    fn serve_direct_reads(
        &mut self,
        frames: &mut Frames<'_>,
        received_ms: i64,
        host: &mut impl ConnectionHost,
    ) -> bool {
        // These reads bypass `dispatch`, so authentication is enforced here too. Through a closed
        // gate, a read would overtake the connection's earlier writes (ZOOKEEPER-1863).
        let may_request = self.may_request;
        mutant!(UnauthenticatedReadsServed, let may_request = true);
        if !may_request || !self.state.gate.is_open() {
            return false;
        }

        let state = &self.state;
        let mut spent = 0;
        let context = ReadContext::new(&self.settings, state, state.session(), &self.identities);
        let strict_budget = self.is_short_turn.then_some(self.budget.into());
        let Some(reads) =
            DirectReads::take(frames, context, received_ms, strict_budget, &mut spent)
        else {
            return false;
        };
        host.serve_reads(reads);

        let is_late = spent >= READ_LOCK_COST_MAX && host.now_ms() - received_ms >= TURN_MS_MAX;
        // A closing connection has served none, and must not try again.
        self.spend(if is_late || spent == 0 { usize::MAX } else { spent });
        true
    }

    /// Handles any request other than a direct read.
    fn dispatch(
        &mut self,
        payload: &[u8],
        batch: &mut Batch<'_>,
        host: &mut impl ConnectionHost,
    ) -> Result<(), ClientError<'static>> {
        host.on_event(ConnectionEvent::PacketReceived);
        let mut input = Reader::new(payload, self.settings.limits);
        let RequestHeader { xid, op } = input.read().map_err(ClientError::Malformed)?;

        match self.state.keeper.resolve(op, input.rest(), self.settings.limits) {
            Some(OpCode::Auth) => self.authenticate(xid, input, host),
            Some(OpCode::Sasl) => self.exchange_sasl(xid, input, host),
            _ if !self.may_request => Err(Self::refuse_unauthenticated(xid, host)),
            // A Java leader would check no ACL for a forwarded deleteContainer.
            Some(OpCode::DeleteContainer) => Err(ClientError::InternalRequest),
            Some(op) => {
                let bytes = input.rest().len();
                if !self.state.try_charge(bytes) {
                    return Err(ClientError::TooLarge(bytes));
                }

                let request = ClientInput::Requested {
                    conn: self.state.id,
                    xid,
                    op,
                    body: batch.last(bytes),
                    offset: batch.offset + (batch.end - payload.len()) as u64,
                    received_ms: batch.received_ms,
                    reserved_bytes: self.reserve(op, input.rest(), host),
                };
                self.submit(request, host);
                Ok(())
            }
            None => {
                let header =
                    ReplyHeader { xid, zxid: Zxid(-1), err: ErrorCode::Unimplemented.code() };
                host.append(|out| write_reply(out, header, |_| {}));
                host.on_event(ConnectionEvent::UnknownOperation(op));
                self.close(None, host);
                Ok(())
            }
        }
    }
}

/// The input of one socket read. The requests in it that go to the core share their copies.
struct Batch<'b> {
    bytes: &'b [u8],
    /// The position of `bytes` in all that the client has sent.
    offset: u64,
    /// End offset of the last frame taken.
    end: usize,
    /// A start offset, and a copy of some bytes from there on.
    copy: Option<(usize, Bytes)>,
    received_ms: i64,
}

impl Batch<'_> {
    /// The last `len` bytes of the last frame.
    fn last(&mut self, len: usize) -> Bytes {
        let begin = self.end - len;
        self.copy.take_if(|(from, copy)| *from + copy.len() < self.end);

        let (from, copy) = self.copy.get_or_insert_with(|| {
            let end = self.bytes.len().min(self.end + COPY_AHEAD_BYTES);
            (begin, Bytes::copy_from_slice(&self.bytes[begin..end]))
        });
        copy.slice(begin - *from..self.end - *from)
    }
}
