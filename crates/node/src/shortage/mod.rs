//! What happens to writes while memory is low (C-042).
//!
//! Locks and elections draw on a [`Reserve`]. Any other write that may grow the tree waits briefly,
//! and then fails with an error that clients retry.
//!
//! # Invariant
//! The later inputs of a connection wait behind its write, so they keep their order.

mod growth;
mod reserve;

use alloc::collections::{BTreeMap, VecDeque};
use alloc::sync::Arc;
use alloc::vec::Vec;

use tree::{ConnId, Tree};
use wire::{Limits, WriteRequest};

use self::growth::{claim, is_futile, may_grow};
use self::reserve::{REQUEST_BYTES_MAX, Reserve};
use crate::client::{Backpressure, ClientInput, ConnectionState, Decision};
use crate::fairness::Deferred;
use crate::settings::Settings;

/// How long a write waits. For as long after a failure, those of its connection do not wait.
const WAIT_MS: i64 = 900;

/// The interval at which waiting writes are considered again.
const CHECK_INTERVAL_MS: i64 = 20;

#[derive(Default)]
struct Queue {
    inputs: VecDeque<Deferred>,
    failed_at_ms: Option<i64>,
}

impl Queue {
    fn has_just_failed(&self, now_ms: i64) -> bool {
        self.failed_at_ms.is_some_and(|at_ms| now_ms < at_ms + WAIT_MS)
    }
}

/// The state of one period of low memory.
pub(crate) struct Shortage {
    backpressure: Arc<Backpressure>,
    limits: Limits,
    pub(crate) reserve: Reserve,
    queues: BTreeMap<ConnId, Queue>,
    queued_bytes: usize,
    /// Beyond this, no write waits.
    queued_bytes_max: usize,
    next_check_ms: i64,
}

impl Shortage {
    pub(crate) fn new(backpressure: Arc<Backpressure>, settings: &Settings) -> Shortage {
        Shortage {
            backpressure,
            limits: settings.limits,
            reserve: Reserve::new(settings.reserve_bytes),
            queues: BTreeMap::new(),
            queued_bytes: 0,
            queued_bytes_max: settings.reserve_bytes / 4,
            next_check_ms: 0,
        }
    }

    pub(crate) fn has_ended(&self) -> bool {
        self.queued_bytes == 0 && !self.backpressure.is_memory_short()
    }

    pub(crate) fn poll_timeout(&self) -> Option<i64> {
        (self.queued_bytes > 0).then_some(self.next_check_ms)
    }

    /// Queues an input. Returns false if it only waits behind another.
    pub(crate) fn push(&mut self, next: Deferred) -> bool {
        self.queued_bytes += next.bytes();
        let queue = self.queues.entry(next.input.conn()).or_default();
        queue.inputs.push_back(next);
        queue.inputs.len() == 1 || self.queued_bytes > self.queued_bytes_max
    }

    /// The connections that are to be considered again now.
    pub(crate) fn take_due(&mut self, now_ms: i64) -> Vec<ConnId> {
        if now_ms < self.next_check_ms {
            return Vec::new();
        }
        self.next_check_ms = now_ms + CHECK_INTERVAL_MS;
        self.queues.retain(|_, it| !it.inputs.is_empty() || it.has_just_failed(now_ms));
        self.queues.keys().copied().collect()
    }

    /// Removes the connection's oldest input, unless it must wait. `state` is `None` if the core
    /// does not have the connection. `is_idle` means that it has no earlier request in flight.
    pub(crate) fn pop(
        &mut self,
        conn: ConnId,
        (state, is_idle): (Option<&ConnectionState>, bool),
        tree: &Tree,
        now_ms: i64,
    ) -> Option<Deferred> {
        let queue = self.queues.get_mut(&conn)?;
        let may_wait = !queue.has_just_failed(now_ms) && self.queued_bytes <= self.queued_bytes_max;
        let next = queue.inputs.front_mut()?;
        if let (ClientInput::Requested { op, body, received_ms, .. }, Some(state)) =
            (&next.input, state)
            && op.is_write()
            && self.backpressure.is_memory_short()
            && let Ok(write) = WriteRequest::decode(*op, body, self.limits)
        {
            let session = state.session();
            if is_idle {
                self.reserve.settle(session);
            }
            let (bytes, operations) = (body.len(), write.parts().len());
            let may_start = !may_grow(tree, &write)
                || is_idle && bytes <= REQUEST_BYTES_MAX && is_futile(tree, &write)
                || self.reserve.grant(session, claim(tree, &write, session), bytes, operations);
            if !may_start {
                // The client's pings wait too.
                let wait_ms = WAIT_MS.min(i64::from(state.timeout_ms()) / 4);
                if may_wait && now_ms < received_ms + wait_ms {
                    return None;
                }
                (next.decision, queue.failed_at_ms) = (Decision::LacksMemory, Some(now_ms));
            }
        }
        self.queued_bytes -= next.bytes();
        queue.inputs.pop_front()
    }
}
