//! One server process of `rookeeper ensemble`.

use std::ffi::OsString;
use std::io::{self, BufRead, BufReader};
use std::net::SocketAddr;
use std::path::Path;
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::mpsc::{self, Receiver};
use std::thread;
use std::time::{Duration, Instant};

use platform::process::{Guard, detach};
use platform::signal::Signal;

use super::config_file::ConfigFile;
use super::output;

/// How long a server may take to exit after SIGTERM before it is killed.
pub(super) const STOP_TIMEOUT: Duration = Duration::from_secs(30);

/// How long to wait for the last output of a server that has exited.
const OUTPUT_TIMEOUT: Duration = Duration::from_secs(1);

/// Names the ready file of a server, and of an ensemble.
pub(super) const READY_FILE_VARIABLE: &str = "ROOKEEPER_READY_FILE";

/// Prepares `words` to run under `rookeeper guarded`, so that the server ends even if this program
/// is killed with SIGKILL.
pub(super) fn guarded(rookeeper: &Path, words: &[OsString]) -> Command {
    let mut command = Command::new(rookeeper);
    command.args(["guarded", &std::process::id().to_string(), "--"]).args(words);
    // In its own process group, the server gets Ctrl-C only through this program.
    detach(command.stdin(Stdio::null()));
    // A member must not tell systemd that the whole service is stopping, or a test that it is ready.
    command.env_remove("NOTIFY_SOCKET").env_remove(READY_FILE_VARIABLE);
    command
}

/// A server that can be started and stopped repeatedly. Dropping it kills the process.
pub(super) struct Member {
    pub(super) id: u16,
    /// Its client port.
    pub(super) address: SocketAddr,
    /// Number of times that it was started.
    pub(super) starts: u32,
    /// When a command for `leader` has paused or ended it, until it is back.
    pub(super) left_as_leader: Option<Instant>,
    command: Command,
    config: ConfigFile,
    process: Option<Process>,
}

struct Process {
    child: Child,
    guard: Guard,
    /// Disconnects when all output has been printed.
    output_end: Receiver<()>,
    kill_at: Option<Instant>,
}

impl Member {
    pub(super) fn new(
        id: u16,
        address: SocketAddr,
        command: Command,
        config: ConfigFile,
    ) -> Member {
        Member { id, address, starts: 0, left_as_leader: None, command, config, process: None }
    }

    pub(super) fn is_running(&self) -> bool {
        self.process.is_some()
    }

    pub(super) fn is_paused(&self) -> bool {
        self.process.as_ref().is_some_and(|process| process.guard.is_paused())
    }

    /// Starts to freeze the server. Its connections stay open, as those of a hung one do.
    pub(super) fn pause(&self) -> io::Result<()> {
        self.process.as_ref().map_or(Ok(()), |process| process.guard.pause())
    }

    pub(super) fn resume(&self) {
        if let Some(process) = &self.process {
            process.guard.resume();
        }
    }

    /// Call this on the main thread only: the server dies with the thread that started it.
    pub(super) fn start(&mut self) -> io::Result<()> {
        self.config.reset_if_removed(self.id)?;

        let (lines, input) = io::pipe()?;
        let spawned = self.command.stdout(input.try_clone()?).stderr(input).spawn();
        // The pipe reaches its end only when no copy of the write end is left here.
        self.command.stdout(Stdio::null()).stderr(Stdio::null());
        let child = spawned?;

        let id = self.id;
        let guard = Guard::new(child.id())?;
        output::log(&format!("server {id} is process {}", child.id()));
        let (open, output_end) = mpsc::sync_channel(0);
        self.process = Some(Process { child, guard, output_end, kill_at: None });
        self.starts += 1;

        thread::spawn(move || {
            let _open = open;
            for line in BufReader::new(lines).split(b'\n').map_while(Result::ok) {
                output::log_of_server(id, &String::from_utf8_lossy(&line));
            }
        });
        Ok(())
    }

    /// Sends a signal that ends the server. SIGKILL follows if it does not exit in time.
    pub(super) fn stop(&mut self, signal: Signal) {
        if let Some(process) = &mut self.process {
            process.guard.send(signal);
            // A paused server would not handle the signal.
            process.guard.resume();
            process.kill_at.get_or_insert(Instant::now() + STOP_TIMEOUT);
        }
    }

    /// Returns the exit status once, after the process has exited.
    pub(super) fn reap(&mut self) -> io::Result<Option<ExitStatus>> {
        let Some(process) = &mut self.process else { return Ok(None) };
        if process.kill_at.is_some_and(|deadline| Instant::now() >= deadline) {
            process.child.kill()?;
        }
        let Some(status) = process.child.try_wait()? else { return Ok(None) };
        let _ = process.output_end.recv_timeout(OUTPUT_TIMEOUT);
        self.process = None;
        output::log(&format!("server {} exited: {status}", self.id));
        Ok(Some(status))
    }
}

impl Drop for Member {
    fn drop(&mut self) {
        if let Some(process) = &mut self.process {
            // An error means that the process is already gone.
            let _ = process.child.kill();
            let _ = process.child.wait();
        }
    }
}
