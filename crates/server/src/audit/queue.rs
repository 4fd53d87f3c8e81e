//! The bounded queue between the core's turn and the audit thread.

use std::time::{Duration, Instant};

use parking_lot::{Condvar, Mutex};

use super::record::Record;

/// How long an overflow is reported after its last dropped record.
const OVERFLOW_LIFETIME: Duration = Duration::from_secs(3600);

pub(super) struct RecordQueue {
    state: Mutex<State>,
    changed: Condvar,
    bytes_max: usize,
}

#[derive(Default)]
struct State {
    records: Vec<Record>,
    bytes: usize,
    /// The number of records that were dropped after `records`.
    dropped: u64,
    /// When a record was last dropped.
    dropped_at: Option<Instant>,
    is_closed: bool,
    is_drained: bool,
}

impl RecordQueue {
    pub(super) fn new(bytes_max: usize) -> RecordQueue {
        RecordQueue { state: Mutex::default(), changed: Condvar::new(), bytes_max }
    }

    /// Queues a record, or drops it if the queue is full. Never waits for the writer.
    pub(super) fn push(&self, record: Record) {
        let mut state = self.state.lock();
        if state.bytes >= self.bytes_max {
            state.dropped += 1;
            state.dropped_at = Some(Instant::now());
            return;
        }
        let is_shared =
            state.records.last().is_some_and(|it| it.actor.shares_memory(&record.actor));
        state.bytes += record.event.bytes() + if is_shared { 0 } else { record.actor.bytes() };
        state.records.push(record);
        self.changed.notify_all();
    }

    /// True if a record was recently dropped.
    pub(super) fn has_overflowed(&self) -> bool {
        self.state.lock().dropped_at.is_some_and(|at| at.elapsed() < OVERFLOW_LIFETIME)
    }

    /// Waits for records, and returns them with the number that were dropped after them. Returns
    /// `None` once the queue is closed and empty.
    pub(super) fn take(&self) -> Option<(Vec<Record>, u64)> {
        let mut state = self.state.lock();
        self.changed.wait_while(&mut state, |state| state.records.is_empty() && !state.is_closed);
        if state.records.is_empty() {
            state.is_drained = true;
            self.changed.notify_all();
            return None;
        }
        state.bytes = 0;
        Some((std::mem::take(&mut state.records), std::mem::take(&mut state.dropped)))
    }

    /// Ends the queue. Returns false if the writer has not finished within `timeout`.
    pub(super) fn close(&self, timeout: Duration) -> bool {
        let mut state = self.state.lock();
        state.is_closed = true;
        self.changed.notify_all();
        self.changed.wait_while_for(&mut state, |state| !state.is_drained, timeout);
        state.is_drained
    }
}
