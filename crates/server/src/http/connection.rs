//! Presents a `Transport` to `httpd`.

use std::io::{self, ErrorKind};
use std::net::Shutdown;
use std::task::{Context, Poll, ready};

use crate::net::send_buffer::Socket;
use crate::net::transport::Transport;

pub(super) struct HttpConnection(pub(super) Transport);

impl httpd::Connection for HttpConnection {
    fn poll_read(&self, cx: &mut Context<'_>, buffer: &mut [u8]) -> Poll<io::Result<usize>> {
        self.0.poll_read(cx, buffer)
    }

    fn poll_write(&self, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        loop {
            ready!(self.0.poll_write_ready(cx))?;
            match self.0.try_write(bytes) {
                Err(error) if error.kind() == ErrorKind::WouldBlock => {}
                written => return Poll::Ready(written),
            }
        }
    }

    fn poll_flush(&self, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn close_output(&self) {
        self.0.shutdown(Shutdown::Write);
    }

    fn peer_subject(&self) -> Option<String> {
        self.0.tls().and_then(|stream| stream.peer_subject())
    }

    fn sends_hsts(&self) -> bool {
        self.0.tls().is_some()
    }
}
