//! Adapts a `Transport` and tokio's timer to hyper.

use std::io::{self, ErrorKind};
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::{Duration, Instant};

use hyper::rt::{Read, ReadBufCursor, Write};
use rustix::net::Shutdown;
use tokio::time::{Sleep, sleep, sleep_until};

use crate::net::send_buffer::Socket;
use crate::net::transport::Transport;

/// A connection whose writes fail once the client has read nothing for `idle_timeout`.
pub(super) struct Stream<'t> {
    transport: &'t Transport,
    idle_timeout: Duration,
    /// Runs while the socket is full.
    stall: Option<Pin<Box<Sleep>>>,
}

impl<'t> Stream<'t> {
    pub(super) fn new(transport: &'t Transport, idle_timeout: Duration) -> Stream<'t> {
        Stream { transport, idle_timeout, stall: None }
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
        let len = ready!(self.transport.poll_read(cx, &mut buffer[..wanted]))?;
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
        while self.transport.poll_write_ready(cx)?.is_ready() {
            match self.transport.try_write(bytes) {
                Err(error) if error.kind() == ErrorKind::WouldBlock => {}
                written => {
                    self.stall = None;
                    return Poll::Ready(written);
                }
            }
        }
        let idle_timeout = self.idle_timeout;
        ready!(self.stall.get_or_insert_with(|| Box::pin(sleep(idle_timeout))).as_mut().poll(cx));
        Poll::Ready(Err(ErrorKind::TimedOut.into()))
    }

    fn poll_flush(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.transport.shutdown(Shutdown::Write);
        Poll::Ready(Ok(()))
    }
}

pub(super) struct Timer;

struct TimerSleep(Pin<Box<Sleep>>);

impl hyper::rt::Timer for Timer {
    fn sleep(&self, duration: Duration) -> Pin<Box<dyn hyper::rt::Sleep>> {
        self.sleep_until(Instant::now() + duration)
    }

    fn sleep_until(&self, deadline: Instant) -> Pin<Box<dyn hyper::rt::Sleep>> {
        Box::pin(TimerSleep(Box::pin(sleep_until(deadline.into()))))
    }
}

impl Future for TimerSleep {
    type Output = ();

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<()> {
        self.0.as_mut().poll(cx)
    }
}

impl hyper::rt::Sleep for TimerSleep {}
