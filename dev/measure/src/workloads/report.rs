//! Turns a load's report into measurements.

use anyhow::{Context, Result, ensure};
use serde_json::Value;

use crate::record::Measurements;

/// Extracts the measurements from a load report.
pub(super) fn load_figures(report: &Value) -> Result<Measurements> {
    ensure!(number(report, &["operations"])? > 0.0, "nothing was measured: {report}");
    let latency = |key: &str| number(report, &["latency_us", key]);
    Ok(figures([
        ("ops_per_s", number(report, &["operations_per_s"])?),
        ("p50_us", latency("p50")?),
        ("p99_us", latency("p99")?),
        ("p99_9_us", latency("p99_9")?),
    ]))
}

pub(super) fn figures<const N: usize>(of: [(&str, f64); N]) -> Measurements {
    of.into_iter().map(|(key, figure)| (key.to_owned(), figure)).collect()
}

pub(super) fn number(report: &Value, path: &[&str]) -> Result<f64> {
    let found = path.iter().fold(report, |value, key| &value[*key]);
    found.as_f64().with_context(|| format!("no number {} in {report}", path.join(".")))
}
