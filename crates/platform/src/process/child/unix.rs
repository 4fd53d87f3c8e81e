//! Child processes on Unix.

use std::fs::File;
use std::io;
use std::os::unix::process::{CommandExt, ExitStatusExt, parent_id};
use std::process::{Child, Command, ExitStatus, Stdio};

use rustix::process::{self as system, Pid, WaitOptions};

use crate::process::Process;
use crate::signal::Signal;
use crate::terminal::Stream;

/// Runs `command` in place of this process, unless `parent` has exited already. `warn` is told if
/// the command may outlive `parent`.
///
/// # Errors
/// Returns an error if the command cannot be started.
#[cfg_attr(not(linux), expect(unused_variables, reason = "the guard has the watcher"))]
pub fn run_guarded(parent: u32, command: &mut Command, warn: fn(io::Error)) -> io::Result<u8> {
    #[cfg(linux)]
    if let Err(error) = system::set_parent_process_death_signal(Some(system::Signal::KILL)) {
        warn(error.into());
    }
    if parent_id() == parent { Err(command.exec()) } else { Ok(Signal::Kill.exit_code()) }
}

/// Keeps the terminal's Ctrl-C from a command.
pub fn detach(command: &mut Command) {
    command.process_group(0);
}

/// The exit code, or 128 plus the signal that killed the process.
#[must_use]
pub fn exit_code(status: ExitStatus) -> u8 {
    let code = status.code().or_else(|| status.signal().map(|signal| 128 + signal));
    code.and_then(|code| u8::try_from(code).ok()).unwrap_or(u8::MAX)
}

/// How much is left to read from the pipe of a child that has exited. Its descendants may hold the
/// pipe open.
pub fn unread_output_bytes(pipe: &impl Stream) -> u64 {
    rustix::io::ioctl_fionread(pipe).unwrap_or(0)
}

fn to_pid(id: u32) -> Option<Pid> {
    Pid::from_raw(id.try_into().ok()?)
}

fn to_raw(signal: Signal) -> system::Signal {
    system::Signal::from_named_raw(signal as i32).expect("POSIX fixes these numbers")
}

/// The parent's hold on a guarded child. On Linux, the child dies with the thread that started it.
pub struct Guard {
    pid: Pid,
    watcher: Option<Child>,
}

impl Guard {
    /// Guards a child that was not waited for yet.
    ///
    /// # Errors
    /// Returns an error, and kills the child, if the watcher cannot be started.
    pub fn new(id: u32) -> io::Result<Guard> {
        let mut guard =
            Guard { pid: to_pid(id).ok_or(io::ErrorKind::InvalidInput)?, watcher: None };
        if !cfg!(linux) {
            let mut watcher = Command::new("/bin/sh");
            watcher.args(["-c", &format!("read -r line; kill -KILL {id}")]).process_group(0);
            watcher.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::null());
            guard.watcher = Some(watcher.spawn().inspect_err(|_| guard.send(Signal::Kill))?);
        }
        Ok(guard)
    }

    /// Sends a signal to the child, which must not have been waited for.
    pub fn send(&self, signal: Signal) {
        // The child may have exited already.
        let _ = system::kill_process(self.pid, to_raw(signal));
    }
}

impl Drop for Guard {
    fn drop(&mut self) {
        if let Some(watcher) = &mut self.watcher {
            // An error means that the watcher is already gone.
            let _ = watcher.kill().and_then(|()| watcher.wait());
        }
    }
}

/// The only guarded child of this process, with its descendants.
pub struct ProcessTree {
    guard: Guard,
    /// True if the child has its own process group, through which all its descendants are signaled.
    /// With a terminal, it stays in this process's group so that job control stops both. On Linux
    /// this process is then a subreaper, so orphaned descendants can still be found.
    has_own_group: bool,
}

impl ProcessTree {
    /// Starts `command` through `spawn`, which returns the child and its id.
    ///
    /// # Errors
    /// Returns an error if the child cannot be started or guarded.
    pub fn start<C>(
        mut command: Command,
        spawn: impl FnOnce(Command) -> io::Result<(C, u32)>,
    ) -> io::Result<(C, ProcessTree)> {
        let has_own_group = File::open("/dev/tty").is_err();
        if has_own_group {
            detach(&mut command);
        } else {
            #[cfg(linux)]
            system::set_child_subreaper(Some(system::getpid()))?;
        }
        let (child, id) = spawn(command)?;
        Ok((child, ProcessTree { guard: Guard::new(id)?, has_own_group }))
    }

    /// True if the terminal sends its Ctrl-C to the child too.
    #[must_use]
    pub fn shares_terminal(&self) -> bool {
        !self.has_own_group
    }

    /// Sends a signal to all processes.
    pub fn send(&self, signal: Signal) {
        // Errors are ignored, because the processes may have exited already.
        if self.has_own_group {
            let _ = system::kill_process_group(self.guard.pid, to_raw(signal));
            return;
        }
        for pid in self.descendants() {
            let _ = system::kill_process(pid, to_raw(signal));
        }
    }

    /// Reaps orphaned descendants that have exited, so that they do not remain as zombies.
    pub fn reap_orphans(&self) {
        if cfg!(linux) {
            for pid in self.descendants().into_iter().filter(|pid| *pid != self.guard.pid) {
                let _ = system::waitpid(Some(pid), WaitOptions::NOHANG);
            }
        }
    }

    /// True if a descendant runs, after the child was waited for.
    #[must_use]
    pub fn has_survivors(&self) -> bool {
        if self.has_own_group {
            return system::test_kill_process_group(self.guard.pid).is_ok();
        }
        self.reap_orphans();
        !self.descendants().is_empty()
    }

    fn descendants(&self) -> Vec<Pid> {
        let Ok(mut all) = list_processes() else { return vec![self.guard.pid] };
        all.retain(|(_, id)| Some(*id) != self.guard.watcher.as_ref().map(Child::id));
        let (mut found, mut next) = (vec![std::process::id()], 0);
        while let Some(parent) = found.get(next).copied() {
            found.extend(all.iter().filter(|(of, _)| *of == parent).map(|(_, id)| *id));
            next += 1;
        }
        found.into_iter().skip(1).filter_map(to_pid).collect()
    }
}

/// The parent's id and the id of each process.
fn list_processes() -> io::Result<Vec<(u32, u32)>> {
    if cfg!(linux) {
        return Ok(Process::ids().filter_map(|id| Some((Process(id).parent()?, id))).collect());
    }
    let options = ["-A", "-o", "ppid=", "-o", "pid="];
    let ps = Command::new("/bin/ps").args(options).stdout(Stdio::piped()).spawn()?;
    let (own_id, output) = (ps.id(), ps.wait_with_output()?);
    let parse = |line: &str| {
        let (parent, id) = line.trim().split_once(' ')?;
        Some((parent.parse().ok()?, id.trim().parse().ok().filter(|id| *id != own_id)?))
    };
    Ok(String::from_utf8_lossy(&output.stdout).lines().filter_map(parse).collect())
}
