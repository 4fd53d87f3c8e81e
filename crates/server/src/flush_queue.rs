use std::collections::VecDeque;
use std::sync::Arc;

use parking_lot::Mutex;

use crate::connection_handle::ConnectionHandle;

/// Clients that are sent to in one go: some 0.3 ms of work, which requests that come meanwhile wait
/// for.
const BATCH: usize = 64;

/// From how many on sending is shared: below, one thread is done before another has woken up.
const SHARED_MIN: usize = 4 * BATCH;

/// Clients that have something to be sent, when one change has told very many of them: for all
/// threads to help with.
#[derive(Debug, Default)]
pub(crate) struct FlushQueue(Mutex<VecDeque<Arc<ConnectionHandle>>>);

impl FlushQueue {
    /// Whether it is worth while to share them.
    pub(crate) fn should_share(clients: &[Arc<ConnectionHandle>]) -> bool {
        clients.len() >= SHARED_MIN
    }

    /// Leaves clients to whoever helps.
    pub(crate) fn extend(&self, clients: impl Iterator<Item = Arc<ConnectionHandle>>) {
        self.0.lock().extend(clients);
    }

    /// Sends to a few of them; whether there were any.
    pub(crate) fn flush_batch(&self) -> bool {
        let batch: Vec<_> = {
            let mut clients = self.0.lock();
            let len = clients.len().min(BATCH);
            clients.drain(..len).collect()
        };
        batch.iter().for_each(|client| client.flush());
        !batch.is_empty()
    }
}
