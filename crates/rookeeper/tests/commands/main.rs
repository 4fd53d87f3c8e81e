//! The command line against a real server: options, output and exit codes.
//!
//! The comparison with Apache's shell and toolkits is in `dev/compat/tests`.

#![cfg(target_os = "linux")]
#![allow(clippy::unwrap_used, reason = "test helpers fail by panicking")]

mod backup;
mod bench;
mod certs;
mod charsets;
mod connection;
mod copies;
mod differences;
mod help;
mod history;
mod import;
mod interruptions;
mod keeper;
mod large_trees;
mod limits;
mod local_cluster;
mod old_servers;
mod operators;
mod records;
mod runbooks;
mod scripts;
mod session_logs;
mod sessions;
mod silent_changes;
mod status;
mod subtrees;
mod tls_ports;
mod undo;
mod znodes;

use std::fs;
use std::os::unix::fs::symlink;
use std::process::{Command, Stdio};

use compat::{Kind, Server, Settings, ports, workspace};
use serde_json::Value;
use tempfile::TempDir;

/// A working directory in which `rookeeper` is on `PATH` and `ROOKEEPER_SERVER` is set.
struct Workspace {
    server: Option<Server>,
    folder: TempDir,
    address: String,
    /// A reserved address at which nothing listens. Scripts see it as `$CLOSED`.
    closed: String,
}

impl Workspace {
    fn without_server() -> Workspace {
        let folder = tempfile::tempdir().unwrap();
        let binary = workspace::binary().canonicalize().unwrap();
        symlink(binary, folder.path().join("rookeeper")).unwrap();
        let closed = format!("127.0.0.1:{}", ports::free(1));
        Workspace { server: None, folder, address: closed.clone(), closed }
    }

    fn new() -> Workspace {
        Workspace::with(|settings| settings)
    }

    fn with(configure: impl FnOnce(Settings) -> Settings) -> Workspace {
        let mut workspace = Workspace::without_server();
        let settings = configure(Settings::new(workspace.folder.path()));
        let server = Server::start(Kind::rookeeper(), &settings).unwrap();
        workspace.address = server.addr().to_string();
        workspace.server = Some(server);
        workspace
    }

    fn write(&self, name: &str, bytes: impl AsRef<[u8]>) {
        fs::write(self.folder.path().join(name), bytes).unwrap();
    }

    /// A bash script that stops at the first failure.
    fn command(&self, script: &str) -> Command {
        let folder = self.folder.path();
        let mut bash = Command::new("bash");
        bash.args(["-e", "-o", "pipefail", "-c", script]).current_dir(folder).stdin(Stdio::null());
        bash.env_clear()
            .env("PATH", format!("{}:{}", folder.display(), std::env::var("PATH").unwrap()))
            .env("ROOKEEPER", folder.join("rookeeper"))
            .env("SCRIPTS", workspace::root().join("bin"))
            .env("ROOKEEPER_SERVER", &self.address)
            .env("CLOSED", &self.closed);
        bash
    }

    /// Runs a script and checks its exit code.
    #[track_caller]
    fn run(&self, script: &str, exit_code: i32) -> Output {
        let output = self.command(script).output().unwrap();
        let text = |bytes| String::from_utf8_lossy(bytes).into_owned();
        let (stdout, stderr) = (text(&output.stdout), text(&output.stderr));
        assert_eq!(output.status.code(), Some(exit_code), "{script}\n{stdout}\n{stderr}");
        Output { stdout, stderr }
    }

    /// Runs a script that must succeed, and returns its stdout.
    #[track_caller]
    fn stdout(&self, script: &str) -> String {
        self.run(script, 0).stdout
    }

    #[track_caller]
    fn json(&self, script: &str, exit_code: i32) -> Value {
        serde_json::from_str(&self.run(script, exit_code).stdout).unwrap()
    }

    /// Checks the exit code of a script, and that its stderr contains `message`.
    #[track_caller]
    fn expect(&self, script: &str, exit_code: i32, message: &str) {
        let stderr = self.run(script, exit_code).stderr;
        assert!(stderr.contains(message), "{script}: no {message:?} in\n{stderr}");
    }
}

struct Output {
    stdout: String,
    stderr: String,
}
