//! Limits on the memory that clients can make the server hold, and the behavior when memory runs
//! low anyway (C-042).
//!
//! Everything that a single client can accumulate has a [`MemoryBudget`]. Beyond it the responsible
//! client is disconnected, and others are unaffected. Znodes are shared: when they fill the memory,
//! writes that grow the tree are rejected and everything else continues. Otherwise the OOM killer
//! would end this process, and every other member because of the same znodes.

mod budget;
pub(crate) mod headroom;
mod input;
mod limit;
mod output;

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

use node::Backpressure;

pub(crate) use self::budget::MemoryBudget;
pub(crate) use self::input::{InputBudget, InputPermit};
use self::limit::GAUGE;
pub(crate) use self::limit::{configure, refresh_limit};
pub use self::limit::{is_limited, limit_bytes};
pub(crate) use self::output::{OutputBudget, OutputUsage};

const MIB: usize = 1 << 20;

/// Input or output up to this size per connection is not accounted, so most connections never touch
/// the shared counters.
pub(crate) const UNCOUNTED_BYTES: usize = 16 << 10;

/// Memory is short above this percentage of the limit. The rest is for in-flight requests,
/// snapshots and sockets.
const HIGH_WATER_PERCENT: usize = 80;
/// Above this percentage, a leader gives up lagging learners so that it is not killed itself.
const CRITICAL_PERCENT: usize = 90;
/// Memory stays short until usage falls to this percentage, or a compaction has ended.
const LOW_WATER_PERCENT: usize = 78;
/// From this percentage on the tree is compacted, so that this comes before any refusal.
const COMPACTION_PERCENT: usize = 75;

/// Up to this percentage of the limit, memory that a restart would free does not count as used.
/// Values that are rewritten during a snapshot leave holes, of which compaction closes only most.
const HOLES_PERCENT: usize = 6;

/// The size of the tree at a measurement.
#[derive(Clone, Copy, Debug)]
pub(crate) struct TreeSize {
    /// An estimate for the znodes, which need only be proportional to their memory.
    pub(crate) bytes: usize,
    pub(crate) pre_image_bytes: usize,
}

/// The connections that are accepted however full the memory is. An idle one takes about 2 KiB.
pub(crate) fn guaranteed_connections() -> usize {
    limit_bytes() / (256 << 10)
}

/// The sessions that are created however full the memory is.
pub(crate) fn guaranteed_sessions() -> usize {
    limit_bytes() / (16 << 10)
}

/// The server's memory limit, usage and budgets.
#[derive(Debug)]
pub(crate) struct Memory {
    /// Returns the current limit.
    limit_bytes: fn() -> usize,
    gauge: &'static platform::memory::RssGauge,
    /// The usage at the last [`Memory::measure`]; 0 if it is unknown.
    measured_bytes: AtomicUsize,
    /// The least usage since the allocator's free pages were last purged by a measurement.
    purged_bytes: AtomicUsize,
    /// The part of the last usage which decides whether memory is short.
    lasting_bytes: AtomicUsize,
    /// The least usage so far, in thousandths of the size of the tree at that time.
    best_per_mille: AtomicUsize,
    /// Holds the flag that memory is short.
    backpressure: Arc<Backpressure>,
    /// True while memory is exhausted and the connections exceed their guaranteed number.
    pub(crate) has_excess_connections: AtomicBool,
    /// True while memory is full and the sessions have reached their guaranteed number.
    pub(crate) has_excess_sessions: AtomicBool,
    pub(crate) output: OutputBudget,
    pub(crate) input: InputBudget,
}

impl Memory {
    /// Uses the process's memory limit.
    pub(crate) fn of_process(backpressure: Arc<Backpressure>) -> Memory {
        Memory::with_limit(limit_bytes, backpressure)
    }

    fn with_limit(limit_bytes: fn() -> usize, backpressure: Arc<Backpressure>) -> Memory {
        Memory {
            limit_bytes,
            gauge: &GAUGE,
            has_excess_connections: false.into(),
            has_excess_sessions: false.into(),
            measured_bytes: 0.into(),
            purged_bytes: 0.into(),
            lasting_bytes: 0.into(),
            best_per_mille: usize::MAX.into(),
            output: OutputBudget::new(MemoryBudget::CLIENT_OUTPUT.bytes(), backpressure.clone()),
            backpressure,
            input: InputBudget::new(MemoryBudget::PARTIAL_REQUESTS.bytes()),
        }
    }

    pub(crate) fn is_short(&self) -> bool {
        self.backpressure.is_memory_short()
    }

    pub(crate) fn limit_bytes(&self) -> usize {
        (self.limit_bytes)()
    }

    /// The usage that is compared with the limit; `None` if the system does not report it.
    pub(crate) fn used_bytes(&self) -> Option<usize> {
        self.gauge.used_bytes()
    }

    /// Reads the current usage and updates the low-memory state. Returns true if it is critical.
    pub(crate) fn measure(&self, tree: TreeSize) -> bool {
        let Some(mut used_bytes) = self.used_bytes() else { return false };
        if self.needs_purge(used_bytes, tree) {
            headroom::purge();
            used_bytes = self.used_bytes().unwrap_or(used_bytes);
            self.purged_bytes.store(used_bytes, Ordering::Relaxed);
        }

        self.measured_bytes.store(used_bytes, Ordering::Relaxed);
        self.record_usage(self.find_lasting(used_bytes, tree), self.percent_max());
        self.resize_output_pool(used_bytes);
        used_bytes > self.critical_bytes()
    }

    /// True if the allocator must return its free pages now.
    fn needs_purge(&self, used_bytes: usize, tree: TreeSize) -> bool {
        // Free pages must not get writes refused.
        let becomes_short =
            !self.is_short() && self.is_full_at(self.find_lasting(used_bytes, tree));

        // Large writes leave as many free pages as they use, and one batch of them can touch a
        // sixth of the limit before the next measurement. A purge near the limit would be too late.
        let least_bytes = self.purged_bytes.fetch_min(used_bytes, Ordering::Relaxed);
        let room_bytes = self.limit_bytes().saturating_sub(least_bytes);
        becomes_short || used_bytes > least_bytes + room_bytes / 3
    }

    /// Estimates the part of the usage that would be needed again after a restart.
    fn find_lasting(&self, used_bytes: usize, tree: TreeSize) -> usize {
        let percent = self.limit_bytes() / 100;
        let tree_kb = (tree.bytes / 1000).max(1);
        let per_mille = used_bytes.div_ceil(tree_kb);
        let best = self.best_per_mille.fetch_min(per_mille, Ordering::Relaxed).min(per_mille);

        // The pre-images of snapshots are freed soon, so they count only near the limit.
        let reserve = percent * (headroom::ADMISSION_PERCENT - HIGH_WATER_PERCENT);
        let settled = used_bytes.saturating_sub(tree.pre_image_bytes);
        let holes =
            settled.saturating_sub(tree_kb.saturating_mul(best)).min(percent * HOLES_PERCENT);
        used_bytes.saturating_sub((tree.pre_image_bytes + holes).min(reserve))
    }

    /// The usage at the last [`Memory::measure`], if the system reports it.
    pub(crate) fn measured_bytes(&self) -> Option<usize> {
        Some(self.measured_bytes.load(Ordering::Relaxed)).filter(|bytes| *bytes > 0)
    }

    /// Lends the connections only memory that is free, so that a client with many unread replies
    /// does not get the writes of all others refused.
    fn resize_output_pool(&self, used_bytes: usize) {
        let other_bytes = used_bytes.saturating_sub(self.output.bytes());
        let free_bytes =
            (self.limit_bytes() / 100 * COMPACTION_PERCENT).saturating_sub(other_bytes);

        let pool_bytes = free_bytes.max(MemoryBudget::OUTPUT_UNDER_PRESSURE.bytes());
        self.output.set_pool_bytes(pool_bytes.min(MemoryBudget::CLIENT_OUTPUT.bytes()));
    }

    /// True if a server that has just started would refuse writes, by the last measurement.
    pub(crate) fn is_full(&self) -> bool {
        self.is_full_at(self.lasting_bytes.load(Ordering::Relaxed))
    }

    fn is_full_at(&self, used_bytes: usize) -> bool {
        used_bytes > self.limit_bytes() / 100 * HIGH_WATER_PERCENT
    }

    /// True if the tree is worth compacting at this usage.
    pub(crate) fn is_nearly_full_at(&self, used_bytes: usize) -> bool {
        used_bytes > self.limit_bytes() / 100 * COMPACTION_PERCENT
    }

    /// Ends a shortage if a restart would. Call it when a compaction has freed what it could.
    pub(crate) fn measure_compacted(&self, tree: TreeSize) {
        headroom::purge();

        // During a snapshot the usage swings, and without its hysteresis so would the state.
        let may_end = self.is_short() && tree.pre_image_bytes == 0;
        if let Some(used_bytes) = self.used_bytes().filter(|_| may_end) {
            self.record_usage(self.find_lasting(used_bytes, tree), HIGH_WATER_PERCENT);
        }
    }

    /// The usage above which the limit is almost reached.
    pub(crate) fn critical_bytes(&self) -> usize {
        self.limit_bytes() / 100 * CRITICAL_PERCENT
    }

    fn percent_max(&self) -> usize {
        if self.is_short() { LOW_WATER_PERCENT } else { HIGH_WATER_PERCENT }
    }

    fn record_usage(&self, used_bytes: usize, percent_max: usize) {
        self.lasting_bytes.store(used_bytes, Ordering::Relaxed);

        let was_short = self.is_short();
        let is_short = used_bytes > self.limit_bytes() / 100 * percent_max;
        if is_short == was_short || self.backpressure.set_memory_short(is_short) == is_short {
            return;
        }

        let used = used_bytes / MIB;
        let limit = self.limit_bytes() / MIB;
        match is_short {
            true => tracing::error!(
                "memory low, {used} of {limit} MiB used; writes that add to the tree are refused. \
                 Delete znodes, or start the server with more memory"
            ),
            false => tracing::info!("memory recovered, {used} of {limit} MiB used"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn holes_and_pre_images_count_only_beyond_their_bounds() {
        const PERCENT: usize = 1_000_000;
        let backpressure = Arc::new(Backpressure::new(node::LoadLimits::UNLIMITED));
        let memory = Memory::with_limit(|| 100 * PERCENT, backpressure);

        // The usage, the tree, its pre-images, and what counts.
        for [used, tree, pre_images, lasting] in [
            [40, 30, 0, 40],
            [75, 60, 0, 75],
            [88, 60, 10, 75],
            [96, 60, 20, 82],
            [81, 60, 0, 75],
            [84, 60, 0, 78],
            [86, 64, 0, 80],
        ] {
            let size = TreeSize { bytes: tree * PERCENT, pre_image_bytes: pre_images * PERCENT };
            assert_eq!(memory.find_lasting(used * PERCENT, size) / PERCENT, lasting, "at {used}%");
        }
    }

    #[test]
    fn free_pages_are_purged_after_a_third_of_the_room() {
        let tree = TreeSize { bytes: MIB, pre_image_bytes: 0 };

        // The usage after the last purge, whether memory is short, and the last usage without one.
        for (purged, is_short, last) in [(22, false, 48), (82, true, 88)] {
            let backpressure = Arc::new(Backpressure::new(node::LoadLimits::UNLIMITED));
            backpressure.set_memory_short(is_short);
            let memory = Memory::with_limit(|| 100 * MIB, backpressure);
            memory.purged_bytes.store(purged * MIB, Ordering::Relaxed);

            assert!(!memory.needs_purge(last * MIB, tree), "at {last}%");
            assert!(memory.needs_purge((last + 1) * MIB, tree), "above {last}%");
        }
    }

    #[test]
    fn low_memory_state_has_hysteresis() {
        let memory = Memory::with_limit(
            || 100 * MIB,
            Arc::new(Backpressure::new(node::LoadLimits::UNLIMITED)),
        );
        for (used, expect) in [(79, false), (81, true), (79, true), (77, false), (79, false)] {
            memory.record_usage(used * MIB, memory.percent_max());
            assert_eq!(memory.is_short(), expect, "{used}");
        }
    }
}
