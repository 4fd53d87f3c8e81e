//! Finds out where the time of a slow request went. Only batches are timed, so that a fast request
//! pays nothing for it.

use std::collections::VecDeque;

use base::Zxid;
use node::SlowRequest;
use tree::ConnId;
use wire::OpCode;

use crate::driver::shell::DriverShell;
use crate::net::slow_log::{Subject, Timeline};

/// A write with more batches than this after it gets no separate times for the log.
const BATCHES_MAX: usize = 4096;

/// When the log reached each of its recent ends, oldest first.
#[derive(Default)]
pub(crate) struct Progress(VecDeque<(Zxid, i64)>);

impl Progress {
    pub(crate) fn record(&mut self, end: Zxid, now_ms: i64) {
        // An entry is replaced within its millisecond, and after the log was truncated.
        while self.0.pop_back_if(|(zxid, at_ms)| *at_ms == now_ms || *zxid > end).is_some() {}

        if self.0.len() == BATCHES_MAX {
            self.0.pop_front();
        }
        self.0.push_back((end, now_ms));
    }

    /// When the log reached `zxid`, or `now_ms` if it has not yet. `None` if that is forgotten.
    fn time_of(&self, zxid: Zxid, now_ms: i64) -> Option<i64> {
        let index = self.0.partition_point(|(end, _)| *end < zxid);
        let at_ms = self.0.get(index).map_or(now_ms, |(_, at_ms)| *at_ms);

        let may_be_forgotten = index == 0 && self.0.len() >= BATCHES_MAX;
        (!may_be_forgotten).then_some(at_ms)
    }
}

/// The progress of this server's log.
#[derive(Default)]
pub(crate) struct LogTimes {
    pub(crate) appended: Progress,
    pub(crate) persisted: Progress,
}

impl DriverShell<'_> {
    pub(crate) fn log_if_slow(&self, conn: ConnId, request: &SlowRequest<'_>) {
        let SlowRequest { op, path, bytes, zxid, received_ms, started_ms, slow_at_ms } = *request;
        let answered_ms = self.driver.clock.mono_ms();
        if answered_ms < slow_at_ms || !self.driver.slow_log.should_log(answered_ms) {
            return;
        }
        let Some(client) = self.clients.get(&conn) else { return };

        let turn_ms = self.now.mono_ms;
        let needs_quorum = zxid.is_some() || op == OpCode::Sync;
        let times = Timeline {
            received_ms,
            started_ms,
            prepared_ms: zxid.and_then(|zxid| self.log_times.appended.time_of(zxid, turn_ms)),
            durable_ms: zxid.and_then(|zxid| self.log_times.persisted.time_of(zxid, turn_ms)),
            committed_ms: needs_quorum.then_some(turn_ms),
            ordered_ms: (!needs_quorum).then_some(turn_ms),
            answered_ms,
        };
        self.driver.slow_log.log(client, &Subject { op, path, bytes }, &times);
    }
}
