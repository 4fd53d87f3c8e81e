//! Installs etcd, and runs a cluster with its default settings.

use std::fs::{self, File};
use std::net::{Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use harness::network::Network;
use harness::{http, ports, process, wait_until, workspace};
use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;

/// The conda-forge package that is installed if `PATH` has no etcd.
const PACKAGE: &str = "etcd=3.4.16";

const DEADLINE: Duration = Duration::from_secs(60);
const INSTALL_DEADLINE: Duration = Duration::from_secs(300);

/// Time to wait for a put before sending another. etcd drops a put that it has forwarded to a lost
/// leader, and reports that only after seconds.
const PUT_TIMEOUT: Duration = Duration::from_millis(50);

/// Returns the etcd in `PATH`, such as Debian's, or else the one in the cache.
fn program() -> PathBuf {
    let path = std::env::var_os("PATH").unwrap_or_default();
    let found = std::env::split_paths(&path).map(|it| it.join("etcd")).find(|it| it.is_file());
    found.unwrap_or_else(|| workspace::cache().join("etcd/bin/etcd"))
}

/// Installs etcd from conda-forge, unless there is one.
///
/// # Errors
/// Returns an error if micromamba is missing or fails.
pub fn install() -> Result<()> {
    if program().is_file() {
        return Ok(());
    }
    let mut create = Command::new("micromamba");
    create.args(["create", "--yes", "--quiet", "--override-channels", "--channel=conda-forge"]);
    create.arg("--prefix").arg(workspace::cache().join("etcd")).arg(PACKAGE);
    process::run_quiet(&mut create, INSTALL_DEADLINE)
        .context("failed to install etcd; put etcd (Debian's etcd-server) or micromamba on PATH")
}

/// Returns etcd's version, such as `3.4.16`.
///
/// # Errors
/// Returns an error if etcd does not run.
pub fn version() -> Result<String> {
    let output = Command::new(program()).arg("--version").output().context("failed to run etcd")?;
    let text = String::from_utf8_lossy(&output.stdout);
    let version = text.lines().find_map(|line| line.strip_prefix("etcd Version: "));
    Ok(version.with_context(|| format!("etcd printed no version: {text}"))?.to_owned())
}

/// A running cluster, which is killed on drop.
#[derive(Debug)]
pub struct EtcdCluster {
    members: Vec<(Child, SocketAddr)>,
}

impl EtcdCluster {
    /// Starts three members on the hosts of `network` or on loopback, and waits until each has
    /// acknowledged a write.
    ///
    /// # Errors
    /// Returns an error if the cluster does not start serving.
    pub fn start(folder: &Path, network: Option<&Network>) -> Result<Self> {
        Self::start_members(folder, network, 3)
    }

    pub(super) fn start_members(
        folder: &Path,
        network: Option<&Network>,
        count: usize,
    ) -> Result<Self> {
        let addresses = Vec::from_iter((0..count).map(|member| {
            let host = network.map_or(Ipv4Addr::LOCALHOST, |_| Network::address(member));
            [(); 2].map(|()| SocketAddr::from((host, ports::free(1))))
        }));
        let peers =
            addresses.iter().enumerate().map(|(n, [_, peer])| format!("m{n}=http://{peer}"));
        let peers = peers.collect::<Vec<_>>().join(",");
        fs::create_dir_all(folder)?;
        let mut cluster = Self { members: Vec::new() };
        for (member, [client, peer]) in addresses.into_iter().enumerate() {
            let wrapper = network.map(|it| it.wrapper(member)).unwrap_or_default();
            if network.is_some() {
                // etcd's JSON gateway connects to the member's own client port.
                let up = ["ip", "link", "set", "lo", "up"];
                process::run_quiet(Command::new("env").args(&wrapper).args(up), DEADLINE)?;
            }
            // An empty environment has no `ETCD_*` settings and no HTTP proxy.
            let mut etcd = Command::new("env");
            etcd.args(&wrapper).args(["env", "-i"]).arg(program()).current_dir(folder).args([
                format!("--name=m{member}"),
                format!("--listen-client-urls=http://{client}"),
                format!("--advertise-client-urls=http://{client}"),
                format!("--listen-peer-urls=http://{peer}"),
                format!("--initial-advertise-peer-urls=http://{peer}"),
                format!("--initial-cluster={peers}"),
            ]);
            let log = File::create(folder.join(format!("m{member}.log")))?;
            etcd.stdin(Stdio::null()).stdout(log.try_clone()?).stderr(log);
            cluster.members.push((etcd.spawn().context("failed to start etcd")?, client));
        }
        (0..count).try_for_each(|member| cluster.write(member))?;
        Ok(cluster)
    }

    /// Shuts the members down cleanly, so that a restart has no log entries to apply.
    pub(super) fn terminate(mut self) -> Result<()> {
        for (child, _) in &mut self.members {
            kill_process(Pid::from_child(child), Signal::TERM)?;
            wait_until("etcd exits", DEADLINE, || Ok(child.try_wait()?.is_some()))?;
        }
        Ok(())
    }

    /// Returns a member's client address.
    pub(super) fn address(&self, member: usize) -> SocketAddr {
        self.members[member].1
    }

    /// Returns the process ids of the members.
    pub fn pids(&self) -> Vec<u32> {
        self.members.iter().map(|(child, _)| child.id()).collect()
    }

    /// Returns the index of the leader.
    ///
    /// # Errors
    /// Returns an error if a member does not answer, or none leads.
    pub fn leader(&self) -> Result<usize> {
        for (member, (_, address)) in self.members.iter().enumerate() {
            let status = post(*address, "maintenance/status", "{}", DEADLINE)?;
            if status["leader"].is_string() && status["leader"] == status["header"]["member_id"] {
                return Ok(member);
            }
        }
        anyhow::bail!("etcd has no leader")
    }

    /// Sends puts to `member` until one is acknowledged.
    ///
    /// # Errors
    /// Returns an error on timeout.
    pub fn write(&self, member: usize) -> Result<()> {
        let put = || post(self.members[member].1, "kv/put", r#"{"key":"a2V5"}"#, PUT_TIMEOUT);
        wait_until("etcd acknowledges a write", DEADLINE, || Ok(put().is_ok()))
    }
}

impl Drop for EtcdCluster {
    fn drop(&mut self) {
        for (child, _) in &mut self.members {
            // The process may have exited already.
            let _ = child.kill();
            let _ = child.wait();
        }
    }
}

/// Calls a method of the JSON gateway.
fn post(address: SocketAddr, method: &str, body: &str, timeout: Duration) -> Result<Value> {
    let reply = http::send(address, &format!("POST /v3/{method}"), "", body.as_bytes(), timeout)?;
    ensure!(reply.status == 200, "{method} failed: {}", reply.text());
    reply.json()
}
