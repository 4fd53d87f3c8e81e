//! The shared half of a client connection: its outbox, flags and statistics.

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicI32, AtomicI64, AtomicUsize, Ordering};

use atomic_waker::AtomicWaker;
use base::{SessionId, Zxid};
use node::{Completion, ReadGate};
use parking_lot::Mutex;
use tree::ConnId;
use wire::OpCode;

use crate::outbox::{Flushed, Outbox};

/// The connection state that the connection's task, the driver and the four-letter words share.
#[derive(Debug)]
pub(crate) struct ConnectionHandle {
    pub(crate) id: ConnId,
    pub(crate) peer: SocketAddr,
    pub(crate) opened_wall_ms: i64,
    pub(crate) gate: Arc<ReadGate>,
    pub(crate) outbox: Mutex<Outbox>,
    /// Wakes the connection's task, for example when the handshake completes or the socket is full.
    pub(crate) waker: AtomicWaker,
    /// Time of the client's last activity. This is the only thing that a request updates for
    /// session expiry.
    pub(crate) last_seen_ms: AtomicI64,
    /// True while the task has stopped reading and waits to be woken.
    pub(crate) is_paused: AtomicBool,
    /// True if the pause is the server's backpressure. Pings may be unread, so the session must not
    /// expire.
    pub(crate) is_backpressured: AtomicBool,
    /// The session timeout; 0 before the handshake.
    pub(crate) timeout_ms: AtomicI32,
    /// Bytes of this connection's large requests in flight.
    pub(crate) large_bytes: AtomicUsize,
    phase: AtomicPhase,
    pub(crate) stats: Mutex<ConnectionStats>,
}

/// The connection's lifecycle, readable from other threads.
#[derive(Debug, Default)]
struct AtomicPhase {
    established: AtomicBool,
    /// A request was dropped, so no later request may be processed.
    invalid: AtomicBool,
    closed: AtomicBool,
}

/// The statistics that `cons` shows for a connection.
#[derive(Clone, Debug, Default)]
pub(crate) struct ConnectionStats {
    pub(crate) session: SessionId,
    pub(crate) received: u64,
    pub(crate) last: LastResponse,
    pub(crate) latency: Latency,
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
    fn add(&mut self, ms: u64) {
        self.min_ms = if self.count == 0 { ms } else { self.min_ms.min(ms) };
        self.max_ms = self.max_ms.max(ms);
        self.last_ms = ms;
        self.total_ms += ms;
        self.count += 1;
    }
}

impl ConnectionStats {
    /// Records a response and returns its latency in milliseconds.
    pub(crate) fn record_response(&mut self, answered: Completion, now_ms: i64) -> u64 {
        let latency_ms = u64::try_from(now_ms - answered.received_ms).unwrap_or(0);
        self.latency.add(latency_ms);
        // As in Java, a failed request is not shown by name, unless it is a multi.
        let hides_op = answered.err != 0 && answered.op != OpCode::Multi;
        self.last = LastResponse {
            op: (!hides_op).then_some(answered.op),
            xid: Some(answered.xid).filter(|xid| *xid >= 0).or(self.last.xid),
            zxid: answered.zxid,
            response_ms: now_ms,
        };
        latency_ms
    }

    /// Resets everything but the session id, for `crst`.
    pub(crate) fn reset(&mut self) {
        *self = ConnectionStats { session: self.session, ..ConnectionStats::default() };
    }
}

impl ConnectionHandle {
    pub(crate) fn new(
        id: ConnId,
        peer: SocketAddr,
        outbox: Outbox,
        now: base::Now,
    ) -> ConnectionHandle {
        ConnectionHandle {
            id,
            peer,
            opened_wall_ms: now.wall_ms,
            gate: Arc::default(),
            outbox: Mutex::new(outbox),
            waker: AtomicWaker::new(),
            last_seen_ms: AtomicI64::new(now.mono_ms),
            is_paused: AtomicBool::new(false),
            is_backpressured: AtomicBool::new(false),
            timeout_ms: AtomicI32::new(0),
            large_bytes: AtomicUsize::new(0),
            phase: AtomicPhase::default(),
            stats: Mutex::default(),
        }
    }

    /// True once the handshake is complete and requests may be read.
    pub(crate) fn is_established(&self) -> bool {
        self.phase.established.load(Ordering::Acquire)
    }

    pub(crate) fn establish(&self, session: SessionId, timeout_ms: i32) {
        self.stats.lock().session = session;
        self.timeout_ms.store(timeout_ms, Ordering::Relaxed);
        self.phase.established.store(true, Ordering::Release);
        self.waker.wake();
    }

    /// True if no further request of this connection may be processed.
    pub(crate) fn is_invalid(&self) -> bool {
        self.phase.invalid.load(Ordering::Relaxed)
    }

    /// Closes the connection after a dropped request. All later requests are dropped too.
    pub(crate) fn invalidate(&self) {
        self.phase.invalid.store(true, Ordering::Relaxed);
        self.outbox.lock().close();
        self.waker.wake();
    }

    pub(crate) fn is_closed(&self) -> bool {
        self.phase.closed.load(Ordering::Relaxed)
    }

    pub(crate) fn set_closed(&self) {
        self.phase.closed.store(true, Ordering::Relaxed);
        self.outbox.lock().abort();
    }

    /// Resets the statistics, for `crst`.
    pub(crate) fn reset_stats(&self) {
        self.stats.lock().reset();
        self.outbox.lock().packets = 0;
    }

    /// Writes as much as the socket accepts. Wakes the connection's task if it is paused, or if the
    /// socket is full or closed.
    pub(crate) fn flush(&self) {
        let flushed = {
            let mut outbox = self.outbox.lock();
            outbox.is_dirty = false;
            outbox.flush()
        };
        if flushed != Flushed::All || self.is_paused.swap(false, Ordering::SeqCst) {
            self.waker.wake();
        }
    }
}
