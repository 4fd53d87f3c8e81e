//! Records the statistics of answered requests, once for each run of replies to one connection.

use std::time::Duration;

use metrics::Summary;
use node::Completion;
use tree::ConnId;
use wire::OpCode;

use super::shell::DriverShell;
use crate::net::connection_handle::ConnectionStats;

/// The longest run. The connection's task cannot count its input while a run is recorded.
const RUN_MAX: usize = 128;

/// A request that takes longer than this is timed by the core's clock, in whole milliseconds, and
/// not by sampling. So the histograms miss no outlier.
const SAMPLED_LATENCY_MAX_MS: u64 = 10;

/// The answered requests that are not recorded yet. Empty between turns.
#[derive(Default)]
pub(crate) struct Completions {
    conn: Option<ConnId>,
    run: Vec<Completion>,
}

impl DriverShell<'_> {
    pub(super) fn add_completion(&mut self, conn: ConnId, answered: Completion) {
        if self.completions.conn != Some(conn) || self.completions.run.len() == RUN_MAX {
            self.record_completions();
            self.completions.conn = Some(conn);
        }
        self.completions.run.push(answered);
    }

    /// Records the current run. Call this before the turn reads or drops a connection's statistics.
    pub(super) fn record_completions(&mut self) {
        let Some(conn) = self.completions.conn.take() else { return };
        let run = &self.completions.run;

        if let Some(client) = self.clients.get(&conn) {
            let mut stats = client.stats.lock();
            for batch in run.chunk_by(|left, right| left.received_ms == right.received_ms) {
                self.record_batch(batch, &mut stats);
            }
            self.turn.record_answered(run, &client.state);
        }
        self.completions.run.clear();
    }

    /// Records requests that arrived together. The clock stands still during a turn, so they have
    /// the same latency.
    fn record_batch(&self, batch: &[Completion], stats: &mut ConnectionStats) {
        let recorder = self.recorder;
        let latency_ms = stats.record_responses(batch, self.now.mono_ms);

        let mut writes = 0;
        for run in batch.chunk_by(|left, right| left.op == right.op) {
            let op = run[0].op;
            let count = run.len() as u64;
            let rejected = run.iter().filter(|answered| answered.err != 0).count() as u64;
            recorder.count_requests(op, count - rejected);
            if rejected > 0 {
                recorder.count_rejected_requests(op, rejected);
            }
            writes += if op.is_write() { count } else { 0 };

            // A handshake is no request, so the sampler does not see it.
            let is_sampled = latency_ms <= SAMPLED_LATENCY_MAX_MS && op != OpCode::CreateSession;
            if !is_sampled {
                recorder.request_timed(op, Duration::from_millis(latency_ms), count);
            }

            // A timed request is taken even if it is not sampled, or it would block the later ones.
            for timed in run.iter().filter_map(|answered| stats.take_timed(*answered)) {
                if is_sampled {
                    recorder.request_timed(op, timed.received.elapsed(), timed.weight);
                }
            }
        }

        let reads = batch.len() as u64 - writes;
        recorder.requests_answered(latency_ms, reads + writes);
        recorder.sample_many(Summary::UpdateLatency, latency_ms, writes);
        recorder.sample_many(Summary::ReadLatency, latency_ms, reads);
        if self.turn.is_member() {
            recorder.sample_many(Summary::WriteCommitProcTimeMs, latency_ms, writes);
            recorder.sample_many(Summary::ReadCommitProcTimeMs, latency_ms, reads);
        }
    }
}
