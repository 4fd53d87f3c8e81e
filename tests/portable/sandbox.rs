//! Runs the binary in a temporary folder, with the standard library alone.

use std::fs::{self, File};
use std::io::Write;
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};
use std::{env, thread};

use anyhow::{Context, Result, ensure};

const DEADLINE: Duration = Duration::from_secs(90);

pub fn binary() -> String {
    env::var("ROOKEEPER_BIN").unwrap_or_else(|_| env!("CARGO_BIN_EXE_rookeeper").into())
}

/// Repeats `attempt` until it succeeds.
pub fn wait<T>(mut attempt: impl FnMut() -> Result<T>) -> Result<T> {
    let end = Instant::now() + DEADLINE;
    loop {
        match attempt() {
            Err(_) if Instant::now() < end => thread::sleep(Duration::from_millis(50)),
            result => return result,
        }
    }
}

/// A folder whose name has a space and Chinese characters.
pub struct Sandbox {
    folder: tempfile::TempDir,
    /// The server of the client commands.
    pub server: String,
}

impl Sandbox {
    pub fn new() -> Result<Sandbox> {
        Ok(Sandbox { folder: tempfile::TempDir::with_prefix("我的 zk")?, server: String::new() })
    }

    pub fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    /// Starts the binary with the words of `line`, in which `BINARY` stands for its path.
    pub fn start(&self, line: &str) -> Result<Running> {
        let output = tempfile::NamedTempFile::new_in(&self.folder)?.keep()?.1;
        let file = File::options().append(true).open(&output)?;
        let mut command = Command::new(binary());
        command.args(line.split(' ').map(|word| word.replace("BINARY", &binary())));

        // Windows needs some of its variables, so only those that the product reads are removed.
        for (name, _) in std::env::vars_os() {
            let text = name.to_string_lossy();
            if ["ROOKEEPER_", "ZOO", "JVMFLAGS", "JAVA_"].iter().any(|part| text.contains(part)) {
                command.env_remove(&name);
            }
        }

        command.current_dir(&self.folder).env("ROOKEEPER_SERVER", &self.server);
        command.stdin(Stdio::piped()).stdout(file.try_clone()?).stderr(file);
        Ok(Running { child: command.spawn()?, output })
    }

    /// Runs a command that must succeed, and print `expected` on either stream.
    pub fn expect(&self, line: &str, expected: &str) -> Result<()> {
        self.start(line)?.finish(0, expected).with_context(|| line.to_owned())
    }

    /// Starts a server for the following commands.
    pub fn serve(&mut self, arguments: &str) -> Result<Running> {
        if self.path("ready").exists() {
            fs::remove_file(self.path("ready"))?;
        }
        let ports = "-Dzookeeper.admin.serverPort=0 -Dzookeeper.rookeeper.consolePort=0";
        let server = self.start(&format!("server --ready-file ready {ports} {arguments}"))?;
        wait(|| fs::metadata(self.path("ready")).with_context(|| server.output()))?;
        self.server = self.address("client")?;
        Ok(server)
    }

    /// Reads an address from the ready file.
    pub fn address(&self, name: &str) -> Result<String> {
        let text = fs::read_to_string(self.path("ready"))?;
        let found = text.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix('='));
        found.map(str::to_owned).with_context(|| format!("no {name} in {text:?}"))
    }
}

/// A process. Dropping it kills it.
pub struct Running {
    child: Child,
    output: PathBuf,
}

impl Running {
    fn output(&self) -> String {
        String::from_utf8_lossy(&fs::read(&self.output).unwrap_or_default()).into_owned()
    }

    pub fn type_line(&mut self, line: &str) -> Result<()> {
        Ok(write!(self.child.stdin.as_mut().context("no stdin")?, "{line}\r\n")?)
    }

    pub fn wait_for(&self, expected: &str) -> Result<()> {
        wait(|| self.output().contains(expected).then_some(()).with_context(|| self.output()))
    }

    pub fn finish(mut self, code: i32, expected: &str) -> Result<()> {
        self.child.stdin = None;
        let status = wait(|| self.child.try_wait()?.with_context(|| self.output()))?;
        let output = self.output();
        ensure!(status.code() == Some(code) && output.contains(expected), "{status}: {output}");
        Ok(())
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        // An error means that the process is already gone.
        let _ = self.child.kill().and_then(|()| self.child.wait());
    }
}
