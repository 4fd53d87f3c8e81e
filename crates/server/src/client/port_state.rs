//! Ends the connections of a client port that a reconfiguration has dropped.

use std::sync::atomic::{AtomicBool, Ordering};

use tokio::sync::Notify;

use crate::driver::Driver;

/// Shared by a client port and all connections that it has accepted, on any of its addresses.
#[derive(Debug, Default)]
pub(crate) struct PortState {
    is_dropped: AtomicBool,
    /// Wakes the connections that are still in their TLS handshakes.
    dropped: Notify,
}

impl PortState {
    pub(super) fn is_dropped(&self) -> bool {
        self.is_dropped.load(Ordering::SeqCst)
    }

    pub(super) async fn wait_until_dropped(&self) {
        let dropped = self.dropped.notified();
        if !self.is_dropped() {
            dropped.await;
        }
    }

    /// Has each connection send its buffered output and close. The sessions stay.
    pub(crate) fn close_connections(&self, driver: &Driver) {
        // The lock waits for the current turn, which may be writing the reply to the `reconfig`.
        let state = driver.lock();
        self.is_dropped.store(true, Ordering::SeqCst);
        let clients: Vec<_> = state.clients.values().cloned().collect();
        drop(state);

        // The driver wakes a connection that it registers later.
        self.dropped.notify_waiters();
        for client in clients {
            client.waker.wake();
        }
    }
}
