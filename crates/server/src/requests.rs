//! Processes the requests of an established connection.
//!
//! A read is served directly from the replica, under its read lock, if the connection has nothing
//! in flight (the `ReadGate` is open). Other reads and all writes go through the core, which
//! preserves each client's FIFO order. Authentication is handled here.

use std::sync::atomic::Ordering;

use bytes::Bytes;
use node::{Completion, Input, ReadContext, ReadResult, is_read, read};
use tree::Tree;
use wire::{
    AuthPacket, DecodeError, ErrorCode, Frames, Id, Limits, OpCode, Reader, Record, ReplyHeader,
    RequestHeader, path, write_reply,
};

use crate::connection::{Connection, QUEUED_READS_MAX, Stage, WorkerContext, cost};
use crate::inbox::Message;
use crate::metrics::{Counter, Recorder, Summary};
use crate::traffic::record_read;

/// Maximum [`cost`] of the reads served per hold of the replica's read lock, which blocks writes.
const READ_LOCK_COST_MAX: usize = 128;

/// Capacity reserved for the replies to a batch of small reads.
const BATCH_BYTES: usize = 4 << 10;

/// Limits on the number and total size of a connection's identities.
const IDENTITIES_MAX: usize = 64;
const IDENTITY_BYTES_MAX: usize = 64 << 10;

/// Length of a request's header.
const HEADER_BYTES: usize = 8;

/// A read that is served without the core.
struct DirectRead<'b> {
    xid: i32,
    op: OpCode,
    body: &'b [u8],
}

/// The input of one socket read. The requests in it that go to the core share one copy.
struct Batch<'b> {
    bytes: &'b [u8],
    /// End offset of the last frame taken.
    end: usize,
    /// A start offset, and a copy of all bytes from there on.
    copy: Option<(usize, Bytes)>,
}

impl Batch<'_> {
    /// The last `len` bytes of the last frame.
    fn last(&mut self, len: usize) -> Bytes {
        let begin = self.end - len;
        let rest = || (begin, Bytes::copy_from_slice(&self.bytes[begin..]));
        let (from, copy) = self.copy.get_or_insert_with(rest);
        copy.slice(begin - *from..self.end - *from)
    }
}

/// A request that exceeds the large-request budget.
#[derive(Clone, Copy, Debug, thiserror::Error)]
#[error("request of {bytes} bytes: too many large requests in flight (largeRequestMaxBytes)")]
struct TooLarge {
    bytes: usize,
}

impl Connection {
    /// Processes complete requests until backpressure or the poll budget stops it. Returns the
    /// number of bytes consumed.
    pub(crate) fn process_requests(&mut self, bytes: &[u8], worker: &mut WorkerContext) -> usize {
        let now_ms = self.context.driver.clock.mono_ms();
        let mut frames = Frames::new(bytes, self.context.limits);
        let mut batch = Batch { bytes, end: 0, copy: None };
        while self.stage == Stage::Serving {
            if worker.budget == 0 || !self.can_read() {
                self.has_more = true;
                break;
            }
            if self.serve_direct_reads(&mut frames, now_ms, worker) {
                continue;
            }
            match frames.next_frame() {
                Ok(Some(payload)) => {
                    worker.spend(cost(payload.len()));
                    batch.end = frames.consumed();
                    self.handle_request(payload, &mut batch, now_ms, worker);
                }
                Ok(None) => {
                    self.check_next_frame_size(&bytes[frames.consumed()..], &worker.recorder);
                    break;
                }
                Err(error) => self.close_with_error(&error),
            }
        }
        frames.consumed()
    }

    pub(crate) fn record_received(&self, recorder: &Recorder) {
        recorder.packet_received();
        self.client.stats.lock().received += 1;
    }

    /// Serves the leading reads under one hold of the replica and outbox locks, if the connection
    /// has nothing in flight. Returns true if it served any.
    fn serve_direct_reads(
        &mut self,
        frames: &mut Frames<'_>,
        now_ms: i64,
        worker: &mut WorkerContext,
    ) -> bool {
        let Some(first) = self.next_direct_read(frames) else { return false };
        let context = &self.context;
        let replica = context.driver.replica.read();
        let mut outbox = self.client.outbox.lock();
        let mut stats = self.client.stats.lock();
        let read_context = ReadContext {
            acl_cache: None,
            conn: self.client.id,
            session: stats.session,
            identities: &self.identities,
            schemes: &context.schemes,
            skip_acl: context.skip_acl,
            limits: context.limits,
        };
        let recorder = &worker.recorder;
        let mut spent = 0;
        outbox.append(recorder, |out| {
            out.reserve(BATCH_BYTES);
            let mut next = Some(first);
            let mut index = 0;
            while let Some(DirectRead { xid, op, body }) = next {
                if index % Tree::PREFETCH_MAX == 0 {
                    prefetch(&replica.tree, body, frames, context.limits);
                }
                index += 1;
                let before = out.len();
                let ReadResult { zxid, bytes_read: taken } =
                    read(&replica, &read_context, xid, op, body, out);
                taken.into_iter().for_each(|bytes| record_read(recorder, body, bytes));
                let bytes = body.len();
                let answered = Completion { xid, op, zxid, err: 0, bytes, received_ms: now_ms };
                stats.received += 1;
                stats.record_response(answered, now_ms);
                recorder.packet_received();
                recorder.request_answered(0);
                recorder.sample(Summary::ReadLatency, 0);
                // Counting takes time proportional to the subtree, however short the reply is.
                let counts = op == OpCode::GetAllChildrenNumber;
                spent += if counts { READ_LOCK_COST_MAX } else { cost(out.len() - before) };
                let has_budget = spent < READ_LOCK_COST_MAX;
                next = if has_budget { self.next_direct_read(frames) } else { None };
            }
        });
        worker.spend(spent);
        true
    }

    /// Takes the next frame if it is a read that may be served directly.
    fn next_direct_read<'b>(&self, frames: &mut Frames<'b>) -> Option<DirectRead<'b>> {
        if !self.client.gate.is_open() {
            return None;
        }
        let mut ahead = frames.clone();
        let payload = ahead.next_frame().ok()??;
        let header: RequestHeader = Reader::new(payload, self.context.limits).read().ok()?;
        let op = OpCode::from_code(header.op).filter(|op| is_read(*op))?;
        *frames = ahead;
        Some(DirectRead { xid: header.xid, op, body: &payload[HEADER_BYTES..] })
    }

    /// Handles any request other than a direct read.
    fn handle_request(
        &mut self,
        payload: &[u8],
        batch: &mut Batch<'_>,
        now_ms: i64,
        worker: &mut WorkerContext,
    ) {
        self.record_received(&worker.recorder);
        let mut input = Reader::new(payload, self.context.limits);
        let header: RequestHeader = match input.read() {
            Ok(header) => header,
            Err(error) => return self.close_with_error(&error),
        };
        let body = input.rest();
        match OpCode::from_code(header.op) {
            Some(OpCode::Auth) => self.authenticate(header.xid, body, worker),
            Some(OpCode::Sasl) => self.decline_sasl(header.xid, body, &worker.recorder),
            Some(op) if op.is_client_request() => {
                if self.try_reserve(op, body.len(), &worker.recorder) {
                    let (conn, xid) = (self.client.id, header.xid);
                    let body = batch.last(body.len());
                    let input = Input::Requested { conn, xid, op, body, received_ms: now_ms };
                    worker.enqueue(&self.context.driver, Message::Input(input));
                }
            }
            Some(_) | None => {
                let (xid, zxid) = (header.xid, base::Zxid(-1));
                let err = ErrorCode::Unimplemented.code();
                self.reply(&worker.recorder, ReplyHeader { xid, zxid, err }, |_| {});
                self.close();
            }
        }
    }

    /// Accounts for a request that goes to the core. Returns false, and closes the connection, if
    /// it exceeds the large-request budget.
    fn try_reserve(&mut self, op: OpCode, bytes: usize, recorder: &Recorder) -> bool {
        let Some(large_bytes) = self.context.driver.large_requests.try_acquire(bytes) else {
            self.reject_large(bytes, recorder);
            return false;
        };
        if large_bytes > 0 {
            self.client.large_bytes.fetch_add(large_bytes, Ordering::Relaxed);
        }
        let before = if self.client.gate.is_open() { 0 } else { self.queued_reads };
        // Counting takes time proportional to the subtree, so no further request is queued after
        // it.
        let counts = op == OpCode::GetAllChildrenNumber;
        self.queued_reads = before + if counts { QUEUED_READS_MAX } else { is_read(op).into() };
        self.client.gate.enter();
        true
    }

    /// Checks the length prefix of a partial frame, so that a large request that does not fit is
    /// rejected before its body is read.
    fn check_next_frame_size(&mut self, partial: &[u8], recorder: &Recorder) {
        let Some(len) = partial.first_chunk() else { return };
        let bytes = u32::from_be_bytes(*len) as usize;
        if !self.context.driver.large_requests.can_acquire(bytes) {
            self.reject_large(bytes, recorder);
        }
    }

    fn reject_large(&mut self, bytes: usize, recorder: &Recorder) {
        recorder.add(Counter::LargeRequestsRejected, 1);
        self.close_with_error(&TooLarge { bytes });
    }

    fn reply(&self, recorder: &Recorder, header: ReplyHeader, body: impl FnOnce(&mut Vec<u8>)) {
        self.client.outbox.lock().append(recorder, |out| write_reply(out, header, body));
    }

    /// Handles an auth packet. The new identities apply to all later requests of the connection.
    fn authenticate(&mut self, xid: i32, body: &[u8], worker: &mut WorkerContext) {
        let packet: AuthPacket<'_> = match Reader::new(body, self.context.limits).read() {
            Ok(packet) => packet,
            Err(error) => return self.close_with_error(&error),
        };
        let scheme = packet.scheme.as_deref().unwrap_or_default();
        if scheme == "ensemble" && self.context.ensemble_names.is_some() {
            return self.check_ensemble_name(
                xid,
                packet.auth.unwrap_or_default(),
                &worker.recorder,
            );
        }
        let mut identities = self.identities.to_vec();
        let peer = self.client.peer.ip();
        let header = |err| ReplyHeader { xid, zxid: base::Zxid::ZERO, err };
        let auth_result =
            self.context.schemes.authenticate(scheme, packet.auth, peer, &mut identities);
        let auth_result = match auth_result {
            Ok(()) if exceeds_identity_limits(&identities) => {
                Err("too many authenticated identities".to_owned())
            }
            auth_result => auth_result.map_err(|error| error.to_string()),
        };
        match auth_result {
            Ok(()) => {
                self.identities = identities.into();
                self.client.gate.enter();
                let (conn, identities) = (self.client.id, self.identities.clone());
                let identified = Input::Authenticated { conn, identities };
                worker.enqueue(&self.context.driver, Message::Input(identified));
                tracing::info!(%peer, scheme, "authenticated");
                self.reply(&worker.recorder, header(0), |_| {});
            }
            Err(error) => {
                tracing::warn!(%peer, scheme, %error, "closing the connection");
                self.context.driver.auth_failed.fetch_add(1, Ordering::Relaxed);
                self.reply(&worker.recorder, header(ErrorCode::AuthFailed.code()), |_| {});
                self.close();
            }
        }
    }

    /// The `ensemble` scheme adds no identity. It keeps a client from using the wrong ensemble.
    fn check_ensemble_name(&mut self, xid: i32, expected: &[u8], recorder: &Recorder) {
        let names = self.context.ensemble_names.as_deref().unwrap_or_default();
        if names.is_empty() || expected.is_empty() {
            recorder.add(Counter::EnsembleAuthSkip, 1);
        } else if names.iter().any(|name| name.as_bytes() == expected) {
            recorder.add(Counter::EnsembleAuthSuccess, 1);
        } else {
            recorder.add(Counter::EnsembleAuthFail, 1);
            tracing::warn!(peer = %self.client.peer, "closing a client that expects another ensemble");
            // As in Java there is no reply: AuthFailed would stop the client from trying others.
            return self.close();
        }
        self.reply(recorder, ReplyHeader { xid, zxid: base::Zxid::ZERO, err: 0 }, |_| {});
    }

    /// Replies like a Java server without a SASL login: with no token, so the client continues
    /// unauthenticated.
    fn decline_sasl(&mut self, xid: i32, body: &[u8], recorder: &Recorder) {
        let token = Reader::new(body, self.context.limits).buffer();
        if let Err(error) = token.and_then(|token| token.ok_or(DecodeError::Null)) {
            return self.close_with_error(&error);
        }
        let header = ReplyHeader { xid, zxid: base::Zxid::ZERO, err: 0 };
        self.reply(recorder, header, |out| wire::Buffer::None.write(out));
    }
}

/// True if a connection has too many identities. They are copied on each authentication, and
/// forwarded to the leader with each write.
fn exceeds_identity_limits(identities: &[Id<'_>]) -> bool {
    let texts = identities.iter().flat_map(|id| [&id.scheme, &id.id]).flatten();
    let bytes: usize = texts.map(|text| text.len()).sum();
    identities.len() > IDENTITIES_MAX || bytes > IDENTITY_BYTES_MAX
}

/// Prefetches the znodes of a read and of the reads that directly follow it.
fn prefetch(tree: &Tree, first: &[u8], frames: &Frames<'_>, limits: Limits) {
    let mut ahead = frames.clone();
    let bodies = std::iter::from_fn(|| {
        let payload = ahead.next_frame().ok()??;
        let header: RequestHeader = Reader::new(payload, limits).read().ok()?;
        OpCode::from_code(header.op).filter(|op| is_read(*op))?;
        payload.get(HEADER_BYTES..)
    });
    let bodies = std::iter::once(first).chain(bodies).take(Tree::PREFETCH_MAX);
    tree.prefetch(bodies.filter_map(path::leading));
}
