//! A shell script that runs in its own process group.

use std::ffi::OsString;
use std::fs;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::Child;

use anyhow::{Context, Result};
use harness::{Outcome, Runner, wait_for};
use rustix::process::{
    Pid, Signal, WaitId, WaitIdOptions, kill_process, kill_process_group, waitid,
};
use tempfile::NamedTempFile;

use crate::release::TIMEOUT;

/// A started script. Dropping it kills its process group.
pub struct Job {
    script: String,
    child: Child,
    stdout: NamedTempFile,
    stderr: NamedTempFile,
}

impl Job {
    /// Starts `script` with `sh -e` in `folder`, with the variables `env`.
    pub fn spawn(script: &str, folder: &Path, env: &[(&str, OsString)]) -> Result<Self> {
        let (stdout, stderr) = (NamedTempFile::new_in(folder)?, NamedTempFile::new_in(folder)?);
        // Under `nohup` or as a background job, the tests inherit ignored signals.
        let child = Runner::new("env")
            .args(["--default-signal=HUP,INT,TERM", "sh", "-ec", script])
            .current_dir(folder)
            .envs(env.iter().cloned())
            .stdout(stdout.reopen()?)
            .stderr(stderr.reopen()?)
            .process_group(0)
            .spawn()?;
        Ok(Self { script: script.into(), child, stdout, stderr })
    }

    pub fn signal(&self, signal: Signal) -> Result<()> {
        Ok(kill_process(Pid::from_child(&self.child), signal)?)
    }

    /// Returns what the script has written to standard error so far.
    pub fn stderr(&self) -> String {
        read_lossy(&self.stderr)
    }

    /// Waits for the script to exit. It stays a zombie, so that its process id cannot be reused
    /// before the group is killed.
    pub fn wait(&self) -> Result<Outcome> {
        let pid = Pid::from_child(&self.child);
        let options = WaitIdOptions::EXITED | WaitIdOptions::NOHANG | WaitIdOptions::NOWAIT;
        let status =
            wait_for("the command exits", TIMEOUT, || Ok(waitid(WaitId::Pid(pid), options)?));
        let (stdout, stderr) = (read_lossy(&self.stdout), self.stderr());
        let status = status.with_context(|| format!("stdout:\n{stdout}\nstderr:\n{stderr}"))?;

        // A shell reports 130 for a command that dies of SIGINT.
        let is_interrupted = status.terminating_signal() == Some(Signal::INT.as_raw());
        let code = if is_interrupted { Some(130) } else { status.exit_status() };
        Ok(Outcome { command: self.script.clone(), code, stdout, stderr })
    }
}

fn read_lossy(file: &NamedTempFile) -> String {
    match fs::read(file) {
        Ok(bytes) => String::from_utf8_lossy(&bytes).into_owned(),
        Err(error) => format!("failed to read the output: {error}"),
    }
}

impl Drop for Job {
    fn drop(&mut self) {
        // Errors mean that the processes are already gone.
        let _ = kill_process_group(Pid::from_child(&self.child), Signal::KILL);
        let _ = self.child.wait();
    }
}
