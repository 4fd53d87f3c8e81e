//! The benchmark of session establishment.

use std::time::Duration;

use hdrhistogram::Histogram;

use crate::error::BenchError;
use crate::protocol::target::Target;
use crate::report::recorder::ProgressFn;
use crate::report::{Latency, Report, row};
use crate::workloads::session_pool::SessionPool;

/// Default limit on concurrent connects. More would only fill the server's listen backlog.
pub(crate) const IN_FLIGHT_DEFAULT: usize = 2000;

/// Parameters for opening many sessions as fast as possible.
#[derive(Debug, Clone)]
pub struct Sessions {
    /// The servers to connect to.
    pub target: Target,
    /// Number of sessions.
    pub count: usize,
    /// Limit on concurrent connects; `None` means 2,000.
    pub in_flight: Option<usize>,
}

/// The result of `open_sessions`.
#[derive(Debug, Clone)]
pub struct SessionsReport {
    /// The name in reports, such as `sessions 10000`.
    pub name: String,
    /// Sessions opened.
    pub sessions: u64,
    /// Time from the first connect to the last established session.
    pub elapsed: Duration,
    /// Time from connect to established session, in microseconds.
    pub latency_us: Histogram<u64>,
    /// Connections that were refused, or closed before they had a session.
    pub refused: u64,
}

impl SessionsReport {
    /// Formats the report as a table.
    #[must_use]
    pub fn table(&self) -> String {
        let elapsed = self.elapsed.as_secs_f64();
        let per_second = if elapsed > 0.0 { self.sessions as f64 / elapsed } else { 0.0 };
        format!(
            "{}\n{}\n{} open after {elapsed:.3} s, {} refused\n",
            Report::heading(),
            row(&self.name, per_second, &self.latency_us),
            self.sessions,
            self.refused
        )
    }

    /// Returns the report as a JSON object.
    #[must_use]
    pub fn json(&self) -> serde_json::Value {
        serde_json::json!({
            "name": self.name,
            "sessions": self.sessions,
            "elapsed_s": self.elapsed.as_secs_f64(),
            "latency_us": Latency::of(&self.latency_us),
            "refused": self.refused,
        })
    }
}

/// Opens the sessions. They stay open until the pool is closed or dropped.
///
/// # Errors
/// Returns an error if the server times out or sends an invalid handshake reply. Refused sessions
/// are only counted.
pub fn open_sessions(
    sessions: &Sessions,
    on_progress: ProgressFn<'_>,
) -> Result<(SessionPool, SessionsReport), BenchError> {
    let in_flight = sessions.in_flight.unwrap_or(IN_FLIGHT_DEFAULT);
    if sessions.count == 0 || in_flight == 0 {
        return Err(BenchError::InvalidLoad("sessions must not be zero"));
    }

    let (pool, opened) =
        SessionPool::open(&sessions.target, sessions.count, in_flight, on_progress)?;
    let report = SessionsReport {
        name: format!("sessions {}", sessions.count),
        sessions: opened.latency_us.len(),
        elapsed: opened.elapsed,
        latency_us: opened.latency_us,
        refused: opened.refused,
    };
    Ok((pool, report))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::report::recorder::new_histogram;

    #[test]
    fn json_has_every_field() {
        let mut latency_us = new_histogram();
        latency_us.record(7).unwrap();
        let elapsed = Duration::from_millis(500);
        let name = "sessions 2".to_owned();
        let report = SessionsReport { name, sessions: 1, elapsed, latency_us, refused: 1 };
        let latency = serde_json::json!({
            "min": 7, "p50": 7, "p90": 7, "p99": 7, "p99_9": 7, "max": 7, "mean": 7.0
        });
        let expected = serde_json::json!({
            "name": "sessions 2", "sessions": 1, "elapsed_s": 0.5, "latency_us": latency, "refused": 1
        });
        assert_eq!(report.json(), expected);
        assert!(report.table().contains("1 open after 0.500 s, 1 refused"));
    }
}
