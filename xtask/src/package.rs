//! Checks that the crates can be published, and that an installed binary is built like the
//! checkout's.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result, ensure};

use crate::cargo::{self, packages};
use crate::process;
use crate::process::{name, run, run_merged};
use crate::workspace::{root, target};

/// Limit for one build of everything.
const DEADLINE: Duration = Duration::from_secs(3600);

const VERSION: &str = env!("CARGO_PKG_VERSION");

/// The compiler flags that the release profile must produce for each of our crates.
const FLAGS: &[&str] = &["-C overflow-checks=on", "-C panic=abort"];

/// Our crates that the release profile optimizes for size. The others are optimized for speed.
const SMALL_CRATES: &[&str] =
    &["cli", "command", "config", "console", "image", "inspect", "rookeeper_recipes", "sasl"];

const PACKAGE: &str = "package --workspace --allow-dirty";

/// Packages the published crates without compiling them.
pub(crate) fn command_without_build() -> Command {
    let mut package = cargo::command(PACKAGE);
    package.args(["--quiet", "--no-verify"]).arg("--target-dir").arg(folder());
    package
}

/// A target directory of its own, so that packaging does not wait for a build's lock.
fn folder() -> PathBuf {
    target().join("packages")
}

/// The manifests of these two crates say why they have no `publish = false`.
const UNPUBLISHED: [&str; 2] = ["rookeeper-capture", "rookeeper-devtools"];

fn is_published(package: &&serde_json::Value) -> bool {
    package["publish"].is_null() && UNPUBLISHED.iter().all(|name| package["name"] != *name)
}

/// The names of the published crates.
fn published() -> Result<Vec<String>> {
    let all = packages()?;
    let published = all.iter().filter(is_published);
    Ok(published.filter_map(|package| Some(package["name"].as_str()?.to_owned())).collect())
}

/// Unpacks the package of a crate, and returns its folder.
fn unpack(name: &str, into: &Path) -> Result<PathBuf> {
    let archive = folder().join(format!("package/{name}-{VERSION}.crate"));
    let unpacked = into.join(format!("{name}-{VERSION}"));
    if unpacked.exists() {
        fs::remove_dir_all(&unpacked)?;
    }
    fs::create_dir_all(into)?;
    process::run_quiet(Command::new("tar").current_dir(into).arg("-xzf").arg(archive), DEADLINE)?;
    Ok(unpacked)
}

/// Checks the packages that [`command_without_build`] has made.
pub(crate) fn check_contents() -> Result<()> {
    let license = fs::read(root().join("LICENSE"))?;
    for name in published()? {
        let unpacked = unpack(&name, &folder().join("unpacked"))?;
        let has_license = fs::read(unpacked.join("LICENSE")).is_ok_and(|text| text == license);
        ensure!(has_license, "the package {name} has no LICENSE; link the repository's into it");
        ensure!(unpacked.join("README.md").is_file(), "the package {name} has no README.md");
    }
    let manifest = folder().join(format!("unpacked/rookeeper-{VERSION}/Cargo.toml"));
    let manifest = fs::read_to_string(manifest)?;
    let profile = manifest.split("\n\n").find(|table| table.starts_with("[profile.release]"));
    let profile = profile.context("the package rookeeper has no release profile")?;
    for setting in ["overflow-checks = true", "panic = \"abort\""] {
        ensure!(profile.contains(setting), "the packaged release profile lacks `{setting}`");
    }
    Ok(())
}

/// Verifies the packages, installs the binary from them and from git, and tests both binaries.
pub fn check_install() -> Result<()> {
    let mut verify = cargo::command(PACKAGE);
    succeed(verify.arg("--target-dir").arg(folder()))?;
    check_contents()?;

    // Outside the checkout, so that cargo finds neither its configuration nor its workspace.
    let outside = tempfile::tempdir()?;
    let mut from_package = install(outside.path(), "package");
    for name in published()? {
        let unpacked = unpack(&name, outside.path())?;
        if name == "rookeeper" {
            from_package.arg("--path").arg(unpacked);
        } else {
            // Stands in for the registry, which does not have this version yet.
            from_package.arg("--config").arg(format!("patch.crates-io.{name}.path={unpacked:?}"));
        }
    }
    check_installed(&mut from_package, &outside.path().join("package"))?;

    let mut from_git = install(outside.path(), "git");
    from_git.args(["--locked", "--git", &format!("file://{}", root().display()), "rookeeper"]);
    check_installed(&mut from_git, &outside.path().join("git"))
}

fn install(outside: &Path, prefix: &str) -> Command {
    let mut install = Command::new("cargo");
    install.current_dir(outside).args(["install", "--verbose", "--color=never", "--root", prefix]);
    // Both installations share the builds of other people's crates.
    install.args(["--target-dir", "target"]);
    install
}

/// Runs an installation, and checks its compiler flags and the installed binary.
fn check_installed(install: &mut Command, prefix: &Path) -> Result<()> {
    let mut compiled = Vec::new();
    let status = run_merged(install, DEADLINE, |line| {
        if line.contains("--crate-name ") {
            compiled.push(line.to_owned());
        } else {
            println!("{line}");
        }
    })?;
    ensure!(status.success(), "`{}` failed with {status}", name(install));
    for package in packages()?.iter().filter(is_published) {
        let name = package["targets"][0]["name"].as_str().context("a package has no target")?;
        // A dependency may have the same name, as `console` has.
        let mut ours = compiled.iter().filter(|line| !line.contains("/registry/src/"));
        let rustc = ours.find(|line| line.contains(&format!("--crate-name {name} ")));
        let rustc = rustc.with_context(|| format!("{name} was not compiled"))?;
        let level = if SMALL_CRATES.contains(&name) { "-C opt-level=s" } else { "-C opt-level=3" };
        for flag in FLAGS.iter().chain([&level]) {
            ensure!(rustc.contains(flag), "{name} was compiled without `{flag}`:\n{rustc}");
        }
    }
    let mut installed = Command::new(prefix.join("bin/rookeeper"));
    let output =
        installed.arg("--version").env("_RJEM_MALLOC_CONF", "confirm_conf:true").output()?;
    let report = String::from_utf8_lossy(&output.stderr);
    ensure!(
        report.contains("Set conf value: narenas:1"),
        "the allocator lacks our options:\n{report}"
    );
    print!("installed with our build settings: {}", String::from_utf8_lossy(&output.stdout));
    Ok(())
}

fn succeed(command: &mut Command) -> Result<()> {
    let status = run(command, DEADLINE)?;
    ensure!(status.success(), "`{}` failed with {status}", name(command));
    Ok(())
}
