//! Checks that a scanner finds the crates of a release binary.
//!
//! cargo-auditable only warns if it cannot embed their list, and stripping could drop it. The
//! image's SBOM would then be empty, and no scanner would report a vulnerable dependency.

use std::path::Path;

use anyhow::{Context, Result, ensure};
use serde_json::Value;

use super::output_of;
use crate::fetch::{self, pins};

/// One of our crates, and two that an advisory could name.
const EXPECTED: [&str; 3] = ["rookeeper-server", "rustls", "tokio"];

/// Scans a binary with Syft, as Docker does for the SBOM of an image.
pub(super) fn check(binary: &Path) -> Result<()> {
    let mut syft = fetch::program(&pins::SYFT)?;
    syft.env("SYFT_CHECK_FOR_APP_UPDATE", "false");
    syft.args(["scan", "--quiet", "--from=file", "--output=syft-json"]).arg(binary);

    let count = count_crates(&output_of(&mut syft)?)?;
    println!("dist: a scanner finds {count} crates in the binary");
    Ok(())
}

/// Counts the crates in Syft's report. Fails if an expected one is missing.
fn count_crates(report: &str) -> Result<usize> {
    let report: Value = serde_json::from_str(report).context("Syft's report is not JSON")?;
    let artifacts = report["artifacts"].as_array().context("Syft's report has no artifacts")?;
    let crates: Vec<&Value> = artifacts.iter().filter(|it| it["type"] == "rust-crate").collect();

    for name in EXPECTED {
        ensure!(
            crates.iter().any(|it| it["name"] == name),
            "a scanner does not find {name} in the binary; build it with `cargo auditable`, or \
             accept it with --no-limits"
        );
    }
    Ok(crates.len())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_binary_without_its_crates_is_refused() {
        let crates = EXPECTED.map(|name| json!({ "type": "rust-crate", "name": name }));
        let count = |crates: &[Value]| count_crates(&json!({ "artifacts": crates }).to_string());

        assert_eq!(count(&crates).unwrap(), 3);
        assert!(count(&crates[..2]).unwrap_err().to_string().contains("find tokio"));
        assert!(count(&[]).is_err());
    }
}
