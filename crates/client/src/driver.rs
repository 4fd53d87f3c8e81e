//! The client's I/O task, which is the shell around the sans-IO `Session`.
//!
//! It opens connections, writes the session's output, and feeds it received bytes and timeouts.
//! Each client has one driver and at most one session connection.

use std::future::Future;
use std::io;
use std::pin::Pin;
use std::sync::{Arc, PoisonError};
use std::task::{Context, Poll, Waker, ready};
use std::time::Duration;

use session::Input;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

use crate::address::Server;
use crate::connect_failure::{ConnectCause, ConnectFailure};
use crate::final_close::FinalClose;
use crate::probe;
use crate::runtime::{BoxFuture, Transport};
use crate::security::{Exchange, OpenError, Opened};
use crate::shared::{Command, Shared};

/// Bounds of the read buffer. It grows under load and shrinks when idle, to keep idle clients
/// small.
const READ_BYTES_MIN: usize = 4 << 10;
const READ_BYTES_MAX: usize = 256 << 10;

enum Link {
    None,
    Opening(BoxFuture<'static, Result<Opened, OpenError>>),
    Open(Box<dyn Transport>),
}

/// A server closes new connections when it has no leader or too many clients.
const CLOSED_BY_SERVER: &str = "connection closed by the server";

pub(crate) struct Driver {
    shared: Arc<Shared>,
    link: Link,
    /// The SASL exchange of `link`, until it ends.
    exchange: Option<Exchange>,
    /// The server that `link` connects to, or last connected to.
    server: Option<Server>,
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
        let output = Vec::new();
        let input = vec![0; READ_BYTES_MIN];
        let commands = Vec::new();
        Driver {
            shared,
            link: Link::None,
            exchange: None,
            server: None,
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
                self.link = Link::Opening(self.open(server.clone()));
                self.server = Some(server);
            }
            Command::Disconnect => {
                self.record_handshake_timeout();
                self.disconnect();
            }
            Command::Probe(number, server) => {
                self.shared.runtime.spawn(Box::pin(probe(self.shared.clone(), number, server)))
            }
        }
    }

    fn open(&self, server: Server) -> BoxFuture<'static, Result<Opened, OpenError>> {
        let shared = self.shared.clone();
        if shared.security.has_tls() || shared.security.has_sasl() {
            return Box::pin(async move { shared.security.open(&*shared.runtime, &server).await });
        }
        let connecting = shared.runtime.connect(&server);
        Box::pin(async move { Ok(Opened { transport: connecting.await?, exchange: None }) })
    }

    /// Names the step at which the session gave up on a secured connection.
    fn record_handshake_timeout(&self) {
        let security = &self.shared.security;
        let step = match (&self.link, security.has_tls(), security.has_sasl()) {
            _ if self.shared.status.borrow().state.is_terminal() => return,
            (Link::Opening(_), true, true) => "the connection, its TLS handshake or the KDC",
            (Link::Opening(_), true, false) => "the connection or its TLS handshake",
            (Link::Opening(_), false, true) => "the connection or the KDC",
            (Link::Open(_), ..) if self.exchange.is_some() => "a valid session or SASL reply",
            _ => return,
        };
        self.record_error(ConnectCause::Handshake, &format!("gave up waiting for {step}"));
    }

    fn record_error(&self, cause: ConnectCause, reason: &str) {
        let Some(server) = &self.server else { return };
        tracing::info!(%server, reason, "connection failed");
        self.shared.core().last_connect_failure =
            Some(ConnectFailure::new(cause, format!("{server}: {reason}")));
    }

    /// Answers the server's SASL message, if one has arrived.
    fn continue_sasl(&mut self) {
        let Some(exchange) = &mut self.exchange else { return };
        let Some(event) = self.shared.core().session.poll_sasl() else { return };

        match exchange(event) {
            Ok(token) => {
                let now_ms = self.shared.now_ms();
                self.shared.core().session.answer_sasl(now_ms, token.as_deref());
                if token.is_none() {
                    self.exchange = None;
                }
            }
            Err(cause) => self.fail_sasl(&cause),
        }
    }

    /// Ends the session. Java's client may go on without an identity (C-085).
    fn fail_sasl(&mut self, cause: &str) {
        self.disconnect();
        self.record_error(ConnectCause::Sasl, cause);
        self.shared.core().session.fail_sasl();
    }

    fn disconnect(&mut self) {
        self.exchange = None;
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
                Poll::Ready(Ok(Opened { transport, exchange })) => {
                    self.link = Link::Open(transport);
                    self.exchange = exchange;
                    self.shared.handle_input(Input::Connected);
                    true
                }
                // An existing session outlives a refusal by the KDC, as its keytab or ticket cache
                // may be about to be renewed.
                Poll::Ready(Err(error))
                    if error.is_refusal && self.shared.status.borrow().connections == 0 =>
                {
                    self.fail_sasl(&error.failure.message);
                    true
                }
                Poll::Ready(Err(error)) => self.handle_connection_loss(error.failure),
            },
            Link::Open(_) => match self.send(cx) {
                // The reason may have arrived as a TLS alert.
                Poll::Ready(Err(_)) if self.shared.security.has_tls() && self.receive(cx) => true,
                Poll::Ready(Err(error)) => {
                    self.handle_connection_loss(ConnectFailure::from_io(error))
                }
                Poll::Ready(Ok(())) | Poll::Pending => self.receive(cx),
            },
        }
    }

    fn handle_connection_loss(&mut self, failure: ConnectFailure) -> bool {
        self.disconnect();
        self.record_error(failure.cause, &failure.message);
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
                let received = buffer.filled().len();
                let was_full = buffer.remaining() == 0;
                self.shared.handle_input(Input::Received(&self.input[..received]));
                self.continue_sasl();

                if was_full && self.input.len() < READ_BYTES_MAX {
                    self.input = vec![0; 4 * self.input.len()];
                }
                true
            }
            Poll::Ready(Ok(())) => self.handle_connection_loss(ConnectFailure::new(
                ConnectCause::Network,
                CLOSED_BY_SERVER,
            )),
            Poll::Ready(Err(error)) => self.handle_connection_loss(ConnectFailure::from_io(error)),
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
        self.shared.poll_session(Waker::noop(), &mut self.output, &mut self.commands);
        let unsent = self.output.split_off(self.sent);

        // The session has commands only if it has given up this connection.
        if let Link::Open(transport) = std::mem::replace(&mut self.link, Link::None)
            && self.commands.is_empty()
        {
            let final_close = self.shared.final_close.lock();
            *final_close.unwrap_or_else(PoisonError::into_inner) =
                Some(FinalClose { transport, unsent });
        }

        self.shared.handle_input(Input::Disconnected);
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
async fn probe(shared: Arc<Shared>, number: usize, server: Server) {
    if probe::is_writable(&shared, &server).await {
        shared.handle_and_wake(Input::Writable(number));
    }
}
