//! Adapts a [`Connection`] to hyper.

use std::io::{self, ErrorKind};
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use hyper::rt::{Read, ReadBufCursor, Write};
use tokio::time::{Sleep, sleep};

/// An established connection, with or without TLS.
pub trait Connection {
    /// Reads some bytes. Returns 0 at the end of the stream.
    fn poll_read(&self, cx: &mut Context<'_>, buffer: &mut [u8]) -> Poll<io::Result<usize>>;

    /// Accepts some of `bytes` for sending.
    fn poll_write(&self, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>>;

    /// Sends what was accepted and is still buffered.
    fn poll_flush(&self, cx: &mut Context<'_>) -> Poll<io::Result<()>>;

    /// Ends the sending direction.
    fn close_output(&self);

    /// The subject of the client's verified certificate.
    fn peer_subject(&self) -> Option<String>;

    /// True if responses carry `Strict-Transport-Security`.
    fn sends_hsts(&self) -> bool;
}

/// A connection whose writes fail once the client has read nothing for `idle_timeout`.
pub(crate) struct Stream<'c> {
    connection: &'c dyn Connection,
    idle_timeout: Duration,
    /// Runs while the socket is full.
    stall: Option<Pin<Box<Sleep>>>,
}

impl<'c> Stream<'c> {
    pub(crate) fn new(connection: &'c dyn Connection, idle_timeout: Duration) -> Stream<'c> {
        Stream { connection, idle_timeout, stall: None }
    }

    fn poll_stall<T>(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<T>> {
        let idle_timeout = self.idle_timeout;
        ready!(self.stall.get_or_insert_with(|| Box::pin(sleep(idle_timeout))).as_mut().poll(cx));
        Poll::Ready(Err(ErrorKind::TimedOut.into()))
    }
}

impl Read for Stream<'_> {
    fn poll_read(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        mut into: ReadBufCursor<'_>,
    ) -> Poll<io::Result<()>> {
        let mut buffer = [0; 16 << 10];
        let wanted = into.remaining().min(buffer.len());
        let len = ready!(self.connection.poll_read(cx, &mut buffer[..wanted]))?;
        into.put_slice(&buffer[..len]);
        Poll::Ready(Ok(()))
    }
}

impl Write for Stream<'_> {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        let written = self.connection.poll_write(cx, bytes);
        if written.is_pending() {
            return self.poll_stall(cx);
        }
        self.stall = None;
        written
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        match self.connection.poll_flush(cx) {
            Poll::Pending => self.poll_stall(cx),
            flushed => flushed,
        }
    }

    fn poll_shutdown(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.connection.close_output();
        Poll::Ready(Ok(()))
    }
}
