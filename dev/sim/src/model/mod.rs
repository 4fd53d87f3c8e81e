//! The simulated environment: time, member lists, the network and its partitions.

pub(crate) mod event_queue;
pub(crate) mod health;
pub(crate) mod jitter;
pub(crate) mod members;
pub(crate) mod network;
pub(crate) mod partition;
pub(crate) mod sync_step;

/// 2023-11-14, so that timestamps are realistic.
pub(crate) const WALL_START_MS: i64 = 1_700_000_000_000;

/// Converts microseconds to milliseconds.
pub(crate) fn ms(us: u64) -> i64 {
    i64::try_from(us / 1000).unwrap_or(i64::MAX)
}
