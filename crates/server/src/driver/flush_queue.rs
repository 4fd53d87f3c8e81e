//! Shares the flushing of many connections among threads, as after a change that fires many
//! watches.

use std::collections::VecDeque;
use std::sync::Arc;

use parking_lot::Mutex;

use crate::net::connection_handle::ConnectionHandle;

/// Connections flushed at once: about 0.3 ms of work, for which new requests wait.
const BATCH: usize = 64;

/// Minimum number of connections worth sharing. With fewer, one thread finishes before another
/// wakes up.
const SHARED_MIN: usize = 4 * BATCH;

/// Connections with output that any thread may flush.
#[derive(Debug, Default)]
pub(crate) struct FlushQueue(Mutex<VecDeque<Arc<ConnectionHandle>>>);

impl FlushQueue {
    /// True if there are enough connections to share the work.
    pub(crate) fn should_share(clients: &[Arc<ConnectionHandle>]) -> bool {
        clients.len() >= SHARED_MIN
    }

    /// Queues connections for flushing.
    pub(crate) fn extend(&self, clients: impl Iterator<Item = Arc<ConnectionHandle>>) {
        self.0.lock().extend(clients);
    }

    /// Flushes one batch of connections. Returns false if the queue was empty.
    pub(crate) fn flush_batch(&self) -> bool {
        // The lock ends before the flushes, so that other threads can take batches meanwhile.
        let batch: Vec<_> = {
            let mut clients = self.0.lock();
            let len = clients.len().min(BATCH);
            clients.drain(..len).collect()
        };

        for client in &batch {
            client.flush();
        }
        !batch.is_empty()
    }
}
