//! The byte stream of an established connection, to a client or to a peer.

use std::future::poll_fn;
use std::io::{self, ErrorKind};
use std::task::{Context, Poll, ready};
use std::time::Duration;

use bytes::BytesMut;
use rustix::net::{RecvFlags, Shutdown, recv, sockopt};
use tokio::io::Interest;
use tokio::net::TcpStream;

use super::send_buffer::{SendBuffer, Socket};

/// Keepalive probes keep an idle link in a firewall's table, and detect a link that is gone.
const KEEPALIVE_IDLE: Duration = Duration::from_secs(4);
const KEEPALIVE_INTERVAL: Duration = Duration::from_secs(2);

/// Buffer space that [`Transport::read_more`] reserves for each read.
pub(crate) const READ_BYTES: usize = 64 << 10;

/// An established connection. One task reads it, and any thread may write to it.
#[derive(Debug)]
pub(crate) struct Transport {
    socket: TcpStream,
}

impl Transport {
    /// Registers a client's socket with the current thread's runtime.
    pub(crate) fn for_client(socket: std::net::TcpStream, keep_alive: bool) -> io::Result<Self> {
        socket.set_nodelay(true)?;
        if keep_alive {
            sockopt::set_socket_keepalive(&socket, true)?;
        }
        Ok(Transport { socket: TcpStream::from_std(socket)? })
    }

    /// Sets the socket options of a connection between members.
    pub(super) fn for_peer(socket: TcpStream) -> io::Result<Self> {
        // A second small packet must not wait 40 ms for the first one's ACK.
        socket.set_nodelay(true)?;
        sockopt::set_socket_keepalive(&socket, true)?;
        sockopt::set_tcp_keepidle(&socket, KEEPALIVE_IDLE)?;
        sockopt::set_tcp_keepintvl(&socket, KEEPALIVE_INTERVAL)?;
        Ok(Transport { socket })
    }

    /// Limits how long sent data may remain unacknowledged before the connection fails.
    pub(crate) fn set_user_timeout(&self, timeout_ms: u32) -> io::Result<()> {
        Ok(sockopt::set_tcp_user_timeout(&self.socket, timeout_ms)?)
    }

    /// Reads without blocking. Returns 0 at the end of the stream.
    pub(crate) fn try_read(&self, buffer: &mut [u8]) -> io::Result<usize> {
        // A short read has drained the socket. Reporting `WouldBlock` to tokio clears the readiness,
        // which saves the system call that would find the socket empty.
        let mut short_read = None;
        let read = self.socket.try_io(Interest::READABLE, || {
            let (len, _) = recv(&self.socket, &mut *buffer, RecvFlags::empty())?;
            if len == 0 || len == buffer.len() {
                return Ok(len);
            }
            short_read = Some(len);
            Err(ErrorKind::WouldBlock.into())
        });
        short_read.map_or(read, Ok)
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
            self.socket.try_read_buf(received)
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
            ready!(self.socket.poll_read_ready(cx))?;
            match read() {
                Err(error) if error.kind() == ErrorKind::WouldBlock => {}
                result => return Poll::Ready(result),
            }
        }
    }

    /// Waits until a read may succeed. Fails once the peer has closed, even if unread data remains.
    pub(crate) async fn readable_while_open(&self) -> io::Result<()> {
        match self.socket.ready(Interest::READABLE).await?.is_read_closed() {
            true => Err(ErrorKind::UnexpectedEof.into()),
            false => Ok(()),
        }
    }

    /// The number of bytes that can be read without blocking.
    pub(crate) fn bytes_available(&self) -> u64 {
        rustix::io::ioctl_fionread(&self.socket).unwrap_or(0)
    }

    /// Ready once a write may succeed. Only the task that polled last is woken.
    pub(crate) fn poll_write_ready(&self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.socket.poll_write_ready(cx)
    }

    pub(crate) async fn writable(&self) -> io::Result<()> {
        self.socket.writable().await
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
        self.socket.try_write(bytes)
    }

    fn shutdown(&self, how: Shutdown) {
        // This fails only if the connection is already closed.
        let _ = rustix::net::shutdown(&self.socket, how);
    }
}

#[cfg(test)]
pub(super) mod tests {
    use tokio::io::AsyncWriteExt;
    use tokio::net::TcpListener;

    use super::*;

    impl Transport {
        pub(crate) fn has_keepalive(&self) -> bool {
            sockopt::socket_keepalive(&self.socket).unwrap()
        }
    }

    /// A transport, and the socket at its other end.
    pub(crate) async fn pair() -> (Transport, TcpStream) {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let socket = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
        (Transport::for_peer(socket).unwrap(), listener.accept().await.unwrap().0)
    }

    #[tokio::test]
    async fn only_a_short_read_clears_readiness() {
        let ((transport, mut peer), mut buffer) = (pair().await, [0; 2]);
        let is_ready = || transport.socket.try_io(Interest::READABLE, || Ok(())).is_ok();
        peer.write_all(b"abc").await.unwrap();
        for expected in [(2, true), (1, false)] {
            let len = poll_fn(|cx| transport.poll_read(cx, &mut buffer)).await.unwrap();
            assert_eq!((len, is_ready()), expected);
        }
        drop(peer);
        assert_eq!(poll_fn(|cx| transport.poll_read(cx, &mut buffer)).await.unwrap(), 0);
    }
}
