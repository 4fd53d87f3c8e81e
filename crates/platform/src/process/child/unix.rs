//! Child processes on Unix.

use std::ffi::OsStr;
use std::io::{self, Write};
use std::os::unix::ffi::OsStrExt;
use std::os::unix::process::{CommandExt, ExitStatusExt, parent_id};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::time::Duration;

use rustix::process::{self as system, Pid, WaitId, WaitIdOptions};

use crate::signal::Signal;
use crate::terminal::Stream;

const SHELL: &str = "/bin/sh";

/// False in a minimal container.
fn has_shell() -> bool {
    std::path::Path::new(SHELL).exists()
}

/// Runs `command` in place of this process, unless `parent` has exited already. `warn` is told if
/// the command may outlive `parent`. The command of a `ProcessTree` `is_job`.
///
/// # Errors
/// Returns an error if the command cannot be started.
#[cfg_attr(not(linux), expect(unused_variables, reason = "the guard has the watcher"))]
pub fn run_guarded(
    parent: u32,
    command: &mut Command,
    is_job: bool,
    warn: fn(io::Error),
) -> io::Result<u8> {
    // A job's watcher finds the descendants through the command, which must not die first.
    #[cfg(linux)]
    if !(is_job && has_shell())
        && let Err(error) = system::set_parent_process_death_signal(Some(system::Signal::KILL))
    {
        warn(error.into());
    }
    super::unix_signals::unblock();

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

/// True if a signal has ended the process.
#[must_use]
pub fn was_killed(status: ExitStatus) -> bool {
    status.signal().is_some()
}

/// How much is left to read from the pipe of a child that has exited. Its descendants may hold the
/// pipe open.
pub fn unread_output_bytes(pipe: &impl Stream) -> u64 {
    rustix::io::ioctl_fionread(pipe).unwrap_or(0)
}

pub(super) fn to_pid(id: u32) -> Option<Pid> {
    Pid::from_raw(id.try_into().ok()?)
}

pub(super) fn to_raw(signal: Signal) -> system::Signal {
    system::Signal::from_named_raw(signal as i32).expect("POSIX fixes these numbers")
}

/// The parent's hold on a guarded child. Without a watcher, the child dies with the thread that
/// started it.
pub struct Guard {
    pub(super) pid: Pid,
    pub(super) watcher: Option<Child>,
}

impl Guard {
    /// Guards a child that was not waited for yet.
    ///
    /// # Errors
    /// Returns an error, and kills the child, if the watcher cannot be started.
    pub fn new(id: u32) -> io::Result<Guard> {
        let mut guard = Guard::unwatched(id)?;
        if !cfg!(linux) {
            guard.watch(&format!("read -r line; kill -s KILL {id}"))?;
        }
        Ok(guard)
    }

    /// Guards a child with its descendants, and its process group if this process has created that.
    pub(super) fn of_job(id: u32, mark: u64, has_own_group: bool) -> io::Result<Guard> {
        let mut guard = Guard::unwatched(id)?;
        if has_shell() {
            // The shell's `read` and `kill` also work if this program has been removed meanwhile.
            let group = if has_own_group { format!("-{id}") } else { String::new() };
            guard.watch(&format!(
                "\"$PROGRAM\" guarded --timer || while read -r line; do :; done; \
                 \"$PROGRAM\" guarded --kill {id} --mark {mark}; kill -s KILL -- {group} {id}"
            ))?;
        }
        Ok(guard)
    }

    fn unwatched(id: u32) -> io::Result<Guard> {
        Ok(Guard { pid: to_pid(id).ok_or(io::ErrorKind::InvalidInput)?, watcher: None })
    }

    /// Runs `script`, whose input ends with this process. The watcher is a shell in a group of its
    /// own, so that it survives a signal to this process's group, or to all processes of this
    /// program.
    fn watch(&mut self, script: &str) -> io::Result<()> {
        // Linux marks the path of a program that an upgrade has replaced.
        let program = std::env::current_exe().unwrap_or_default();
        let bytes = program.as_os_str().as_bytes();
        let program = OsStr::from_bytes(bytes.strip_suffix(b" (deleted)").unwrap_or(bytes));

        let mut watcher = Command::new(SHELL);
        watcher.args(["-c", &format!("trap '' HUP INT TERM; {script}")]);
        // With the mark of an enclosing job, that job's watcher could kill this one too early.
        watcher.env("PROGRAM", program).env_remove(super::unix_tree::MARK_VARIABLE);
        watcher.process_group(0);
        watcher.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::null());
        let watcher = watcher.spawn().inspect_err(|_| self.send(Signal::Kill))?;

        // A stopped watcher must not block this process.
        if let Some(input) = &self.watcher.insert(watcher).stdin {
            rustix::io::ioctl_fionbio(input, true)?;
        }
        Ok(())
    }

    /// Sends the watcher's timer a line with the milliseconds that are left.
    pub(super) fn set_timer(&self, left: Duration) {
        if let Some(mut input) = self.watcher.as_ref().and_then(|it| it.stdin.as_ref()) {
            // An error means that the watcher is stopped or gone.
            let _ = input.write(format!("{}\n", left.as_millis()).as_bytes());
        }
    }

    /// Sends a signal to the child, which must not have been waited for.
    pub fn send(&self, signal: Signal) {
        // The child may have exited already.
        let _ = system::kill_process(self.pid, to_raw(signal));
    }

    /// Starts to freeze the child, which must not have been waited for.
    ///
    /// # Errors
    /// Returns an error if the system refuses the signal, and on Windows.
    pub fn pause(&self) -> io::Result<()> {
        Ok(system::kill_process(self.pid, system::Signal::STOP)?)
    }

    /// Lets a paused child continue.
    pub fn resume(&self) {
        // The child may have exited already.
        let _ = system::kill_process(self.pid, system::Signal::CONT);
    }

    /// True once all threads of the child are frozen, by whichever process.
    #[must_use]
    pub fn is_paused(&self) -> bool {
        let options = WaitIdOptions::STOPPED | WaitIdOptions::NOHANG | WaitIdOptions::NOWAIT;
        let status = system::waitid(WaitId::Pid(self.pid), options);
        status.is_ok_and(|status| status.is_some_and(|it| it.stopped()))
    }
}

impl Drop for Guard {
    fn drop(&mut self) {
        if let Some(watcher) = &mut self.watcher {
            // Its group also has its timer. An error means that both are already gone.
            let group = Pid::from_child(watcher);
            let _ = system::kill_process_group(group, system::Signal::KILL);
            let _ = watcher.wait();
        }
    }
}
