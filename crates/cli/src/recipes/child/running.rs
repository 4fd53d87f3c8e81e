//! Starts a child command, and connects its input and output.

use std::ffi::OsString;
use std::io;
use std::process::{Command, Stdio};
use std::time::Duration;

use platform::process::{ProcessTree, own_program, unread_output_bytes};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::process::{Child, ChildStdout};
use tokio::sync::oneshot;
use tokio::task::JoinHandle;
use tokio::time::timeout;

use super::{ChildIo, LINE_BYTES_MAX, LineHandler};

/// How long to keep reading output after the command exits. Its descendants may hold the pipe open.
const OUTPUT_DRAIN_TIMEOUT: Duration = Duration::from_secs(1);

pub(super) struct RunningChild {
    pub(super) child: Child,
    /// Dropping the sender makes the task finish with what the pipe holds by then.
    output_task: Option<(JoinHandle<()>, oneshot::Sender<()>)>,
    pub(super) tree: ProcessTree,
}

impl RunningChild {
    pub(super) fn start(
        command: &[OsString],
        environment: &[(&str, String)],
        child_io: ChildIo,
    ) -> io::Result<RunningChild> {
        let mut guarded = Command::new(own_program()?);
        guarded.args(["guarded", "--job", &std::process::id().to_string(), "--"]).args(command);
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
    pub(super) async fn drain_output(&mut self, signal: impl Future) -> Result<(), String> {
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
}

/// Forwards the command's output to stdout, and calls `on_line` for each line.
async fn forward_output(
    stdout: ChildStdout,
    mut on_line: LineHandler,
    mut stop: oneshot::Receiver<()>,
) {
    let mut stdout = stdout.take(u64::MAX);
    let mut out = tokio::io::stdout();
    let mut bytes = vec![0; 8192];
    let mut line = Vec::new();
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
