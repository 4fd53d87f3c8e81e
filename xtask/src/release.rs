//! On-demand checks against the last release: library API compatibility and a rolling upgrade.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result, ensure};

use crate::process::{run, run_lines, run_quiet};
use crate::{cargo, workspace};

/// The commit of the last release.
pub const RELEASE_COMMIT: &str = "f674c75";

/// The crates whose API is stable.
const PUBLIC_CRATES: [&str; 2] = ["rookeeper-client", "rookeeper-recipes"];

const DEADLINE: Duration = Duration::from_secs(3600);

/// Checks with `cargo-semver-checks` that the public crates have no breaking change.
///
/// That tool does not follow re-exports from other crates, such as the client's `Stat` and `Zxid`.
/// The `release` test covers those types.
pub fn check_semver() -> Result<()> {
    ensure!(
        run_quiet(&mut cargo::command("semver-checks --version"), DEADLINE).is_ok(),
        "cargo-semver-checks not found; install it with `cargo install --locked cargo-semver-checks`"
    );
    ensure_release_in_history()?;
    let mut command = cargo::command("semver-checks");
    command.args(["--baseline-rev", RELEASE_COMMIT]);
    // Without this option, a new version number would permit breaking changes.
    command.args(["--release-type", "minor"]);
    for name in PUBLIC_CRATES {
        command.args(["--package", name]);
    }
    let status = run(&mut command, DEADLINE)?;
    ensure!(status.success(), "the API check against {RELEASE_COMMIT} failed");
    Ok(())
}

/// Upgrades an ensemble of the last release one member at a time under load, and downgrades it.
///
/// The old binary is built from git history unless `old_binary` names it. The new one is a release
/// build of the checkout unless `ROOKEEPER_BIN` names it.
pub fn check_upgrade(old_binary: Option<&Path>) -> Result<()> {
    let old = match old_binary {
        Some(path) => path.canonicalize().with_context(|| path.display().to_string())?,
        None => build_old_binary()?,
    };
    if std::env::var_os(workspace::BIN).is_none() {
        workspace::build_release()?;
    }
    let mut driver = Command::new(build_upgrade_driver()?);
    let status = run(driver.arg(old).arg(workspace::binary()), DEADLINE)?;
    ensure!(status.success(), "the rolling upgrade from {RELEASE_COMMIT} failed");
    Ok(())
}

fn ensure_release_in_history() -> Result<()> {
    workspace::git(&["cat-file", "-e", RELEASE_COMMIT]).map(drop).with_context(|| {
        format!(
            "commit {RELEASE_COMMIT} not found; in a shallow clone, run `git fetch --unshallow`"
        )
    })
}

/// Builds the release's binary into the cache, unless it is already there.
fn build_old_binary() -> Result<PathBuf> {
    let folder = workspace::cache().join("releases").join(RELEASE_COMMIT);
    let (source, binary) = (folder.join("source"), folder.join("rookeeper"));
    if binary.exists() {
        return Ok(binary);
    }
    ensure_release_in_history()?;
    if source.exists() {
        fs::remove_dir_all(&source)?;
    }
    // A clone rather than an archive, because the build reads its version string from git.
    let path = source.to_str().context("the cache path is not UTF-8")?;
    workspace::git(&["clone", "--quiet", "--shared", "--no-checkout", ".", path])?;
    workspace::git(&["-C", path, "checkout", "--quiet", "--detach", RELEASE_COMMIT])?;
    println!("building {RELEASE_COMMIT}; this takes several minutes, once");
    let mut build = Command::new("cargo");
    build.current_dir(&source).args(["build", "--release", "--locked", "--package", "rookeeper"]);
    let status = run(build.args(["--target-dir", "target"]), DEADLINE)?;
    ensure!(status.success(), "failed to build {RELEASE_COMMIT}");
    fs::rename(source.join("target/release/rookeeper"), &binary)?;
    fs::remove_dir_all(&source)?;
    Ok(binary)
}

/// Builds `compat/examples/upgrade.rs` and returns the path of the program.
fn build_upgrade_driver() -> Result<PathBuf> {
    let mut build = cargo::command("build --quiet --package compat --example upgrade");
    build.arg("--message-format=json-render-diagnostics");
    let mut program = None;
    let status = run_lines(&mut build, DEADLINE, |line| {
        let message: serde_json::Value = serde_json::from_str(line).unwrap_or_default();
        if message["target"]["name"] == "upgrade" {
            program = message["executable"].as_str().map(PathBuf::from);
        }
    })?;
    ensure!(status.success(), "failed to build the upgrade driver");
    program.context("cargo did not report the upgrade driver's path")
}
