//! Deep pipelines on all members of an ensemble, measured once the JVMs have warmed up.

use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use compat::ensemble::Ensemble;
use compat::process;

use super::Fixture;
use super::report::load_figures;
use super::running::RunningServer;
use super::tool::RunLength;
use crate::record::Measurements;
use crate::row::Traffic;
use crate::subject::Subject;

/// A JVM is warm once it compiles for less than this share of the time. It never stops entirely.
const COMPILING_SHARE_MAX: f64 = 0.05;
const WARM_UP_DEADLINE: Duration = Duration::from_secs(600);
const JSTAT_DEADLINE: Duration = Duration::from_secs(60);

impl Fixture<'_> {
    pub(super) fn deep_load(&self, traffic: &Traffic) -> Result<Measurements> {
        let RunningServer::Replicated(ensemble, leader) = &self.running else {
            bail!("a deep load needs an ensemble");
        };

        // With the leader first, it gets the same share of the connections in every round.
        let servers = ensemble.addrs(&ensemble.ids_from(*leader));
        let traffic = Traffic { outstanding: self.scale.count(traffic.outstanding), ..*traffic };
        let load = |length| self.tool().spread_load(&servers, &traffic, length, self.path());

        // A run at reduced scale publishes nothing, so it need not wait.
        if self.subject == Subject::Java && self.scale.divisor == 1 {
            let step =
                RunLength::Time { measured: 3 * self.scale.warm_up, warm_up: Duration::ZERO };
            let deadline = Instant::now() + WARM_UP_DEADLINE;
            repeat_until_compiled(ensemble, deadline, || load(step).map(drop))?;
        }

        load_figures(&load(self.length())?)
    }
}

/// Repeats `load` until every member is warm. Throughput would not show that: it can stay flat for
/// long while the compilers compete with the load for the CPU.
fn repeat_until_compiled(
    ensemble: &Ensemble,
    deadline: Instant,
    load: impl Fn() -> Result<()>,
) -> Result<()> {
    let compile_times_s = || -> Result<Vec<f64>> {
        ensemble.ids().into_iter().map(|id| compile_time_s(ensemble[id].pid())).collect()
    };

    let mut before = compile_times_s()?;
    loop {
        let started = Instant::now();
        load()?;
        let elapsed_s = started.elapsed().as_secs_f64();

        let after = compile_times_s()?;
        let shares = after.iter().zip(&before).map(|(after, before)| (after - before) / elapsed_s);
        let share = shares.fold(0.0, f64::max);
        if share < COMPILING_SHARE_MAX {
            return Ok(());
        }
        ensure!(
            Instant::now() < deadline,
            "warm-up timed out; a JVM still compiles {:.0}% of the time",
            100.0 * share
        );

        before = after;
    }
}

/// Returns the time that a JVM has spent compiling since its start.
fn compile_time_s(pid: u32) -> Result<f64> {
    let mut jstat = Command::new("jstat");
    // Other locales may print a decimal comma.
    jstat.env("LC_ALL", "C").args(["-compiler", &pid.to_string()]);
    let mut last = String::new();
    let status = process::run_lines(&mut jstat, JSTAT_DEADLINE, |line| line.clone_into(&mut last))?;

    // The columns start with `Compiled Failed Invalid Time`.
    let time_s = last.split_whitespace().nth(3).and_then(|it| it.parse::<f64>().ok());
    time_s.with_context(|| format!("jstat printed no compile time ({status}): {last}"))
}
