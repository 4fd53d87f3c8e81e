//! The shared half of a client connection: its outbox, flags and statistics.

use std::collections::VecDeque;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Instant;

use atomic_waker::AtomicWaker;
use base::Zxid;
use node::{Completion, ConnectionState};
use parking_lot::Mutex;
use wire::OpCode;

use crate::clock::Clock;
use crate::net::identities::Identities;
use crate::net::outbox::{Flushed, Outbox};
use crate::net::tap::Tap;

/// The limit on a connection's requests that are timed at once.
const TIMED_MAX: usize = 256;

/// A request's length, xid and opcode.
const REQUEST_HEADER_BYTES: u64 = 12;

/// The connection state that the connection's task, the driver and the four-letter words share.
#[derive(Debug)]
pub(crate) struct ConnectionHandle {
    pub(crate) state: Arc<ConnectionState>,
    pub(crate) peer: SocketAddr,
    pub(crate) opened_wall_ms: i64,
    pub(crate) opened_mono_ms: i64,
    /// No other lock is taken while it is held.
    pub(crate) identities: Mutex<Identities>,
    /// No other lock is taken while it is held.
    pub(crate) tap: Mutex<Tap>,
    clock: Clock,
    pub(crate) outbox: Mutex<Outbox>,
    /// Wakes the connection's task, for example when the handshake completes or the socket is full.
    pub(crate) waker: AtomicWaker,
    pub(crate) stats: Mutex<ConnectionStats>,
}

/// The statistics that `cons` shows for a connection.
#[derive(Clone, Debug, Default)]
pub(crate) struct ConnectionStats {
    pub(crate) received: u64,
    /// The bodies of the answered requests.
    body_bytes: u64,
    pub(crate) last: LastResponse,
    pub(crate) latency: Latency,
    /// The sampled requests in flight, oldest first.
    timed: VecDeque<TimedRequest>,
}

/// A request in flight that the sampler has picked.
#[derive(Clone, Copy, Debug)]
pub(crate) struct TimedRequest {
    pub(crate) xid: i32,
    pub(crate) op: OpCode,
    pub(crate) received: Instant,
    /// The number of requests that it stands for.
    pub(crate) weight: u64,
}

/// The most recently answered request.
#[derive(Clone, Copy, Debug)]
pub(crate) struct LastResponse {
    /// `None` before the first response, and after a failed request other than a multi.
    pub(crate) op: Option<OpCode>,
    /// The last non-negative xid. Pings and other requests with reserved xids do not change it.
    pub(crate) xid: Option<i32>,
    pub(crate) zxid: Zxid,
    pub(crate) response_ms: i64,
}

impl Default for LastResponse {
    fn default() -> LastResponse {
        LastResponse { op: None, xid: None, zxid: Zxid(-1), response_ms: 0 }
    }
}

/// Latencies in milliseconds.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Latency {
    pub(crate) count: u64,
    pub(crate) total_ms: u64,
    pub(crate) last_ms: u64,
    pub(crate) min_ms: u64,
    pub(crate) max_ms: u64,
}

impl Latency {
    fn add(&mut self, ms: u64, count: u64) {
        self.min_ms = if self.count == 0 { ms } else { self.min_ms.min(ms) };
        self.max_ms = self.max_ms.max(ms);
        self.last_ms = ms;
        self.total_ms += ms * count;
        self.count += count;
    }
}

impl ConnectionStats {
    /// The size of the answered requests on the wire.
    pub(crate) fn request_bytes(&self) -> u64 {
        self.body_bytes + self.latency.count * REQUEST_HEADER_BYTES
    }

    pub(crate) fn begin_timing(&mut self, request: TimedRequest) {
        if self.timed.len() < TIMED_MAX {
            self.timed.push_back(request);
        }
    }

    /// Returns the answered request if it was timed. Replies follow request order.
    #[inline]
    pub(crate) fn take_timed(&mut self, answered: Completion) -> Option<TimedRequest> {
        let timed = self.timed.pop_front_if(|it| (it.xid, it.op) == (answered.xid, answered.op))?;
        if self.timed.is_empty() {
            // An idle connection holds no allocation.
            self.timed = VecDeque::new();
        }
        Some(timed)
    }

    /// Records the responses to requests that arrived together, and returns their latency in
    /// milliseconds.
    #[inline]
    pub(crate) fn record_responses(&mut self, batch: &[Completion], now_ms: i64) -> u64 {
        let Some(answered) = batch.last() else { return 0 };
        let latency_ms = u64::try_from(now_ms - answered.received_ms).unwrap_or(0);
        self.latency.add(latency_ms, batch.len() as u64);
        self.body_bytes += batch.iter().map(|it| it.bytes as u64).sum::<u64>();

        // As in Java, a failed request is not shown by name, unless it is a multi.
        let hides_op = answered.err != 0 && !answered.op.is_multi();
        self.last = LastResponse {
            op: (!hides_op).then_some(answered.op),
            xid: batch.iter().map(|it| it.xid).rfind(|xid| *xid >= 0).or(self.last.xid),
            zxid: answered.zxid,
            response_ms: now_ms,
        };
        latency_ms
    }
}

impl ConnectionHandle {
    pub(crate) fn new(
        state: ConnectionState,
        peer: SocketAddr,
        outbox: Outbox,
        clock: Clock,
    ) -> ConnectionHandle {
        ConnectionHandle {
            state: Arc::new(state),
            peer,
            opened_wall_ms: clock.now().wall_ms,
            opened_mono_ms: clock.mono_ms(),
            identities: Mutex::default(),
            tap: Mutex::default(),
            clock,
            outbox: Mutex::new(outbox),
            waker: AtomicWaker::new(),
            stats: Mutex::default(),
        }
    }

    /// Resets the statistics, for `crst`.
    pub(crate) fn reset_stats(&self) {
        *self.stats.lock() = ConnectionStats::default();
        self.outbox.lock().packets = 0;
    }

    /// Writes as much as the socket accepts, unless the session's lease has ended. The core then
    /// has the outbox flushed again.
    pub(crate) fn flush_outbox(&self, outbox: &mut Outbox) -> Flushed {
        if outbox.unsent_bytes() > 0 && !self.state.may_send(|| self.clock.mono_ms()) {
            return outbox.withhold();
        }
        outbox.flush()
    }

    /// Writes as much as the socket accepts. Wakes the connection's task if it is paused or has
    /// deferred reads, or if the socket is full or closed.
    pub(crate) fn flush(&self) {
        let flushed = {
            let mut outbox = self.outbox.lock();
            outbox.is_dirty = false;
            self.flush_outbox(&mut outbox)
        };
        if flushed != Flushed::All
            || self.state.gate.take_paused()
            || self.state.has_deferred_reads()
        {
            self.waker.wake();
        }
    }
}
