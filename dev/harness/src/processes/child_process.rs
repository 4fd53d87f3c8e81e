//! A child process that a test drives interactively through its standard streams.

use std::io::{BufRead, BufReader, Read, Write};
use std::process::{Child, ChildStdin, Command, ExitStatus, Stdio};
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};
use rustix::process::{Pid, Signal, kill_process};

/// Time limit for an expected line of output.
const DEADLINE: Duration = Duration::from_secs(120);

/// Number of unread output lines that are buffered before the child blocks.
const BUFFERED_LINES: usize = 1024;

/// A running child process, which is killed on drop.
pub struct ChildProcess {
    child: Child,
    stdin: Option<ChildStdin>,
    lines: Receiver<String>,
    output: Vec<String>,
}

impl ChildProcess {
    /// Starts `command`, merging its standard output and standard error.
    pub fn start(command: &mut Command) -> Result<Self> {
        let piped = command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
        let mut child = piped
            .spawn()
            .with_context(|| format!("failed to start {}", command.get_program().display()))?;
        let (sender, lines) = sync_channel(BUFFERED_LINES);
        forward_lines(child.stdout.take(), sender.clone());
        forward_lines(child.stderr.take(), sender);
        let stdin = child.stdin.take();
        Ok(Self { child, stdin, lines, output: Vec::new() })
    }

    /// Sends a line in one write. Debian's `cli_mt` drops the first half of a line that arrives in
    /// two pieces after another line.
    pub fn send_line(&mut self, line: &str) -> Result<()> {
        let stdin = self.stdin.as_mut().context("the program's input is closed")?;
        stdin.write_all(format!("{line}\n").as_bytes())?;
        Ok(stdin.flush()?)
    }

    /// Waits for a line that contains `pattern` and returns it. Earlier lines are skipped.
    pub fn wait_for_line(&mut self, pattern: &str) -> Result<String> {
        let end = Instant::now() + DEADLINE;
        loop {
            let Ok(line) = self.lines.recv_timeout(end.saturating_duration_since(Instant::now()))
            else {
                bail!("no line contains {pattern:?}; output:\n{}", self.output.join("\n"));
            };
            self.output.push(line.clone());
            if line.contains(pattern) {
                return Ok(line);
            }
        }
    }

    /// Sends a line and waits for a line that contains `pattern`.
    pub fn request(&mut self, line: &str, pattern: &str) -> Result<String> {
        self.send_line(line)?;
        self.wait_for_line(pattern).with_context(|| format!("after {line:?}"))
    }

    /// Sends a signal to the process.
    pub fn signal(&self, signal: Signal) -> Result<()> {
        Ok(kill_process(Pid::from_child(&self.child), signal)?)
    }

    /// Returns true if the process has exited.
    pub fn has_exited(&mut self) -> Result<bool> {
        Ok(self.child.try_wait()?.is_some())
    }

    /// Closes standard input, and waits until the process has exited and all its descendants have
    /// closed their output. Returns the exit status and the whole output.
    pub fn finish(mut self) -> Result<(ExitStatus, String)> {
        self.stdin = None;
        let end = Instant::now() + DEADLINE;
        while let Ok(line) = self.lines.recv_timeout(end.saturating_duration_since(Instant::now()))
        {
            self.output.push(line);
        }
        let Some(status) = wait_for_exit(&mut self.child, end)? else {
            bail!("the program did not exit; output:\n{}", self.output.join("\n"));
        };
        Ok((status, self.output.join("\n")))
    }
}

impl Drop for ChildProcess {
    fn drop(&mut self) {
        // The process may have exited already.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// Returns the exit status if `child` exits before `end`. Its streams are already closed, so the
/// wait is short.
fn wait_for_exit(child: &mut Child, end: Instant) -> Result<Option<ExitStatus>> {
    while Instant::now() < end {
        if let Some(status) = child.try_wait()? {
            return Ok(Some(status));
        }
        thread::sleep(Duration::from_millis(5));
    }
    Ok(None)
}

/// Forwards each line of `stream` until the stream ends or the receiver is dropped.
fn forward_lines(stream: Option<impl Read + Send + 'static>, lines: SyncSender<String>) {
    let Some(stream) = stream else { return };
    thread::spawn(move || {
        for bytes in BufReader::new(stream).split(b'\n').map_while(Result::ok) {
            if lines.send(String::from_utf8_lossy(&bytes).into_owned()).is_err() {
                return;
            }
        }
    });
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn child_process_echoes_a_line() {
        let mut cat = ChildProcess::start(&mut Command::new("cat")).unwrap();
        assert_eq!(cat.request("hello world", "world").unwrap(), "hello world");
        assert!(cat.finish().unwrap().0.success());
    }
}
