//! A browser's connection, with or without TLS. The handshake runs as part of the first read, so
//! the deadline for the request's head covers it.

use std::cell::RefCell;
use std::io::{self, ErrorKind, Read, Write};
use std::pin::Pin;
use std::task::{Context, Poll, Waker, ready};

use tls::rustls::ServerConnection;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;

pub(crate) struct Socket(RefCell<(TcpStream, Option<ServerConnection>)>);

impl Socket {
    pub(crate) fn new(stream: TcpStream, tls: Option<ServerConnection>) -> Socket {
        Socket(RefCell::new((stream, tls)))
    }

    /// Runs a non-blocking operation. `WouldBlock` means that the stream will wake the task.
    fn poll<T>(
        &self,
        cx: &mut Context<'_>,
        run: impl FnOnce(&mut Tcp<'_, '_>, Option<&mut ServerConnection>) -> io::Result<T>,
    ) -> Poll<io::Result<T>> {
        let (stream, tls) = &mut *self.0.borrow_mut();
        match run(&mut Tcp(stream, cx), tls.as_mut()) {
            Err(error) if error.kind() == ErrorKind::WouldBlock => Poll::Pending,
            result => Poll::Ready(result),
        }
    }
}

impl httpd::Connection for Socket {
    fn poll_read(&self, cx: &mut Context<'_>, buffer: &mut [u8]) -> Poll<io::Result<usize>> {
        self.poll(cx, |tcp, tls| match tls {
            Some(tls) => read_tls(tcp, tls, buffer),
            None => tcp.read(buffer),
        })
    }

    fn poll_write(&self, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        ready!(self.poll_flush(cx))?;
        self.poll(cx, |tcp, tls| match tls {
            Some(tls) => tls.writer().write(bytes),
            None => tcp.write(bytes),
        })
    }

    fn poll_flush(&self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.poll(cx, |tcp, tls| tls.map_or(Ok(()), |tls| send_records(tcp, tls)))
    }

    fn close_output(&self) {
        let cx = &mut Context::from_waker(Waker::noop());
        if let Some(tls) = &mut self.0.borrow_mut().1 {
            tls.send_close_notify();
        }
        // An alert is sent only if that takes no waiting. The socket closes either way.
        let _ = self.poll_flush(cx);
        let _ = Pin::new(&mut self.0.borrow_mut().0).poll_shutdown(cx);
    }

    fn peer_subject(&self) -> Option<String> {
        None
    }

    /// The policy would apply to every port of the host, including other programs' plain ones.
    fn sends_hsts(&self) -> bool {
        false
    }
}

fn read_tls(
    tcp: &mut Tcp<'_, '_>,
    tls: &mut ServerConnection,
    buffer: &mut [u8],
) -> io::Result<usize> {
    loop {
        match tls.reader().read(buffer) {
            Err(error) if error.kind() == ErrorKind::WouldBlock => {}
            read => return read,
        }
        send_records(tcp, tls)?;
        tls.read_tls(tcp)?;
        tls.process_new_packets().map_err(io::Error::other)?;
    }
}

fn send_records(tcp: &mut Tcp<'_, '_>, tls: &mut ServerConnection) -> io::Result<()> {
    while tls.wants_write() {
        if tls.write_tls(tcp)? == 0 {
            return Err(ErrorKind::WriteZero.into());
        }
    }
    Ok(())
}

/// Presents a stream to rustls as a non-blocking socket.
struct Tcp<'a, 'w>(&'a mut TcpStream, &'a mut Context<'w>);

impl Read for Tcp<'_, '_> {
    fn read(&mut self, bytes: &mut [u8]) -> io::Result<usize> {
        let mut buffer = ReadBuf::new(bytes);
        from_poll(Pin::new(&mut *self.0).poll_read(self.1, &mut buffer))?;
        Ok(buffer.filled().len())
    }
}

impl Write for Tcp<'_, '_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        from_poll(Pin::new(&mut *self.0).poll_write(self.1, bytes))
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

fn from_poll<T>(poll: Poll<io::Result<T>>) -> io::Result<T> {
    match poll {
        Poll::Ready(result) => result,
        Poll::Pending => Err(ErrorKind::WouldBlock.into()),
    }
}
