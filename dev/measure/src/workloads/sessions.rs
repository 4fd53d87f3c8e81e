//! Workloads with many sessions or watches.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use harness::process;

use super::Fixture;
use super::report::{figures, number};
use crate::record::Measurements;
use crate::row::TreeSpec;

const JCMD_DEADLINE: Duration = Duration::from_secs(120);

impl Fixture<'_> {
    /// Measures the memory per idle session, after a warm-up that excludes one-time allocations.
    pub(super) fn idle_sessions(&self, count: u32) -> Result<Measurements> {
        let tool = self.tool();
        tool.run("sessions", &["--count", "100"])?;
        let before = self.used_bytes()?;
        let held = tool.hold("sessions", &["--count", &count.to_string()])?;
        let after = self.used_bytes()?;
        let refused = number(&held.release()?, &["refused"])?;
        ensure!(refused == 0.0, "{refused} of {count} sessions were refused");
        Ok(figures([("bytes_each", bytes_each(before, after, count))]))
    }

    /// Measures the memory per watch, after a warm-up that excludes one-time allocations.
    pub(super) fn watches(&self, count: u32) -> Result<Measurements> {
        self.tool().run("watches", &["--missing", "--count", "1000"])?;
        let path = self.fill(TreeSpec { keys: count, shape: "flat", value_bytes: Some(0) })?;

        let count = self.scale.count(count);
        let few = self.held(&["--spread", "--at", &path, "--count", "1"])?;
        let many = self.held(&["--spread", "--at", &path, "--count", &count.to_string()])?;
        Ok(figures([("bytes_each", bytes_each(few, many, count - 1))]))
    }

    pub(super) fn fan_out(&self, watchers: u32) -> Result<Measurements> {
        let watchers = watchers.to_string();
        let report = self.tool().run("fan-out", &["--watchers", &watchers, "--events", "11"])?;
        Ok(figures([
            ("last_us", number(&report, &["last_us", "median"])?),
            ("ping_late_us", number(&report, &["ping_late_us_max"])?),
        ]))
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
        if !self.subject.is_java() {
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
