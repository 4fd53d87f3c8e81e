//! Commands that run for as long as something is held.

use std::ffi::OsString;
use std::fs::{self, File};
use std::future::{Future, pending};
use std::io;
use std::os::unix::process::{CommandExt, ExitStatusExt};
use std::pin::pin;
use std::process::{ExitStatus, Stdio};
use std::time::Duration;

use rustix::process::{
    Pid, Signal, WaitOptions, getpid, getppid, kill_process, kill_process_group,
    set_child_subreaper, set_parent_process_death_signal, test_kill_process_group, waitpid,
};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::process::{Child, ChildStdout, Command};
use tokio::task::JoinHandle;
use tokio::time::{Instant, sleep, sleep_until, timeout};
use tools::eprint_line;

use super::context::CommandContext;
use super::{FAILED, Outcome, reject_options, to_message};

/// What a shell ends with when it cannot start a command, and when there is none of this name.
pub(super) const NOT_STARTED: u8 = 126;
pub(super) const NOT_FOUND: u8 = 127;

/// How long the output of a command is read that has ended: others that it has started may still have it open.
const OUTPUT_DRAIN_TIMEOUT: Duration = Duration::from_secs(1);

/// How often this program sees to those who have lost their parent and have ended.
const REAP_INTERVAL: Duration = Duration::from_secs(1);

/// Between two looks whether what a command has started has ended.
const EXIT_POLL_INTERVAL: Duration = Duration::from_millis(20);

/// The default of `--grace`.
const GRACE: Duration = Duration::from_secs(10);

/// So much of a line is told.
const LINE_BYTES_MAX: usize = 4096;

/// What to run, and what becomes of it when it may run no more.
#[derive(clap::Args)]
pub(super) struct ChildCommand {
    /// Seconds between SIGTERM and SIGKILL when the lock, leadership or item is lost [default: 10].
    #[arg(long, value_name = "SECONDS")]
    grace: Option<u64>,

    /// On such a loss, only print a warning and leave the command running.
    #[arg(long)]
    warn: bool,

    /// The command to run, with its arguments.
    #[arg(last = true, value_name = "COMMAND")]
    pub(super) command: Vec<OsString>,
}

/// What a command reads and says, where that is not for this program's own streams.
#[derive(Default)]
pub(super) struct ChildIo {
    pub(super) input: Option<Vec<u8>>,
    /// Gets each line of its standard output, as far as it is not too long, while this program passes all of it on.
    pub(super) on_line: Option<LineHandler>,
}

pub(super) type LineHandler = Box<dyn FnMut(String) + Send>;

impl ChildIo {
    /// Has it read this.
    pub(super) fn with_input(input: Vec<u8>) -> ChildIo {
        ChildIo { input: Some(input), on_line: None }
    }
}

/// Why a command may run no more.
pub(super) const LOST: &str = "it is held no more, and others may have it";

/// How a command came to its end.
pub(super) enum ChildExit {
    /// By itself; this is its exit code, or 128 and the signal that has ended it.
    Exited(u8),
    /// It might run no more.
    Lost,
}

impl ChildExit {
    /// What to end with if this is the end.
    pub(super) fn code(&self) -> u8 {
        match self {
            ChildExit::Exited(code) => *code,
            ChildExit::Lost => FAILED,
        }
    }
}

impl ChildCommand {
    /// A command that nothing ends.
    pub(super) fn unconditional(command: &[OsString]) -> ChildCommand {
        ChildCommand { grace: None, warn: true, command: command.to_vec() }
    }

    /// Sees that there is a command, behind these words.
    pub(super) fn check(&self, words: &str) -> Result<(), String> {
        match self.command.is_empty() {
            true => Err(format!("nothing to run: {words} -- COMMAND")),
            false => self.check_options(),
        }
    }

    /// Refuses `--grace` and `--warn` without a command. Both together only get a warning, because
    /// released scripts pass both.
    pub(super) fn check_options(&self) -> Result<(), String> {
        if self.command.is_empty() {
            let options = [("--grace", self.grace.is_some()), ("--warn", self.warn)];
            return reject_options(&options, "without a command after --");
        }
        if self.warn && self.grace.is_some() {
            eprint_line("rookeeper: --grace has no effect with --warn");
        }
        Ok(())
    }

    /// Runs the command, or waits until a signal ends this program if there is none; returns what to end with.
    pub(super) async fn run_or_wait(&self, context: &CommandContext) -> Outcome {
        if self.command.is_empty() {
            pending::<()>().await;
        }
        Ok(self.run(context, &[], ChildIo::default(), pending()).await?.code())
    }

    /// Runs the command until it ends, or may run no more: then `over` says why.
    ///
    /// # Errors
    /// When there is none, or this program cannot be started again.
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
                        // What it has started, and left behind, has as much time.
                        running.wait_for_descendants(end).await;
                        running.send_signal(Signal::KILL);
                    }
                    running.drain_output().await;
                    let code = exit_code(status.map_err(to_message)?);
                    return Ok(if is_lost { ChildExit::Lost } else { ChildExit::Exited(code) });
                }
                why = &mut lost, if !is_lost => {
                    is_lost = true;
                    eprint_line(&format!("rookeeper: {why}"));
                    if !self.warn {
                        running.send_signal(Signal::TERM);
                        let grace = self.grace.map_or(GRACE, Duration::from_secs);
                        kill_deadline = Instant::now().checked_add(grace);
                    }
                }
                () = grace_expired => {
                    running.send_signal(Signal::KILL);
                    kill_deadline = Some(Instant::now() + Duration::from_secs(1));
                }
                () = sleep(REAP_INTERVAL), if !running.has_own_group => running.reap_orphans(),
                // From the terminal the command gets it, too.
                Some(signal) = signals.recv() => if running.has_own_group || signal != Signal::INT {
                    running.send_signal(signal);
                },
            }
        }
    }
}

struct RunningChild {
    child: Child,
    pid: Option<Pid>,
    output_task: Option<JoinHandle<()>>,
    /// All can be ended that the command starts: in a group of its own. Where there is a terminal, it stays in the group that this talks to, so that what
    /// stops this program stops the command, too; then whoever loses his parent becomes a child of this program, and is found.
    has_own_group: bool,
}

impl RunningChild {
    fn start(
        command: &[OsString],
        environment: &[(&str, String)],
        child_io: ChildIo,
    ) -> io::Result<RunningChild> {
        let has_own_group = File::open("/dev/tty").is_err();
        let mut guarded = Command::new(std::env::current_exe()?);
        guarded.args(["guarded", &std::process::id().to_string(), "--"]).args(command);
        guarded.envs(environment.iter().map(|(name, value)| (name, value)));
        if has_own_group {
            guarded.process_group(0);
        } else {
            set_child_subreaper(Some(getpid()))?;
        }
        if child_io.input.is_some() {
            guarded.stdin(Stdio::piped());
        }
        if child_io.on_line.is_some() {
            guarded.stdout(Stdio::piped());
        }
        let mut child = guarded.spawn()?;
        if let (Some(mut stdin), Some(input)) = (child.stdin.take(), child_io.input) {
            // A command need not read all of it. This ends at the latest with the command.
            tokio::spawn(async move { stdin.write_all(&input).await });
        }
        let output_task = child.stdout.take().zip(child_io.on_line);
        let output_task =
            output_task.map(|(stdout, on_line)| tokio::spawn(forward_output(stdout, on_line)));
        let pid = child.id().and_then(|pid| Pid::from_raw(i32::try_from(pid).ok()?));
        Ok(RunningChild { child, pid, output_task, has_own_group })
    }

    /// Waits for what it has said last.
    async fn drain_output(&mut self) {
        if let Some(output_task) = &mut self.output_task
            && timeout(OUTPUT_DRAIN_TIMEOUT, &mut *output_task).await.is_err()
        {
            output_task.abort();
        }
    }

    /// Takes notice of the end of those who have lost their parent: else they would stay as zombies.
    fn reap_orphans(&self) {
        for pid in descendants().into_iter().filter(|pid| Some(*pid) != self.pid) {
            let _ = waitpid(Some(pid), WaitOptions::NOHANG);
        }
    }

    /// Waits until all have ended that the command has started.
    async fn wait_for_descendants(&self, end: Instant) {
        let is_running = || match self.pid {
            Some(pid) if self.has_own_group => test_kill_process_group(pid).is_ok(),
            _ => {
                self.reap_orphans();
                !descendants().is_empty()
            }
        };
        while is_running() && Instant::now() < end {
            sleep(EXIT_POLL_INTERVAL).await;
        }
    }

    fn send_signal(&self, signal: Signal) {
        // Whoever it is may have ended already.
        if let Some(pid) = self.pid.filter(|_| self.has_own_group) {
            let _ = kill_process_group(pid, signal);
            return;
        }
        for pid in descendants() {
            let _ = kill_process(pid, signal);
        }
    }
}

/// All processes that this one has started, those that they have started, and so on.
fn descendants() -> Vec<Pid> {
    let parent = |pid: i32| -> Option<i32> {
        let stat = fs::read_to_string(format!("/proc/{pid}/stat")).ok()?;
        // Behind the name, in which there may be anything, come the state and the parent.
        stat.rsplit_once(')')?.1.split_whitespace().nth(1)?.parse().ok()
    };
    let entries = fs::read_dir("/proc").into_iter().flatten().flatten();
    let all = entries.filter_map(|entry| entry.file_name().to_str()?.parse().ok());
    let all: Vec<(i32, i32)> = all.filter_map(|pid| Some((parent(pid)?, pid))).collect();
    let mut found = vec![getpid().as_raw_nonzero().get()];
    let mut next = 0;
    while let Some(parent) = found.get(next).copied() {
        found.extend(all.iter().filter(|(of, _)| *of == parent).map(|(_, pid)| *pid));
        next += 1;
    }
    found.into_iter().skip(1).filter_map(Pid::from_raw).collect()
}

/// Passes on what a command says, and tells each line.
async fn forward_output(mut stdout: ChildStdout, mut on_line: LineHandler) {
    let (mut out, mut bytes, mut line) = (tokio::io::stdout(), vec![0; 8192], Vec::new());
    let mut tell = |line: &mut Vec<u8>| {
        on_line(String::from_utf8_lossy(line).into_owned());
        line.clear();
    };
    while let Ok(count @ 1..) = stdout.read(&mut bytes).await {
        for &byte in &bytes[..count] {
            if byte == b'\n' {
                tell(&mut line);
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
        tell(&mut line);
    }
}

fn exit_code(status: ExitStatus) -> u8 {
    let code = status.code().or_else(|| status.signal().map(|signal| 128 + signal));
    code.and_then(|code| u8::try_from(code).ok()).unwrap_or(u8::MAX)
}

/// Becomes a command that ends with the program that has started it, even if that one is killed: nobody would guard it any more.
#[derive(clap::Args)]
pub struct Guarded {
    /// The process that has started this one.
    parent: i32,
    #[arg(last = true, required = true)]
    command: Vec<OsString>,
}

impl Guarded {
    /// Runs the command in the place of this program, and returns what to end with if it cannot.
    #[must_use]
    pub fn run(&self) -> u8 {
        if let Err(error) = set_parent_process_death_signal(Some(Signal::KILL)) {
            eprint_line(&format!("rookeeper: the command will not end with this program: {error}"));
        }
        if getppid().map(Pid::as_raw_nonzero).map(i32::from) != Some(self.parent) {
            return 128 + 9;
        }
        let Some((program, arguments)) = self.command.split_first() else { return NOT_FOUND };
        let error = std::process::Command::new(program).args(arguments).exec();
        eprint_line(&format!("rookeeper: {}: {error}", program.to_string_lossy()));
        if error.kind() == io::ErrorKind::NotFound { NOT_FOUND } else { NOT_STARTED }
    }
}
