//! Runs a child command while a lock, leadership or queue item is held.
//!
//! The command is started through `rookeeper guarded`, so it is killed if this process dies.

mod guarded;
mod running;
mod supervisor;

use std::ffi::OsString;
use std::future::pending;
use std::time::Duration;

use command::{Suggestion, eprint_line};
use rookeeper_recipes::Error;

use self::supervisor::{StopPolicy, Supervisor};
use super::context::CommandContext;
use super::{FAILED, Outcome, reject_options};
use crate::common::duration;

pub use self::guarded::Guarded;

/// The exit codes of POSIX shells for a command that cannot be executed or is not found.
pub(super) const NOT_STARTED: u8 = 126;
pub(super) const NOT_FOUND: u8 = 127;

/// Longer lines are truncated for the line handler.
const LINE_BYTES_MAX: usize = 4096;

/// The command to run, and how to stop it when the lock, leadership or item is lost.
#[derive(clap::Args)]
pub(super) struct ChildCommand {
    /// Seconds between SIGTERM and SIGKILL when the command is stopped [default: 10, or until the
    /// session can expire].
    #[arg(long, value_name = "SECONDS", value_parser = duration::parse)]
    grace: Option<Duration>,

    /// If the lock, leadership or item is lost, print a warning and leave the command running.
    #[arg(long = "no-kill")]
    warn: bool,

    /// The command to run, with its arguments.
    #[arg(last = true, value_name = "COMMAND")]
    pub(super) command: Vec<OsString>,
}

/// Redirections of the command's stdin and stdout. By default, both are inherited.
#[derive(Default)]
pub(super) struct ChildIo {
    pub(super) input: Option<Vec<u8>>,
    /// Called with each line of stdout, truncated to `LINE_BYTES_MAX`. The full output is still
    /// forwarded.
    pub(super) on_line: Option<LineHandler>,
}

pub(super) type LineHandler = Box<dyn FnMut(String) + Send>;

impl ChildIo {
    /// Supplies `input` on stdin.
    pub(super) fn with_input(input: Vec<u8>) -> ChildIo {
        ChildIo { input: Some(input), on_line: None }
    }
}

/// The message for a lost lock, leadership or item.
pub(super) const LOST: &str = "ownership was lost; another client may have taken over";

/// How a command ended.
pub(super) enum ChildExit {
    /// The command exited without a loss. Holds its exit code, or 128 plus the signal that killed
    /// it.
    Exited(u8),
    /// The lock, leadership or item was lost while the command ran.
    Lost,
}

impl ChildExit {
    /// Returns the exit code for this process.
    pub(super) fn code(&self) -> u8 {
        match self {
            ChildExit::Exited(code) => *code,
            ChildExit::Lost => FAILED,
        }
    }
}

impl ChildCommand {
    /// Checks that a command is given. `words` is the start of the usage hint in the error.
    pub(super) fn check(&self, words: &Suggestion) -> Result<(), String> {
        match self.command.is_empty() {
            true => Err(format!("nothing to run: {words} -- COMMAND")),
            false => self.check_options(),
        }
    }

    /// Rejects `--grace` and `--no-kill` without a command. Both together only get a warning,
    /// because existing scripts pass both.
    pub(super) fn check_options(&self) -> Result<(), String> {
        if self.command.is_empty() {
            let options = [("--grace", self.grace.is_some()), ("--no-kill", self.warn)];
            return reject_options(&options, "without a command after --");
        }
        if self.warn && self.grace.is_some() {
            eprint_line("rookeeper: --grace has no effect with --no-kill");
        }
        Ok(())
    }

    /// Runs the command until it exits. If `lost` completes first, or the session is about to
    /// expire, prints the reason and stops the command, unless `--no-kill` is given.
    ///
    /// # Errors
    /// Returns an error if `rookeeper guarded` cannot be spawned or waited for.
    pub(super) async fn run(
        &self,
        context: &CommandContext,
        environment: &[(&str, String)],
        child_io: ChildIo,
        lost: impl Future<Output = &'static str>,
    ) -> Result<ChildExit, String> {
        let policy = match self.grace {
            _ if self.warn => StopPolicy::Wait,
            Some(grace) => StopPolicy::KillAfter(grace),
            None => StopPolicy::KillBeforeExpiry,
        };
        Supervisor::new(context, policy).run(&self.command, environment, child_io, lost).await
    }
}

/// Runs a command that holds nothing exclusive, and returns its exit code. It gets this process's
/// signals, but is never stopped.
pub(super) async fn run_unconditionally(
    context: &CommandContext,
    command: &[OsString],
    child_io: ChildIo,
) -> Outcome {
    let supervisor = Supervisor::new(context, StopPolicy::Leave);
    Ok(supervisor.run(command, &[], child_io, pending()).await?.code())
}

/// Runs a command like [`run_unconditionally`]. Without one, waits until a signal ends this process
/// or the recipe has `failed`.
pub(super) async fn run_or_wait(
    context: &CommandContext,
    command: &[OsString],
    failed: impl Future<Output = Error>,
) -> Outcome {
    if command.is_empty() {
        return Err(failed.await.to_string());
    }
    run_unconditionally(context, command, ChildIo::default()).await
}
