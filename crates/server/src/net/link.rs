//! The sending side of a connection between a leader and a learner.
//!
//! The send buffer is bounded: a link that exceeds its budget is closed. While a `SyncWriter`
//! streams a DIFF or a snapshot, all other packets are deferred until it finishes.

use std::collections::VecDeque;
use std::io::{self, Write};
use std::net::Shutdown;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use base::ServerId;
use bytes::BytesMut;
use node::zab::Packet;
use node::{AppendBatch, Entry, LogPosition, PeerMessage};
use parking_lot::{Condvar, Mutex};
use storage::LogCursor;
use tokio::sync::Notify;
use tokio::time::timeout;
use wire::{Limits, Packets, Pass};

use crate::memory::MemoryBudget;
use crate::net::link_stats::LinkStats;
use crate::net::send_buffer::{SendBuffer, Socket};
use crate::net::tls::stream::DeferEncryption;
use crate::net::transport::Transport;

/// Buffered bytes above which a sync transfer blocks.
const SNAPSHOT_BUFFER_BYTES: usize = 1 << 20;

/// The size at which a chunk of the backlog is full, in bytes.
const CHUNK_BYTES: usize = 256 << 10;

/// A sync transfer that makes no progress for this long closes the link.
const SNAPSHOT_WRITE_TIMEOUT: Duration = Duration::from_secs(30);

/// How long a link that ends at a hand-over waits for the peer to read the last packets.
const LINGER_TIMEOUT: Duration = Duration::from_secs(2);

/// A connection between a leader and a learner.
///
/// As with clients, packets are appended to a buffer, and the thread that ran the core flushes it.
#[derive(Debug)]
pub(crate) struct Link {
    pub(crate) peer: ServerId,
    pub(crate) transport: Transport,
    pub(crate) stats: LinkStats,
    /// Set once transfers read the log: where the next one starts, so that it need not search.
    pub(crate) log_cursor: Mutex<Option<LogCursor>>,
    /// True once the peer has announced support for the extension packets.
    has_extensions: AtomicBool,
    /// What this server shows to its leader. Unset on a link to a learner.
    pass: OnceLock<Pass>,
    /// A heartbeat that confirms no ping round. Unset until the core has sent one of its own.
    keepalive: OnceLock<Vec<u8>>,
    outbox: Mutex<Outbox>,
    /// Notified when the socket is full and data remains, or the link closes.
    blocked: Notify,
    /// Notified when a thread that may not encrypt wants the link closed.
    close_requested: Notify,
    /// Notified when data was sent or the link closes.
    drained: Condvar,
    /// The log position that the core has assigned to the incoming snapshot.
    snapshot_request: Mutex<Option<LogPosition>>,
    snapshot_requested: Notify,
}

#[derive(Debug, Default)]
struct Outbox {
    buffer: SendBuffer,
    /// Packets that follow `buffer`, in chunks, so that a long backlog is never reallocated.
    backlog: VecDeque<Vec<u8>>,
    backlog_bytes: usize,
    /// True while a sync transfer fills `buffer`. The backlog waits until it finishes.
    is_syncing: bool,
    /// Size of the largest packet so far. `jute.maxbuffer` may allow packets larger than the link's
    /// budget.
    longest: usize,
    /// True if the remaining packets must reach the peer before the link closes.
    is_lingering: bool,
    is_closed: bool,
}

impl Outbox {
    fn unsent_bytes(&self) -> usize {
        self.buffer.len() + self.backlog_bytes
    }

    fn append(&mut self, write: impl FnOnce(&mut Vec<u8>)) {
        let is_direct =
            !self.is_syncing && self.backlog.is_empty() && self.buffer.bytes.len() < CHUNK_BYTES;
        if !is_direct && self.backlog.back().is_none_or(|chunk| chunk.len() >= CHUNK_BYTES) {
            self.backlog.push_back(Vec::new());
        }
        let out = self.backlog.back_mut().unwrap_or(&mut self.buffer.bytes);
        let before = out.len();
        write(out);
        let bytes = out.len() - before;
        self.longest = bytes.max(self.longest);
        self.backlog_bytes += if is_direct { 0 } else { bytes };
    }

    /// Moves the next chunk of the backlog to an empty buffer. Returns true if there is data to send.
    fn refill(&mut self) -> bool {
        if self.buffer.len() == 0
            && !self.is_syncing
            && let Some(bytes) = self.backlog.pop_front()
        {
            self.backlog_bytes -= bytes.len();
            self.buffer = SendBuffer::from(bytes);
        }
        self.buffer.len() > 0
    }
}

/// Links are equal only to themselves.
impl PartialEq for Link {
    fn eq(&self, other: &Link) -> bool {
        std::ptr::eq(self, other)
    }
}

impl Link {
    pub(crate) fn new(peer: ServerId, transport: Transport) -> Arc<Link> {
        Arc::new(Link {
            peer,
            transport,
            stats: LinkStats::start(),
            log_cursor: Mutex::default(),
            has_extensions: AtomicBool::new(false),
            pass: OnceLock::new(),
            keepalive: OnceLock::new(),
            outbox: Mutex::default(),
            blocked: Notify::new(),
            close_requested: Notify::new(),
            drained: Condvar::new(),
            snapshot_request: Mutex::default(),
            snapshot_requested: Notify::new(),
        })
    }

    pub(crate) fn enable_extensions(&self) {
        self.has_extensions.store(true, Ordering::Release);
    }

    pub(crate) fn has_extensions(&self) -> bool {
        self.has_extensions.load(Ordering::Acquire)
    }

    pub(crate) fn set_pass(&self, pass: Pass) {
        self.pass.get_or_init(|| pass);
    }

    pub(crate) fn set_keepalive(&self, me: ServerId, packet: Packet<Entry>) {
        self.keepalive.get_or_init(|| {
            let mut bytes = Vec::new();
            PeerMessage::Zab(packet).write(me, &mut bytes);
            bytes
        });
    }

    /// Sends a sign of life. A Java peer gets none, because it waits for `syncLimit` anyway.
    pub(crate) fn send_keepalive(&self) {
        if let Some(bytes) = self.keepalive.get().filter(|_| self.has_extensions()) {
            self.append(|out| out.extend_from_slice(bytes));
            self.flush();
        }
    }

    /// Appends packets to the send buffer. Closes the link if the buffer exceeds its budget.
    pub(crate) fn append(&self, write: impl FnOnce(&mut Vec<u8>)) {
        let mut outbox = self.outbox.lock();
        if outbox.is_closed {
            return;
        }
        outbox.append(write);
        self.record_appended(&mut outbox, 1);
    }

    /// Like [`Link::append`] for a learner's first packet, which gets the link's pass.
    pub(crate) fn append_with_pass(&self, write: impl FnOnce(&mut Vec<u8>)) {
        let mut bytes = Vec::new();
        write(&mut bytes);

        let packet = Packets::new(&bytes, Limits::default()).next_packet().ok().flatten();
        self.append(|out| match self.pass.get().zip(packet) {
            Some((pass, packet)) => pass.write_packet(packet, out),
            None => out.extend_from_slice(&bytes),
        });
    }

    /// Like [`Link::append`], with a PROPOSAL for each entry of the batch.
    pub(crate) fn append_proposals(&self, batch: &AppendBatch) {
        let mut outbox = self.outbox.lock();
        if outbox.is_closed {
            return;
        }

        for ((zxid, _), entry) in batch.entries.iter().zip(batch.payloads()) {
            outbox.append(|out| PeerMessage::write_proposal(*zxid, entry, out));
        }
        self.record_appended(&mut outbox, batch.entries.len() as u64);
    }

    fn record_appended(&self, outbox: &mut Outbox, packets: u64) {
        self.stats.sent.fetch_add(packets, Ordering::Relaxed);

        let bytes = outbox.unsent_bytes();
        if bytes > MemoryBudget::LINK.bytes() + outbox.longest {
            tracing::warn!(server = self.peer.0, bytes, "peer send buffer full; closing link");
            self.abort(outbox);
        }
    }

    /// Closes the link if the peer lags by so much that this frees memory. A snapshot transfer also
    /// retains the old values of the znodes that were changed meanwhile.
    pub(crate) fn close_if_lagging(&self, pre_image_bytes: usize) {
        let mut outbox = self.outbox.lock();
        let has_view = outbox.is_syncing && self.log_cursor.lock().is_none();
        let bytes = outbox.unsent_bytes() + if has_view { pre_image_bytes } else { 0 };
        if bytes > MemoryBudget::LINK_UNDER_PRESSURE.bytes() + outbox.longest {
            tracing::warn!(
                server = self.peer.0,
                bytes,
                "memory limit almost reached; closing the link of a lagging learner"
            );
            self.abort(&mut outbox);
        }
    }

    /// Writes as much as the socket accepts.
    pub(crate) fn flush(&self) {
        self.send(&mut self.outbox.lock());
    }

    fn send(&self, outbox: &mut Outbox) {
        let before = outbox.unsent_bytes();
        while !outbox.is_closed && outbox.refill() {
            match outbox.buffer.write_to(&self.transport) {
                Ok(true) => {}
                Ok(false) => {
                    self.blocked.notify_one();
                    break;
                }
                Err(_) => self.abort(outbox),
            }
        }

        if outbox.unsent_bytes() < before {
            self.drained.notify_all();
        }

        outbox.buffer.compact();
        outbox.buffer.shrink(2 * SNAPSHOT_BUFFER_BYTES);
    }

    /// Flushes whenever the full socket becomes writable again, until the link closes or lingers.
    pub(crate) async fn run_writer(&self) {
        tokio::select! {
            () = self.flush_when_writable() => {}
            () = self.close_requested.notified() => {
                if !self.outbox.lock().is_lingering {
                    self.close();
                }
            }
        }
    }

    async fn flush_when_writable(&self) {
        loop {
            self.blocked.notified().await;
            if self.is_closed() || self.transport.writable().await.is_err() {
                return;
            }
            self.flush();
        }
    }

    pub(crate) fn unsent_bytes(&self) -> usize {
        self.outbox.lock().unsent_bytes()
    }

    pub(crate) fn is_closed(&self) -> bool {
        self.outbox.lock().is_closed
    }

    /// Writes what the socket still accepts, then closes the link. The last packets of a leader
    /// that hands over are commits. If this thread may not encrypt them, the link's task does both.
    pub(crate) fn close(&self) {
        if self.transport.tls().is_some() && DeferEncryption::is_active() {
            return self.close_requested.notify_one();
        }
        let mut outbox = self.outbox.lock();
        self.send(&mut outbox);
        self.abort(&mut outbox);
    }

    /// Has the link's task send all buffered packets and then close the link.
    pub(crate) fn close_after_flush(&self) {
        let mut outbox = self.outbox.lock();
        // The packets after an unfinished sync transfer are of no use to the peer.
        outbox.is_lingering = !outbox.is_syncing;
        self.close_requested.notify_one();
    }

    /// Blocks until the link is closed, or the deadline has passed.
    pub(crate) fn wait_until_closed(&self, deadline: std::time::Instant) {
        self.drained.wait_while_until(
            &mut self.outbox.lock(),
            |outbox| !outbox.is_closed,
            deadline,
        );
    }

    /// Ends the link's task. After [`Link::close_after_flush`], it first sends the rest and reads
    /// until the peer closes: data that arrives at a closed socket resets the connection, and the
    /// peer could lose the last commits.
    pub(crate) async fn finish(&self) {
        let send = async {
            self.flush();
            while self.outbox.lock().unsent_bytes() > 0 && self.transport.writable().await.is_ok() {
                self.flush();
            }
            self.transport.shutdown(Shutdown::Write);
        };

        let discard = async {
            let mut received = BytesMut::new();
            while self.transport.read_more(&mut received).await.is_ok() {
                received.clear();
                tokio::task::yield_now().await;
            }
        };

        if self.outbox.lock().is_lingering {
            // A peer that takes longer finds the leader by an election.
            let _ = timeout(LINGER_TIMEOUT, async { tokio::join!(send, discard) }).await;
        }
        self.close();
    }

    fn abort(&self, outbox: &mut Outbox) {
        outbox.is_closed = true;
        outbox.buffer = SendBuffer::default();
        outbox.backlog = VecDeque::new();
        outbox.backlog_bytes = 0;
        self.drained.notify_all();
        self.blocked.notify_one();
        // This gives the reader an EOF.
        self.transport.shutdown(Shutdown::Both);
    }

    // --- sync transfers

    /// Starts a sync transfer. Packets appended from now on are sent after it.
    pub(crate) fn begin_sync(self: &Arc<Link>) -> SyncWriter {
        let mut outbox = self.outbox.lock();
        // Packets that are already queued come before the transfer.
        while let Some(chunk) = outbox.backlog.pop_front() {
            outbox.buffer.bytes.extend(chunk);
        }
        outbox.backlog_bytes = 0;
        outbox.is_syncing = true;
        SyncWriter(self.clone())
    }

    /// Signals that the core is ready for the incoming snapshot.
    pub(crate) fn request_snapshot(&self, position: LogPosition) {
        *self.snapshot_request.lock() = Some(position);
        self.snapshot_requested.notify_one();
    }

    /// Waits until the core is ready for the incoming snapshot.
    pub(crate) async fn wait_for_snapshot_request(&self) -> LogPosition {
        loop {
            self.snapshot_requested.notified().await;
            if let Some(position) = self.snapshot_request.lock().take() {
                return position;
            }
        }
    }
}

/// Streams a DIFF or a snapshot to a link, blocking while the send buffer is full. Dropping it
/// before [`finish`](SyncWriter::finish) closes the link, because the peer would read the deferred
/// packets as part of the transfer.
pub(crate) struct SyncWriter(Arc<Link>);

impl SyncWriter {
    pub(crate) fn link(&self) -> &Arc<Link> {
        &self.0
    }

    /// Ends the transfer and sends the deferred packets.
    pub(crate) fn finish(self) {
        let mut outbox = self.0.outbox.lock();
        outbox.is_syncing = false;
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
        if outbox.is_syncing {
            self.0.abort(&mut outbox);
        }
    }
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncReadExt, AsyncWriteExt};

    use super::*;
    use crate::net::transport::tests::pair;

    #[tokio::test]
    async fn close_flushes_buffered_packets() {
        let (socket, mut peer) = pair().await;
        let link = Link::new(ServerId(1), socket);
        link.append(|out| out.extend_from_slice(b"commit"));
        link.close();
        let mut received = Vec::new();
        peer.read_to_end(&mut received).await.unwrap();
        assert_eq!(received, b"commit");
    }

    #[tokio::test]
    async fn a_hand_over_sends_more_than_the_socket_takes_at_once() {
        let (socket, mut peer) = pair().await;
        let link = Link::new(ServerId(1), socket);
        let mut sent = 0;
        while link.outbox.lock().unsent_bytes() == 0 {
            link.append(|out| out.resize(out.len() + CHUNK_BYTES, 0));
            link.flush();
            sent += CHUNK_BYTES;
        }
        link.close_after_flush();
        let receive = async move {
            peer.write_all(b"ack").await.unwrap();
            peer.read_to_end(&mut Vec::new()).await.unwrap()
        };
        link.run_writer().await;
        assert_eq!(tokio::join!(link.finish(), receive).1, sent);
    }

    #[tokio::test]
    async fn packets_keep_their_order_around_a_sync_transfer() {
        let (socket, mut peer) = pair().await;
        let link = Link::new(ServerId(1), socket);
        let append =
            |byte: u8| link.append(|out| out.resize(out.len() + CHUNK_BYTES * 2 / 3, byte));
        (0..3).for_each(append);
        let mut writer = link.begin_sync();
        (4..20).for_each(append);
        writer.write_all(&[3]).unwrap();
        writer.finish();
        append(20);
        let mut received = vec![0; 20 * (CHUNK_BYTES * 2 / 3) + 1];
        link.flush();
        tokio::select! {
            () = link.run_writer() => panic!("the link was closed"),
            read = peer.read_exact(&mut received) => read.unwrap(),
        };
        received.dedup();
        assert_eq!(received, (0..=20).collect::<Vec<u8>>());
    }

    #[tokio::test]
    async fn full_send_buffer_closes_link() {
        let (socket, _peer) = pair().await;
        let (link, packet) = (Link::new(ServerId(1), socket), vec![0; 1 << 20]);
        for _ in 0..MemoryBudget::LINK.bytes() / packet.len() + 2 {
            assert!(!link.is_closed());
            link.append(|out| out.extend_from_slice(&packet));
        }
        assert!(link.is_closed() && link.outbox.lock().buffer.len() == 0);
    }
}
