//! What happens to writes while memory is low (C-042).
//!
//! Locks and elections draw on a [`Reserve`]. Any other write that may grow the tree waits briefly,
//! and then fails with an error that clients retry.
//!
//! Clients pipeline writes that rely on each other, as in `delete /ready`, `set /config`,
//! `create /ready`. So the writes that had arrived behind a refused one fail with it.

mod growth;
mod reserve;

use alloc::collections::BTreeMap;
use alloc::sync::Arc;

use base::SessionId;
use tree::{ConnId, Tree};
use wire::{Limits, WriteRequest};

use self::growth::{claim, is_futile, may_grow, may_rely_on_earlier};
use self::reserve::{REQUEST_BYTES_MAX, Reserve};
use crate::client::{Backpressure, ClientInput, ConnectionState};

/// How long a write waits. For as long after a failure, those of its connection do not wait.
const WAIT_MS: i64 = 900;

/// The interval at which waiting writes are considered again.
const CHECK_INTERVAL_MS: i64 = 20;

/// What the memory allows an input to do now.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Verdict {
    Pass,
    Wait,
    Refuse,
}

/// The next input of a connection that the core knows.
pub(super) struct Front<'a> {
    pub(super) input: &'a ClientInput,
    pub(super) state: &'a ConnectionState,
    /// True if no earlier request of the connection is unanswered.
    pub(super) is_idle: bool,
    /// The memory of all inputs that wait for this check.
    pub(super) waiting_bytes: usize,
}

/// The state of one period of low memory.
pub(super) struct Shortage {
    backpressure: Arc<Backpressure>,
    limits: Limits,
    pub(super) reserve: Reserve,
    /// When a write of each connection last failed.
    failed_at_ms: BTreeMap<ConnId, i64>,
    /// Beyond this, no write waits.
    pub(super) waiting_bytes_max: usize,
    pub(super) next_check_ms: i64,
}

impl Shortage {
    pub(super) fn new(
        backpressure: Arc<Backpressure>,
        limits: Limits,
        reserve_bytes: usize,
    ) -> Shortage {
        Shortage {
            backpressure,
            limits,
            reserve: Reserve::new(reserve_bytes),
            failed_at_ms: BTreeMap::new(),
            waiting_bytes_max: reserve_bytes / 4,
            next_check_ms: 0,
        }
    }

    pub(super) fn is_over(&self) -> bool {
        !self.backpressure.is_memory_short()
    }

    /// Returns true if the waiting writes are to be considered again now.
    pub(super) fn take_due(&mut self, now_ms: i64) -> bool {
        if now_ms < self.next_check_ms {
            return false;
        }

        self.next_check_ms = now_ms + CHECK_INTERVAL_MS;
        self.failed_at_ms.retain(|_, at_ms| now_ms < *at_ms + WAIT_MS);
        true
    }

    pub(super) fn judge(&mut self, front: &Front<'_>, tree: &Tree, now_ms: i64) -> Verdict {
        let ClientInput::Requested { conn, op, body, offset, received_ms, .. } = front.input else {
            return Verdict::Pass;
        };

        let is_short = !self.is_over();
        let is_behind_refusal = front.state.is_behind_refusal(*offset);
        let needs_check = op.is_write() && (is_short || is_behind_refusal);
        if !needs_check {
            return Verdict::Pass;
        }
        let Ok(write) = WriteRequest::decode(*op, body, self.limits) else { return Verdict::Pass };

        let session = front.state.session();
        if is_behind_refusal && may_rely_on_earlier(&write) {
            // Only a write that would fail by itself takes further ones along. Otherwise the
            // refusals of a busy connection would never end.
            if is_short && may_grow(tree, &write) && claim(tree, &write, session) == 0 {
                self.record_refusal(front.state, now_ms);
            }
            return Verdict::Refuse;
        }

        if !is_short || self.admit(&write, body.len(), session, front.is_idle, tree) {
            return Verdict::Pass;
        }

        // The client's pings wait too, so the wait must be short beside its timeout.
        let wait_ms = WAIT_MS.min(i64::from(front.state.timeout_ms()) / 4);
        let has_just_failed = self.failed_at_ms.get(conn).is_some_and(|at| now_ms < at + WAIT_MS);
        let has_room = front.waiting_bytes <= self.waiting_bytes_max;
        if now_ms < received_ms + wait_ms && has_room && !has_just_failed {
            return Verdict::Wait;
        }

        self.record_refusal(front.state, now_ms);
        Verdict::Refuse
    }

    fn record_refusal(&mut self, state: &ConnectionState, now_ms: i64) {
        self.failed_at_ms.insert(state.id, now_ms);
        state.record_refusal();
    }

    /// Returns true if the write adds nothing to the tree, or has got its part of the reserve.
    fn admit(
        &mut self,
        write: &WriteRequest<'_>,
        bytes: usize,
        session: SessionId,
        is_idle: bool,
        tree: &Tree,
    ) -> bool {
        if is_idle {
            self.reserve.settle(session);
        }

        if !may_grow(tree, write) {
            return true;
        }

        // An earlier write in flight could make a futile one succeed.
        if is_idle && bytes <= REQUEST_BYTES_MAX && is_futile(tree, write) {
            return true;
        }

        self.reserve.grant(session, claim(tree, write, session), bytes, write.parts().len())
    }
}
