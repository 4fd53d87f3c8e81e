//! One server process of `rookeeper ensemble`.

use std::ffi::OsString;
use std::io::{self, BufRead, BufReader, Write};
use std::path::Path;
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{self, Receiver};
use std::thread;
use std::time::{Duration, Instant};

use command::outln;
use platform::process::{Guard, detach};
use platform::signal::Signal;

use super::config_file::ConfigFile;

/// How long a server may take to exit after SIGTERM before it is killed.
const STOP_TIMEOUT: Duration = Duration::from_secs(30);

/// How long to wait for the last output of a server that has exited.
const OUTPUT_TIMEOUT: Duration = Duration::from_secs(1);

/// Parts of the log lines that every start has. The first server cannot reach the others yet.
const ROUTINE: [&str; 2] = [" INFO ", "Cannot open channel to"];

static IS_QUIET: AtomicBool = AtomicBool::new(false);

/// Chooses whether the servers' routine log lines are left out.
pub(super) fn set_quiet(is_quiet: bool) {
    IS_QUIET.store(is_quiet, Ordering::Relaxed);
}

/// A server that can be started and stopped repeatedly. Dropping it kills the process.
pub(super) struct Member {
    pub(super) id: u16,
    /// Number of times that it was started.
    pub(super) starts: u32,
    /// True if it is to start again as soon as it has exited.
    pub(super) is_restarting: bool,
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
    /// Prepares `command` to run under `rookeeper guarded`, so that the server ends
    /// even if this program is killed with SIGKILL.
    pub(super) fn new(
        id: u16,
        rookeeper: &Path,
        command: &[OsString],
        config: ConfigFile,
    ) -> Member {
        let mut guarded = Command::new(rookeeper);
        guarded.args(["guarded", &std::process::id().to_string(), "--"]).args(command);
        // In its own process group, the server gets Ctrl-C only through this program.
        detach(guarded.stdin(Stdio::null()));
        // A member that stops must not tell systemd that the whole service is stopping.
        guarded.env_remove("NOTIFY_SOCKET");
        Member { id, starts: 0, is_restarting: false, command: guarded, config, process: None }
    }

    pub(super) fn is_running(&self) -> bool {
        self.process.is_some()
    }

    pub(super) fn is_stopping(&self) -> bool {
        self.process.as_ref().is_some_and(|process| process.kill_at.is_some())
    }

    /// Call this on the main thread only: the server dies with the thread that started it.
    pub(super) fn start(&mut self) -> io::Result<()> {
        self.config.reset_if_removed(self.id)?;

        let (output, input) = io::pipe()?;
        let spawned = self.command.stdout(input.try_clone()?).stderr(input).spawn();
        // The pipe reaches its end only when no copy of the write end is left here.
        self.command.stdout(Stdio::null()).stderr(Stdio::null());
        let child = spawned?;

        let id = self.id;
        let guard = Guard::new(child.id())?;
        outln!("server {id} is process {}", child.id());
        let (open, output_end) = mpsc::sync_channel(0);
        self.process = Some(Process { child, guard, output_end, kill_at: None });
        self.starts += 1;

        thread::spawn(move || {
            let _open = open;
            for line in BufReader::new(output).split(b'\n').map_while(Result::ok) {
                let line = String::from_utf8_lossy(&line);
                if IS_QUIET.load(Ordering::Relaxed) && ROUTINE.iter().any(|it| line.contains(it)) {
                    continue;
                }
                // Keep reading if stdout is closed, so that the server does not block.
                let _ = writeln!(io::stdout(), "server {id} | {line}");
            }
        });
        Ok(())
    }

    /// Sends a signal that ends the server. SIGKILL follows if it does not exit in time.
    pub(super) fn stop(&mut self, signal: Signal) {
        self.is_restarting = false;
        if let Some(process) = &mut self.process {
            process.guard.send(signal);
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
        outln!("server {} exited: {status}", self.id);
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
