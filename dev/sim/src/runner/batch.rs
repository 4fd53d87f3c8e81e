//! Runs many seeds in parallel and sums up the results.

use std::sync::{Mutex, PoisonError};
use std::thread;

use crate::checkers::Violation;
use crate::plan::Plan;
use crate::simulation::run;

/// The combined result of many runs.
#[derive(Clone, Debug, Default)]
pub struct Summary {
    /// Simulated seconds.
    pub seconds: u64,
    /// The number of replies checked.
    pub checked: usize,
    /// The number of server starts.
    pub starts: usize,
    /// The number of reconfigurations that took effect.
    pub reconfigs: usize,
    /// The seeds that failed, in ascending order.
    pub failed: Vec<(u64, Violation)>,
}

impl Summary {
    fn run_plan(&mut self, seed: u64, plan: &Plan) {
        let report = run(plan);
        self.seconds += plan.seconds;
        self.checked += report.checked;
        self.starts += report.starts;
        self.reconfigs += report.reconfigs;
        self.failed.extend(report.violation.map(|violation| (seed, violation)));
    }

    fn add(&mut self, other: Summary) {
        self.seconds += other.seconds;
        self.checked += other.checked;
        self.starts += other.starts;
        self.reconfigs += other.reconfigs;
        self.failed.extend(other.failed);
    }
}

/// Runs the plan for each seed, with one thread per CPU. Each run is single-threaded.
#[must_use]
pub fn run_many(
    make_plan: impl Fn(u64) -> Plan + Sync,
    seeds: impl Iterator<Item = u64> + Send,
) -> Summary {
    let seeds = Mutex::new(seeds);
    let next = || seeds.lock().unwrap_or_else(PoisonError::into_inner).next();
    let live = || {
        let mut summary = Summary::default();
        while let Some(seed) = next() {
            summary.run_plan(seed, &make_plan(seed));
        }
        summary
    };
    let mut all = Summary::default();
    thread::scope(|scope| {
        let processors = thread::available_parallelism().map_or(1, usize::from);
        let threads: Vec<_> = (0..processors).map(|_| scope.spawn(live)).collect();
        for thread in threads {
            all.add(thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)));
        }
    });
    all.failed.sort_by_key(|(seed, _)| *seed);
    all
}
