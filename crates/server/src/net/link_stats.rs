//! The statistics of a link, for the `observers` command.

use std::sync::atomic::{AtomicU64, Ordering};

#[derive(Debug)]
pub(crate) struct LinkStats {
    /// When the link was set up, in milliseconds since the Unix epoch.
    pub(crate) established_ms: i64,
    /// Messages received and sent, without those of a sync transfer.
    pub(crate) received: AtomicU64,
    pub(crate) sent: AtomicU64,
}

impl LinkStats {
    pub(super) fn start() -> LinkStats {
        let established_ms = jiff::Timestamp::now().as_millisecond();
        LinkStats { established_ms, received: AtomicU64::new(0), sent: AtomicU64::new(0) }
    }

    pub(crate) fn reset(&self) {
        self.received.store(0, Ordering::Relaxed);
        self.sent.store(0, Ordering::Relaxed);
    }
}
