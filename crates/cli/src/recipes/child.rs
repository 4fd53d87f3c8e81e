//! Runs a child command while a lock, leadership or queue item is held.
//!
//! On a loss, the command and its descendants get SIGTERM, and SIGKILL after the grace period,
//! unless `--no-kill` is given. The command is started through `rookeeper guarded`, so it is
//! killed if this process dies.

use std::ffi::OsString;
use std::future::{Future, pending};
use std::io;
use std::pin::pin;
use std::process::{Command, Stdio};
use std::time::Duration;

use platform::process::{ProcessTree, exit_code, run_guarded, unread_output_bytes};
use platform::signal::Signal;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::process::{Child, ChildStdout};
use tokio::sync::oneshot;
use tokio::task::JoinHandle;
use tokio::time::{Instant, sleep, sleep_until, timeout};
use tools::eprint_line;

use super::context::CommandContext;
use super::{FAILED, Outcome, reject_options, to_message};

/// The exit codes of POSIX shells for a command that cannot be executed or is not found.
pub(super) const NOT_STARTED: u8 = 126;
pub(super) const NOT_FOUND: u8 = 127;

/// How long to keep reading output after the command exits. Its descendants may hold the pipe open.
const OUTPUT_DRAIN_TIMEOUT: Duration = Duration::from_secs(1);

/// How often orphaned descendants are reaped.
const REAP_INTERVAL: Duration = Duration::from_secs(1);

/// How often to check whether the command's descendants have exited.
const EXIT_POLL_INTERVAL: Duration = Duration::from_millis(20);

/// The default of `--grace`.
const GRACE: Duration = Duration::from_secs(10);

/// Longer lines are truncated for the line handler.
const LINE_BYTES_MAX: usize = 4096;

/// The command to run, and how to stop it when the lock, leadership or item is lost.
#[derive(clap::Args)]
pub(super) struct ChildCommand {
    /// Seconds between SIGTERM and SIGKILL when the lock, leadership or item is lost [default: 10].
    #[arg(long, value_name = "SECONDS")]
    grace: Option<u64>,

    /// If the lock, leadership or item is lost, print a warning and leave the command running.
    #[arg(long = "no-kill", alias = "warn")]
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
    /// A command that is never stopped because of a loss.
    pub(super) fn unconditional(command: &[OsString]) -> ChildCommand {
        ChildCommand { grace: None, warn: true, command: command.to_vec() }
    }

    /// Checks that a command is given. `words` is the start of the usage hint in the error.
    pub(super) fn check(&self, words: &str) -> Result<(), String> {
        match self.command.is_empty() {
            true => Err(format!("nothing to run: {words} -- COMMAND")),
            false => self.check_options(),
        }
    }

    /// Rejects `--grace` and `--no-kill` without a command. Both together only get a warning,
    /// because existing scripts pass both.
    pub(super) fn check_options(&self) -> Result<(), String> {
        if self.command.is_empty() {
            let options = [("--grace", self.grace.is_some()), ("--no-kill (or --warn)", self.warn)];
            return reject_options(&options, "without a command after --");
        }
        if self.warn && self.grace.is_some() {
            eprint_line("rookeeper: --grace has no effect with --no-kill");
        }
        Ok(())
    }

    /// Runs the command and returns its exit code. Without a command, waits until a signal ends
    /// this process.
    pub(super) async fn run_or_wait(&self, context: &CommandContext) -> Outcome {
        if self.command.is_empty() {
            pending::<()>().await;
        }
        Ok(self.run(context, &[], ChildIo::default(), pending()).await?.code())
    }

    /// Runs the command until it exits. If `lost` completes first, prints its message and stops the
    /// command, unless `--no-kill` is given.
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
        let mut running =
            RunningChild::start(&self.command, environment, child_io).map_err(to_message)?;
        let (mut signals, _forwarding) = context.forward_signals();
        let shares_terminal = running.tree.shares_terminal();
        let mut lost = pin!(lost);
        let (mut is_lost, mut kill_deadline) = (false, None);
        loop {
            let grace_expired = async {
                match kill_deadline {
                    Some(end) => sleep_until(end).await,
                    None => pending().await,
                }
            };
            tokio::select! {
                status = running.child.wait() => {
                    if let Some(end) = kill_deadline {
                        // Remaining descendants get the rest of the grace period.
                        running.wait_for_descendants(end).await;
                        running.tree.send(Signal::Kill);
                    }
                    running.drain_output(signals.recv()).await?;
                    let code = exit_code(status.map_err(to_message)?);
                    return Ok(if is_lost { ChildExit::Lost } else { ChildExit::Exited(code) });
                }
                why = &mut lost, if !is_lost => {
                    is_lost = true;
                    eprint_line(&format!("rookeeper: {why}"));
                    if !self.warn {
                        running.tree.send(Signal::Terminate);
                        let grace = self.grace.map_or(GRACE, Duration::from_secs);
                        kill_deadline = Instant::now().checked_add(grace);
                    }
                }
                () = grace_expired => {
                    running.tree.send(Signal::Kill);
                    kill_deadline = Some(Instant::now() + Duration::from_secs(1));
                }
                () = sleep(REAP_INTERVAL), if shares_terminal => running.tree.reap_orphans(),
                // The terminal already sends SIGINT to a command in the foreground process group.
                Some(signal) = signals.recv() => if !shares_terminal || signal != Signal::Interrupt {
                    running.tree.send(signal);
                },
            }
        }
    }
}

struct RunningChild {
    child: Child,
    /// Dropping the sender makes the task finish with what the pipe holds by then.
    output_task: Option<(JoinHandle<()>, oneshot::Sender<()>)>,
    tree: ProcessTree,
}

impl RunningChild {
    fn start(
        command: &[OsString],
        environment: &[(&str, String)],
        child_io: ChildIo,
    ) -> io::Result<RunningChild> {
        let mut guarded = Command::new(std::env::current_exe()?);
        guarded.args(["guarded", &std::process::id().to_string(), "--"]).args(command);
        guarded.envs(environment.iter().map(|(name, value)| (name, value)));
        if child_io.input.is_some() {
            guarded.stdin(Stdio::piped());
        }
        if child_io.on_line.is_some() {
            guarded.stdout(Stdio::piped());
        }
        let (mut child, tree) = ProcessTree::start(guarded, |command| {
            let child = tokio::process::Command::from(command).spawn()?;
            let id = child.id().expect("a child has an id until it is waited for");
            Ok((child, id))
        })?;
        if let (Some(mut stdin), Some(input)) = (child.stdin.take(), child_io.input) {
            // The command need not read all input. The write ends when the command exits.
            tokio::spawn(async move { stdin.write_all(&input).await });
        }
        let output_task = child.stdout.take().zip(child_io.on_line);
        let output_task = output_task.map(|(stdout, on_line)| {
            let (stop, stopped) = oneshot::channel();
            (tokio::spawn(forward_output(stdout, on_line, stopped)), stop)
        });
        Ok(RunningChild { child, output_task, tree })
    }

    /// Forwards the output that is written within `OUTPUT_DRAIN_TIMEOUT`. As for any program, a slow
    /// reader of stdout prolongs that, until a `signal`.
    async fn drain_output(&mut self, signal: impl Future) -> Result<(), String> {
        let Some((mut task, stop)) = self.output_task.take() else { return Ok(()) };
        if timeout(OUTPUT_DRAIN_TIMEOUT, &mut task).await.is_ok() {
            return Ok(());
        }
        drop(stop);
        tokio::select! {
            _ = task => Ok(()),
            _ = signal => Err("interrupted before the command's output was written".into()),
        }
    }

    /// Waits until all descendants of the command have exited, or until `end`.
    async fn wait_for_descendants(&self, end: Instant) {
        while self.tree.has_survivors() && Instant::now() < end {
            sleep(EXIT_POLL_INTERVAL).await;
        }
    }
}

/// Forwards the command's output to stdout, and calls `on_line` for each line.
async fn forward_output(
    stdout: ChildStdout,
    mut on_line: LineHandler,
    mut stop: oneshot::Receiver<()>,
) {
    let mut stdout = stdout.take(u64::MAX);
    let (mut out, mut bytes, mut line) = (tokio::io::stdout(), vec![0; 8192], Vec::new());
    let mut emit_line = |line: &mut Vec<u8>| {
        on_line(String::from_utf8_lossy(line).into_owned());
        line.clear();
    };
    loop {
        let read = tokio::select! {
            _ = &mut stop, if !stop.is_terminated() => {
                stdout.set_limit(unread_output_bytes(stdout.get_ref()));
                continue;
            }
            read = stdout.read(&mut bytes) => read,
        };
        let Ok(count @ 1..) = read else { break };
        for &byte in &bytes[..count] {
            if byte == b'\n' {
                emit_line(&mut line);
            } else if line.len() < LINE_BYTES_MAX {
                line.push(byte);
            }
        }
        let forwarded = async {
            out.write_all(&bytes[..count]).await?;
            out.flush().await
        };
        if forwarded.await.is_err() {
            return;
        }
    }
    if !line.is_empty() {
        emit_line(&mut line);
    }
}

/// Execute a command that is killed when its parent exits, even by SIGKILL, so it never runs
/// unsupervised.
#[derive(clap::Args)]
pub struct Guarded {
    /// Process id of the parent.
    parent: u32,
    #[arg(last = true, required = true)]
    command: Vec<OsString>,
}

impl Guarded {
    /// Runs the command, on Unix in place of this process. Returns the exit code.
    #[must_use]
    pub fn run(&self) -> u8 {
        let Some((program, arguments)) = self.command.split_first() else { return NOT_FOUND };
        let warn = |error| {
            eprint_line(&format!(
                "rookeeper: cannot set the parent-death signal; the command may outlive rookeeper: {error}"
            ));
        };
        run_guarded(self.parent, Command::new(program).args(arguments), warn).unwrap_or_else(
            |error| {
                eprint_line(&format!("rookeeper: {}: {error}", program.to_string_lossy()));
                if error.kind() == io::ErrorKind::NotFound { NOT_FOUND } else { NOT_STARTED }
            },
        )
    }
}
