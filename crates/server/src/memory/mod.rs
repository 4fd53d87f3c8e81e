//! Limits on the memory that clients can make the server hold, and the behavior when memory runs
//! low anyway (C-042).
//!
//! Everything that a single client can accumulate has a [`MemoryBudget`]. Beyond it the responsible
//! client is disconnected, and others are unaffected. Znodes are shared: when they fill the memory,
//! writes that grow the tree are rejected and everything else continues. Otherwise the OOM killer
//! would end this process, and every other member because of the same znodes.

mod budget;
mod compactor;
mod eviction;
mod input;
mod limit;
mod output;

use std::sync::atomic::{AtomicBool, Ordering};

use tree::Tree;
use wire::{CreateMode, Limits, OpCode, WriteRequest};

pub(crate) use self::budget::MemoryBudget;
pub(crate) use self::compactor::Compactor;
pub(crate) use self::input::{InputBudget, InputPermit};
use self::limit::{LIMIT_BYTES, RssGauge};
pub(crate) use self::limit::{configure, is_limited};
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
/// Memory stays short until usage falls to this percentage.
const LOW_WATER_PERCENT: usize = 75;

/// The server's memory limit, usage and budgets.
#[derive(Debug)]
pub(crate) struct Memory {
    limit_bytes: usize,
    gauge: RssGauge,
    is_short: AtomicBool,
    pub(crate) output: OutputBudget,
    pub(crate) input: InputBudget,
}

impl Memory {
    /// Uses the process's memory limit.
    pub(crate) fn of_process() -> Memory {
        Memory::with_limit(*LIMIT_BYTES)
    }

    fn with_limit(limit_bytes: usize) -> Memory {
        Memory {
            limit_bytes,
            gauge: RssGauge::open(),
            is_short: AtomicBool::new(false),
            output: OutputBudget::new(MemoryBudget::SLOW_CLIENT_OUTPUT.bytes()),
            input: InputBudget::new(MemoryBudget::PARTIAL_REQUESTS.bytes()),
        }
    }

    fn is_short(&self) -> bool {
        self.is_short.load(Ordering::Relaxed)
    }

    /// Reads the current usage and updates the low-memory state. Returns true if it is critical.
    fn measure(&self) -> bool {
        let Some(used_bytes) = self.gauge.used_bytes() else { return false };
        self.record_usage(used_bytes);
        used_bytes > self.limit_bytes / 100 * CRITICAL_PERCENT
    }

    fn record_usage(&self, used_bytes: usize) {
        let was_short = self.is_short();
        let percent = if was_short { LOW_WATER_PERCENT } else { HIGH_WATER_PERCENT };
        let is_short = used_bytes > self.limit_bytes / 100 * percent;
        if is_short == was_short || self.is_short.swap(is_short, Ordering::Relaxed) == is_short {
            return;
        }
        let (used, limit) = (used_bytes / MIB, self.limit_bytes / MIB);
        match is_short {
            true => tracing::error!(
                "memory low, {used} of {limit} MiB used; writes that add to the tree are refused. \
                 Delete znodes, or start the server with more memory"
            ),
            false => tracing::info!("memory recovered, {used} of {limit} MiB used"),
        }
    }

    /// True if a request must be rejected because memory is short.
    pub(crate) fn should_reject(&self, op: OpCode, body: &[u8], tree: &Tree) -> bool {
        // The frame already bounds the size. The core checks the field lengths.
        let limits = || Limits::new(u32::try_from(body.len()).unwrap_or(u32::MAX), 0);
        self.is_short()
            && op.is_write()
            && WriteRequest::decode(op, body, limits()).is_ok_and(|write| may_grow(tree, &write))
    }
}

/// True if the write may make the tree larger.
fn may_grow(tree: &Tree, write: &WriteRequest<'_>) -> bool {
    let len = |data: Option<&[u8]>| data.map_or(0, <[u8]>::len);
    let is_larger =
        |path: &str, data| tree.node(path).is_none_or(|node| len(data) > len(node.data()));
    match write {
        // Applications create their parent znodes at startup, and must still get `NodeExists`.
        WriteRequest::Create(create) => {
            let is_sequential =
                CreateMode::from_code(create.flags).is_some_and(CreateMode::is_sequential);
            // The node may be deleted first, so a create with another ACL or more data can still
            // add memory.
            let has_same_acl = tree
                .node(&create.path)
                .is_some_and(|node| Some(&node.acl()[..]) == create.acl.as_deref());
            is_sequential || !has_same_acl || is_larger(&create.path, create.data)
        }
        WriteRequest::SetData(set) => is_larger(&set.path, set.data),
        WriteRequest::SetAcl(_) => true,
        WriteRequest::Multi(parts) => parts.iter().any(|part| may_grow(tree, part)),
        WriteRequest::Delete(_)
        | WriteRequest::DeleteContainer(_)
        | WriteRequest::Check(_)
        | WriteRequest::Reconfig(_)
        | WriteRequest::CloseSession => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn low_memory_state_has_hysteresis() {
        let memory = Memory::with_limit(100 * MIB);
        for (used, expect) in [(79, false), (81, true), (76, true), (74, false), (79, false)] {
            memory.record_usage(used * MIB);
            assert_eq!(memory.is_short.load(Ordering::Relaxed), expect, "{used}");
        }
    }
}
