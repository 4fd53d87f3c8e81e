//! Presents a `Transport` to `httpd`.

use std::io::{self, ErrorKind};
use std::net::Shutdown;
use std::task::{Context, Poll, ready};

use crate::net::send_buffer::Socket;
use crate::net::transport::Transport;

pub(super) struct HttpConnection {
    pub(super) transport: Transport,
    /// The subject of the client's certificate, if that is good for a login.
    pub(super) subject: Option<String>,
}

impl httpd::Connection for HttpConnection {
    fn poll_read(&self, cx: &mut Context<'_>, buffer: &mut [u8]) -> Poll<io::Result<usize>> {
        self.transport.poll_read(cx, buffer)
    }

    fn poll_write(&self, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        loop {
            ready!(self.transport.poll_write_ready(cx))?;
            match self.transport.try_write(bytes) {
                Err(error) if error.kind() == ErrorKind::WouldBlock => {}
                written => return Poll::Ready(written),
            }
        }
    }

    fn poll_flush(&self, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn close_output(&self) {
        self.transport.shutdown(Shutdown::Write);
    }

    fn peer_subject(&self) -> Option<String> {
        self.subject.clone()
    }

    fn sends_hsts(&self) -> bool {
        self.transport.tls().is_some()
    }
}
