//! Child processes on Windows. The guarded program stays, and its job object ends the command and
//! all descendants with it.

use std::io;
use std::os::windows::process::CommandExt;
use std::process::{Command, ExitStatus};

use windows_sys::Win32::Foundation::STATUS_CONTROL_C_EXIT;
use windows_sys::Win32::System::Threading::CREATE_NEW_PROCESS_GROUP;

use super::JobSignal;
use crate::signal::Signal;
use crate::terminal::Stream;
use crate::windows::{ProcessHandle, ignore_console_events, kill_descendants_on_exit};

/// Runs `command` until it or `parent` exits, and returns its exit code.
///
/// # Errors
/// Returns an error if the command cannot be started.
pub fn run_guarded(
    parent: u32,
    command: &mut Command,
    _is_job: bool,
    _warn: fn(io::Error),
) -> io::Result<u8> {
    let parent = ProcessHandle::open(parent)?;
    ignore_console_events()?;
    kill_descendants_on_exit()?;
    std::thread::Builder::new().spawn(move || {
        parent.wait();
        std::process::exit(Signal::Kill.exit_code().into());
    })?;
    command.status().map(exit_code)
}

/// Keeps the console's Ctrl-C from a command.
pub fn detach(command: &mut Command) {
    command.creation_flags(CREATE_NEW_PROCESS_GROUP);
}

/// The exit code, or 255 if it is larger.
#[must_use]
pub fn exit_code(status: ExitStatus) -> u8 {
    match status.code() {
        Some(STATUS_CONTROL_C_EXIT) => Signal::Interrupt.exit_code(),
        code => code.and_then(|code| u8::try_from(code).ok()).unwrap_or(u8::MAX),
    }
}

/// False: Windows does not tell, and the descendants end with the child anyway.
#[must_use]
pub fn was_killed(_status: ExitStatus) -> bool {
    false
}

/// How much is left to read from the pipe of a child that has exited: all, since no descendant is
/// left to hold the pipe open.
pub fn unread_output_bytes(_pipe: &impl Stream) -> u64 {
    u64::MAX
}

/// The parent's hold on a guarded child.
pub struct Guard(ProcessHandle);

impl Guard {
    /// Fails: Windows has no signal that freezes a process.
    ///
    /// # Errors
    /// Always.
    pub fn pause(&self) -> io::Result<()> {
        Err(io::Error::new(io::ErrorKind::Unsupported, "Windows cannot pause a process"))
    }

    /// Does nothing, because no child is paused.
    pub fn resume(&self) {}

    /// Always false.
    #[must_use]
    pub fn is_paused(&self) -> bool {
        false
    }

    /// Guards a child that was not waited for yet.
    ///
    /// # Errors
    /// Returns an error if the child cannot be opened.
    pub fn new(id: u32) -> io::Result<Guard> {
        ProcessHandle::open(id).map(Guard)
    }

    /// Ends the child at once, with the signal's exit code.
    pub fn send(&self, signal: Signal) {
        // The child may have exited already.
        let _ = self.0.terminate(signal.exit_code());
    }
}

/// A guarded child with its descendants.
pub struct ProcessTree(Guard);

impl ProcessTree {
    /// Starts `command` through `spawn`, which returns the child and its id.
    ///
    /// # Errors
    /// Returns an error if the child cannot be started or guarded.
    pub fn start<C>(
        command: Command,
        spawn: impl FnOnce(Command) -> io::Result<(C, u32)>,
    ) -> io::Result<(C, ProcessTree)> {
        let (child, id) = spawn(command)?;
        Ok((child, ProcessTree(Guard::new(id)?)))
    }

    /// Does nothing, because the job object has ended with its supervisor.
    pub fn kill_abandoned(_id: u32, _mark: u64) {}

    /// Passes on a signal that this process has received. The console has already sent its Ctrl-C
    /// to the child.
    pub fn forward(&self, signal: JobSignal) {
        if let JobSignal::Terminating(signal) = signal
            && signal != Signal::Interrupt
        {
            self.send(signal);
        }
    }

    /// Ends all processes at once.
    pub fn send(&self, signal: Signal) {
        self.0.send(signal);
    }

    /// Does nothing: Windows has no zombies.
    pub fn reap_orphans(&self) {}

    /// Does nothing, for the same reason.
    pub fn reap_leftovers() {}

    /// Does nothing, because there is no watcher.
    pub fn set_deadline(&self, _left: std::time::Duration) {}

    /// False: the descendants end with the child.
    #[must_use]
    pub fn has_workers(&self) -> bool {
        false
    }

    /// False: the descendants end with the child.
    #[must_use]
    pub fn has_survivors(&self) -> bool {
        false
    }
}
