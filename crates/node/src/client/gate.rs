//! The per-connection gate that lets reads bypass the core without breaking FIFO order.

use base::mutant;

use super::atomic::{AtomicBool, AtomicUsize, Ordering};

/// Decides whether a read may take the fast path: be answered at once, without going through the
/// core.
///
/// Each connection has one gate. Its task calls [`ReadGate::enter`] for every request that it
/// passes to the core, and the core calls [`ReadGate::leave`] while it appends the reply. While a
/// request is in flight, reads queue after it. So replies keep the order of requests, and a read
/// sees the session's own writes.
///
/// Only the connection's task enters, so a gate that it finds open stays open until it enters.
#[derive(Debug, Default)]
pub struct ReadGate {
    in_flight: AtomicUsize,
    /// True while the connection's task has stopped reading and waits to be woken.
    is_paused: AtomicBool,
}

impl ReadGate {
    /// True if the connection has no request in flight.
    #[must_use]
    pub fn is_open(&self) -> bool {
        let in_flight = self.in_flight();
        mutant!(ReadsOvertakeWrites, return true);
        mutant!(GateCountsToSixteen, return in_flight == 0 || in_flight == 16);
        in_flight == 0
    }

    /// The number of requests in flight.
    #[must_use]
    pub fn in_flight(&self) -> usize {
        // Pairs with `leave`, so that earlier appends to the outbox are visible.
        self.in_flight.load(Ordering::SeqCst)
    }

    /// Records that a request is being passed to the core.
    pub fn enter(&self) {
        self.in_flight.fetch_add(1, Ordering::Relaxed);
    }

    /// Records that a request's reply is in the outbox, or that it gets none.
    pub fn leave(&self) {
        self.leave_many(1);
    }

    /// Records that the replies to this many requests are in the outbox.
    pub fn leave_many(&self, count: usize) {
        // SeqCst, to order this with a task that marks itself as paused and then checks the gate.
        let before = self.in_flight.fetch_sub(count, Ordering::SeqCst);
        assert!(before >= count, "the read gate is left more often than it is entered");
    }

    /// Marks the task as paused unless it `can_read`, and returns true if it is paused. A thread
    /// that leaves the gate then calls [`ReadGate::take_paused`], and wakes the task.
    pub fn pause_unless(&self, can_read: impl Fn() -> bool) -> bool {
        if can_read() {
            if self.is_paused() {
                self.is_paused.store(false, Ordering::SeqCst);
            }
            return false;
        }

        // Set the flag, then check again: a change made before the flag was set has woken no task.
        self.is_paused.store(true, Ordering::SeqCst);
        !can_read()
    }

    /// True while the task waits to be woken.
    #[must_use]
    pub fn is_paused(&self) -> bool {
        self.is_paused.load(Ordering::Relaxed)
    }

    /// Ends a pause. Returns true if the caller must wake the task.
    pub fn take_paused(&self) -> bool {
        self.is_paused.swap(false, Ordering::SeqCst)
    }
}
