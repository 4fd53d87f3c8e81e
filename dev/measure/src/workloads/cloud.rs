//! The latencies of an ensemble on slow disks and long links, in a network of its own.

use std::net::SocketAddr;
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use harness::client::{Session, watch_body};
use harness::{ChildProcess, class_path, java, javac};
use wire::{CreateMode, OpCode};

use super::isolation::{SESSION_TIMEOUT_MS, percentile_us, request, send_all, set};
use super::report::number;
use super::tool::Tool;
use super::{Fixture, Scale};
use crate::cloud_cases::{CASES, Case, Probe, Statistic};
use crate::gray::NO_DNS;
use crate::record::Measurements;
use crate::row::TreeSpec;

const SMALL_VALUES: TreeSpec = TreeSpec { keys: 1000, shape: "flat", value_bytes: Some(100) };
const LARGE_VALUES: TreeSpec = TreeSpec { keys: 10, shape: "flat", value_bytes: Some(100_000) };

/// After this time without traffic, TCP starts slowly again.
pub(super) const IDLE_TIME: Duration = Duration::from_secs(2);

/// How often the pipeline is sent.
const PIPELINES: usize = 11;

/// The pause between two new sessions.
const SESSION_PAUSE: Duration = Duration::from_millis(10);

/// A running ensemble with its trees.
struct Cloud<'a> {
    scale: &'a Scale,
    /// The leader, and then the followers.
    members: Vec<SocketAddr>,
    /// The tool for the leader.
    tool: Tool,
    small_tree: String,
    large_tree: String,
}

impl Fixture<'_> {
    /// Measures all cases.
    pub(super) fn cloud_latencies(&self) -> Result<Measurements> {
        let cloud = Cloud::prepare(self)?;
        let jvms = self.jvms();

        let mut found = Measurements::new();
        for case in CASES {
            self.set_round_trip(case.place.round_trip);
            let latency_us = jvms.repeat_until_warm(|| cloud.measure(case));
            found.insert(case.key.into(), latency_us.context(case.key)?);
        }

        self.running.ensure_same_leader()?;
        Ok(found)
    }
}

impl<'a> Cloud<'a> {
    fn prepare(fixture: &Fixture<'a>) -> Result<Cloud<'a>> {
        let tool = fixture.tool();
        Ok(Cloud {
            scale: fixture.scale,
            members: fixture.running.addresses(),
            small_tree: tool.fill(SMALL_VALUES)?,
            large_tree: tool.fill(LARGE_VALUES)?,
            tool,
        })
    }

    /// Returns the case's latency in microseconds.
    fn measure(&self, case: &Case) -> Result<f64> {
        let small = self.small_tree.as_str();
        match case.probe {
            Probe::SetAtLeader => self.open_loop(0, small, "set=100", 100, "mean"),
            Probe::SetAtFollower => self.open_loop(1, small, "set=100", 100, "mean"),
            Probe::Sync => self.open_loop(1, small, "sync=100", 100, "mean"),
            Probe::BusySession => self.open_loop(1, small, "get=90,set=10", 3000, "mean"),
            Probe::LargeSets(statistic) => {
                let statistic = match statistic {
                    Statistic::Mean => "mean",
                    Statistic::P99 => "p99",
                };
                thread::sleep(IDLE_TIME / self.scale.divisor);
                self.open_loop(1, &self.large_tree, "set=100", 20, statistic)
            }
            Probe::Pipeline => self.pipeline(),
            Probe::NewSession => self.new_session(),
            Probe::Lock => self.curator_lock("alone"),
            Probe::LockHandOver => self.curator_lock("hand-over"),
        }
    }

    /// Returns a statistic of the latency of one session on a fixed schedule.
    fn open_loop(
        &self,
        member: usize,
        tree: &str,
        mix: &str,
        per_second: u32,
        statistic: &str,
    ) -> Result<f64> {
        // Even the smallest scale must span several round trips.
        let length = self.scale.measured.max(Duration::from_secs(1));

        let tool = Tool { address: self.members[member], ..self.tool.clone() };
        let report = tool.open_loop(tree, mix, per_second, length)?;
        number(&report, &["latency_us", statistic])
    }

    /// Returns the median time for 90 times a set and nine gets, on a server that has a large value.
    fn pipeline(&self) -> Result<f64> {
        let mut session = Session::open(self.members[1], SESSION_TIMEOUT_MS)?;
        let small = session.create("/small-", &[0; 100], CreateMode::EphemeralSequential)?;
        let large =
            session.create("/large-", &vec![0; 1_000_000], CreateMode::EphemeralSequential)?;
        session.get_data(&large, false)?;

        let mut group = vec![(OpCode::GetData, watch_body(&small, false)); 10];
        group[0] = request(&set(small, &[1; 100]));
        let requests = Vec::from_iter(group.iter().cycle().take(900).cloned());

        let mut times = Vec::new();
        for _ in 0..PIPELINES {
            let started = Instant::now();
            send_all(&mut session, &requests)?;
            times.push(started.elapsed());

            // This lets the JVM's share of compiling be measured over seconds, as in other cases.
            thread::sleep(self.scale.measured / 20);
        }

        session.close()?;
        Ok(percentile_us(&mut times, 50))
    }

    /// Returns the median time from connecting to the reply to the new session's first write.
    fn new_session(&self) -> Result<f64> {
        let end = Instant::now() + self.scale.measured;
        let mut times = Vec::new();
        while times.is_empty() || Instant::now() < end {
            let started = Instant::now();
            let mut session = Session::open(self.members[1], SESSION_TIMEOUT_MS)?;
            session.create("/first-", &[0; 100], CreateMode::EphemeralSequential)?;
            times.push(started.elapsed());

            session.close()?;
            thread::sleep(SESSION_PAUSE);
        }
        Ok(percentile_us(&mut times, 50))
    }

    /// Returns the median of `LockHandOver` in this mode.
    fn curator_lock(&self, mode: &str) -> Result<f64> {
        let mut session = Session::open(self.members[1], SESSION_TIMEOUT_MS)?;
        let path = session.create("/lock-", b"", CreateMode::PersistentSequential)?;
        session.close()?;

        let classes = javac::compile(&class_path("curator"), &["LockHandOver"])?;
        let mut clients = java(&classes, "LockHandOver");
        clients.env("JAVA_TOOL_OPTIONS", format!("-Dzookeeper.log.level=OFF {NO_DNS}"));
        clients.args(self.members[1..].iter().map(SocketAddr::to_string));
        clients.args([path, self.scale.measured.as_millis().to_string()]).arg(mode);

        let line = ChildProcess::start(&mut clients)?.wait_for_line("median ")?;
        let median = line.strip_prefix("median ").and_then(|it| it.trim().parse().ok());
        median.with_context(|| format!("not a median: {line}"))
    }
}
