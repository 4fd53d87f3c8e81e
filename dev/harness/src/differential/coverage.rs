//! Counts how often each operation returned each result, to verify that a run exercised them all.

use std::collections::BTreeMap;
use std::fmt;

use wire::{ErrorCode, Limits, MultiResult, OpCode, WriteRequest, read_results};

use super::reachable::REACHABLE;
use super::step::{Request, Step};
use super::transcript::{Observation, ObservationKind};
use crate::processes::client::reader;

/// Minimum number of times that each reachable result must occur.
pub const TIMES_MIN: usize = 20;
/// Minimum percentage of requests that must succeed.
pub const SUCCESS_PERCENT_MIN: usize = 40;
/// Minimum number of watch events per ten requests.
pub const EVENTS_MIN_IN_10: usize = 1;

/// Counts of results by operation.
#[derive(Clone, Debug, Default)]
pub struct Coverage {
    /// Counts by operation name, then by error code.
    answers: BTreeMap<String, BTreeMap<i32, usize>>,
    /// Number of requests answered.
    pub requests: usize,
    /// Number of requests without an error, including errors inside a multi.
    pub successes: usize,
    /// Number of watch notifications.
    pub events: usize,
}

impl Coverage {
    /// Counts the results of a step.
    pub fn count(&mut self, step: &Step, seen: &[Observation]) {
        for observation in seen {
            match &observation.kind {
                ObservationKind::Reply { request, err, body, .. } => {
                    self.count_reply(&step.requests()[*request], *err, body);
                }
                ObservationKind::Event(_) => self.events += 1,
                _ => {}
            }
        }
    }

    fn count_reply(&mut self, request: &Request, err: i32, body: &[u8]) {
        let op = request.known_op();
        let row = op.map_or_else(|| "no operation".into(), |op| format!("{op:?}"));
        self.requests += 1;
        self.record(row, err);
        let within = match op {
            Some(OpCode::Multi) if err == 0 => self.count_multi(&request.body, body),
            Some(OpCode::MultiRead) if err == 0 => self.count_multi_read(body),
            _ => 0,
        };
        if err == 0 && within == 0 {
            self.successes += 1;
        }
    }

    fn record(&mut self, row: String, err: i32) {
        *self.answers.entry(row).or_default().entry(err).or_default() += 1;
    }

    /// Counts the result of each operation, and returns the first error.
    fn count_multi(&mut self, request: &[u8], reply: &[u8]) -> i32 {
        let ops = WriteRequest::decode(OpCode::Multi, request, Limits::default());
        let (Ok(WriteRequest::Multi(ops)), Ok(results)) = (ops, read_results(&mut reader(reply)))
        else {
            return 0;
        };
        let codes: Vec<i32> = results.iter().map(code).collect();
        let failed = codes.iter().position(|code| *code != 0);
        for (n, op) in ops.iter().enumerate() {
            let row = format!("Multi/{:?}", op.op());
            match failed {
                // Rolled back or never attempted, so the result does not depend on this operation.
                Some(failing) if n != failing => self.record("Multi/others".into(), codes[n]),
                _ => {
                    self.record("Multi/any".into(), codes[n]);
                    self.record(row, codes[n]);
                }
            }
        }
        failed.map_or(0, |failing| codes[failing])
    }

    fn count_multi_read(&mut self, reply: &[u8]) -> i32 {
        let Ok(results) = read_results(&mut reader(reply)) else {
            return 0;
        };
        let mut first = 0;
        for result in &results {
            let code = code(result);
            self.record("MultiRead/any".into(), code);
            if first == 0 {
                first = code;
            }
        }
        first
    }

    /// Adds another run's counts.
    pub fn add(&mut self, other: &Coverage) {
        for (row, codes) in &other.answers {
            let mine = self.answers.entry(row.clone()).or_default();
            for (code, times) in codes {
                *mine.entry(*code).or_default() += times;
            }
        }
        self.requests += other.requests;
        self.successes += other.successes;
        self.events += other.events;
    }

    /// Lists the coverage requirements that are not met.
    #[must_use]
    pub fn gaps(&self) -> Vec<String> {
        let mut gaps = Vec::new();
        for (row, codes) in REACHABLE {
            for code in *codes {
                let times = self.times(row, *code);
                if times < TIMES_MIN {
                    gaps.push(format!("{row} answered {} {times} times", name(*code)));
                }
            }
        }
        if self.successes * 100 < self.requests * SUCCESS_PERCENT_MIN {
            gaps.push(format!("{} successes", self.successes));
        }
        if self.events < self.requests * EVENTS_MIN_IN_10 / 10 {
            gaps.push(format!("{} events", self.events));
        }
        gaps
    }

    fn times(&self, row: &str, code: i32) -> usize {
        let codes = self.answers.get(row);
        codes.and_then(|codes| codes.get(&code)).copied().unwrap_or(0)
    }
}

impl fmt::Display for Coverage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (row, codes) in &self.answers {
            write!(f, "{row:24}")?;
            for (code, times) in codes.iter().rev() {
                write!(f, " {} {times}", name(*code))?;
            }
            writeln!(f)?;
        }
        write!(
            f,
            "{} requests, {} % successes, {} events",
            self.requests,
            self.successes * 100 / self.requests.max(1),
            self.events
        )
    }
}

fn code(result: &MultiResult<'_>) -> i32 {
    match result {
        MultiResult::Error(code) => *code,
        _ => 0,
    }
}

fn name(code: i32) -> String {
    if code == 0 {
        return "ok".into();
    }
    ErrorCode::from_code(code).map_or_else(|| code.to_string(), |code| format!("{code:?}"))
}
