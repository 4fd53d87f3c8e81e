//! The log line for a slow request: its client, its path, and where its time went (C-197).

use wire::OpCode;

use super::connection_handle::ConnectionHandle;
use super::log_limits::{IntervalLimiter, shorten_path};

/// The minimum time between two lines. A stall makes thousands of requests slow at once.
const INTERVAL_MS: i64 = 1000;

/// When a request finished each stage, on the monotonic clock; `None` for a stage that it lacks.
#[derive(Default)]
pub(crate) struct Timeline {
    pub(crate) received_ms: i64,
    /// The core has taken it, or a direct read has the lock.
    pub(crate) started_ms: i64,
    /// Its transaction is queued for this server's log.
    pub(crate) prepared_ms: Option<i64>,
    pub(crate) durable_ms: Option<i64>,
    /// A write is committed, or the leader has answered a `sync`.
    pub(crate) committed_ms: Option<i64>,
    /// The connection's earlier requests are answered.
    pub(crate) ordered_ms: Option<i64>,
    pub(crate) answered_ms: i64,
}

/// What a line says about the request itself.
pub(crate) struct Subject<'r> {
    pub(crate) op: OpCode,
    pub(crate) path: Option<&'r [u8]>,
    pub(crate) bytes: usize,
}

#[derive(Default)]
pub(crate) struct SlowLog {
    limiter: IntervalLimiter,
}

impl SlowLog {
    /// Counts a slow request. Returns true if it is to be [logged](SlowLog::log).
    pub(crate) fn should_log(&self, now_ms: i64) -> bool {
        self.limiter.should_log(now_ms, INTERVAL_MS)
    }

    #[cold]
    pub(crate) fn log(&self, client: &ConnectionHandle, subject: &Subject<'_>, times: &Timeline) {
        // The stages add up to the total, even if the clock was read out of order.
        let mut last_ms = times.received_ms;
        let mut until = |end_ms: i64| {
            let took_ms = (end_ms.min(times.answered_ms) - last_ms).max(0);
            last_ms += took_ms;
            took_ms
        };
        let queue_ms = until(times.started_ms);
        let ends = [times.prepared_ms, times.durable_ms, times.committed_ms, times.ordered_ms];
        let [prepare_ms, disk_ms, commit_ms, order_ms] = ends.map(|end| end.map(&mut until));

        let path = subject.path.filter(|path| path.starts_with(b"/"));
        let path = path.map(shorten_path);
        // The variants have the names of ZooKeeper's operations.
        let mut op = format!("{:?}", subject.op);
        op[..1].make_ascii_lowercase();
        let identity = client.identities.lock().joined();

        tracing::info!(
            peer = %client.peer,
            session = %client.state.session(),
            identity,
            %op,
            path = path.as_deref(),
            bytes = subject.bytes,
            total_ms = times.answered_ms - times.received_ms,
            queue_ms,
            prepare_ms,
            disk_ms,
            commit_ms,
            order_ms,
            execute_ms = until(times.answered_ms),
            skipped = self.limiter.take_skipped(),
            "slow request"
        );
    }
}
