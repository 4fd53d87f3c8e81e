//! Runs `rookeeper bench` as a subprocess.

use std::io::{BufRead, BufReader, Read};
use std::net::SocketAddr;
use std::process::{Child, ChildStdin, ChildStdout, Command, Stdio};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use harness::Runner;
use serde_json::Value;

use super::secure_port::SecurePort;
use crate::row::{Traffic, TreeSpec};
use crate::subject::Subject;

/// Reply timeout in seconds, long enough for garbage collection of a large heap.
const TIMEOUT_S: &str = "120";

/// The most requests in flight of an open loop. Only a server that falls behind reaches it.
const OUTSTANDING_MAX: &str = "4000";

/// The benchmark tool, configured for one server.
#[derive(Debug, Clone)]
pub struct Tool {
    /// The server's address.
    pub address: SocketAddr,
    /// The server's TLS port, which the tool then uses in place of `address`.
    pub secure: Option<SecurePort>,
    /// The kind of server. The null server's values cannot be checked.
    pub subject: Subject,
    /// Value size in bytes for the null server. For other servers the tree determines it.
    pub value_bytes: u32,
}

/// The length of a load.
#[derive(Debug, Clone, Copy)]
pub enum RunLength {
    /// A fixed duration after a warm-up.
    Time {
        /// The measured duration.
        measured: Duration,
        /// The unmeasured duration before it.
        warm_up: Duration,
    },
    /// A fixed number of operations, all measured.
    Operations(u64),
}

impl Tool {
    fn command(&self, name: &str) -> Command {
        let address = self.secure.as_ref().map_or(self.address, |port| port.address);
        self.command_for(name, &address.to_string())
    }

    fn command_for(&self, name: &str, servers: &str) -> Command {
        let mut command = Runner::rookeeper();
        command.args(["bench", name, "--json", "--timeout", TIMEOUT_S]);
        command.args(["--server", servers]);
        command.args(self.secure.iter().flat_map(SecurePort::client_options));
        command.stdout(Stdio::piped()).stderr(Stdio::piped());
        command.into()
    }

    /// Creates a tree, and returns its path.
    ///
    /// # Errors
    /// Returns an error if the tool fails.
    pub fn fill(&self, tree: TreeSpec) -> Result<String> {
        let mut command = self.command("fill");
        command.args(["-c", "32", "-p", "16", "--keys", &tree.keys.to_string()]);
        command.args(["--tree", tree.shape]);
        if let Some(bytes) = tree.value_bytes {
            command.args(["--value-bytes", &bytes.to_string()]);
        }
        let report = finish(command)?;
        Ok(report["path"].as_str().context("no path")?.to_owned())
    }

    /// Runs a load on the tree at `path`, or on a small tree that the tool creates.
    ///
    /// # Errors
    /// Returns an error if the tool fails.
    pub fn load(&self, traffic: &Traffic, length: RunLength, path: Option<&str>) -> Result<Value> {
        finish(self.with_load(self.command("load"), traffic, length, path))
    }

    /// Runs a load whose connections use the servers of a connect string in turn.
    ///
    /// # Errors
    /// Returns an error if the tool fails.
    pub fn spread_load(
        &self,
        servers: &str,
        traffic: &Traffic,
        length: RunLength,
        path: Option<&str>,
    ) -> Result<Value> {
        finish(self.with_load(self.command_for("load", servers), traffic, length, path))
    }

    /// Runs one session on a fixed schedule. Its start counts, because users have bursts too.
    ///
    /// # Errors
    /// Returns an error if the tool fails, or could not send a request, whose wait would be missing.
    pub fn open_loop(
        &self,
        path: &str,
        mix: &str,
        per_second: u32,
        length: Duration,
    ) -> Result<Value> {
        let mut command = self.command("load");
        command.args(["--at", path, "--mix", mix, "-p", OUTSTANDING_MAX]);
        command.args(["--rate", &per_second.to_string()]);
        command.args(["--seconds", &length.as_secs_f64().to_string(), "--warm-up", "0"]);

        let report = finish(command)?;
        ensure!(report["missed"] == 0, "{} requests were never sent", report["missed"]);
        Ok(report)
    }

    fn with_load(
        &self,
        mut command: Command,
        traffic: &Traffic,
        length: RunLength,
        path: Option<&str>,
    ) -> Command {
        command.args(["--mix", traffic.mix, "-c", &traffic.connections.to_string()]);
        command.args(["-p", &traffic.outstanding.to_string()]);
        command.args(["--multi-size", &traffic.multi_size.to_string()]);
        match length {
            RunLength::Time { measured, warm_up } => {
                command.args(["--seconds", &measured.as_secs_f64().to_string()]);
                command.args(["--warm-up", &warm_up.as_secs_f64().to_string()]);
            }
            RunLength::Operations(count) => {
                command.args(["--operations", &count.to_string()]);
            }
        }
        match (self.subject, path) {
            (Subject::Null, _) => {
                command.args(["--unchecked-values", "--value-bytes", &self.value_bytes.to_string()])
            }
            (_, Some(path)) => command.args(["--at", path]),
            (_, None) => &mut command,
        };
        command
    }

    /// Runs any subcommand of the tool and returns its report.
    ///
    /// # Errors
    /// Returns an error if the tool fails.
    pub fn run(&self, name: &str, arguments: &[&str]) -> Result<Value> {
        let mut command = self.command(name);
        command.args(arguments);
        finish(command)
    }

    /// Runs a subcommand with `--hold`, which keeps its sessions and watches until released.
    ///
    /// # Errors
    /// Returns an error if the tool fails before it is ready.
    pub fn hold(&self, name: &str, arguments: &[&str]) -> Result<HeldResources> {
        let mut command = self.command(name);
        command.arg("--hold").args(arguments).stdin(Stdio::piped()).stderr(Stdio::inherit());
        let mut child = command.spawn().context("failed to start `rookeeper bench`")?;
        let stdin = child.stdin.take().context("no pipe")?;
        let mut stdout = BufReader::new(child.stdout.take().context("no pipe")?);
        let mut line = String::new();
        stdout.read_line(&mut line)?;
        let held = HeldResources { child, stdin: Some(stdin), stdout };
        ensure!(line.trim() == "ready", "{name} is not ready: {line}");
        Ok(held)
    }
}

/// Sessions and watches that the tool keeps open. Dropping this kills the tool.
#[derive(Debug)]
pub struct HeldResources {
    child: Child,
    stdin: Option<ChildStdin>,
    stdout: BufReader<ChildStdout>,
}

impl HeldResources {
    /// Releases the resources and returns the tool's report.
    ///
    /// # Errors
    /// Returns an error if the tool fails while exiting.
    pub fn release(mut self) -> Result<Value> {
        self.stdin = None;
        let mut text = String::new();
        self.stdout.read_to_string(&mut text)?;
        let status = self.child.wait()?;
        ensure!(status.success(), "`rookeeper bench` exited with {status}");
        Ok(serde_json::from_str(&text)?)
    }
}

impl Drop for HeldResources {
    fn drop(&mut self) {
        // The process may have exited already.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// Runs the command to completion and parses its JSON report.
fn finish(mut command: Command) -> Result<Value> {
    let output = command.output().context("failed to start `rookeeper bench`")?;
    let args: Vec<_> = command.get_args().map(|word| word.to_string_lossy()).collect();
    ensure!(
        output.status.success(),
        "rookeeper {} ended with {}:\n{}",
        args.join(" "),
        output.status,
        String::from_utf8_lossy(&output.stderr)
    );
    Ok(serde_json::from_slice(&output.stdout)?)
}
