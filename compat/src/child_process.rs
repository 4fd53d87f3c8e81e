//! A program that a test talks to through its standard streams, as a person would at a terminal.

use std::io::{BufRead, BufReader, Read, Write};
use std::process::{Child, ChildStdin, Command, ExitStatus, Stdio};
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};
use rustix::process::{Pid, Signal, kill_process};

/// How long an awaited line may take.
const DEADLINE: Duration = Duration::from_secs(120);

/// Lines that may wait to be heard before the program is held up.
const BUFFERED_LINES: usize = 1024;

/// A running program. Dropping it kills it.
pub struct ChildProcess {
    child: Child,
    stdin: Option<ChildStdin>,
    lines: Receiver<String>,
    output: Vec<String>,
}

impl ChildProcess {
    /// Starts `command`; standard output and standard error are heard as one.
    pub fn start(command: &mut Command) -> Result<Self> {
        let piped = command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
        let mut child = piped
            .spawn()
            .with_context(|| format!("{} does not start", command.get_program().display()))?;
        let (sender, lines) = sync_channel(BUFFERED_LINES);
        forward_lines(child.stdout.take(), sender.clone());
        forward_lines(child.stderr.take(), sender);
        let stdin = child.stdin.take();
        Ok(Self { child, stdin, lines, output: Vec::new() })
    }

    /// Types a line, whole: Debian's `cli_mt` forgets the first half of one that comes in two pieces behind another.
    pub fn send_line(&mut self, line: &str) -> Result<()> {
        let stdin = self.stdin.as_mut().context("the program's input is closed")?;
        stdin.write_all(format!("{line}\n").as_bytes())?;
        Ok(stdin.flush()?)
    }

    /// Waits for a line that contains `words` and hands it back; what comes before it is passed over.
    pub fn wait_for_line(&mut self, pattern: &str) -> Result<String> {
        let end = Instant::now() + DEADLINE;
        loop {
            let Ok(line) = self.lines.recv_timeout(end.saturating_duration_since(Instant::now()))
            else {
                bail!("never heard {pattern:?}; heard:\n{}", self.output.join("\n"));
            };
            self.output.push(line.clone());
            if line.contains(pattern) {
                return Ok(line);
            }
        }
    }

    /// Types a line and waits for an answer.
    pub fn request(&mut self, line: &str, pattern: &str) -> Result<String> {
        self.send_line(line)?;
        self.wait_for_line(pattern).with_context(|| format!("after {line:?}"))
    }

    /// Sends a signal, as `kill` does.
    pub fn signal(&self, signal: Signal) -> Result<()> {
        Ok(kill_process(Pid::from_child(&self.child), signal)?)
    }

    /// Closes the input and waits for the end of the program and of all that it has started and that could still write; hands back all that was heard.
    pub fn finish(mut self) -> Result<(ExitStatus, String)> {
        self.stdin = None;
        let end = Instant::now() + DEADLINE;
        while let Ok(line) = self.lines.recv_timeout(end.saturating_duration_since(Instant::now()))
        {
            self.output.push(line);
        }
        let Some(status) = wait_for_exit(&mut self.child, end)? else {
            bail!("the program does not end; heard:\n{}", self.output.join("\n"));
        };
        Ok((status, self.output.join("\n")))
    }
}

impl Drop for ChildProcess {
    fn drop(&mut self) {
        // Ended already is good as well.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// How `child` ended, if it did before `end`. Its streams are closed already, so the wait is short.
fn wait_for_exit(child: &mut Child, end: Instant) -> Result<Option<ExitStatus>> {
    while Instant::now() < end {
        if let Some(status) = child.try_wait()? {
            return Ok(Some(status));
        }
        thread::sleep(Duration::from_millis(5));
    }
    Ok(None)
}

/// Passes on each line of `stream` until it ends or nobody listens.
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
mod harness {
    use super::*;

    #[test]
    fn child_process_echoes_a_line() {
        let mut cat = ChildProcess::start(&mut Command::new("cat")).unwrap();
        assert_eq!(cat.request("hello world", "world").unwrap(), "hello world");
        assert!(cat.finish().unwrap().0.success());
    }
}
