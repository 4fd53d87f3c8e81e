//! Runs scripts that call the `rookeeper` command.

#![expect(clippy::unwrap_used, reason = "these helpers fail a test by panicking")]

use std::fs;
use std::os::unix::fs::symlink;

use serde_json::Value;
use tempfile::TempDir;

use crate::processes::kind::Kind;
use crate::processes::runner::{Outcome, Runner};
use crate::processes::server::{Server, Settings};
use crate::processes::{ports, workspace};

/// A working directory in which `rookeeper` is on `PATH` and `ROOKEEPER_SERVER` is set.
pub struct Workspace {
    /// The server, unless the test starts its own.
    pub server: Option<Server>,
    /// The directory.
    pub folder: TempDir,
    /// The value of `ROOKEEPER_SERVER`.
    pub address: String,
    /// A reserved address at which nothing listens. Scripts see it as `$CLOSED`.
    pub closed: String,
}

impl Workspace {
    /// An empty directory. `ROOKEEPER_SERVER` is the closed address.
    pub fn without_server() -> Workspace {
        let folder = tempfile::tempdir().unwrap();
        let binary = workspace::binary().canonicalize().unwrap();
        symlink(binary, folder.path().join("rookeeper")).unwrap();
        let closed = format!("127.0.0.1:{}", ports::free(1));
        Workspace { server: None, folder, address: closed.clone(), closed }
    }

    /// A directory with a running server.
    #[expect(clippy::new_without_default, reason = "it starts a process")]
    pub fn new() -> Workspace {
        Workspace::with(|settings| settings)
    }

    /// A directory with a running server, whose settings `configure` adjusts.
    pub fn with(configure: impl FnOnce(Settings) -> Settings) -> Workspace {
        let mut workspace = Workspace::without_server();
        let settings = configure(Settings::new(workspace.folder.path()));
        let server = Server::start(Kind::rookeeper(), &settings).unwrap();
        workspace.address = server.addr().to_string();
        workspace.server = Some(server);
        workspace
    }

    /// Writes a file in the directory.
    pub fn write(&self, name: &str, bytes: impl AsRef<[u8]>) {
        fs::write(self.folder.path().join(name), bytes).unwrap();
    }

    /// A bash script that stops at the first failure.
    pub fn command(&self, script: &str) -> Runner {
        let folder = self.folder.path();
        let mut bash = Runner::script(script);
        bash.current_dir(folder)
            .env("PATH", format!("{}:{}", folder.display(), std::env::var("PATH").unwrap()))
            .env("ROOKEEPER", folder.join("rookeeper"))
            .env("SCRIPTS", workspace::root().join("bin"))
            .env("ROOKEEPER_SERVER", &self.address)
            .env("CLOSED", &self.closed);
        bash
    }

    /// Runs a script and checks its exit code.
    #[track_caller]
    pub fn run(&self, script: &str, exit_code: i32) -> Outcome {
        self.command(script).run().expect_exit(exit_code)
    }

    /// Runs a script that must succeed, and returns its stdout.
    #[track_caller]
    pub fn stdout(&self, script: &str) -> String {
        self.run(script, 0).stdout
    }

    /// Runs a script, checks its exit code, and parses its stdout.
    #[track_caller]
    pub fn json(&self, script: &str, exit_code: i32) -> Value {
        serde_json::from_str(&self.run(script, exit_code).stdout).unwrap()
    }

    /// Checks the exit code of a script, and that its stderr contains `message`.
    #[track_caller]
    pub fn expect(&self, script: &str, exit_code: i32, message: &str) {
        self.run(script, exit_code).expect_stderr(message);
    }
}
