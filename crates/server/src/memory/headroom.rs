//! The memory that is still free under the limit.
//!
//! Together the budgets exceed what a full tree leaves, so large consumers also check the measured
//! usage. Nothing is refused here unless the limit is almost reached.

use std::sync::OnceLock;

use parking_lot::Mutex;

use super::MemoryBudget;
use super::limit::{GAUGE, limit_bytes};

/// Long replies, connections and sessions may fill the memory up to this percentage of the limit.
pub(super) const ADMISSION_PERCENT: usize = 94;
/// Above this percentage, clients that hold buffers are disconnected.
const EXHAUSTED_PERCENT: usize = 96;

/// A reply below this fraction of the free memory need not be visible to the next reservation.
const NEGLIGIBLE_DIVISOR: usize = 256;

static PURGE: OnceLock<fn()> = OnceLock::new();

/// Sets the function that makes the allocator return its free pages to the system. Without one,
/// those pages count as used.
pub fn set_memory_purge(purge: fn()) {
    PURGE.get_or_init(|| purge);
}

/// Has the allocator return its free pages to the system.
pub(super) fn purge() {
    if let Some(purge) = PURGE.get() {
        purge();
    }
}

/// The free bytes below `percent` of the limit. Purges first if they are fewer than `wanted`.
fn free_bytes(percent: usize, wanted: usize) -> usize {
    let measure =
        || (limit_bytes() / 100 * percent).saturating_sub(GAUGE.used_bytes().unwrap_or(0));
    Some(measure()).filter(|free| *free >= wanted).unwrap_or_else(|| {
        purge();
        measure()
    })
}

/// True if more than `bytes` are left for further connections and sessions.
pub(crate) fn has_room(bytes: usize) -> bool {
    free_bytes(ADMISSION_PERCENT, bytes + 1) > bytes
}

/// True if clients must give memory back.
pub(crate) fn is_exhausted() -> bool {
    free_bytes(EXHAUSTED_PERCENT, 1) == 0
}

/// The part of a share of the memory limit that is free now. It is at least an eighth, so that an
/// operator can inspect a full server.
#[must_use]
pub fn available_memory(share_bytes: usize) -> usize {
    free_bytes(ADMISSION_PERCENT, share_bytes).clamp(share_bytes / 8, share_bytes)
}

/// The current size limit of the response to a word or command. Its buffer is copied as it grows.
pub(crate) fn answer_bytes_max() -> usize {
    available_memory(2 * MemoryBudget::ANSWER.bytes()) / 2
}

/// Makes room for `bytes` more in `out`. Returns false if they do not fit under the limit.
pub(crate) fn reserve_reply(out: &mut Vec<u8>, bytes: usize) -> bool {
    static RESERVING: Mutex<()> = Mutex::new(());
    let _turn = RESERVING.lock();

    let len = out.len();
    let must_move = out.capacity() - len <= bytes;
    let needed = if must_move { len + bytes } else { bytes };
    let free = free_bytes(ADMISSION_PERCENT, needed);
    if free < needed {
        tracing::warn!(bytes, free, "refused a long reply; the memory limit is almost reached");
        return false;
    }

    if must_move {
        // Untouched capacity takes no memory, and saves a copy when more output follows.
        out.reserve(2 * bytes);
    }
    if bytes > free / NEGLIGIBLE_DIVISOR {
        // Touch the pages, so that the next measurement includes them.
        out.resize(len + bytes, 1);
        out.truncate(len);
    }
    true
}
