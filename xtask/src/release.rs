//! On-demand checks against the last release: library API compatibility, upgrades and deployments.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result, ensure};

use crate::process::{run, run_lines, run_quiet};
use crate::{cargo, workspace};

/// The commit of 0.4.0. An older installation is upgraded to that release first.
const LAST_RELEASE: &str = "29a49f18";

/// The crates whose API is stable.
const PUBLIC_CRATES: [&str; 2] = ["rookeeper-client", "rookeeper-recipes"];

const DEADLINE: Duration = Duration::from_secs(3600);

/// Checks with `cargo-semver-checks` that the version allows the changes of the public crates.
///
/// That tool does not follow re-exports from other crates, such as the client's `Stat` and `Zxid`.
/// The `release` test covers those types.
pub fn check_semver() -> Result<()> {
    ensure!(
        run_quiet(&mut cargo::command("semver-checks --version"), DEADLINE).is_ok(),
        "cargo-semver-checks not found; install it with `cargo install --locked cargo-semver-checks`"
    );
    ensure_in_history(LAST_RELEASE)?;

    let mut command = cargo::command("semver-checks");
    command.args(["--baseline-rev", LAST_RELEASE]);
    for name in PUBLIC_CRATES {
        command.args(["--package", name]);
    }
    let status = run(&mut command, DEADLINE)?;
    ensure!(status.success(), "the API check against {LAST_RELEASE} failed");
    Ok(())
}

/// Upgrades an ensemble of the last release one member at a time under load, and downgrades it. A
/// second pass kills and pauses members in each mixed state.
///
/// The old binary is built from git history, unless `old_binary` names it. The new one is a release
/// build of the checkout unless `ROOKEEPER_BIN` names it.
pub fn check_upgrade(old_binary: Option<&Path>) -> Result<()> {
    upgrade_to(&workspace::use_release_build()?, old_binary)
}

fn upgrade_to(new: &Path, old_binary: Option<&Path>) -> Result<()> {
    let driver = build_upgrade_driver()?;
    let old = match old_binary {
        Some(path) => path.canonicalize().with_context(|| path.display().to_string())?,
        None => build_old_binary(LAST_RELEASE)?,
    };

    let status = run(Command::new(&driver).arg(old).arg(new), DEADLINE)?;
    ensure!(status.success(), "the rolling upgrade from {LAST_RELEASE} failed");
    Ok(())
}

/// Runs every test of the files of `cargo xtask dist`. The upgrade comes first, because the image
/// and the chart are upgraded from the old binary that it builds.
pub fn check_deployments() -> Result<()> {
    let name = format!("rookeeper-{}-linux-{}", env!("CARGO_PKG_VERSION"), std::env::consts::ARCH);
    let archive = workspace::target().join(format!("dist/{name}.tar.gz"));
    ensure!(archive.exists(), "{} is missing; run `cargo xtask dist`", archive.display());
    let unpacked = workspace::target().join("release-check");
    fs::create_dir_all(&unpacked)?;
    let mut tar = Command::new("tar");
    run_quiet(
        tar.args(["--strip-components=1", "-xf"]).arg(&archive).current_dir(&unpacked),
        DEADLINE,
    )?;
    crate::fetch::run()?;
    let binary = unpacked.join("bin/rookeeper");
    upgrade_to(&binary, None)?;
    let old_packages = build_old_packages(LAST_RELEASE)?;
    for (name, mut suite) in [
        ("image", cargo::command("run --package checks --example image")),
        ("chart", cargo::command("run --package checks --example helm")),
        ("logins", cargo::command("run --package checks --example active_directory")),
        ("packages", Command::new(workspace::root().join("dev/checks/packages/run.sh"))),
    ] {
        suite.env("ROOKEEPER_ARCHIVE", &archive).env(workspace::BIN, &binary);
        suite.env("ROOKEEPER_OLD_PACKAGES", &old_packages);
        ensure!(run(&mut suite, DEADLINE)?.success(), "the tests of the {name} failed");
    }
    Ok(())
}

fn ensure_in_history(commit: &str) -> Result<()> {
    workspace::git(&["cat-file", "-e", commit]).map(drop).with_context(|| {
        format!("commit {commit} not found; in a shallow clone, run `git fetch --unshallow`")
    })
}

/// Builds a release's binary into the cache, unless it is already there.
fn build_old_binary(commit: &str) -> Result<PathBuf> {
    let binary = cache_folder(commit).join("rookeeper");
    if binary.exists() {
        return Ok(binary);
    }

    let source = check_out(commit)?;
    println!("building {commit}; this takes several minutes, once");
    let mut build = Command::new("cargo");
    build.current_dir(&source).args(["build", "--release", "--locked", "--package", "rookeeper"]);
    let status = run(build.args(["--target-dir", "target"]), DEADLINE)?;
    ensure!(status.success(), "failed to build {commit}");
    fs::rename(source.join("target/release/rookeeper"), &binary)?;
    fs::remove_dir_all(&source)?;
    Ok(binary)
}

/// Packs a release's binary with that release's own `dist`, unless the cache has the result.
/// Returns the folder of the Debian package and the RPM.
fn build_old_packages(commit: &str) -> Result<PathBuf> {
    let packages = cache_folder(commit).join("packages");
    if packages.exists() {
        return Ok(packages);
    }

    let binary = build_old_binary(commit)?;
    let source = check_out(commit)?;

    // The binary is a plain build, so it needs this machine's glibc.
    let mut dist = Command::new("cargo");
    dist.current_dir(&source).env_remove("CARGO_TARGET_DIR");
    dist.args(["xtask", "dist", "--format=deb,rpm", "--no-limits", "--binary"]).arg(binary);
    ensure!(run(&mut dist, DEADLINE)?.success(), "failed to build the packages of {commit}");

    fs::rename(source.join("target/dist"), &packages)?;
    fs::remove_dir_all(&source)?;
    Ok(packages)
}

fn cache_folder(commit: &str) -> PathBuf {
    workspace::cache().join("releases").join(commit)
}

/// Puts a fresh copy of a release's sources into the cache, and returns its folder.
fn check_out(commit: &str) -> Result<PathBuf> {
    ensure_in_history(commit)?;
    let source = cache_folder(commit).join("source");
    if source.exists() {
        fs::remove_dir_all(&source)?;
    }

    // A clone rather than an archive, because the build reads its version string from git.
    let path = source.to_str().context("the cache path is not UTF-8")?;
    workspace::git(&["clone", "--quiet", "--shared", "--no-checkout", ".", path])?;
    workspace::git(&["-C", path, "checkout", "--quiet", "--detach", commit])?;
    Ok(source)
}

/// Builds `dev/checks/examples/upgrade` and returns the path of the program.
fn build_upgrade_driver() -> Result<PathBuf> {
    let mut build = cargo::command("build --quiet --package checks --example upgrade");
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
