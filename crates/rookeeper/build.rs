//! Finds the commit and date for the version string.
//!
//! The script reruns when a source of the binary changes, not when `HEAD` moves, so a commit alone
//! never causes a relink. The string stays true: it names a commit with exactly these sources, or
//! ends in `.dirty`. `cargo xtask dist` sets `ROOKEEPER_BUILD_COMMIT` to get `HEAD` itself.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{SystemTime, UNIX_EPOCH};
use std::{env, fs};

/// Hex digits of the commit that the version string shows.
const COMMIT_LEN: usize = 12;

/// Crates that are not linked into the binary.
const TEST_CRATES: &[&str] = &["fuzz", "sim"];

fn main() {
    let sources = sources();
    for source in &sources {
        println!("cargo::rerun-if-changed={}", source.display());
    }
    let commit = variable("ROOKEEPER_BUILD_COMMIT")
        .or_else(packaged_commit)
        .or_else(|| checkout_commit(&sources))
        .unwrap_or_else(|| "unknown".into());
    // The commit's date keeps the build reproducible. A package has no date, so it gets the clock.
    let seconds = variable("SOURCE_DATE_EPOCH")
        .or_else(|| git(&["log", "-1", "--format=%ct"], &[]))
        .unwrap_or_else(|| {
            SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default().as_secs().to_string()
        });
    println!("cargo::rustc-env=ROOKEEPER_COMMIT={commit}");
    println!("cargo::rustc-env=ROOKEEPER_COMMIT_SECONDS={seconds}");
}

fn variable(name: &str) -> Option<String> {
    println!("cargo::rerun-if-env-changed={name}");
    env::var(name).ok().filter(|value| !value.is_empty())
}

/// The source folders of the crates that the binary is made of.
///
/// Manifests are left out: most of their changes concern tests and would force a relink.
fn sources() -> Vec<PathBuf> {
    let crates = fs::read_dir("crates").into_iter().flatten().flatten();
    let linked = crates.filter(|entry| !TEST_CRATES.iter().any(|name| entry.file_name() == *name));
    linked.map(|entry| entry.path().join("src")).filter(|path| path.is_dir()).collect()
}

/// The commit that `cargo package` recorded.
fn packaged_commit() -> Option<String> {
    let info = fs::read_to_string(".cargo_vcs_info.json").ok()?;
    let (_, rest) = info.split_once("\"sha1\": \"")?;
    Some(label(rest.get(..COMMIT_LEN)?, info.contains("\"dirty\": true")))
}

fn checkout_commit(sources: &[PathBuf]) -> Option<String> {
    let head = git(&["rev-parse", "HEAD"], &[])?;
    let changes = git(&["--no-optional-locks", "status", "--porcelain", "--"], sources);
    Some(label(head.get(..COMMIT_LEN)?, changes.is_some()))
}

fn label(commit: &str, is_dirty: bool) -> String {
    format!("{commit}{}", if is_dirty { ".dirty" } else { "" })
}

/// The output of git, if it succeeds and prints something.
fn git(arguments: &[&str], paths: &[PathBuf]) -> Option<String> {
    // An unpacked source archive may lie inside an unrelated repository.
    if !Path::new(".git").exists() {
        return None;
    }
    let output = Command::new("git").args(arguments).args(paths).output().ok()?;
    let text = String::from_utf8(output.stdout).ok()?;
    (output.status.success() && !text.trim().is_empty()).then(|| text.trim().to_owned())
}
