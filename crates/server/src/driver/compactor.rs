//! Decides when to defragment the tree, and runs the compaction in the background.

use std::sync::Arc;
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use tree::{Compaction, Tree};

use crate::driver::Driver;
use crate::memory::MemoryBudget;

/// Approximate size of a znode without its path and data.
const ZNODE_BYTES: usize = 64;

/// The pause between two steps, in which requests can take the lock.
const PAUSE: Duration = Duration::from_millis(2);

/// Starts a compaction when memory is short and the tree has shrunk since the last one.
pub(crate) struct Compactor {
    /// The tree's largest size since the last compaction. Unknown at first, because the log that
    /// was replayed may have deleted much.
    peak_bytes: usize,
    running: Option<JoinHandle<()>>,
}

impl Compactor {
    pub(crate) fn new() -> Compactor {
        Compactor { peak_bytes: usize::MAX, running: None }
    }

    /// Starts a compaction if one is due. Call it periodically, with no lock held.
    pub(crate) fn check(&mut self, driver: &Arc<Driver>) {
        let bytes = tree_bytes(&driver.shared.replica.read().tree);
        self.peak_bytes = self.peak_bytes.max(bytes);
        let has_shrunk = self.peak_bytes - bytes > MemoryBudget::COMPACTION_GAIN.bytes();
        let is_idle = self.running.as_ref().is_none_or(JoinHandle::is_finished);
        if !(driver.memory.is_short() && has_shrunk && is_idle) {
            return;
        }
        self.peak_bytes = bytes;
        let driver = driver.clone();
        match thread::Builder::new().name("compaction".into()).spawn(move || compact(&driver)) {
            Ok(running) => self.running = Some(running),
            Err(error) => tracing::error!(%error, "failed to spawn the compaction thread"),
        }
    }
}

/// The approximate memory of the znodes.
pub(crate) fn tree_bytes(tree: &Tree) -> usize {
    tree.data_size() + tree.node_count() * ZNODE_BYTES
}

fn compact(driver: &Driver) {
    let (started, mut compaction) = (Instant::now(), Compaction::default());
    while compaction
        .step(&mut driver.shared.replica.write().tree, MemoryBudget::COMPACTION_STEP.bytes())
    {
        thread::sleep(PAUSE);
    }
    tracing::info!(took_ms = started.elapsed().as_millis(), "compacted the tree's memory");
}
