//! Turns a load's report into measurements.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use harness::processes::usage::Usage;
use serde_json::Value;

use super::Scale;
use crate::record::Measurements;

/// Runs `load` for the warm-up and again for the measurement, and adds the server's CPU time per
/// request during the second run.
pub(super) fn load_with_cpu(
    scale: &Scale,
    load: impl Fn(Duration) -> Result<Measurements>,
    usage: impl Fn() -> Result<Usage>,
) -> Result<Measurements> {
    // A load fails if it has no reply, which a smoke run's warm-up is too short to guarantee.
    load(scale.warm_up.max(Scale::SMOKE.measured))?;
    let before = usage()?.cpu;
    let mut found = load(scale.measured)?;
    let spent = usage()?.cpu.saturating_sub(before);
    let cpu_us_per_s = 1e6 * spent.div_duration_f64(scale.measured);
    found.insert("cpu_us_each".into(), cpu_us_per_s / found["ops_per_s"]);
    Ok(found)
}

/// Extracts the measurements from a load report.
pub(super) fn load_figures(report: &Value) -> Result<Measurements> {
    ensure!(number(report, &["operations"])? > 0.0, "nothing was measured: {report}");
    let latency = |key: &str| number(report, &["latency_us", key]);
    Ok(figures([
        ("ops_per_s", number(report, &["operations_per_s"])?),
        ("p50_us", latency("p50")?),
        ("p99_us", latency("p99")?),
        ("p99_9_us", latency("p99_9")?),
        ("max_us", latency("max")?),
    ]))
}

pub(super) fn figures<const N: usize>(of: [(&str, f64); N]) -> Measurements {
    of.into_iter().map(|(key, figure)| (key.to_owned(), figure)).collect()
}

pub(super) fn number(report: &Value, path: &[&str]) -> Result<f64> {
    let found = path.iter().fold(report, |value, key| &value[*key]);
    found.as_f64().with_context(|| format!("no number {} in {report}", path.join(".")))
}
