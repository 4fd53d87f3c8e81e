//! Passes the outcome of a restore from the core to the thread that waits for it.

use std::sync::atomic::AtomicBool;
use std::sync::mpsc::SyncSender;

use node::RestoreOutcome;
use parking_lot::Mutex;

#[derive(Default)]
pub(crate) struct RestoreSlot {
    /// The number of restores so far. It is locked while one runs.
    pub(crate) attempts: Mutex<u32>,
    pub(crate) waiter: Mutex<Option<SyncSender<RestoreOutcome>>>,
    /// True if the leader has refused to hand over for the latest restore.
    pub(crate) is_refused: AtomicBool,
}

impl RestoreSlot {
    pub(super) fn report(&self, outcome: RestoreOutcome) {
        match outcome {
            RestoreOutcome::Restored => tracing::info!("snapshot restored"),
            RestoreOutcome::Canceled => tracing::warn!("restore canceled; nothing has changed"),
            RestoreOutcome::Unknown => {
                tracing::warn!("restore interrupted; the next leader has the old or the new state");
            }
        }

        if let Some(waiter) = self.waiter.lock().take() {
            // The waiter may have timed out.
            let _ = waiter.try_send(outcome);
        }
    }
}
