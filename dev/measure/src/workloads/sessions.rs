//! Workloads with many sessions, watches or misbehaving clients.

use std::thread;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use harness::{bad_clients, process};
use serde_json::Value;

use super::Fixture;
use super::report::{figures, number};
use crate::machine;
use crate::record::Measurements;
use crate::row::{TreeSpec, WatchLayout};
use crate::subject::Subject;

const JCMD_DEADLINE: Duration = Duration::from_secs(120);

impl Fixture<'_> {
    /// Measures the memory per idle session, after a warm-up that excludes one-time allocations.
    pub(super) fn idle_sessions(&self, count: u32) -> Result<Measurements> {
        let tool = self.tool();
        tool.run("sessions", &["--count", "100"])?;
        let before = self.used_bytes()?;
        // Each TLS handshake in progress takes more memory than the session that it opens.
        let limit = if self.setup.uses_tls { &["--in-flight", "16"][..] } else { &[] };
        let held = tool.hold("sessions", &[&["--count", &count.to_string()], limit].concat())?;
        let after = self.used_bytes()?;
        let refused = number(&held.release()?, &["refused"])?;
        ensure!(refused == 0.0, "{refused} of {count} sessions were refused");
        Ok(figures([("bytes_each", bytes_each(before, after, count))]))
    }

    pub(super) fn watches(&self, watched: WatchLayout) -> Result<Measurements> {
        let tool = self.tool();
        tool.run("watches", &["--missing", "--count", "1000"])?;
        match watched {
            WatchLayout::Missing(count) => {
                let count = self.scale.count(count);
                let before = self.used_bytes()?;
                let many = self.held(&["--missing", "--count", &count.to_string()])?;
                Ok(figures([("bytes_each", bytes_each(before, many, count))]))
            }
            WatchLayout::Sparse(count) => {
                let tree = TreeSpec { keys: count, shape: "flat", value_bytes: Some(0) };
                let (path, _) = self.fill(tree)?;
                let count = self.scale.count(count);
                let (one, all) = ("1", count.to_string());
                let few = self.held(&["--spread", "--at", &path, "--count", one])?;
                let many = self.held(&["--spread", "--at", &path, "--count", &all])?;
                Ok(figures([("bytes_each", bytes_each(few, many, count - 1))]))
            }
            WatchLayout::Shared { sessions, paths } => {
                let sessions = self.scale.count(sessions);
                // Compare one watch per session with one on every path, so that only the watches
                // differ.
                let few = self.shared(sessions, 1)?;
                let many = self.shared(sessions, paths)?;
                Ok(figures([("bytes_each", bytes_each(few, many, sessions * (paths - 1)))]))
            }
        }
    }

    pub(super) fn fan_out(&self, watchers: u32) -> Result<Measurements> {
        let watchers = watchers.to_string();
        let report = self.tool().run("fan-out", &["--watchers", &watchers, "--events", "11"])?;
        Ok(figures([
            ("last_us", number(&report, &["last_us", "median"])?),
            ("ping_late_us", number(&report, &["ping_late_us_max"])?),
        ]))
    }

    pub(super) fn with_bad_clients(&self, count: u32) -> Result<Measurements> {
        let count = bad_clients::raise_file_limit(usize::try_from(count)?)?;
        let (tool, whole) = (self.tool(), self.scale.measured + self.scale.warm_up);
        let p99_us = |report: &Value| number(report, &["latency_us", "p99"]);
        let baseline_us = p99_us(&tool.low_rate_client(200, whole)?)?;
        let (connected, client) = thread::scope(|scope| {
            let connecting =
                scope.spawn(|| bad_clients::connect_bad_clients(tool.address, count, whole));
            let client = tool.low_rate_client(200, whole);
            (connecting.join(), client)
        });
        connected.ok().context("the misbehaving clients panicked")??;
        let disturbed_us = p99_us(&client?)?;
        Ok(figures([("baseline_p99_us", baseline_us), ("p99_us", disturbed_us)]))
    }

    pub(super) fn burst(&self, count: u32) -> Result<Measurements> {
        let before = machine::listen_drops()?;
        let report = self.tool().run("sessions", &["--count", &count.to_string()])?;
        let drops = machine::listen_drops()?.saturating_sub(before);

        // The tool only counts refusals, and refusing a session is faster than opening it.
        let refused = number(&report, &["refused"])?;
        ensure!(refused == 0.0, "{refused} of {count} sessions were refused");

        Ok(figures([
            ("elapsed_s", number(&report, &["elapsed_s"])?),
            ("p99_us", number(&report, &["latency_us", "p99"])?),
            ("listen_drops", drops as f64),
        ]))
    }

    /// Returns the server's memory while each of `sessions` watches each of `paths`.
    fn shared(&self, sessions: u32, paths: u32) -> Result<u64> {
        let (sessions, paths) = (sessions.to_string(), paths.to_string());
        self.held(&["--shared", "--sessions", &sessions, "--count", &paths])
    }

    /// Returns the server's memory while the watches described by `arguments` are set.
    fn held(&self, arguments: &[&str]) -> Result<u64> {
        let held = self.tool().hold("watches", arguments)?;
        let bytes = self.used_bytes()?;
        held.release()?;
        Ok(bytes)
    }

    /// Returns the server's RSS, or the size of a JVM's live objects. A JVM's RSS does not grow
    /// while new objects fit into heap that garbage has made resident.
    pub(super) fn used_bytes(&self) -> Result<u64> {
        if self.subject != Subject::Java {
            return Ok(self.running.usage()?.rss_bytes);
        }
        // The histogram follows a full collection, and ends with `Total OBJECTS BYTES`.
        let (mut jcmd, mut last) = (crate::java::tool("jcmd"), String::new());
        jcmd.args([&self.running.pid().to_string(), "GC.class_histogram"]);
        let status =
            process::run_lines(&mut jcmd, JCMD_DEADLINE, |line| line.clone_into(&mut last))?;
        let total = last.strip_prefix("Total").and_then(|it| it.split_whitespace().nth(1));
        Ok(total.with_context(|| format!("jcmd printed no total ({status}): {last}"))?.parse()?)
    }
}

/// Returns the memory growth per item, in bytes.
fn bytes_each(before: u64, after: u64, count: u32) -> f64 {
    after.saturating_sub(before) as f64 / f64::from(count)
}
