//! The output side of a client connection.
//!
//! Replies and watch events share one queue, so the client receives them in the order in which
//! they were appended. The memory that they hold counts against the `OutputBudget`.

use std::io;
use std::net::Shutdown;
use std::sync::Arc;
use std::time::Instant;

use metrics::Recorder;
use node::{OUTPUT_SHARE_BYTES_MAX, ReplyTail, WideReplies};
use wire::Record;

use crate::memory::{OutputBudget, OutputUsage};
use crate::net::buffer_pool::BufferPool;
use crate::net::output_queue::OutputQueue;
use crate::net::send_buffer::{SendBuffer, Socket};
use crate::net::traffic::{ErrorCounts, record_sent};
use crate::net::transport::Transport;

/// A buffer of this size takes no more output. A single one would be copied as it grows and drains,
/// under a lock that writes wait for, and could take several times the memory that is counted.
const BUFFER_BYTES: usize = 1 << 20;

/// The lifecycle of the output side.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Stage {
    Open,
    /// Closes once everything is sent.
    Closing,
    Closed,
}

/// The replies and events for one client, in delivery order.
///
/// The thread that appends also writes as much as the socket accepts. The connection's task writes
/// the rest when the socket becomes writable.
#[derive(Debug)]
pub(crate) struct Outbox<S = Transport> {
    /// `None` once closed, so that the descriptor is released when the connection's task ends.
    socket: Option<Arc<S>>,
    /// What precedes `buffer`.
    earlier: OutputQueue,
    buffer: SendBuffer,
    /// The pool that the buffer is taken from, and returned to when it is empty.
    pool: BufferPool,
    pub(crate) budget: OutputUsage,
    stage: Stage,
    /// Set if the client expects 64-bit xids.
    pub(crate) wide_replies: Option<Box<WideReplies>>,
    /// Packets sent so far, for `cons`.
    pub(crate) packets: u64,
    /// The size of the replies and events so far.
    pub(crate) bytes: u64,
    /// The errors so far, for `rookeeper sessions`.
    pub(crate) errors: ErrorCounts,
    /// True if the connection is already listed for flushing after the current batch.
    pub(crate) is_dirty: bool,
    /// True if the connection was closed because the client did not read its output.
    pub(crate) is_evicted: bool,
}

/// The result of a flush.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Flushed {
    /// Everything was sent that may be sent now.
    All,
    /// The socket is full, and data remains.
    Blocked,
    /// The connection is closed.
    Ended,
}

impl Outbox {
    pub(crate) fn is_tls(&self) -> bool {
        self.socket.as_ref().is_some_and(|socket| socket.tls().is_some())
    }

    /// The input that waits in the socket; 0 once that is closed.
    pub(crate) fn unread_input_bytes(&self) -> u64 {
        self.socket.as_ref().map_or(0, |socket| socket.unread_bytes())
    }
}

impl<S: Socket> Outbox<S> {
    pub(crate) fn new(socket: Arc<S>, budget: &OutputBudget, pool: &BufferPool) -> Self {
        Outbox {
            socket: Some(socket),
            earlier: OutputQueue::default(),
            buffer: SendBuffer::default(),
            pool: pool.clone(),
            budget: budget.register(),
            stage: Stage::Open,
            wide_replies: None,
            packets: 0,
            bytes: 0,
            errors: ErrorCounts::default(),
            is_dirty: false,
            is_evicted: false,
        }
    }

    /// Appends replies and events. Returns false if the connection is closing.
    pub(crate) fn append(&mut self, recorder: &Recorder, write: impl FnOnce(&mut Vec<u8>)) -> bool {
        self.evict_if_slow();
        if self.buffer.bytes.len() >= BUFFER_BYTES {
            self.start_next_buffer();
        }

        let start = self.buffer.len();
        let was_open = self.write(write);
        self.bytes += (self.buffer.len() - start) as u64;
        self.packets += record_sent(recorder, &self.buffer.unsent()[start..], &mut self.errors);
        if let Some(wide_replies) = &mut self.wide_replies {
            let sent = self.buffer.bytes.len() - self.buffer.len();
            wide_replies.widen(&mut self.buffer.bytes, sent + start);
        }
        was_open
    }

    #[cold]
    fn start_next_buffer(&mut self) {
        self.earlier.push_buffer(std::mem::take(&mut self.buffer));
    }

    /// Appends replies to reads, of which the last may have a large value.
    pub(crate) fn append_reads(
        &mut self,
        recorder: &Recorder,
        write: impl FnOnce(&mut Vec<u8>) -> Option<ReplyTail>,
    ) -> bool {
        let needs_whole_frames = self.wide_replies.is_some();
        let mut tail = None;
        let was_open = self.append(recorder, |out| match write(out) {
            Some(rest) if needs_whole_frames => rest.write(out),
            rest => tail = rest,
        });

        if let Some(tail) = tail {
            self.bytes += tail.wire_bytes() as u64;
            self.start_next_buffer();
            self.earlier.push_value(tail.value);
            tail.stat.write(&mut self.buffer.bytes);
        }
        was_open
    }

    /// Appends replies to reads that begin within the client's share.
    pub(crate) fn append_within_share(
        &mut self,
        recorder: &Recorder,
        write: impl FnOnce(&mut Vec<u8>) -> Option<ReplyTail>,
    ) -> bool {
        let was_open = self.append_reads(recorder, write);
        self.budget.allow(self.held_bytes());
        was_open
    }

    /// Appends output without a reply header: a handshake response or the answer to a four-letter
    /// word.
    pub(crate) fn append_raw(
        &mut self,
        recorder: &Recorder,
        write: impl FnOnce(&mut Vec<u8>),
    ) -> bool {
        let was_open = self.write(write);
        if was_open {
            self.packets += 1;
            recorder.packet_sent();
        }
        was_open
    }

    fn evict_if_slow(&mut self) {
        self.update_usage();
        if self.budget.is_over_limit() {
            tracing::warn!(unsent = self.unsent_bytes(), "closing slow client");
            self.is_evicted = true;
            self.abort();
        }
    }

    fn update_usage(&mut self) {
        self.budget.set(self.held_bytes());
    }

    fn write(&mut self, write: impl FnOnce(&mut Vec<u8>)) -> bool {
        let is_open = self.is_open();
        if is_open {
            if self.buffer.bytes.capacity() == 0 {
                self.buffer.bytes = self.pool.take();
            }
            write(&mut self.buffer.bytes);
        }
        is_open
    }

    /// Closes the connection once the buffered output is sent.
    pub(crate) fn close(&mut self) {
        if self.stage == Stage::Open {
            self.stage = Stage::Closing;
        }
    }

    /// Closes the connection now, discarding unsent output.
    pub(crate) fn abort(&mut self) {
        self.stage = Stage::Closed;
        if let Some(socket) = self.socket.take() {
            socket.shutdown(Shutdown::Write);
        }
        self.earlier = OutputQueue::default();
        self.buffer = SendBuffer::default();
        self.update_usage();
    }

    /// True if the unsent output and this many more bytes exceed the client's share. Repeated
    /// values take little of it, but one flush must not have any amount to send.
    pub(crate) fn is_at_share(&self, reserved_bytes: usize) -> bool {
        self.budget.exceeds_share(self.held_bytes() + reserved_bytes)
            || self.unsent_bytes() > OUTPUT_SHARE_BYTES_MAX
    }

    fn held_bytes(&self) -> usize {
        self.earlier.held_bytes() + self.buffer.len()
    }

    pub(crate) fn unsent_bytes(&self) -> usize {
        self.earlier.unsent_bytes() + self.buffer.len()
    }

    pub(crate) fn lagging_since(&self) -> Option<Instant> {
        self.budget.since()
    }

    pub(crate) fn is_open(&self) -> bool {
        self.stage == Stage::Open
    }

    /// Sends nothing, and charges the output to the budget. A closing connection drops it.
    pub(crate) fn withhold(&mut self) -> Flushed {
        if self.is_open() {
            self.evict_if_slow()
        } else {
            self.abort()
        }
        if self.socket.is_some() { Flushed::All } else { Flushed::Ended }
    }

    /// Writes as much as the socket accepts without blocking.
    pub(crate) fn flush(&mut self) -> Flushed {
        match self.write_buffers() {
            Ok(true) => {}
            Ok(false) => {
                let first = self.earlier.first_buffer().unwrap_or(&mut self.buffer);
                first.compact();
                first.shrink(0);

                self.evict_if_slow();
                return if self.socket.is_some() { Flushed::Blocked } else { Flushed::Ended };
            }
            Err(_) => {
                self.abort();
                return Flushed::Ended;
            }
        }

        self.pool.put(std::mem::take(&mut self.buffer).bytes);
        self.update_usage();
        if self.stage == Stage::Closing {
            self.abort();
            return Flushed::Ended;
        }
        Flushed::All
    }

    /// Returns true if the socket has accepted everything.
    fn write_buffers(&mut self) -> io::Result<bool> {
        let socket = self.socket.as_deref().ok_or(io::ErrorKind::NotConnected)?;
        self.earlier.write_to(socket, &mut self.buffer)
    }
}
