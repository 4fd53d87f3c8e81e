use std::io::{self, Write};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use base::ServerId;
use node::LogPosition;
use parking_lot::{Condvar, Mutex};
use rustix::net::{Shutdown, shutdown};
use tokio::net::TcpStream;
use tokio::sync::Notify;

use crate::memory::MemoryBudget;
use crate::send_buffer::SendBuffer;

/// So much of a state is under way at most, in bytes.
const SNAPSHOT_BUFFER_BYTES: usize = 1 << 20;

/// Who takes nothing of a state for so long will not take the rest.
const SNAPSHOT_WRITE_TIMEOUT: Duration = Duration::from_secs(30);

/// The connection between a leader and one who learns from it.
///
/// Whoever has something to say appends it, and whoever drives the brain sends, as with clients.
#[derive(Debug)]
pub(crate) struct Link {
    /// Who is at the other end.
    pub(crate) peer: ServerId,
    pub(crate) socket: TcpStream,
    /// True once the peer has announced that it knows the extension packets.
    has_extensions: AtomicBool,
    /// True if the peer has introduced itself with FOLLOWERINFO.
    is_to_follower: AtomicBool,
    outbox: Mutex<Outbox>,
    /// There is more to be sent than the socket takes.
    blocked: Notify,
    /// Some of it was sent, or there is nobody to send it to.
    drained: Condvar,
    /// What is to be done with the state that comes next.
    snapshot_request: Mutex<Option<LogPosition>>,
    snapshot_requested: Notify,
}

#[derive(Debug, Default)]
struct Outbox {
    buffer: SendBuffer,
    /// What comes behind a state that is being sent.
    deferred: Option<Vec<u8>>,
    /// Bytes of the longest packet so far: `jute.maxbuffer` may allow more than a link is meant to hold.
    longest: usize,
    is_closed: bool,
}

impl Link {
    pub(crate) fn new(peer: ServerId, socket: TcpStream) -> Arc<Link> {
        Arc::new(Link {
            peer,
            socket,
            has_extensions: AtomicBool::new(false),
            is_to_follower: AtomicBool::new(false),
            outbox: Mutex::default(),
            blocked: Notify::new(),
            drained: Condvar::new(),
            snapshot_request: Mutex::default(),
            snapshot_requested: Notify::new(),
        })
    }

    pub(super) fn enable_extensions(&self) {
        self.has_extensions.store(true, Ordering::Release);
    }

    pub(super) fn mark_follower(&self) {
        self.is_to_follower.store(true, Ordering::Release);
    }

    pub(super) fn is_to_follower(&self) -> bool {
        self.is_to_follower.load(Ordering::Acquire)
    }

    pub(super) fn has_extensions(&self) -> bool {
        self.has_extensions.load(Ordering::Acquire)
    }

    /// Appends something to be said.
    pub(crate) fn append(&self, write: impl FnOnce(&mut Vec<u8>)) {
        let mut outbox = self.outbox.lock();
        let Outbox { buffer, deferred, longest, is_closed } = &mut *outbox;
        if *is_closed {
            return;
        }
        let out = deferred.as_mut().unwrap_or(&mut buffer.bytes);
        let before = out.len();
        write(out);
        *longest = (out.len() - before).max(*longest);
        // While it takes a state it cannot take what follows.
        if buffer.len().max(deferred.as_ref().map_or(0, Vec::len))
            > MemoryBudget::LINK.bytes() + *longest
        {
            tracing::warn!(server = self.peer.0, "it does not keep up: it has to connect again");
            self.abort(&mut outbox);
        }
    }

    /// Sends what the socket takes.
    pub(crate) fn flush(&self) {
        self.send(&mut self.outbox.lock());
    }

    fn send(&self, outbox: &mut Outbox) {
        let before = outbox.buffer.len();
        while outbox.buffer.len() > 0 && !outbox.is_closed {
            match self.socket.try_write(outbox.buffer.unsent()) {
                Ok(n) if n > 0 => outbox.buffer.sent += n,
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => {
                    self.blocked.notify_one();
                    break;
                }
                Ok(_) | Err(_) => self.abort(outbox),
            }
        }
        if outbox.buffer.len() < before {
            self.drained.notify_all();
        }
        outbox.buffer.compact();
        outbox.buffer.shrink(2 * SNAPSHOT_BUFFER_BYTES);
    }

    /// Sends the rest whenever the socket takes more, as long as there is a link.
    pub(crate) async fn run_writer(&self) {
        loop {
            self.blocked.notified().await;
            if self.is_closed() || self.socket.writable().await.is_err() {
                return;
            }
            self.flush();
        }
    }

    pub(super) fn is_closed(&self) -> bool {
        self.outbox.lock().is_closed
    }

    /// Ends it from our side, behind what the socket still takes: the last words of a leader that hands over are commits.
    pub(crate) fn close(&self) {
        let mut outbox = self.outbox.lock();
        self.send(&mut outbox);
        self.abort(&mut outbox);
    }

    fn abort(&self, outbox: &mut Outbox) {
        outbox.is_closed = true;
        outbox.buffer = SendBuffer::default();
        self.drained.notify_all();
        self.blocked.notify_one();
        // Whoever reads from it finds its end. It may be over already.
        let _ = shutdown(&self.socket, Shutdown::Both);
    }

    // --- states

    /// A state comes next: what is appended from now on is sent behind it.
    pub(crate) fn begin_sync(self: &Arc<Link>) -> SyncWriter {
        self.outbox.lock().deferred.get_or_insert_default();
        SyncWriter(self.clone())
    }

    /// The brain wants the state that comes next.
    pub(crate) fn request_snapshot(&self, position: LogPosition) {
        *self.snapshot_request.lock() = Some(position);
        self.snapshot_requested.notify_one();
    }

    /// Waits until the brain wants it.
    pub(crate) async fn wait_for_snapshot_request(&self) -> LogPosition {
        loop {
            self.snapshot_requested.notified().await;
            if let Some(position) = self.snapshot_request.lock().take() {
                return position;
            }
        }
    }
}

/// Sends a state on a link, no faster than that takes it. Unless it is [finished](StateWriter::finish), the link ends with it: what waits
/// behind the state could not be told from it.
pub(crate) struct SyncWriter(Arc<Link>);

impl SyncWriter {
    pub(crate) fn link(&self) -> &Arc<Link> {
        &self.0
    }

    /// All of the state is written: what waits behind it comes next.
    pub(crate) fn finish(self) {
        let mut outbox = self.0.outbox.lock();
        let deferred = outbox.deferred.take().unwrap_or_default();
        outbox.buffer.bytes.extend(deferred);
        self.0.send(&mut outbox);
    }
}

impl Write for SyncWriter {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let link = &self.0;
        let mut outbox = link.outbox.lock();
        while outbox.buffer.len() > SNAPSHOT_BUFFER_BYTES && !outbox.is_closed {
            if link.drained.wait_for(&mut outbox, SNAPSHOT_WRITE_TIMEOUT).timed_out() {
                link.abort(&mut outbox);
            }
        }
        if outbox.is_closed {
            return Err(io::ErrorKind::BrokenPipe.into());
        }
        outbox.buffer.bytes.extend_from_slice(bytes);
        link.send(&mut outbox);
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl Drop for SyncWriter {
    fn drop(&mut self) {
        let mut outbox = self.0.outbox.lock();
        if outbox.deferred.is_some() {
            self.0.abort(&mut outbox);
        }
    }
}

#[cfg(test)]
mod tests {
    use tokio::io::AsyncReadExt;
    use tokio::net::TcpListener;

    use super::*;

    #[tokio::test]
    async fn close_flushes_buffered_packets() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let socket = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
        let link = Link::new(ServerId(1), socket);
        link.append(|out| out.extend_from_slice(b"commit"));
        link.close();
        let mut received = Vec::new();
        listener.accept().await.unwrap().0.read_to_end(&mut received).await.unwrap();
        assert_eq!(received, b"commit");
    }

    #[tokio::test]
    async fn full_send_buffer_closes_link() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let socket = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
        let (link, packet) = (Link::new(ServerId(1), socket), vec![0; 1 << 20]);
        for _ in 0..MemoryBudget::LINK.bytes() / packet.len() + 2 {
            assert!(!link.is_closed());
            link.append(|out| out.extend_from_slice(&packet));
        }
        assert!(link.is_closed() && link.outbox.lock().buffer.len() == 0);
    }
}
