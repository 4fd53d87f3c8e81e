//! Paths of the repository, the download cache and the binary under test, and the test seed.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::OnceLock;
use std::time::Duration;

use anyhow::{Context, Result, ensure};

use crate::process::run;

/// Environment variable that passes CI's seed (a decimal `u64`) to the suites.
pub const SEED: &str = "ROOKEEPER_SEED";

/// Environment variable that names the binary under test.
pub const BIN: &str = "ROOKEEPER_BIN";

/// Environment variable that `cargo xtask ci --full` sets, to run the suites at a larger size.
pub const FULL: &str = "ROOKEEPER_FULL";

/// Environment variable that `cargo xtask ci --exhaustive` sets beside [`FULL`], to run the longest
/// tests whole.
pub const EXHAUSTIVE: &str = "ROOKEEPER_EXHAUSTIVE";

/// Set by [`use_release_build`].
static RELEASE_BUILD: OnceLock<PathBuf> = OnceLock::new();

/// Returns `usual`, or `full` under `cargo xtask ci --full`.
pub fn by_tier<T>(usual: T, full: T) -> T {
    if std::env::var_os(FULL).is_some() { full } else { usual }
}

/// Like [`by_tier`], for a test so long that only `cargo xtask ci --exhaustive` runs it `whole`.
pub fn sampled<T>(usual: T, full: T, whole: T) -> T {
    if std::env::var_os(EXHAUSTIVE).is_some() { whole } else { by_tier(usual, full) }
}

/// The size of a test [by tier](by_tier), unless a soak test sets it in `variable`.
///
/// # Errors
/// Returns an error if the variable is not a number.
pub fn size(variable: &str, usual: usize, full: usize) -> Result<usize> {
    let Ok(given) = std::env::var(variable) else { return Ok(by_tier(usual, full)) };
    given.parse().with_context(|| format!("{variable}={given} is not a number"))
}

/// The repository's root folder.
pub fn root() -> PathBuf {
    let manifest = Path::new(env!("CARGO_MANIFEST_DIR"));
    manifest.ancestors().nth(2).unwrap_or(manifest).to_path_buf()
}

/// Cargo's target directory.
pub fn target() -> PathBuf {
    root().join(std::env::var_os("CARGO_TARGET_DIR").unwrap_or_else(|| "target".into()))
}

/// The git-ignored folder with the downloads of `xtask fetch`.
pub fn cache() -> PathBuf {
    root().join(".cache")
}

/// The folders of the Helm charts.
///
/// # Errors
/// Returns an error if git cannot list the files.
pub fn helm_charts() -> Result<Vec<PathBuf>> {
    let manifests = files(&[":(glob)deploy/helm/*/Chart.yaml"])?;
    Ok(manifests.iter().filter_map(|path| Some(root().join(path.parent()?))).collect())
}

/// The files that match these git pathspecs and are not ignored, relative to the root.
///
/// # Errors
/// Returns an error if git fails.
pub fn files(pathspecs: &[&str]) -> Result<Vec<PathBuf>> {
    let list = ["ls-files", "-z", "--cached", "--others", "--exclude-standard", "--"];
    let names = git(&[&list, pathspecs].concat())?;
    Ok(names.split('\0').map(PathBuf::from).filter(|path| root().join(path).is_file()).collect())
}

/// The binary under test: `$ROOKEEPER_BIN`, the one that Cargo built for the running test, or the
/// one that [`use_release_build`] built.
///
/// # Panics
/// Panics if there is none. A file that merely lies in `target` may be of any commit.
#[must_use]
pub fn binary() -> PathBuf {
    named_binary().unwrap_or_else(|| {
        panic!(
            "no binary to test: this command did not build `rookeeper`, and {BIN} is not set. \
             Run `cargo xtask ci --only SUITE`, or `cargo build` and then this command with \
             {BIN}={}",
            target().join("debug/rookeeper").display()
        )
    })
}

/// The [`binary`] under test, if there is one. A program that starts itself again passes it on in
/// [`BIN`].
#[must_use]
pub fn named_binary() -> Option<PathBuf> {
    let named = [BIN, "CARGO_BIN_EXE_rookeeper"].into_iter().find_map(std::env::var_os);
    let path = named.map(PathBuf::from).or_else(|| RELEASE_BUILD.get().cloned())?;
    // Commands run in other folders.
    Some(std::path::absolute(&path).unwrap_or(path))
}

/// The command that builds the release binary, with the features of `cargo run --release`.
pub fn release_build() -> Command {
    let mut cargo = Command::new("cargo");
    cargo.current_dir(root()).args(["build", "--release", "--bin", "rookeeper"]);
    cargo
}

/// Builds the release binary and makes it this process's [`binary`], unless another is named.
/// Returns the binary under test.
///
/// # Errors
/// Returns an error if the build fails.
pub fn use_release_build() -> Result<PathBuf> {
    const DEADLINE: Duration = Duration::from_secs(3600);
    if let Some(binary) = named_binary() {
        return Ok(binary);
    }

    let status = run(release_build().arg("--quiet"), DEADLINE)?;
    ensure!(status.success(), "the release build failed");
    Ok(RELEASE_BUILD.get_or_init(|| target().join("release/rookeeper")).clone())
}

/// Runs git, and returns its output without trailing whitespace.
///
/// # Errors
/// Returns an error with git's message if the command fails.
pub fn git(arguments: &[&str]) -> Result<String> {
    let mut command = Command::new("git");
    let output = command.current_dir(root()).args(arguments).output().context("git")?;
    ensure!(
        output.status.success(),
        "git {}: {}",
        arguments.join(" "),
        String::from_utf8_lossy(&output.stderr)
    );
    Ok(String::from_utf8(output.stdout)?.trim_end().to_owned())
}

/// The seed of all randomized suites: `$ROOKEEPER_SEED`, or else the hash of the committed tree.
///
/// Each commit gets a new seed, which is the same on every machine, so its results are
/// reproducible.
pub fn seed() -> Result<u64> {
    if let Ok(given) = std::env::var(SEED) {
        return given
            .parse()
            .with_context(|| format!("{SEED}={given} is not a decimal number below 2^64"));
    }
    parse_seed(&git(&["rev-parse", "HEAD^{tree}"])?)
}

/// The leading 64 bits of a git hash.
fn parse_seed(hash: &str) -> Result<u64> {
    let head = hash.get(..16).context("git did not report a tree hash")?;
    Ok(u64::from_str_radix(head, 16)?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_seed_is_the_start_of_the_hash() {
        let seed = parse_seed("fb825dc642cb6eb9a060e54bf8d69288fbee4904");
        assert_eq!(seed.unwrap(), 0xfb82_5dc6_42cb_6eb9);
        assert!(parse_seed("fb825dc").is_err());
    }

    #[test]
    fn the_root_holds_the_workspace() {
        assert!(root().join("Cargo.lock").is_file());
    }
}
