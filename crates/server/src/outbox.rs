use std::io;
use std::time::Instant;

use tokio::net::tcp::OwnedWriteHalf;

use crate::buffer_pool::BufferPool;
use crate::memory::{OutputBudget, OutputUsage};
use crate::metrics::Recorder;
use crate::send_buffer::SendBuffer;
use crate::traffic::record_sent;

/// Past this many unsent bytes no more requests are read from the client, so that one who asks
/// faster than it listens holds back itself alone.
const PAUSE_BYTES: usize = 1 << 20;

/// How far a connection's end has come.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Stage {
    Open,
    /// Ends once everything is sent.
    Closing,
    Closed,
}

/// Everything for one client, in the order in which it must arrive: replies and events alike.
///
/// Whoever appends sends as well, as far as the socket takes it; the rest is for the connection's
/// own task, which is woken when the socket takes more.
#[derive(Debug)]
pub(crate) struct Outbox {
    socket: Option<OwnedWriteHalf>,
    buffer: SendBuffer,
    /// Where the buffer comes from, and goes to when it is empty.
    pool: BufferPool,
    budget: OutputUsage,
    stage: Stage,
    /// Replies and events so far, as `cons` shows them.
    pub(crate) packets: u64,
    /// Whether the connection is among those to be flushed at the end of the turn.
    pub(crate) is_dirty: bool,
}

/// What a flush has left.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Flushed {
    /// Nothing.
    All,
    /// Something: the socket is full.
    Blocked,
    /// Nothing, for good: the connection has ended.
    Ended,
}

impl Outbox {
    pub(crate) fn new(socket: OwnedWriteHalf, budget: &OutputBudget, pool: &BufferPool) -> Outbox {
        Outbox {
            socket: Some(socket),
            buffer: SendBuffer::default(),
            pool: pool.clone(),
            budget: budget.register(),
            stage: Stage::Open,
            packets: 0,
            is_dirty: false,
        }
    }

    /// Appends replies and events; false once the connection is ending.
    pub(crate) fn append(&mut self, recorder: &Recorder, write: impl FnOnce(&mut Vec<u8>)) -> bool {
        self.evict_if_slow();
        let start = self.buffer.len();
        let was_open = self.write(write);
        self.budget.total().record_length(self.buffer.len() - start);
        self.packets += record_sent(recorder, &self.buffer.unsent()[start..]);
        was_open
    }

    /// Appends what is no reply to a request: the end of the handshake, the answer to a word.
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
            tracing::warn!(unsent = self.unsent_bytes(), "client does not listen: cut off");
            self.abort();
        }
    }

    fn update_usage(&mut self) {
        self.budget.set(self.unsent_bytes());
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

    /// Lets what was appended out, then ends the connection.
    pub(crate) fn close(&mut self) {
        if self.stage == Stage::Open {
            self.stage = Stage::Closing;
        }
    }

    /// Ends the connection now; what was not sent is lost.
    pub(crate) fn abort(&mut self) {
        self.stage = Stage::Closed;
        self.socket = None;
        self.buffer = SendBuffer::default();
        self.update_usage();
    }

    /// Whether the client must first take what it was sent before it is read again.
    pub(crate) fn is_full(&self) -> bool {
        self.unsent_bytes() > PAUSE_BYTES
    }

    pub(crate) fn unsent_bytes(&self) -> usize {
        self.buffer.len()
    }

    pub(crate) fn lagging_since(&self) -> Option<Instant> {
        self.budget.since()
    }

    pub(crate) fn is_open(&self) -> bool {
        self.stage == Stage::Open
    }

    pub(crate) fn socket(&self) -> Option<&OwnedWriteHalf> {
        self.socket.as_ref()
    }

    /// Sends as much as the socket takes without waiting.
    pub(crate) fn flush(&mut self) -> Flushed {
        let Some(socket) = &self.socket else { return Flushed::Ended };
        while self.buffer.len() > 0 {
            match socket.try_write(self.buffer.unsent()) {
                Ok(n) if n > 0 => self.buffer.sent += n,
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => {
                    self.buffer.compact();
                    self.buffer.shrink(0);
                    self.evict_if_slow();
                    return if self.socket.is_some() { Flushed::Blocked } else { Flushed::Ended };
                }
                Ok(_) | Err(_) => {
                    self.abort();
                    return Flushed::Ended;
                }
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
}
