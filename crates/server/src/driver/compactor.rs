//! Decides when to defragment the tree, and runs the compaction in the background.

use std::sync::Arc;
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use base::Zxid;
use tree::{Compaction, Tree};

use crate::driver::Driver;
use crate::memory::{MemoryBudget, TreeSize};

/// Approximate size of a znode without its path and data.
const ZNODE_BYTES: usize = 64;

/// The pause between two steps, in which requests can take the lock.
const PAUSE: Duration = Duration::from_millis(2);

/// A pass is followed by a rest that is this many times as long.
const REST_FACTOR: u32 = 4;

/// While memory stays short, passes are repeated after a rest that is this many times as long as
/// one, and at least this long.
const REPEAT_FACTOR: u32 = 20;
const REPEAT_INTERVAL_MIN: Duration = Duration::from_secs(3);

/// Compacts the tree when memory is nearly full, and a pass may free some.
///
/// Deleted znodes and values that change their size both leave holes in pages. Those show as memory
/// that is in use beside the znodes.
#[derive(Default)]
pub(crate) struct Compactor {
    running: Option<JoinHandle<Pass>>,
    last: Option<Pass>,
    /// The least memory beside the znodes since the last pass.
    least_overhead_bytes: usize,
}

/// A completed pass.
struct Pass {
    /// The tree's zxid when it began.
    zxid: Zxid,
    took: Duration,
    ended: Instant,
    /// True if it began in the shortage that still lasts.
    began_short: bool,
}

impl Compactor {
    /// Starts a compaction if one is due. Call it after each measurement, with no lock held.
    pub(crate) fn check(&mut self, driver: &Arc<Driver>) {
        if let Some(finished) = self.running.take_if(|running| running.is_finished()) {
            self.last = finished.join().ok();
            self.least_overhead_bytes = usize::MAX;
        }
        if self.running.is_some() || !self.is_due(driver) {
            return;
        }

        let driver = driver.clone();
        match thread::Builder::new().name("compaction".into()).spawn(move || compact(&driver)) {
            Ok(running) => self.running = Some(running),
            Err(error) => tracing::error!(%error, "failed to spawn the compaction thread"),
        }
    }

    fn is_due(&mut self, driver: &Driver) -> bool {
        let memory = &driver.memory;
        let Some(used_bytes) = memory.measured_bytes() else { return false };

        let replica = driver.shared.replica.read();
        let zxid = replica.tree.last_zxid();
        let live_bytes = tree_bytes(&replica.tree) + replica.tree.pre_image_bytes();
        drop(replica);

        let overhead_bytes = used_bytes.saturating_sub(live_bytes);
        self.least_overhead_bytes = self.least_overhead_bytes.min(overhead_bytes);
        if !memory.is_nearly_full_at(used_bytes) {
            return false;
        }

        // The log that was replayed at the start may have left holes.
        let Some(last) = &mut self.last else { return true };

        let rest = last.ended.elapsed();
        let has_grown =
            overhead_bytes - self.least_overhead_bytes > MemoryBudget::COMPACTION_GAIN.bytes();
        last.began_short &= memory.is_short();
        let is_newly_short = memory.is_short() && !last.began_short;
        if has_grown || is_newly_short {
            return rest >= last.took * REST_FACTOR;
        }

        // Writes during the last pass may have left holes behind it, or buffers may have gone.
        let may_recover = zxid != last.zxid || !memory.is_full();
        let interval = REPEAT_INTERVAL_MIN.max(last.took * REPEAT_FACTOR);
        memory.is_short() && may_recover && rest >= interval
    }
}

/// The approximate memory of the znodes.
pub(crate) fn tree_bytes(tree: &Tree) -> usize {
    tree.data_size() + tree.node_count() * ZNODE_BYTES
}

pub(super) fn tree_size(tree: &Tree) -> TreeSize {
    TreeSize { bytes: tree_bytes(tree), pre_image_bytes: tree.pre_image_bytes() }
}

fn compact(driver: &Driver) -> Pass {
    let started = Instant::now();
    let began_short = driver.memory.is_short();
    let zxid = driver.shared.replica.read().tree.last_zxid();
    let before_bytes = driver.memory.used_bytes().unwrap_or(0);

    let mut compaction = Compaction::default();
    let step_bytes = MemoryBudget::COMPACTION_STEP.bytes();
    // The write lock is released before each pause, because its guard ends with the condition.
    while compaction.step(&mut driver.shared.replica.write().tree, step_bytes) {
        thread::sleep(PAUSE);
    }

    let size = tree_size(&driver.shared.replica.read().tree);
    driver.memory.measure_compacted(size);

    let took = started.elapsed();
    let freed_bytes = before_bytes.saturating_sub(driver.memory.used_bytes().unwrap_or(0));
    if freed_bytes > MemoryBudget::COMPACTION_GAIN.bytes() {
        tracing::info!(took_ms = took.as_millis(), freed_bytes, "compacted the tree's memory");
    }
    Pass { zxid, took, ended: Instant::now(), began_short }
}
