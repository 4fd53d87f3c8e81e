//! What clients may make a server hold, and what happens when its memory runs out all the same (C-042).
//!
//! Whatever a client can pile up by itself has its [`Part`] of the limit, and past that whoever is to blame loses its connection:
//! nobody else notices. Znodes are everybody's: when they have filled the memory, writes that add to them are refused, and all else goes
//! on. The alternative is the system's, which kills the process, and every other member for the same znodes.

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

/// So much of requests, and of replies, a connection holds without being counted: most never touch what all threads share.
pub(crate) const UNCOUNTED_BYTES: usize = 16 << 10;

/// Memory is short past so many hundredths of the limit: the rest is for what is under way, for snapshots and for sockets.
const HIGH_WATER_PERCENT: usize = 80;
/// It is so until no more than this is used.
const LOW_WATER_PERCENT: usize = 75;

/// A server's memory.
#[derive(Debug)]
pub(crate) struct Memory {
    limit_bytes: usize,
    gauge: RssGauge,
    is_short: AtomicBool,
    pub(crate) output: OutputBudget,
    pub(crate) input: InputBudget,
}

impl Memory {
    /// With the limit that the system sets.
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

    /// Looks how much is used.
    fn measure(&self) {
        if let Some(used_bytes) = self.gauge.used_bytes() {
            self.record_usage(used_bytes);
        }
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
                "memory is short, {used} of {limit} MiB are used: writes that add to the tree are refused. \
                 Delete znodes, or start the server with more memory"
            ),
            false => tracing::info!("there is memory again, {used} of {limit} MiB are used"),
        }
    }

    /// Whether a request is refused for want of memory.
    pub(crate) fn should_reject(&self, op: OpCode, body: &[u8], tree: &Tree) -> bool {
        // Its frame has bounded it; whether its fields are too long the brain says.
        let limits = || Limits::new(u32::try_from(body.len()).unwrap_or(u32::MAX), 0);
        self.is_short()
            && op.is_write()
            && WriteRequest::decode(op, body, limits()).is_ok_and(|write| may_grow(tree, &write))
    }
}

/// Whether the tree may be larger once a write is carried out.
fn may_grow(tree: &Tree, write: &WriteRequest<'_>) -> bool {
    let len = |data: Option<&[u8]>| data.map_or(0, <[u8]>::len);
    let is_larger =
        |path: &str, data| tree.node(path).is_none_or(|node| len(data) > len(node.data()));
    match write {
        // Programs see to it that their folders are there before they do anything, and are told so as ever.
        WriteRequest::Create(create) => {
            let is_sequential =
                CreateMode::from_code(create.flags).is_some_and(CreateMode::is_sequential);
            // The node may be deleted first.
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
