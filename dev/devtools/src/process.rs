//! Runs child processes with a deadline, and kills their descendants when they exit.

use std::io::{BufRead, BufReader, Read};
use std::os::unix::process::CommandExt;
use std::process::{Child, Command, ExitStatus, Output, Stdio};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError, mpsc};
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use rustix::process::{Pid, Signal, WaitId, WaitIdOptions, kill_process, waitid};

/// The running process groups. They do not get the terminal's signals, so an interrupt must kill
/// them explicitly.
static RUNNING: Mutex<Vec<Pid>> = Mutex::new(Vec::new());

/// Set by [`cancel_all`].
static IS_CANCELLED: AtomicBool = AtomicBool::new(false);

/// Bytes kept from the end of a quiet command's output, for its error message.
const TAIL_BYTES: usize = 4096;

/// Time limit for a killed process to exit.
const KILL_DEADLINE: Duration = Duration::from_secs(10);

/// Runs a command to completion, with the output that `command` configures.
///
/// After `deadline`, kills the process, its group and its descendants, and returns an error.
pub fn run(command: &mut Command, deadline: Duration) -> Result<ExitStatus> {
    let mut child = spawn(command)?;
    finish(&mut child, deadline, command)
}

/// Like [`run`], and passes each line of standard output to `line` as it arrives.
pub fn run_lines(
    command: &mut Command,
    deadline: Duration,
    line: impl FnMut(&str) + Send,
) -> Result<ExitStatus> {
    let mut child = spawn(command.stdout(Stdio::piped()))?;
    let stdout = child.stdout.take().context("no pipe to the child")?;
    thread::scope(|scope| {
        scope.spawn(move || read_lines(stdout, line));
        finish(&mut child, deadline, command)
    })
}

/// Like [`run_lines`], with the lines of both standard output and standard error.
pub fn run_merged(
    command: &mut Command,
    deadline: Duration,
    line: impl FnMut(&str) + Send,
) -> Result<ExitStatus> {
    let (reader, writer) = std::io::pipe()?;
    let child = spawn(command.stdin(Stdio::null()).stdout(writer.try_clone()?).stderr(writer));
    // `command` holds the pipe's write ends, and the reader sees EOF only once they are closed.
    command.stdout(Stdio::null()).stderr(Stdio::null());
    let mut child = child?;
    thread::scope(|scope| {
        scope.spawn(move || read_lines(reader, line));
        finish(&mut child, deadline, command)
    })
}

fn read_lines(source: impl Read, mut line: impl FnMut(&str)) {
    for bytes in BufReader::new(source).split(b'\n').map_while(Result::ok) {
        line(&String::from_utf8_lossy(&bytes));
    }
}

/// Runs a command without printing its output. On failure, the error includes the end of the
/// output.
pub fn run_quiet(command: &mut Command, deadline: Duration) -> Result<()> {
    let mut child =
        spawn(command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped()))?;
    let (stdout, stderr) = (child.stdout.take(), child.stderr.take());
    let (status, output) = thread::scope(|scope| {
        let stdout = scope.spawn(|| tail(stdout));
        let stderr = scope.spawn(|| tail(stderr));
        let status = finish(&mut child, deadline, command);
        let output = [stdout, stderr].map(|reader| reader.join().unwrap_or_default()).concat();
        (status, output)
    });
    let status = status.with_context(|| output.clone())?;
    if !status.success() {
        bail!("{} ended with {status}:\n{output}", name(command));
    }
    Ok(())
}

/// Like [`Command::output`] with a deadline, for the streams that `command` pipes.
///
/// Unlike [`run`], this leaves alone a daemon that the command has started. After `deadline`, it
/// kills the process and its descendants, and returns an error with the output so far.
pub fn output(command: &mut Command, deadline: Duration) -> Result<Output> {
    let end = Instant::now() + deadline;
    let left = || end.saturating_duration_since(Instant::now());
    let mut child =
        command.spawn().with_context(|| format!("failed to start {}", name(command)))?;
    drop(child.stdin.take());

    // Nothing is sent. The channel disconnects once both streams have ended.
    let (open, closed) = mpsc::channel();
    let streams = [collect(child.stdout.take(), open.clone()), collect(child.stderr.take(), open)];
    let pid = Pid::from_child(&child);
    let in_time = closed.recv_timeout(left()) == Err(mpsc::RecvTimeoutError::Disconnected)
        && exits_within(pid, left());
    if !in_time {
        kill_tree(pid);
    }

    let status = child.wait()?;
    let [stdout, stderr] = streams
        .map(|bytes| std::mem::take(&mut *bytes.lock().unwrap_or_else(PoisonError::into_inner)));
    ensure!(
        in_time,
        "{} timed out after {} s and was killed\nstdout:\n{}\nstderr:\n{}",
        name(command),
        deadline.as_secs(),
        String::from_utf8_lossy(&stdout),
        String::from_utf8_lossy(&stderr)
    );
    Ok(Output { status, stdout, stderr })
}

/// Reads `source` into the returned buffer on another thread, and drops `open` at its end.
fn collect(
    source: Option<impl Read + Send + 'static>,
    open: mpsc::Sender<()>,
) -> Arc<Mutex<Vec<u8>>> {
    let bytes = Arc::new(Mutex::new(Vec::new()));
    let Some(mut source) = source else { return bytes };

    let shared = Arc::clone(&bytes);
    thread::spawn(move || {
        let mut chunk = [0; 8192];
        while let Ok(n @ 1..) = source.read(&mut chunk) {
            shared.lock().unwrap_or_else(PoisonError::into_inner).extend_from_slice(&chunk[..n]);
        }
        drop(open);
    });
    bytes
}

/// A command that runs in the background. Dropping it kills the process.
pub struct Background {
    /// `None` once the process has been reaped.
    child: Option<Child>,
    command: Command,
}

impl Background {
    /// Starts a command, with the output that it configures.
    pub fn start(mut command: Command) -> Result<Self> {
        Ok(Self { child: Some(spawn(&mut command)?), command })
    }

    /// Sends SIGTERM and waits for the exit. After `deadline`, kills the process and returns an
    /// error.
    pub fn terminate(mut self, deadline: Duration) -> Result<ExitStatus> {
        let mut child = self.child.take().context("the process has already ended")?;
        // The process may have exited already, which its status shows.
        let _ = kill_process(Pid::from_child(&child), Signal::TERM);
        finish(&mut child, deadline, &self.command)
    }
}

impl Drop for Background {
    fn drop(&mut self) {
        if let Some(child) = &mut self.child {
            // The only likely error is the timeout that was asked for.
            let _ = finish(child, Duration::ZERO, &self.command);
        }
    }
}

/// Installs a handler for Ctrl-C and SIGTERM that kills the running commands and then exits.
pub fn end_children_on_interrupt() -> Result<()> {
    ctrlc::set_handler(|| {
        cancel_all();
        std::process::exit(130);
    })
    .context("failed to install the interrupt handler")
}

/// Kills the running commands, and makes every later one fail to start.
pub fn cancel_all() {
    let running = RUNNING.lock().unwrap_or_else(PoisonError::into_inner);
    IS_CANCELLED.store(true, Ordering::Relaxed);
    running.iter().copied().for_each(kill_tree);
}

/// True after [`cancel_all`].
#[must_use]
pub fn is_cancelled() -> bool {
    IS_CANCELLED.load(Ordering::Relaxed)
}

/// Starts `command` as the leader of a new process group.
fn spawn(command: &mut Command) -> Result<Child> {
    // Held across the start, so that `cancel_all` cannot miss the child.
    let mut running = RUNNING.lock().unwrap_or_else(PoisonError::into_inner);
    ensure!(!is_cancelled(), "cancelled");
    let child = command
        .process_group(0)
        .spawn()
        .with_context(|| format!("failed to start {}", name(command)))?;
    running.push(Pid::from_child(&child));
    Ok(child)
}

/// Waits for the command, and then kills everything that it started. A process escapes only if it
/// has left both the group and its parent.
///
/// The tree is killed before the leader is reaped, so that its pid cannot have been reused.
fn finish(child: &mut Child, deadline: Duration, command: &Command) -> Result<ExitStatus> {
    let leader = Pid::from_child(child);
    let in_time = exits_within(leader, deadline);
    kill_tree(leader);
    RUNNING.lock().unwrap_or_else(PoisonError::into_inner).retain(|&pid| pid != leader);
    let status = child.wait()?;
    if !in_time {
        bail!("{} timed out after {} s and was killed", name(command), deadline.as_secs());
    }
    Ok(status)
}

/// True if `leader` exits within `deadline`. The process is not reaped.
fn exits_within(leader: Pid, deadline: Duration) -> bool {
    let (ended, end) = mpsc::channel();
    thread::spawn(move || {
        let options = WaitIdOptions::EXITED | WaitIdOptions::NOWAIT;
        while waitid(WaitId::Pid(leader), options)
            .is_err_and(|error| error == rustix::io::Errno::INTR)
        {}
        // The receiver is gone if the deadline passed first.
        let _ = ended.send(());
    });
    end.recv_timeout(deadline).is_ok()
}

/// Kills `leader`, its group and its descendants, and waits until they have exited, because a kill
/// is asynchronous.
fn kill_tree(leader: Pid) {
    let deadline = Instant::now() + KILL_DEADLINE;
    let mut known = vec![leader];
    while kill_living(&mut known) && Instant::now() < deadline {
        // Poll, because only a process's parent is notified of its exit.
        thread::sleep(Duration::from_millis(2));
    }
}

/// Kills the `known` processes, their groups and their descendants, and adds them to `known`.
/// Returns true if any was running.
fn kill_living(known: &mut Vec<Pid>) -> bool {
    let mut others = processes();
    let before = others.len();
    loop {
        let belongs = |other: &mut Process| {
            [other.pid, other.parent, other.group].iter().any(|pid| known.contains(pid))
        };
        let found: Vec<Pid> = others.extract_if(.., belongs).map(|member| member.pid).collect();
        if found.is_empty() {
            return others.len() < before;
        }
        for member in found {
            // The process may have exited already.
            let _ = kill_process(member, Signal::KILL);
            known.push(member);
        }
    }
}

/// A process, as read from `/proc`.
struct Process {
    pid: Pid,
    parent: Pid,
    group: Pid,
}

/// All processes that have not exited.
fn processes() -> Vec<Process> {
    let all = procfs::process::all_processes().into_iter().flatten().flatten();
    all.filter_map(|process| {
        let stat = process.stat().ok().filter(|stat| !matches!(stat.state, 'Z' | 'X'))?;
        let [pid, parent, group] = [stat.pid, stat.ppid, stat.pgrp].map(Pid::from_raw);
        Some(Process { pid: pid?, parent: parent?, group: group? })
    })
    .collect()
}

/// Reads to the end and keeps the last few kilobytes.
fn tail(source: Option<impl Read>) -> String {
    let mut kept = Vec::new();
    let Some(mut source) = source else {
        return String::new();
    };
    let mut chunk = [0; 8192];
    while let Ok(n @ 1..) = source.read(&mut chunk) {
        kept.extend_from_slice(&chunk[..n]);
        kept.drain(..kept.len().saturating_sub(TAIL_BYTES));
    }
    String::from_utf8_lossy(&kept).into_owned()
}

/// Formats a command line for messages.
pub fn name(command: &Command) -> String {
    let words = std::iter::once(command.get_program()).chain(command.get_args());
    words.map(|word| word.to_string_lossy()).collect::<Vec<_>>().join(" ")
}

#[cfg(test)]
mod tests {
    use super::*;

    const AMPLE: Duration = Duration::from_secs(60);

    fn shell(script: &str) -> Command {
        let mut command = Command::new("sh");
        command.args(["-c", script]);
        command
    }

    #[test]
    fn a_timeout_kills_the_process_tree() {
        let (pid, grandchild) = mpsc::channel();
        let run = run_lines(
            &mut shell("setsid sleep 600 & echo $!; wait"),
            Duration::from_secs(3),
            |line| {
                pid.send(line.parse::<i32>().unwrap()).unwrap();
            },
        );
        assert!(run.unwrap_err().to_string().contains("timed out after 3 s"));
        let grandchild = grandchild.try_recv().expect("the grandchild has started");
        assert!(!procfs::process::Process::new(grandchild).is_ok_and(|it| it.is_alive()));
    }

    #[test]
    fn background_children_are_killed_when_the_command_exits() {
        run_lines(&mut shell("sleep 600 & echo started"), AMPLE, |line| {
            assert_eq!(line, "started")
        })
        .unwrap();
    }

    #[test]
    fn merged_output_keeps_its_order() {
        let mut lines = Vec::new();
        let mut command = shell("echo 1; echo 2 >&2; echo 3");
        run_merged(&mut command, AMPLE, |line| lines.push(line.to_owned())).unwrap();
        assert_eq!(lines, ["1", "2", "3"]);
    }

    #[test]
    fn a_quiet_failure_includes_the_output() {
        let error =
            run_quiet(&mut shell("echo out; echo err >&2; exit 3"), AMPLE).unwrap_err().to_string();
        assert!(error.contains("out\nerr\n"), "{error}");
    }

    #[test]
    fn output_ends_at_its_deadline() {
        let mut sleep = Command::new("sleep");
        sleep.arg("600").stdout(Stdio::piped());

        let error = output(&mut sleep, Duration::from_millis(10)).unwrap_err();

        assert!(error.to_string().starts_with("sleep 600 timed out"), "{error}");
    }
}
