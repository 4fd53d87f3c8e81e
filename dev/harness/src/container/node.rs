//! A Kubernetes node with the images of the engine. It needs root on Debian 12.
//!
//! The kubelet, containerd, kube-proxy and CoreDNS are real. The node enforces no resource limit,
//! volume size or network policy.

use std::env;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, ensure};

use super::image::{Image, RELEASES, prepare_engine};
use super::run::Exit;
use crate::processes::workspace;

/// The variable in which `enter.sh` names the node's first process.
const NODE: &str = "ROOKEEPER_NODE";

/// Returns the folder of the node's files and logs, which each start empties.
#[must_use]
pub fn state() -> PathBuf {
    workspace::target().join("kubernetes")
}

/// Starts the node, and runs this program again in its network. Only that second run returns. It
/// has no route out, and finds the programs of `conda` on `PATH`.
///
/// `conda` and `debian` are the folders of the node's packages.
pub fn enter(conda: &Path, debian: &Path) -> Result<()> {
    if env::var_os(NODE).is_some() {
        return Ok(());
    }
    let scripts = workspace::root().join("dev/harness/src/container/node");
    let archive = workspace::target().join("podman/images.tar");
    let (mut engine, _lock) = prepare_engine()?;
    engine.arg(scripts.join("save-images.sh")).arg(&archive);
    engine.arg(Image::Current.name()).args(RELEASES.map(|(image, _)| image.name()));
    ensure!(engine.status()?.success(), "failed to build the images");
    let mut node = Command::new(scripts.join("enter.sh"));
    node.args([&state(), &archive, conda, debian, &env::current_exe()?]);
    std::process::exit(node.args(env::args_os().skip(1)).status()?.code().unwrap_or(1))
}

/// Runs a Bash script as the node's root, among the node's mounts, and returns its output. There,
/// `/opt` is the folder `opt` of [`state`].
pub fn run_script(script: &str) -> Result<String> {
    let mut nsenter = Command::new("nsenter");
    nsenter.arg("--target").arg(env::var_os(NODE).context("the node is not running")?);
    nsenter.args(["--user", "--mount", "--net", "--pid", "bash", "-euo", "pipefail", "-c", script]);
    let exit = Exit::of(&mut nsenter)?;
    ensure!(exit.code == 0, "{script}: {exit:?}");
    Ok(exit.stdout)
}
