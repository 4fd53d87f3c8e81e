//! A bounded queue between the threads that log and a writer that may block, such as a full pipe.

use std::io::{self, Write};
use std::sync::{Condvar, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tracing::Metadata;
use tracing_subscriber::fmt::MakeWriter;

/// Beyond this many queued bytes, lines are dropped and counted.
const BYTES_MAX: usize = 256 << 10;

/// How long an audit line waits for room.
const ROOM_TIMEOUT: Duration = Duration::from_secs(10);

pub(super) struct LogQueue {
    state: Mutex<State>,
    changed: Condvar,
}

struct State {
    bytes: Vec<u8>,
    dropped: u64,
    is_writing: bool,
}

impl LogQueue {
    pub(super) const fn new() -> LogQueue {
        let state = State { bytes: Vec::new(), dropped: 0, is_writing: false };
        LogQueue { state: Mutex::new(state), changed: Condvar::new() }
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Queues a whole line, or drops it. Never waits for the writer.
    pub(super) fn push(&self, line: &[u8]) {
        let mut state = self.lock();
        if state.bytes.len() >= BYTES_MAX {
            state.dropped += 1;
        } else {
            state.bytes.extend_from_slice(line);
            self.changed.notify_all();
        }
    }

    /// Waits for lines and writes them. Returns how many were dropped after these.
    pub(super) fn write_batch(&self, out: &mut impl Write) -> u64 {
        let waited = self.changed.wait_while(self.lock(), |state| state.bytes.is_empty());
        let mut state = waited.unwrap_or_else(PoisonError::into_inner);
        let bytes = std::mem::take(&mut state.bytes);
        let dropped = std::mem::take(&mut state.dropped);
        state.is_writing = true;
        drop(state);
        // There is nowhere to report a failure.
        let _ = out.write_all(&bytes);
        self.lock().is_writing = false;
        self.changed.notify_all();
        dropped
    }

    pub(super) fn wait_until_written(&self, limit: Duration) {
        let is_busy = |state: &mut State| state.is_writing || !state.bytes.is_empty();
        drop(self.changed.wait_timeout_while(self.lock(), limit, is_busy));
    }
}

/// Writes to a queue. Audit lines come from a thread that may wait, so they leave half of the queue
/// to the other lines, and back up into the audit log's own queue.
pub(super) struct QueueWriter {
    queue: &'static LogQueue,
    waits: bool,
}

impl QueueWriter {
    pub(super) fn new(queue: &'static LogQueue) -> QueueWriter {
        QueueWriter { queue, waits: false }
    }
}

impl MakeWriter<'_> for QueueWriter {
    type Writer = QueueWriter;

    fn make_writer(&self) -> QueueWriter {
        QueueWriter::new(self.queue)
    }

    fn make_writer_for(&self, statement: &Metadata<'_>) -> QueueWriter {
        QueueWriter { queue: self.queue, waits: statement.target() == server::AUDIT_TARGET }
    }
}

impl Write for QueueWriter {
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        if self.waits {
            let is_full = |state: &mut State| state.bytes.len() >= BYTES_MAX / 2;
            drop(self.queue.changed.wait_timeout_while(self.queue.lock(), ROOM_TIMEOUT, is_full));
        }
        self.queue.push(line);
        Ok(line.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_beyond_the_limit_are_dropped_whole_and_counted() {
        let (queue, mut out) = (LogQueue::new(), Vec::new());
        (0..BYTES_MAX / 1024 + 3).for_each(|_| queue.push(&[b'x'; 1024]));
        assert_eq!((queue.write_batch(&mut out), out.len()), (3, BYTES_MAX));
        queue.push(b"next");
        assert_eq!((queue.write_batch(&mut out), out.ends_with(b"xnext")), (0, true));
    }
}
