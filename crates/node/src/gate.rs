//! The per-connection gate that lets reads bypass the core without breaking FIFO order.

use core::sync::atomic::{AtomicUsize, Ordering};

use base::{Mutant, is_planted};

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
pub struct ReadGate(AtomicUsize);

impl ReadGate {
    /// True if the connection has no request in flight.
    #[must_use]
    pub fn is_open(&self) -> bool {
        // Pairs with `leave`, so that earlier appends to the outbox are visible.
        let in_flight = self.0.load(Ordering::SeqCst);
        in_flight == 0
            || is_planted(Mutant::ReadsOvertakeWrites)
            || is_planted(Mutant::GateCountsToSixteen) && in_flight == 16
    }

    /// The number of requests in flight.
    #[must_use]
    pub fn in_flight(&self) -> usize {
        self.0.load(Ordering::SeqCst)
    }

    /// Records that a request is being passed to the core.
    pub fn enter(&self) {
        self.0.fetch_add(1, Ordering::Relaxed);
    }

    /// Records that a request's reply is in the outbox, or that it gets none.
    pub fn leave(&self) {
        // SeqCst, to order this with a task that marks itself as paused and then checks the gate.
        self.0.fetch_sub(1, Ordering::SeqCst);
    }
}
