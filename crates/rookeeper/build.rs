//! Finds the commit and date for the version string, and passes on the optimization level.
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
    println!("cargo::rustc-env=ROOKEEPER_OPT_LEVEL={}", env::var("OPT_LEVEL").unwrap_or_default());
}

fn variable(name: &str) -> Option<String> {
    println!("cargo::rerun-if-env-changed={name}");
    env::var(name).ok().filter(|value| !value.is_empty())
}

/// The files that the binary is made of: manifests, and the sources of its crates without tests.
fn sources() -> Vec<PathBuf> {
    let mut found: Vec<PathBuf> =
        ["Cargo.lock", "Cargo.toml", "rust-toolchain.toml"].map(PathBuf::from).into();
    for folder in entries(Path::new("crates")) {
        found.push(folder.join("Cargo.toml"));
        add_files(&folder.join("src"), &mut found);
    }
    // A missing file would make Cargo rerun this script every time.
    found.retain(|path| path.is_file());
    found
}

/// A new file needs no watching: it counts only once a watched file declares it as a module.
fn add_files(folder: &Path, found: &mut Vec<PathBuf>) {
    for path in entries(folder).filter(|path| path.file_stem().is_some_and(|stem| stem != "tests"))
    {
        if path.is_dir() {
            add_files(&path, found);
        } else {
            found.push(path);
        }
    }
}

fn entries(folder: &Path) -> impl Iterator<Item = PathBuf> + use<> {
    fs::read_dir(folder).into_iter().flatten().flatten().map(|entry| entry.path())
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
