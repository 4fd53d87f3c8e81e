//! A rustls connection over a transport.
//!
//! `tokio-rustls` verifies certificates inside `poll`, where a revocation check or a reverse lookup
//! would block the executor.

use std::future::poll_fn;
use std::io::{self, ErrorKind, Read, Write};
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use tls::rustls::{self, ClientConnection};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

use crate::connect_failure::{ConnectCause, ConnectFailure};
use crate::runtime::Transport;
use crate::runtime::unblock;

pub(super) struct TlsStream {
    transport: Box<dyn Transport>,
    connection: ClientConnection,
}

impl TlsStream {
    pub(super) async fn handshake(
        transport: Box<dyn Transport>,
        connection: ClientConnection,
        may_block: bool,
    ) -> io::Result<TlsStream> {
        let mut stream = TlsStream { transport, connection };
        while stream.connection.is_handshaking() {
            let received = poll_fn(|cx| {
                ready!(stream.poll_send(cx))?;
                stream.poll_receive(cx)
            });
            if !matches!(received.await, Ok(1..)) {
                return Err(io::Error::other(ConnectFailure::new(
                    ConnectCause::Handshake,
                    "the server closed the connection during the TLS handshake; \
                     check that this is its TLS port, and that it trusts the client's certificate",
                )));
            }

            let process = move || (stream.connection.process_new_packets(), stream);
            let processed;
            (processed, stream) = if may_block { unblock(process).await? } else { process() };
            if let Err(error) = processed {
                // The alert tells the server why. It is sent only if that takes no waiting.
                let _ = poll_fn(|cx| Poll::Ready(stream.poll_send(cx))).await;
                return Err(failure(&error));
            }
        }
        Ok(stream)
    }

    fn poll_send(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        while self.connection.wants_write() {
            let written = self.connection.write_tls(&mut Polled(&mut self.transport, cx));
            if ready!(to_poll(written))? == 0 {
                return Poll::Ready(Err(ErrorKind::WriteZero.into()));
            }
        }
        Pin::new(&mut self.transport).poll_flush(cx)
    }

    fn poll_receive(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<usize>> {
        to_poll(self.connection.read_tls(&mut Polled(&mut self.transport, cx)))
    }
}

/// In TLS 1.3 a server's refusal of the client's certificate arrives after the handshake.
fn failure(error: &rustls::Error) -> io::Error {
    let cause = match error {
        rustls::Error::AlertReceived(alert) => format!(
            "the server sent the alert {alert:?}; check the client's certificate and protocols"
        ),
        _ => tls::describe(error),
    };
    let failure = ConnectFailure::new(ConnectCause::Tls, format!("TLS failed: {cause}"));
    io::Error::new(ErrorKind::InvalidData, failure)
}

impl AsyncRead for TlsStream {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        loop {
            match self.connection.reader().read(buffer.initialize_unfilled()) {
                Ok(count) => {
                    buffer.advance(count);
                    return Poll::Ready(Ok(()));
                }
                Err(error) if error.kind() == ErrorKind::WouldBlock => {}
                // Servers may close without `close_notify`. Frames have lengths, so a truncated one
                // is never used.
                Err(error) if error.kind() == ErrorKind::UnexpectedEof => {
                    return Poll::Ready(Ok(()));
                }
                Err(error) => return Poll::Ready(Err(error)),
            }

            ready!(self.poll_receive(cx))?;
            self.connection.process_new_packets().map_err(|error| failure(&error))?;
        }
    }
}

impl AsyncWrite for TlsStream {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        loop {
            match self.connection.writer().write(bytes)? {
                0 if !bytes.is_empty() && self.connection.wants_write() => {
                    ready!(self.poll_send(cx))?;
                }
                count => return Poll::Ready(Ok(count)),
            }
        }
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.poll_send(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.connection.send_close_notify();
        ready!(self.poll_send(cx))?;
        Pin::new(&mut self.transport).poll_shutdown(cx)
    }
}

/// Presents a transport to rustls as a non-blocking socket.
struct Polled<'a, 'w>(&'a mut Box<dyn Transport>, &'a mut Context<'w>);

impl Read for Polled<'_, '_> {
    fn read(&mut self, bytes: &mut [u8]) -> io::Result<usize> {
        let mut buffer = ReadBuf::new(bytes);
        from_poll(Pin::new(&mut *self.0).poll_read(self.1, &mut buffer))?;
        Ok(buffer.filled().len())
    }
}

impl Write for Polled<'_, '_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        from_poll(Pin::new(&mut *self.0).poll_write(self.1, bytes))
    }

    fn write_vectored(&mut self, slices: &[io::IoSlice<'_>]) -> io::Result<usize> {
        from_poll(Pin::new(&mut *self.0).poll_write_vectored(self.1, slices))
    }

    fn flush(&mut self) -> io::Result<()> {
        from_poll(Pin::new(&mut *self.0).poll_flush(self.1))
    }
}

fn from_poll<T>(poll: Poll<io::Result<T>>) -> io::Result<T> {
    match poll {
        Poll::Ready(result) => result,
        Poll::Pending => Err(ErrorKind::WouldBlock.into()),
    }
}

fn to_poll<T>(result: io::Result<T>) -> Poll<io::Result<T>> {
    match result {
        Err(error) if error.kind() == ErrorKind::WouldBlock => Poll::Pending,
        result => Poll::Ready(result),
    }
}
