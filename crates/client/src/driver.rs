//! The client's I/O task, which is the shell around the sans-IO `Session`.
//!
//! It opens connections, writes the session's output, and feeds it received bytes and timeouts.
//! Each client has one driver and at most one session connection.

use std::fmt;
use std::future::Future;
use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, Waker, ready};
use std::time::Duration;

use session::Input;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, ReadBuf};

use crate::runtime::{BoxFuture, Transport};
use crate::shared::{Command, Shared};

/// Bounds of the read buffer. It grows under load and shrinks when idle, to keep idle clients
/// small.
const READ_BYTES_MIN: usize = 4 << 10;
const READ_BYTES_MAX: usize = 256 << 10;

/// Timeout of an `isro` probe.
const PROBE_TIMEOUT: Duration = Duration::from_secs(1);

enum Link {
    None,
    Opening(BoxFuture<'static, io::Result<Box<dyn Transport>>>),
    Open(Box<dyn Transport>),
}

/// A server closes new connections when it has no leader or too many clients.
const CLOSED_BY_SERVER: &str = "connection closed by the server";

pub(crate) struct Driver {
    shared: Arc<Shared>,
    link: Link,
    /// Index of the server that `link` connects to.
    server: usize,
    /// Bytes to send, of which the first `sent` are already written.
    output: Vec<u8>,
    sent: usize,
    input: Vec<u8>,
    /// The timer for the session's next timeout, with its deadline in milliseconds.
    timer: Option<(i64, BoxFuture<'static, ()>)>,
    commands: Vec<Command>,
}

impl Driver {
    pub(crate) fn new(shared: Arc<Shared>) -> Driver {
        let (output, input, commands) = (Vec::new(), vec![0; READ_BYTES_MIN], Vec::new());
        Driver {
            shared,
            link: Link::None,
            server: 0,
            output,
            sent: 0,
            input,
            timer: None,
            commands,
        }
    }

    fn execute(&mut self, command: Command) {
        match command {
            Command::Connect(server) => {
                self.disconnect();
                self.server = server;
                let server = &self.shared.servers[server];
                self.link = Link::Opening(self.shared.runtime.connect(server));
            }
            Command::Disconnect => self.disconnect(),
            Command::Probe(server) => {
                self.shared.runtime.spawn(Box::pin(probe(self.shared.clone(), server)))
            }
        }
    }

    fn disconnect(&mut self) {
        self.link = Link::None;
        self.output.clear();
        self.sent = 0;
    }

    /// Performs the I/O that is ready. Returns true if the session received an input.
    fn poll_io(&mut self, cx: &mut Context<'_>) -> bool {
        match &mut self.link {
            Link::None => false,
            Link::Opening(opening) => match opening.as_mut().poll(cx) {
                Poll::Pending => false,
                Poll::Ready(Ok(transport)) => {
                    self.link = Link::Open(transport);
                    self.shared.handle_input(Input::Connected);
                    true
                }
                Poll::Ready(Err(error)) => self.handle_connection_loss(&error),
            },
            Link::Open(_) => match self.send(cx) {
                Poll::Ready(Err(error)) => self.handle_connection_loss(&error),
                Poll::Ready(Ok(())) | Poll::Pending => self.receive(cx),
            },
        }
    }

    fn handle_connection_loss(&mut self, reason: &dyn fmt::Display) -> bool {
        self.disconnect();
        let server = &self.shared.servers[self.server];
        self.shared.core().last_connect_error = Some(format!("{server}: {reason}"));
        self.shared.handle_input(Input::Disconnected);
        true
    }

    fn send(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        let Link::Open(transport) = &mut self.link else { return Poll::Ready(Ok(())) };
        while self.sent < self.output.len() {
            let rest = &self.output[self.sent..];
            match ready!(Pin::new(&mut *transport).poll_write(cx, rest))? {
                0 => return Poll::Ready(Err(io::ErrorKind::WriteZero.into())),
                sent => self.sent += sent,
            }
        }
        self.output.clear();
        self.sent = 0;
        Pin::new(transport).poll_flush(cx)
    }

    fn receive(&mut self, cx: &mut Context<'_>) -> bool {
        let Link::Open(transport) = &mut self.link else { return false };
        let mut buffer = ReadBuf::new(&mut self.input);
        match Pin::new(transport).poll_read(cx, &mut buffer) {
            Poll::Pending => {
                if self.input.len() > READ_BYTES_MIN {
                    self.input = vec![0; READ_BYTES_MIN];
                }
                false
            }
            Poll::Ready(Ok(())) if !buffer.filled().is_empty() => {
                let (received, was_full) = (buffer.filled().len(), buffer.remaining() == 0);
                self.shared.handle_input(Input::Received(&self.input[..received]));
                if was_full && self.input.len() < READ_BYTES_MAX {
                    self.input = vec![0; 4 * self.input.len()];
                }
                true
            }
            Poll::Ready(Ok(())) => self.handle_connection_loss(&CLOSED_BY_SERVER),
            Poll::Ready(Err(error)) => self.handle_connection_loss(&error),
        }
    }

    /// Polls the timer for `due_ms`. Returns true if it fired.
    fn poll_timer(&mut self, cx: &mut Context<'_>, due_ms: i64) -> bool {
        // Firing early is harmless, and keeping the timer avoids creating one per request.
        if self.timer.as_ref().is_none_or(|(set_ms, _)| *set_ms > due_ms) {
            let wait_ms = u64::try_from(due_ms - self.shared.now_ms()).unwrap_or(0);
            // Round up, because the clock is truncated to milliseconds.
            let wait = Duration::from_millis(wait_ms + 1);
            self.timer = Some((due_ms, self.shared.runtime.sleep(wait)));
        }
        let has_fired =
            self.timer.as_mut().is_some_and(|(_, timer)| timer.as_mut().poll(cx).is_ready());
        if has_fired {
            self.timer = None;
        }
        has_fired
    }
}

impl Drop for Driver {
    /// Closes the session and fails all pending requests. If the runtime shut down, they would
    /// otherwise wait forever.
    fn drop(&mut self) {
        self.shared.handle_input(Input::Closed);
        self.shared.handle_input(Input::Disconnected);
        self.output.clear();
        self.shared.poll_session(Waker::noop(), &mut self.output, &mut self.commands);
    }
}

impl Future for Driver {
    type Output = ();

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<()> {
        let driver = &mut *self;
        loop {
            let due_ms =
                driver.shared.poll_session(cx.waker(), &mut driver.output, &mut driver.commands);
            for command in std::mem::take(&mut driver.commands) {
                driver.execute(command);
            }
            let Some(due_ms) = due_ms else { return Poll::Ready(()) };
            if !driver.poll_io(cx) && !driver.poll_timer(cx, due_ms) {
                return Poll::Pending;
            }
        }
    }
}

/// Sends `isro` to a server, and notifies the session if the server accepts writes.
async fn probe(shared: Arc<Shared>, server: usize) {
    tokio::select! {
        biased;
        () = query_isro(&shared, server) => {}
        () = shared.runtime.sleep(PROBE_TIMEOUT) => {}
    }
}

async fn query_isro(shared: &Shared, server: usize) {
    let Ok(mut transport) = shared.runtime.connect(&shared.servers[server]).await else { return };
    let mut response = [0; 2];
    let written = transport.write_all(b"isro").await;
    if written.is_ok() && transport.read_exact(&mut response).await.is_ok() && response == *b"rw" {
        shared.handle_and_wake(Input::Writable(server));
    }
}
