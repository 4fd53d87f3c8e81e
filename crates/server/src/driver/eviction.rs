//! Disconnects clients when a memory budget is exhausted.

use std::sync::atomic::Ordering;

use metrics::Refusal;
use node::ServerMode;
use tree::{ConnId, Watches};

use crate::driver::Driver;
use crate::driver::compactor::tree_size;
use crate::memory::{MemoryBudget, guaranteed_connections, guaranteed_sessions, headroom};
use crate::net::connection_handle::ConnectionHandle;

/// The typical size of a watch on a znode that many clients watch.
const WATCH_BYTES: usize = 4;

impl Driver {
    /// Measures memory usage and disconnects clients that exceed a budget. No lock may be held.
    pub(crate) fn enforce_memory_limits(&self) {
        let size = tree_size(&self.shared.replica.read().tree);
        let is_critical = self.memory.measure(size);

        if is_critical
            && let Some(links) = &self.links
            && self.lock().engine.core.mode() == ServerMode::Leading
        {
            links.close_lagging(size.pre_image_bytes);
        }
        self.enforce_output_limit();

        let has_excess = is_critical && self.has_excess_connections();
        self.memory.has_excess_connections.store(has_excess, Ordering::Relaxed);
        let has_excess = is_critical && self.has_excess_sessions();
        self.memory.has_excess_sessions.store(has_excess, Ordering::Relaxed);

        self.evict_watchers("closing client with too many watches on missing paths", |watches| {
            watches.largest_watchers(MemoryBudget::MISSING_PATH_WATCHES.bytes())
        });
        if is_critical {
            self.evict_watchers("closing client with too many watches; memory is low", |watches| {
                watches.most_watching(MemoryBudget::WATCHES_UNDER_PRESSURE.bytes() / WATCH_BYTES)
            });
        }
    }

    fn has_excess_connections(&self) -> bool {
        let connections = self.lock().clients.len();
        connections > guaranteed_connections() && headroom::is_exhausted()
    }

    fn has_excess_sessions(&self) -> bool {
        let guaranteed = guaranteed_sessions();
        let local = self.lock().engine.core.local_sessions().len();
        let global = self.shared.replica.read().tree.session_count();
        local + global >= guaranteed && !headroom::has_room(0)
    }

    fn evict_watchers(&self, reason: &str, select: fn(&Watches) -> Vec<ConnId>) {
        let selected = self.shared.replica.read().watches.with(|watches| select(watches));
        for conn in selected {
            let Some(client) = self.lock().clients.get(&conn).cloned() else { continue };

            // Disconnect first, so that the client cannot read a change whose watch event it
            // missed.
            evict(&client, reason);
            self.metrics.refused(Refusal::WatchLimit);
            self.shared.replica.read().watches.with(|watches| watches.remove_conn(conn));
        }
    }

    /// If the unsent output exceeds its budget or exhausts the memory, disconnects the clients
    /// that have not read for longest. No lock may be held.
    pub(crate) fn enforce_output_limit(&self) {
        let output = &self.memory.output;
        let bytes = output.bytes();
        if bytes <= MemoryBudget::OUTPUT_UNDER_PRESSURE.bytes() {
            return;
        }

        let bytes_max = MemoryBudget::TOTAL_OUTPUT.bytes().min(bytes);
        let is_within_budget = bytes == bytes_max;
        if is_within_budget && !headroom::is_exhausted() {
            return;
        }

        let clients: Vec<_> = self.lock().clients.values().cloned().collect();
        let mut lagging: Vec<_> = clients
            .iter()
            .filter_map(|client| Some((client.outbox.lock().lagging_since()?, client)))
            .collect();
        lagging.sort_unstable_by_key(|(since, _)| *since);

        for (_, client) in lagging {
            if output.bytes() <= bytes_max / 4 * 3 {
                break;
            }
            evict(client, "closing slow client");
            self.metrics.refused(Refusal::SlowClient);
        }
    }
}

fn evict(client: &ConnectionHandle, reason: &str) {
    tracing::warn!(peer = %client.peer, "{reason}");
    client.outbox.lock().abort();
    client.waker.wake();
}
