//! The result of a load, as a table or as JSON.

pub(crate) mod recorder;

use std::fmt::Write;
use std::time::Duration;

use hdrhistogram::Histogram;
use serde::Serialize;

use crate::mix::Operation;
use crate::report::recorder::{PhaseStats, new_histogram};

/// Width of the name column.
const NAME_COLUMNS: usize = 24;

/// The measurements of a load, excluding its warm-up.
#[derive(Debug, Clone)]
pub struct Report {
    /// The mix with connections x outstanding: `get 32x16`.
    pub name: String,
    /// Operations completed during the measured time.
    pub operations: u64,
    /// The measured time.
    pub elapsed: Duration,
    /// Latency in microseconds, from encoding a request (in an open loop, from its due time) to
    /// reading its reply.
    pub latency_us: Histogram<u64>,
    /// Latency in microseconds for each operation of the mix.
    pub by_operation: Vec<(Operation, Histogram<u64>)>,
    /// Statistics for each second of the measured time.
    pub timeline: Vec<SecondStats>,
    /// CPU time of this process in the measured time.
    pub client_cpu: Duration,
    /// The subtree that was used.
    pub path: String,
    /// Open-loop requests that were due but never sent, because the server did not keep up.
    pub missed: u64,
}

/// Statistics for one second of a run.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
pub struct SecondStats {
    /// Index of the second, from 0.
    pub second: u64,
    /// Replies received during the second.
    pub operations: u64,
    /// 99th percentile latency, in microseconds.
    pub p99_us: u64,
    /// Maximum latency, in microseconds.
    pub max_us: u64,
}

impl Report {
    /// `kinds` gives the operation for each index of `measured.by_kind`.
    pub(crate) fn new(
        name: String,
        path: String,
        measured: PhaseStats,
        kinds: &[Operation],
    ) -> Self {
        let mut latency_us = new_histogram();
        let mut by_operation = Vec::new();
        for (operation, histogram) in kinds.iter().zip(measured.by_kind) {
            if let Some(histogram) = histogram {
                latency_us.add(&histogram).expect("equal bounds");
                by_operation.push((*operation, histogram));
            }
        }

        Self {
            name,
            operations: latency_us.len(),
            elapsed: measured.elapsed,
            latency_us,
            by_operation,
            timeline: measured.timeline,
            client_cpu: measured.cpu,
            path,
            missed: measured.missed,
        }
    }

    /// Operations per second; zero if nothing was measured.
    #[must_use]
    pub fn operations_per_second(&self) -> f64 {
        rate(self.operations, self.elapsed)
    }

    /// Formats a heading, a total row, a row per operation of a mixed load, and the number of
    /// missed open-loop requests.
    #[must_use]
    pub fn table(&self) -> String {
        // A long name gets its own line, so that the columns stay aligned.
        let mut table = if self.name.len() > NAME_COLUMNS {
            let total = row("", self.operations_per_second(), &self.latency_us);
            format!("{}\n{}\n{total}\n", Self::heading(), self.name)
        } else {
            format!("{}\n{}\n", Self::heading(), self.row())
        };

        if self.by_operation.len() > 1 {
            for (operation, latency_us) in &self.by_operation {
                let per_second = rate(latency_us.len(), self.elapsed);
                let line = row(&format!("  {}", operation.name()), per_second, latency_us);
                table.push_str(&line);
                table.push('\n');
            }
        }

        if self.missed > 0 {
            let _ = writeln!(
                table,
                "The server did not keep up: {} requests were due and could not be sent. Latencies exclude them.",
                self.missed
            );
        }
        table
    }

    /// The heading over any number of [rows](Self::row).
    #[must_use]
    pub fn heading() -> String {
        format!(
            "{:<NAME_COLUMNS$} {:>10} {:>8} {:>8} {:>8} {:>8} {:>8} {:>8}  latency in us",
            "load", "ops/s", "min", "p50", "p90", "p99", "p99.9", "max"
        )
    }

    /// This report's line of a table.
    #[must_use]
    pub fn row(&self) -> String {
        row(&self.name, self.operations_per_second(), &self.latency_us)
    }

    /// Returns the report as a JSON object.
    #[must_use]
    pub fn json(&self) -> serde_json::Value {
        let by_operation = self.by_operation.iter().map(|(operation, latency_us)| {
            let figures = serde_json::json!({
                "operations": latency_us.len(),
                "latency_us": Latency::of(latency_us),
            });
            (operation.name().to_owned(), figures)
        });
        serde_json::json!({
            "name": self.name,
            "operations": self.operations,
            "elapsed_s": self.elapsed.as_secs_f64(),
            "operations_per_s": self.operations_per_second(),
            "latency_us": Latency::of(&self.latency_us),
            "by_operation": by_operation.collect::<serde_json::Map<_, _>>(),
            "timeline": self.timeline,
            "client_cpu_s": self.client_cpu.as_secs_f64(),
            "path": self.path,
            "missed": self.missed,
        })
    }
}

/// The latency summary in JSON reports, in microseconds.
#[derive(Debug, Clone, Copy, PartialEq, Serialize)]
pub struct Latency {
    /// The minimum.
    pub min: u64,
    /// The median.
    pub p50: u64,
    /// The 90th percentile.
    pub p90: u64,
    /// The 99th percentile.
    pub p99: u64,
    /// The 99.9th percentile.
    pub p99_9: u64,
    /// The maximum.
    pub max: u64,
    /// The mean.
    pub mean: f64,
}

impl Latency {
    pub(crate) fn of(latency_us: &Histogram<u64>) -> Self {
        let at = |quantile| latency_us.value_at_quantile(quantile);
        Self {
            min: latency_us.min(),
            p50: at(0.5),
            p90: at(0.9),
            p99: at(0.99),
            p99_9: at(0.999),
            max: latency_us.max(),
            mean: latency_us.mean(),
        }
    }
}

fn rate(operations: u64, elapsed: Duration) -> f64 {
    if elapsed.is_zero() { 0.0 } else { operations as f64 / elapsed.as_secs_f64() }
}

pub(crate) fn row(name: &str, per_second: f64, latency_us: &Histogram<u64>) -> String {
    let Latency { min, p50, p90, p99, p99_9, max, .. } = Latency::of(latency_us);
    format!(
        "{name:<NAME_COLUMNS$} {per_second:>10.0} {min:>8} {p50:>8} {p90:>8} {p99:>8} {p99_9:>8} {max:>8}"
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    fn report(operations: &[Operation]) -> Report {
        let mut latency_us = new_histogram();
        for us in 1..=1000 {
            latency_us.record(us).unwrap();
        }
        let measured = PhaseStats {
            by_kind: operations.iter().map(|_| Some(latency_us.clone())).collect(),
            elapsed: Duration::from_millis(500),
            timeline: vec![SecondStats { second: 0, operations: 1000, p99_us: 990, max_us: 1000 }],
            cpu: Duration::from_millis(250),
            missed: 0,
        };
        Report::new("get 32x16".to_owned(), "/bench/r1".to_owned(), measured, operations)
    }

    #[test]
    fn rows_align_with_the_heading() {
        assert_eq!(
            report(&[Operation::Get]).table(),
            "load                          ops/s      min      p50      p90      p99    p99.9      max  latency in us\n\
             get 32x16                      2000        1      500      900      990      999     1000\n"
        );
    }

    #[test]
    fn a_mixed_load_has_a_row_for_each_operation() {
        let table = report(&[Operation::Get, Operation::Set]).table();
        let names: Vec<_> = table.lines().map(|line| line[..24].trim_end()).collect();
        assert_eq!(names, ["load", "get 32x16", "  get", "  set"]);
    }

    #[test]
    fn long_name_keeps_columns_aligned() {
        let name = "get=90,set=10 32x128 at 50000/s".to_owned();
        let table = Report { name: name.clone(), ..report(&[Operation::Get]) }.table();
        let lines: Vec<_> = table.lines().collect();
        assert_eq!(lines[1], name);
        assert_eq!(&lines[2][..35], format!("{:>35}", 2000));
    }

    #[test]
    fn table_reports_missed_requests() {
        let late = Report { missed: 7, ..report(&[Operation::Get]) };
        assert!(late.table().contains("7 requests were due"));
    }

    #[test]
    fn json_has_every_field() {
        let json = report(&[Operation::Get]).json();
        let latency = serde_json::json!({
            "min": 1, "p50": 500, "p90": 900, "p99": 990, "p99_9": 999, "max": 1000, "mean": 500.5
        });
        let expected = serde_json::json!({
            "name": "get 32x16",
            "operations": 1000,
            "elapsed_s": 0.5,
            "operations_per_s": 2000.0,
            "latency_us": latency,
            "by_operation": { "get": { "operations": 1000, "latency_us": latency } },
            "timeline": [{ "second": 0, "operations": 1000, "p99_us": 990, "max_us": 1000 }],
            "client_cpu_s": 0.25,
            "path": "/bench/r1",
            "missed": 0,
        });
        assert_eq!(json, expected);
    }
}
