//! Options and reads of a TCP socket, below TLS.

use std::io::{self, ErrorKind};
use std::time::Duration;

use bytes::BytesMut;
use platform::socket::{enable_keepalive, receive, set_keepalive};
use tokio::io::Interest;
use tokio::net::TcpStream;

/// Keepalive probes keep an idle link in a firewall's table, and detect a link that is gone.
const KEEPALIVE_IDLE: Duration = Duration::from_secs(4);
const KEEPALIVE_INTERVAL: Duration = Duration::from_secs(2);

/// Registers a client's socket with the current thread's runtime.
pub(crate) fn for_client(socket: std::net::TcpStream, keep_alive: bool) -> io::Result<TcpStream> {
    socket.set_nodelay(true)?;
    let socket = TcpStream::from_std(socket)?;
    if keep_alive {
        enable_keepalive(&socket)?;
    }
    Ok(socket)
}

/// Sets the options of a connection between members.
pub(super) fn for_peer(socket: TcpStream) -> io::Result<TcpStream> {
    // A second small packet must not wait 40 ms for the first one's ACK.
    socket.set_nodelay(true)?;
    set_keepalive(&socket, KEEPALIVE_IDLE, KEEPALIVE_INTERVAL)?;
    Ok(socket)
}

/// Reads without blocking. Returns 0 at the end of the stream.
pub(super) fn try_read(socket: &TcpStream, buffer: &mut [u8]) -> io::Result<usize> {
    read_ready(socket, buffer.len(), || receive(socket, buffer))
}

/// Like [`try_read`], into the spare capacity of the buffer.
pub(super) fn try_read_buf(socket: &TcpStream, buffer: &mut BytesMut) -> io::Result<usize> {
    read_ready(socket, buffer.capacity() - buffer.len(), || socket.try_read_buf(buffer))
}

fn read_ready(
    socket: &TcpStream,
    room_bytes: usize,
    read: impl FnOnce() -> io::Result<usize>,
) -> io::Result<usize> {
    // A short read has drained the socket. Reporting `WouldBlock` to tokio clears the readiness,
    // which saves the system call that would find the socket empty.
    let mut short_read = None;
    let read = socket.try_io(Interest::READABLE, || {
        let len = read()?;
        if len == 0 || len == room_bytes {
            return Ok(len);
        }
        short_read = Some(len);
        Err(ErrorKind::WouldBlock.into())
    });
    short_read.map_or(read, Ok)
}
