//! The byte stream of an established connection, to a client or to a peer.

use std::future::poll_fn;
use std::io::{self, ErrorKind};
use std::net::Shutdown;
use std::task::{Context, Poll, ready};

use bytes::BytesMut;
use tokio::io::Interest;
use tokio::net::TcpStream;

use super::send_buffer::{SendBuffer, Socket};
use super::socket;
use super::tls::stream::TlsStream;

/// Buffer space that [`Transport::read_more`] reserves for each read.
pub(crate) const READ_BYTES: usize = 64 << 10;

/// An established connection. One task reads it, and any thread may write to it.
#[derive(Debug)]
pub(crate) enum Transport {
    Plain(TcpStream),
    /// Boxed, so that a plain connection is no larger than its socket.
    Tls(Box<TlsStream>),
}

impl Transport {
    pub(crate) fn socket(&self) -> &TcpStream {
        match self {
            Transport::Plain(socket) => socket,
            Transport::Tls(stream) => &stream.socket,
        }
    }

    /// The TLS session, if there is one.
    pub(crate) fn tls(&self) -> Option<&TlsStream> {
        match self {
            Transport::Plain(_) => None,
            Transport::Tls(stream) => Some(stream),
        }
    }

    /// Limits how long sent data may remain unacknowledged before the connection fails.
    pub(crate) fn set_user_timeout(&self, timeout_ms: u32) -> io::Result<()> {
        platform::socket::set_user_timeout(self.socket(), timeout_ms)
    }

    /// Reads without blocking. Returns 0 at the end of the stream.
    pub(crate) fn try_read(&self, buffer: &mut [u8]) -> io::Result<usize> {
        match self {
            Transport::Plain(socket) => socket::try_read(socket, buffer),
            Transport::Tls(stream) => stream.try_read(buffer),
        }
    }

    /// Like [`Transport::try_read`], but pending while there is nothing to read.
    pub(crate) fn poll_read(
        &self,
        cx: &mut Context<'_>,
        buffer: &mut [u8],
    ) -> Poll<io::Result<usize>> {
        self.poll_retrying(cx, || self.try_read(buffer))
    }

    /// Appends at least one byte to `received`. The end of the stream is an error. Cancel safe.
    pub(crate) async fn read_more(&self, received: &mut BytesMut) -> io::Result<()> {
        let mut read = || {
            received.reserve(READ_BYTES);
            match self {
                Transport::Plain(socket) => socket::try_read_buf(socket, received),
                Transport::Tls(stream) => stream.try_read_buf(received),
            }
        };
        match poll_fn(|cx| self.poll_retrying(cx, &mut read)).await? {
            0 => Err(ErrorKind::UnexpectedEof.into()),
            _ => Ok(()),
        }
    }

    fn poll_retrying(
        &self,
        cx: &mut Context<'_>,
        mut read: impl FnMut() -> io::Result<usize>,
    ) -> Poll<io::Result<usize>> {
        loop {
            if self.tls().is_none_or(TlsStream::needs_socket) {
                ready!(self.socket().poll_read_ready(cx))?;
            }
            match read() {
                Err(error) if error.kind() == ErrorKind::WouldBlock => {}
                result => return Poll::Ready(result),
            }
        }
    }

    /// Waits until a read may succeed. Fails once the peer has closed, even if unread data remains.
    pub(crate) async fn readable_while_open(&self) -> io::Result<()> {
        if self.tls().is_some_and(|stream| !stream.needs_socket()) {
            return Ok(());
        }
        match self.socket().ready(Interest::READABLE).await?.is_read_closed() {
            true => Err(ErrorKind::UnexpectedEof.into()),
            false => Ok(()),
        }
    }

    /// The number of bytes that can be read without blocking.
    pub(crate) fn bytes_available(&self) -> u64 {
        match self {
            Transport::Plain(socket) => platform::socket::bytes_available(socket),
            Transport::Tls(stream) => stream.buffered_bytes() as u64,
        }
    }

    /// How much has arrived and has not been read. With TLS, a part of it is still encrypted.
    pub(crate) fn unread_bytes(&self) -> u64 {
        let decrypted = self.tls().map_or(0, |stream| stream.buffered_bytes());
        platform::socket::bytes_available(self.socket()) + decrypted as u64
    }

    /// Ready once a write may succeed. Only the task that polled last is woken.
    pub(crate) fn poll_write_ready(&self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.socket().poll_write_ready(cx)
    }

    pub(crate) async fn writable(&self) -> io::Result<()> {
        self.socket().writable().await
    }

    pub(crate) async fn write_all(&self, bytes: Vec<u8>) -> io::Result<()> {
        let mut buffer = SendBuffer::from(bytes);
        while !buffer.write_to(self)? {
            self.writable().await?;
        }
        Ok(())
    }
}

impl Socket for Transport {
    fn try_write(&self, bytes: &[u8]) -> io::Result<usize> {
        match self {
            Transport::Plain(socket) => socket.try_write(bytes),
            Transport::Tls(stream) => stream.try_write(bytes),
        }
    }

    fn try_write_vectored(&self, slices: &[io::IoSlice<'_>]) -> io::Result<usize> {
        match self {
            Transport::Plain(socket) => socket.try_write_vectored(slices),
            Transport::Tls(stream) => stream.try_write(&slices[0]),
        }
    }

    fn shutdown(&self, how: Shutdown) {
        if let Some(stream) = self.tls() {
            stream.notify_close();
        }
        platform::socket::shutdown(self.socket(), how);
    }
}

#[cfg(test)]
pub(super) mod tests {
    use tokio::io::AsyncWriteExt;
    use tokio::net::TcpListener;

    use super::*;

    impl Transport {
        pub(crate) fn has_keepalive(&self) -> bool {
            platform::socket::has_keepalive(self.socket())
        }
    }

    /// A transport, and the socket at its other end.
    pub(crate) async fn pair() -> (Transport, TcpStream) {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let socket = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
        (Transport::Plain(socket::for_peer(socket).unwrap()), listener.accept().await.unwrap().0)
    }

    #[test]
    fn a_plain_transport_is_no_larger_than_its_socket() {
        assert_eq!(size_of::<Transport>(), size_of::<TcpStream>());
    }

    #[tokio::test]
    async fn only_a_short_read_clears_readiness() {
        let ((transport, mut peer), mut buffer) = (pair().await, [0; 2]);
        let is_ready = || transport.socket().try_io(Interest::READABLE, || Ok(())).is_ok();
        peer.write_all(b"abc").await.unwrap();
        for expected in [(2, true), (1, false)] {
            let len = poll_fn(|cx| transport.poll_read(cx, &mut buffer)).await.unwrap();
            assert_eq!((len, is_ready()), expected);
        }
        drop(peer);
        assert_eq!(poll_fn(|cx| transport.poll_read(cx, &mut buffer)).await.unwrap(), 0);
    }
}
