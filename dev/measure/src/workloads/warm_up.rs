//! Measures a JVM only once its JIT compiler has done its work.

use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use harness::process;

use super::Scale;
use super::tool::{RunLength, Tool};
use crate::java;
use crate::row::{Traffic, Work};
use crate::subject::Subject;

/// A JVM is warm once it compiles for less than this share of the time. It never stops entirely.
const COMPILING_SHARE_MAX: f64 = 0.05;
const WARM_UP_DEADLINE: Duration = Duration::from_secs(600);
const JSTAT_DEADLINE: Duration = Duration::from_secs(60);

/// The load before a workload that cannot be repeated.
const GENERAL_LOAD: Traffic = Traffic {
    mix: "get=50,set=30,create=8,delete=8,children=1,sync=3",
    connections: 30,
    outstanding: 8,
    multi_size: 1,
};

/// How a workload gets a warm JVM.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum WarmUp {
    /// It measures a start, an election or a size, or has a warm-up of its own.
    None,
    /// It is repeated, and its last run counts.
    Repeat,
    /// It stops servers or takes minutes, so a general load runs before it.
    Before,
}

impl WarmUp {
    pub(super) fn of(work: &Work) -> WarmUp {
        match work {
            Work::Memory
            | Work::SmallestHeap(_)
            | Work::IdleSessions(_)
            | Work::Watches(_)
            | Work::Start(_)
            | Work::StartPerZnode { .. }
            | Work::Reconnect { .. }
            | Work::Failover(_)
            | Work::Cloud
            | Work::Grid(_) => WarmUp::None,
            Work::Load(_)
            | Work::DeepLoad(_)
            | Work::Application { .. }
            | Work::CreateAndList(_)
            | Work::FanOut(_)
            | Work::StaleReads(_)
            | Work::Isolation(_) => WarmUp::Repeat,
            Work::IdleCpu
            | Work::LeaderCost(..)
            | Work::ConsoleDirectory
            | Work::History(..)
            | Work::Subtrees(_) => WarmUp::Before,
        }
    }
}

/// The server processes that must be warm.
pub(super) struct Jvms(Vec<u32>);

impl Jvms {
    /// There are none at a reduced scale, which publishes nothing.
    pub(super) fn among(pids: Vec<u32>, subject: Subject, scale: &Scale) -> Jvms {
        Jvms(if subject.is_java() && scale.divisor == 1 { pids } else { Vec::new() })
    }

    /// Repeats `run` until no JVM has compiled much during it, and returns that run's result.
    /// Throughput would not show that: it can stay flat for long while the compilers compete with
    /// the load for the CPU.
    pub(super) fn repeat_until_warm<T>(&self, mut run: impl FnMut() -> Result<T>) -> Result<T> {
        let deadline = Instant::now() + WARM_UP_DEADLINE;
        let mut before = self.compile_times_s()?;

        loop {
            let started = Instant::now();
            let result = run()?;
            let elapsed_s = started.elapsed().as_secs_f64();

            let after = self.compile_times_s()?;
            let spent_s = after.iter().zip(&before).map(|(after, before)| after - before);
            let share = spent_s.fold(0.0, f64::max) / elapsed_s;
            if share < COMPILING_SHARE_MAX {
                return Ok(result);
            }
            ensure!(
                Instant::now() < deadline,
                "warm-up timed out; a JVM still compiles {:.0}% of the time",
                100.0 * share
            );

            before = after;
        }
    }

    /// Warms the JVMs with a mix of requests to these servers, on a small tree of its own.
    pub(super) fn warm_up(&self, tool: &Tool, servers: &str, scale: &Scale) -> Result<()> {
        if self.0.is_empty() {
            return Ok(());
        }

        let length = RunLength::Time { measured: 3 * scale.warm_up, warm_up: Duration::ZERO };
        self.repeat_until_warm(|| tool.spread_load(servers, &GENERAL_LOAD, length, None).map(drop))
    }

    fn compile_times_s(&self) -> Result<Vec<f64>> {
        self.0.iter().copied().map(compile_time_s).collect()
    }
}

/// Returns the time that a JVM has spent compiling since its start.
fn compile_time_s(pid: u32) -> Result<f64> {
    let mut jstat = java::tool("jstat");
    // Other locales may print a decimal comma.
    jstat.env("LC_ALL", "C").args(["-compiler", &pid.to_string()]);
    let mut last = String::new();
    let status = process::run_lines(&mut jstat, JSTAT_DEADLINE, |line| line.clone_into(&mut last))?;

    // The columns start with `Compiled Failed Invalid Time`.
    let time_s = last.split_whitespace().nth(3).and_then(|it| it.parse::<f64>().ok());
    time_s.with_context(|| format!("jstat printed no compile time ({status}): {last}"))
}
