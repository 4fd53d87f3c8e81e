//! Soak runs: the test suites at full size, which is too slow for CI. A run proceeds in slices and
//! records its progress, so an interrupted run can resume.

use std::fs;
use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::{Result, bail, ensure};

use crate::process::{run, run_lines};
use crate::workspace::{self, git, root};

/// The progress of each soak run, one table row each.
const RECORD: &str = "target/campaigns.md";

/// Time limit for one slice, with its build. The longest slice runs for an hour.
const SLICE_DEADLINE: Duration = Duration::from_secs(2 * 3600);

/// Selects a suite that runs real servers.
const REAL: &str = "--package=rookeeper";

/// A soak run of one suite.
struct Campaign {
    name: &'static str,
    /// The `cargo test` arguments that select the test.
    suite: &'static [&'static str],
    /// The environment variable that sets the size of a slice.
    variable: &'static str,
    slice: u64,
    total: u64,
    unit: &'static str,
}

const CAMPAIGNS: &[Campaign] = &[
    Campaign {
        name: "differential",
        suite: &[REAL, "--test", "slow", "interop::differential::"],
        variable: "ROOKEEPER_OPERATIONS",
        slice: 50_000,
        total: 1_000_000,
        unit: "requests compared",
    },
    Campaign {
        name: "files",
        suite: &[REAL, "--test", "slow", "interop::cross_open::"],
        variable: "ROOKEEPER_ROUNDS",
        slice: 10,
        total: 100,
        unit: "round trips between Apache ZooKeeper and Rookeeper",
    },
    Campaign {
        name: "crash",
        suite: &[REAL, "--test", "slow", "server::disk::crash::"],
        variable: "ROOKEEPER_KILLS",
        slice: 20,
        total: 1000,
        unit: "kills under load",
    },
    Campaign {
        name: "history",
        suite: &[REAL, "--test", "slow", "ensemble::history::standalone_server_passes"],
        variable: "ROOKEEPER_KILLS",
        slice: 50,
        total: 1000,
        unit: "kills under load, with history checks",
    },
    Campaign {
        name: "members",
        suite: &[REAL, "--test", "slow", "ensemble::history::members::"],
        variable: "ROOKEEPER_ROUNDS",
        slice: 1,
        total: 13,
        unit: "rounds of 24 kills, 12 partitions and 2 pauses on three and five hosts, with history checks",
    },
    Campaign {
        name: "soak",
        suite: &[REAL, "--test", "slow", "ensemble::history::soak::"],
        variable: "ROOKEEPER_MINUTES",
        slice: 60,
        total: 60,
        unit: "minutes of three members with TLS and Curator, with a kill or a pause in each",
    },
    Campaign {
        name: "replacements",
        suite: &[REAL, "--test", "slow", "ensemble::history::replacements::replacing_every_member"],
        variable: "ROOKEEPER_MIXED_ROUNDS",
        slice: 5,
        total: 10,
        unit: "replacements of all members of a mixed ensemble under kills, with history checks",
    },
    Campaign {
        name: "kills",
        suite: &[REAL, "--test", "slow", "servers_keep_acknowledged_writes_through_kills"],
        variable: "ROOKEEPER_KILLS",
        slice: 50,
        total: 300,
        unit: "kills in ensembles of three and five hosts",
    },
    Campaign {
        name: "partitions",
        suite: &[REAL, "--test", "slow", "packets_are_dropped"],
        variable: "ROOKEEPER_PARTITIONS",
        slice: 1,
        total: 9,
        unit: "rounds of eight partitions of three hosts and four of five",
    },
    Campaign {
        name: "older-releases",
        suite: &[REAL, "--test", "slow", "from_older_releases"],
        variable: "ROOKEEPER_RELEASES",
        slice: 6,
        total: 6,
        unit: "migrations from older Apache ZooKeeper releases and back",
    },
    Campaign {
        name: "failovers",
        suite: &[REAL, "--test", "slow", "mixed_ensemble_keeps"],
        variable: "ROOKEEPER_KILLS",
        slice: 50,
        total: 300,
        unit: "kills in an ensemble with Apache ZooKeeper",
    },
    Campaign {
        name: "simulated-server",
        suite: &["--profile=campaign", "-p", "rookeeper-sim", "--test", "servers", "a_server"],
        variable: "ROOKEEPER_RUNS",
        slice: 2000,
        total: 100_000,
        unit: "simulator runs of one server",
    },
    Campaign {
        name: "simulated-ensembles",
        suite: &["--profile=campaign", "-p", "rookeeper-sim", "--test", "servers", "an_ensemble"],
        variable: "ROOKEEPER_RUNS",
        slice: 1000,
        total: 200_000,
        unit: "simulator runs of two to eight servers",
    },
    Campaign {
        name: "recipes",
        suite: &["--profile", "simulation", "-p", "rookeeper-sim", "--test", "programs"],
        variable: "ROOKEEPER_RUNS",
        slice: 1000,
        total: 10_000,
        unit: "simulator runs with recipes",
    },
    Campaign {
        name: "model-check",
        suite: &["--profile", "simulation", "-p", "rookeeper-zab", "--lib", "safe_at_every_step"],
        variable: "ROOKEEPER_WIDE_CHECK",
        slice: 1,
        total: 1,
        unit: "model checks of three servers, up to two writes, crashes and losses of votes or links",
    },
    Campaign {
        name: "damage",
        suite: &["-p", "rookeeper-storage", "--lib", "damage"],
        variable: "ROOKEEPER_CASES",
        slice: 10_000,
        total: 10_000,
        unit: "damaged directories",
    },
];

/// The progress of a soak run. It carries over to later commits, so a run resumes after a fix
/// instead of restarting.
struct Progress {
    done: u64,
    seconds: u64,
    /// The commit at which the run started.
    since: String,
}

/// The names of all soak runs.
#[must_use]
pub fn names() -> Vec<&'static str> {
    CAMPAIGNS.iter().map(|campaign| campaign.name).collect()
}

/// Completes a soak run, resuming it if it was interrupted.
///
/// # Errors
/// Returns an error, which includes the seed, if a slice fails.
pub fn run_campaign(name: &str) -> Result<()> {
    let Some(campaign) = CAMPAIGNS.iter().find(|campaign| campaign.name == name) else {
        bail!("unknown campaign {name}; expected one of {}", names().join(", "));
    };
    let commit = commit()?;
    let first_seed = workspace::seed()?;
    ensure!(
        is_clean()?,
        "the working tree has uncommitted changes; commit them before running a campaign"
    );
    let binary = campaign.suite.contains(&REAL).then(workspace::use_release_build).transpose()?;
    campaign.ensure_has_tests()?;

    let record = root().join(RECORD);
    fs::create_dir_all(root().join("target"))?;
    fs::File::options().create(true).append(true).open(&record)?;
    let unfinished = fs::read_to_string(&record)?.lines().find_map(|row| campaign.progress(row));
    let mut progress =
        unfinished.unwrap_or_else(|| Progress { done: 0, seconds: 0, since: commit.clone() });
    while progress.done < campaign.total {
        let slice = campaign.slice.min(campaign.total - progress.done);
        let seed = first_seed.wrapping_add(progress.done);
        eprintln!("{name}: {} of {} {}, seed {seed}", progress.done, campaign.total, campaign.unit);
        let begun = Instant::now();
        let mut test = campaign.command();
        test.arg("--nocapture")
            .envs(binary.iter().map(|path| (workspace::BIN, path)))
            .env(campaign.variable, slice.to_string())
            .envs([crate::workspace::FULL, crate::workspace::EXHAUSTIVE].map(|name| (name, "1")))
            .env("ROOKEEPER_SEED", seed.to_string());
        let status = run(&mut test, SLICE_DEADLINE)?;
        ensure!(status.success(), "{name} failed at seed {seed}; see the suite's output above");
        progress.done += slice;
        progress.seconds += begun.elapsed().as_secs();
        let text = campaign.record(&fs::read_to_string(&record)?, &progress, &commit);
        fs::write(&record, text)?;
    }
    Ok(())
}

impl Campaign {
    /// The `cargo test` command, up to the arguments of the test program.
    fn command(&self) -> Command {
        // The default profile optimizes no checker.
        let has_profile = self.suite.iter().any(|it| it.starts_with("--profile"));
        let mut test = Command::new("cargo");
        test.current_dir(root()).args(["test", "--quiet"]);
        test.args((!has_profile).then_some("--profile=ci")).args(self.suite).arg("--");
        test
    }

    /// Fails if the filter matches no test, because `cargo test` would pass.
    fn ensure_has_tests(&self) -> Result<()> {
        let mut has_tests = false;
        let status = run_lines(self.command().arg("--list"), SLICE_DEADLINE, |line| {
            has_tests |= line.ends_with(": test");
        })?;

        let arguments = self.suite.join(" ");
        ensure!(status.success(), "failed to build `cargo test {arguments}`");
        ensure!(has_tests, "`cargo test {arguments}` matches no test");
        Ok(())
    }

    /// Parses a row of the record, if it belongs to an unfinished run of this suite.
    fn progress(&self, row: &str) -> Option<Progress> {
        let cells: Vec<&str> = row.split('|').map(str::trim).collect();
        let ["", name, done, total, _, since, _, seconds, ""] = cells[..] else { return None };
        let (done, total) = (done.parse().ok()?, total.parse::<u64>().ok()?);
        let seconds = seconds.parse().ok()?;
        (name == self.name && done < total).then(|| Progress { done, seconds, since: since.into() })
    }

    /// Returns the record with this run's row updated.
    fn record(&self, text: &str, progress: &Progress, until: &str) -> String {
        let Campaign { name, total, unit, .. } = self;
        let Progress { done, seconds, since } = progress;
        let others = text.lines().filter(|row| self.progress(row).is_none());
        let row = format!("| {name} | {done} | {total} | {unit} | {since} | {until} | {seconds} |");
        others.chain([row.as_str()]).flat_map(|line| [line, "\n"]).collect()
    }
}

/// True if no tracked file has uncommitted changes.
fn is_clean() -> Result<bool> {
    let status = git(&["status", "--porcelain", "--untracked-files=no"])?;
    Ok(status.is_empty())
}

fn commit() -> Result<String> {
    git(&["rev-parse", "--short=12", "HEAD"])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_soak_run_resumes_from_its_record() {
        let campaign = &CAMPAIGNS[0];
        let whole = campaign.record("# Campaigns\n", &progress(campaign.total), "b");
        let begun = campaign.record(&whole, &progress(7), "b");
        assert_eq!(begun.lines().count(), 3, "{begun}");
        let on = begun.lines().find_map(|row| campaign.progress(row)).unwrap();
        assert_eq!((on.done, on.seconds, on.since.as_str()), (7, 60, "a"));
        let further = campaign.record(&begun, &progress(8), "c");
        assert_eq!(further.lines().count(), 3, "{further}");
        assert!(CAMPAIGNS[1].progress(further.lines().last().unwrap()).is_none());
    }

    fn progress(done: u64) -> Progress {
        Progress { done, seconds: 60, since: "a".into() }
    }
}
