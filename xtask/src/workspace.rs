//! Paths of the repository, the download cache and the binary under test, and the test seed.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result, ensure};

use crate::process::run;

/// Environment variable that passes CI's seed (a decimal `u64`) to the suites.
pub const SEED: &str = "ROOKEEPER_SEED";

/// Environment variable that names the binary under test.
pub const BIN: &str = "ROOKEEPER_BIN";

/// The repository's root folder.
pub fn root() -> PathBuf {
    let manifest = Path::new(env!("CARGO_MANIFEST_DIR"));
    manifest.parent().unwrap_or(manifest).to_path_buf()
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

/// The binary under test: `$ROOKEEPER_BIN`, else the one that Cargo built for the running test,
/// else the release build.
pub fn binary() -> PathBuf {
    let named = [BIN, "CARGO_BIN_EXE_rookeeper"].into_iter().find_map(std::env::var_os);
    named.map_or_else(|| target().join("release/rookeeper"), PathBuf::from)
}

/// The command that builds the release binary, with the features of `cargo run --release`.
pub fn release_build() -> Command {
    let mut cargo = Command::new("cargo");
    cargo.current_dir(root()).args(["build", "--release", "--bin", "rookeeper"]);
    cargo
}

/// Builds the release binary, so that a measurement does not use a stale one.
///
/// # Errors
/// Returns an error if the build fails.
pub fn build_release() -> Result<()> {
    const DEADLINE: Duration = Duration::from_secs(3600);
    let status = run(release_build().arg("--quiet"), DEADLINE)?;
    ensure!(status.success(), "the release build failed");
    Ok(())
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
    tree_seed()
}

/// The leading 64 bits of the hash of the tree at `HEAD`.
fn tree_seed() -> Result<u64> {
    let hash = git(&["rev-parse", "HEAD^{tree}"])?;
    let head = hash.get(..16).context("git did not report a tree hash")?;
    Ok(u64::from_str_radix(head, 16)?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_tree_gives_one_seed() {
        assert_eq!(tree_seed().unwrap(), tree_seed().unwrap());
    }

    #[test]
    fn the_root_holds_the_workspace() {
        assert!(root().join("Cargo.lock").is_file());
    }
}
