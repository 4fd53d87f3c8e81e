//! A browser's connection, with or without TLS. The handshake runs as part of the first read, so
//! the deadline for the request's head covers it.

use std::cell::RefCell;
use std::io::{self, ErrorKind};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, Waker, ready};

use tls::rustls::ServerConfig;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;
use tokio_rustls::{Accept, TlsAcceptor};

trait Stream: AsyncRead + AsyncWrite {}

impl<T: AsyncRead + AsyncWrite> Stream for T {}

enum State {
    Handshaking(Pin<Box<Accept<TcpStream>>>),
    Open(Pin<Box<dyn Stream>>),
    Closed,
}

pub(crate) struct Socket(RefCell<State>);

impl Socket {
    pub(crate) fn new(stream: TcpStream, tls: Option<Arc<ServerConfig>>) -> Socket {
        Socket(RefCell::new(match tls {
            Some(config) => State::Handshaking(Box::pin(TlsAcceptor::from(config).accept(stream))),
            None => State::Open(Box::pin(stream)),
        }))
    }
}

impl httpd::Connection for Socket {
    fn poll_read(&self, cx: &mut Context<'_>, buffer: &mut [u8]) -> Poll<io::Result<usize>> {
        let state = &mut *self.0.borrow_mut();
        let mut buffer = ReadBuf::new(buffer);
        if let State::Handshaking(accept) = state {
            let accepted = ready!(accept.as_mut().poll(cx));
            *state = State::Open(Box::pin(accepted.inspect_err(|_| *state = State::Closed)?));
        }
        let State::Open(stream) = state else { return Poll::Ready(Ok(0)) };
        stream.as_mut().poll_read(cx, &mut buffer).map_ok(|()| buffer.filled().len())
    }

    fn poll_write(&self, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        match &mut *self.0.borrow_mut() {
            State::Open(stream) => stream.as_mut().poll_write(cx, bytes),
            _ => Poll::Ready(Err(ErrorKind::NotConnected.into())),
        }
    }

    fn poll_flush(&self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        let State::Open(stream) = &mut *self.0.borrow_mut() else { return Poll::Ready(Ok(())) };
        stream.as_mut().poll_flush(cx)
    }

    fn close_output(&self) {
        let cx = &mut Context::from_waker(Waker::noop());
        match &mut *self.0.borrow_mut() {
            // An alert is sent only if that takes no waiting. The socket closes either way.
            State::Open(stream) => drop(stream.as_mut().poll_shutdown(cx)),
            state => *state = State::Closed,
        }
    }

    fn peer_subject(&self) -> Option<String> {
        None
    }

    /// The policy would apply to every port of the host, including other programs' plain ones.
    fn sends_hsts(&self) -> bool {
        false
    }
}
