//! The state of a connection that its task and the core share.

use alloc::boxed::Box;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::sync::atomic::{AtomicBool, AtomicI32, AtomicI64, AtomicU64, AtomicUsize, Ordering};

use base::{SessionId, mutant};
use tree::ConnId;

use super::backpressure::Backpressure;
use super::gate::ReadGate;
use super::keeper::KeeperState;
use super::large_list::ListMonitor;

/// The most that a socket buffers, with the defaults of Linux.
const SOCKET_BYTES_MAX: u64 = 6 << 20;

const NO_LEASE: i64 = i64::MAX;

/// The state of a connection that its task and the core share, without a lock.
#[derive(Debug)]
pub struct ConnectionState {
    /// The connection's id.
    pub id: ConnId,
    /// Counts the connection's requests in flight.
    pub gate: ReadGate,
    /// Makes room for a long reply in a buffer. Returns false if the memory is not available.
    pub reserve_reply: fn(&mut Vec<u8>, usize) -> bool,
    /// Reports that one of Keeper's reads exceeds a limit, with the size that its reply may have.
    pub report_long_read: fn(SessionId, usize),
    /// Receives the reports of large child lists.
    pub list_monitor: Option<Box<dyn ListMonitor>>,
    pub(crate) backpressure: Arc<Backpressure>,
    pub(crate) keeper: KeeperState,
    /// Zero until the handshake is complete.
    session: AtomicI64,
    timeout_ms: AtomicI32,
    /// This is the only thing that a request updates for session expiry.
    last_seen_ms: AtomicI64,
    /// The bytes that have been read from the client.
    received_bytes: AtomicU64,
    /// The replies to `exists` that have found no znode.
    absent_replies: AtomicI64,
    /// True from a read of the socket until that is found empty, with no partial request.
    is_receiving: AtomicBool,
    /// As many bytes had arrived when a write was last refused for memory.
    refused_at_bytes: AtomicU64,
    /// True while requests wait in the core for their share.
    is_awaiting_share: AtomicBool,
    /// The requests that wait for a client limit.
    delayed_requests: AtomicUsize,
    /// True once the server has issued a `closeSession` for this client, which a limit denies.
    is_evicted: AtomicBool,
    is_closed: AtomicBool,
    /// When the lease ends, on the monotonic clock; [`NO_LEASE`] if output needs none.
    lease_until_ms: AtomicI64,
    /// True if output has been withheld since the lease was last set.
    has_withheld: AtomicBool,
    /// Bytes of this connection's large requests in flight.
    large_bytes: AtomicUsize,
    /// What its requests in flight take of its share.
    reserved_bytes: AtomicUsize,
    /// True while the core answers no more of its reads, because the outbox is at its share.
    has_deferred_reads: AtomicBool,
    /// True from the task's report that the outbox has room until the core has handled it.
    is_resuming: AtomicBool,
}

impl ConnectionState {
    /// Creates the state of a connection that has just been accepted.
    #[must_use]
    pub fn new(id: ConnId, backpressure: Arc<Backpressure>, now_ms: i64) -> ConnectionState {
        ConnectionState {
            id,
            gate: ReadGate::default(),
            reserve_reply: |_, _| true,
            report_long_read: |_, _| {},
            list_monitor: None,
            backpressure,
            keeper: KeeperState::default(),
            session: AtomicI64::new(SessionId::NONE.0),
            timeout_ms: AtomicI32::new(0),
            last_seen_ms: AtomicI64::new(now_ms),
            received_bytes: AtomicU64::new(0),
            absent_replies: AtomicI64::new(0),
            is_receiving: AtomicBool::new(false),
            refused_at_bytes: AtomicU64::new(0),
            is_awaiting_share: AtomicBool::new(false),
            delayed_requests: AtomicUsize::new(0),
            is_evicted: AtomicBool::new(false),
            is_closed: AtomicBool::new(false),
            lease_until_ms: AtomicI64::new(NO_LEASE),
            has_withheld: AtomicBool::new(false),
            large_bytes: AtomicUsize::new(0),
            reserved_bytes: AtomicUsize::new(0),
            has_deferred_reads: AtomicBool::new(false),
            is_resuming: AtomicBool::new(false),
        }
    }

    /// The session; [`SessionId::NONE`] until the handshake is complete.
    pub fn session(&self) -> SessionId {
        SessionId(self.session.load(Ordering::Acquire))
    }

    /// True once the handshake is complete and requests may be read.
    pub fn is_established(&self) -> bool {
        self.session() != SessionId::NONE
    }

    /// The session timeout; 0 until the handshake is complete.
    pub fn timeout_ms(&self) -> i32 {
        self.timeout_ms.load(Ordering::Relaxed)
    }

    pub(crate) fn establish(&self, session: SessionId, timeout_ms: i32) {
        assert!(!self.is_established(), "a connection completes its handshake twice");

        // The session is stored last, so that a task that sees it also sees the timeout.
        self.timeout_ms.store(timeout_ms, Ordering::Relaxed);
        self.session.store(session.0, Ordering::Release);
    }

    /// Records activity of the client, on the monotonic clock.
    pub fn touch(&self, now_ms: i64) {
        self.last_seen_ms.store(now_ms, Ordering::Relaxed);
    }

    /// When the client was last active, on the monotonic clock.
    pub fn last_seen_ms(&self) -> i64 {
        self.last_seen_ms.load(Ordering::Relaxed)
    }

    /// The bytes that have been read from the client.
    pub fn received_bytes(&self) -> u64 {
        self.received_bytes.load(Ordering::Relaxed)
    }

    /// Counts bytes that have been read. Only the connection's task may call it.
    pub fn record_received(&self, bytes: usize) {
        self.received_bytes.store(self.received_bytes() + bytes as u64, Ordering::Relaxed);
    }

    /// How often `exists` was answered with NONODE. Clients do not take that for an error.
    pub fn absent_replies(&self) -> i64 {
        self.absent_replies.load(Ordering::Relaxed)
    }

    /// Only the holder of the outbox may call it.
    pub(super) fn record_absent_reply(&self) {
        self.absent_replies.store(self.absent_replies() + 1, Ordering::Relaxed);
    }

    /// Records that a write is refused for memory, before the client can learn of it.
    pub(crate) fn record_refusal(&self) {
        // The rest of a pipeline may be in the socket. The bound stands until that is empty. It is
        // set before the flag is read, because the task does the reverse.
        self.refused_at_bytes.store(self.received_bytes() + SOCKET_BYTES_MAX, Ordering::SeqCst);
        if !self.is_receiving.load(Ordering::SeqCst) {
            self.limit_refusal();
        }
    }

    pub(super) fn begin_receiving(&self) {
        self.is_receiving.store(true, Ordering::Relaxed);
    }

    /// Records that all that the client has sent so far has been read.
    pub(super) fn set_drained(&self) {
        self.is_receiving.store(false, Ordering::SeqCst);
        self.limit_refusal();
    }

    fn limit_refusal(&self) {
        let received_bytes = self.received_bytes();
        if self.refused_at_bytes.load(Ordering::SeqCst) > received_bytes {
            self.refused_at_bytes.fetch_min(received_bytes, Ordering::SeqCst);
        }
    }

    /// True if the request at this offset had arrived when an earlier one was refused for memory.
    pub(crate) fn is_behind_refusal(&self, offset: u64) -> bool {
        offset < self.refused_at_bytes.load(Ordering::Relaxed)
    }

    /// The requests that have been read and not answered, including those that a limit delays.
    pub fn queued_requests(&self) -> usize {
        self.gate.in_flight() + self.delayed_requests.load(Ordering::Relaxed)
    }

    pub(crate) fn set_delayed_requests(&self, count: usize) {
        let before = self.delayed_requests.load(Ordering::Relaxed);
        if count != before {
            self.delayed_requests.store(count, Ordering::Relaxed);
            self.backpressure.change_delayed(before, count);
        }
    }

    pub(super) fn is_evicted(&self) -> bool {
        self.is_evicted.load(Ordering::Acquire)
    }

    pub(super) fn set_evicted(&self) {
        self.is_evicted.store(true, Ordering::Release);
    }

    pub(crate) fn is_awaiting_share(&self) -> bool {
        self.is_awaiting_share.load(Ordering::SeqCst)
    }

    pub(crate) fn set_awaiting_share(&self, is_awaiting_share: bool) {
        self.is_awaiting_share.store(is_awaiting_share, Ordering::SeqCst);
    }

    /// When the connection's lease ends, on the monotonic clock; `None` if its output needs none.
    pub fn lease_until_ms(&self) -> Option<i64> {
        Some(self.lease_until_ms.load(Ordering::SeqCst)).filter(|until_ms| *until_ms != NO_LEASE)
    }

    /// False if the lease has ended. The shell must then send nothing, not even before it closes
    /// the connection: any packet would make the client trust its session for longer (C-125). The
    /// core has the outbox flushed when it extends the lease.
    pub fn may_send(&self, now_ms: impl FnOnce() -> i64) -> bool {
        mutant!(LeaseIgnored, return true);

        let Some(until_ms) = self.lease_until_ms() else { return true };
        let now_ms = now_ms();
        if now_ms <= until_ms {
            return true;
        }

        // Set the flag, then check again: an extension before that has caused no flush.
        self.has_withheld.store(true, Ordering::SeqCst);
        now_ms <= self.lease_until_ms.load(Ordering::SeqCst)
    }

    /// Sets the end of the lease. Returns true if the outbox must be flushed.
    pub(crate) fn set_lease(&self, until_ms: Option<i64>) -> bool {
        self.lease_until_ms.store(until_ms.unwrap_or(NO_LEASE), Ordering::SeqCst);
        self.has_withheld.swap(false, Ordering::SeqCst)
    }

    /// Records that the socket has closed. Requests that still wait for the core are stale.
    pub fn set_closed(&self) {
        self.is_closed.store(true, Ordering::Relaxed);
        self.set_delayed_requests(0);
    }

    /// True once the socket has closed.
    pub fn is_closed(&self) -> bool {
        self.is_closed.load(Ordering::Relaxed)
    }

    /// True while reads wait for room in the outbox. The shell must then wake the connection's task
    /// after each flush.
    pub fn has_deferred_reads(&self) -> bool {
        self.has_deferred_reads.load(Ordering::SeqCst)
    }

    /// Only the core may call it.
    pub(crate) fn set_deferred_reads(&self, has_deferred_reads: bool) {
        if has_deferred_reads != self.has_deferred_reads() {
            self.has_deferred_reads.store(has_deferred_reads, Ordering::SeqCst);
        }
    }

    /// Returns true unless the core has yet to handle an earlier report of room in the outbox.
    pub(super) fn begin_resuming(&self) -> bool {
        !self.is_resuming.swap(true, Ordering::SeqCst)
    }

    pub(crate) fn end_resuming(&self) {
        self.is_resuming.store(false, Ordering::SeqCst);
    }

    pub(super) fn reserved_bytes(&self) -> usize {
        self.reserved_bytes.load(Ordering::SeqCst)
    }

    /// Charges a request to the connection's share.
    pub(super) fn reserve(&self, bytes: u32) {
        self.reserved_bytes.fetch_add(bytes as usize, Ordering::SeqCst);
        self.backpressure.reserve(bytes as usize);
    }

    /// Undoes [`ConnectionState::reserve`] for a request that has been answered.
    pub(crate) fn release_reserved(&self, bytes: u32) {
        if bytes > 0 {
            self.reserved_bytes.fetch_sub(bytes as usize, Ordering::SeqCst);
            self.backpressure.release_reserved(bytes as usize);
        }
    }

    /// Charges a request to the large-request budget. Returns false if it does not fit.
    pub(crate) fn try_charge(&self, bytes: usize) -> bool {
        if !self.backpressure.is_large(bytes) {
            return true;
        }

        let fits = self.backpressure.try_acquire_large(bytes);
        if fits {
            self.large_bytes.fetch_add(bytes, Ordering::Relaxed);
        }
        fits
    }

    /// Undoes [`ConnectionState::try_charge`] for a request that has been answered.
    pub(crate) fn discharge(&self, bytes: usize) {
        if self.backpressure.is_large(bytes) {
            self.large_bytes.fetch_sub(bytes, Ordering::Relaxed);
            self.backpressure.release_large(bytes);
        }
    }
}

impl Drop for ConnectionState {
    fn drop(&mut self) {
        // Requests that were dropped with the connection would otherwise keep their budget forever.
        self.backpressure.release_large(*self.large_bytes.get_mut());
        self.backpressure.release_reserved(*self.reserved_bytes.get_mut());
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::client::LoadLimits;

    #[test]
    fn large_requests_share_a_budget_until_answered_or_disconnected() {
        let limits =
            LoadLimits { large_threshold: Some(10), large_bytes: 100, ..LoadLimits::UNLIMITED };
        let backpressure = Arc::new(Backpressure::new(limits));
        let [one, other] =
            [1, 2].map(|id| ConnectionState::new(ConnId(id), backpressure.clone(), 0));
        assert!(one.try_charge(60));
        assert!(!backpressure.has_room_for_request(41) && backpressure.has_room_for_request(40));
        assert!(!other.try_charge(41) && other.try_charge(40));
        assert!(other.try_charge(10), "small requests are not limited");
        other.discharge(40);
        assert!(!other.try_charge(41));
        drop(one);
        assert!(other.try_charge(100));
    }
}
