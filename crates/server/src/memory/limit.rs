//! Reads the process's memory limit and its current usage.

use std::sync::{LazyLock, OnceLock};

use platform::memory::{RssGauge, limit_bytes, machine_bytes};

/// The smallest of all limits: machine memory, each of the process's cgroups, `ulimit`, and the
/// configured limit.
pub(super) static LIMIT_BYTES: LazyLock<usize> = LazyLock::new(process_limit);

pub(super) static GAUGE: LazyLock<RssGauge> = LazyLock::new(RssGauge::open);

/// `rookeeper.memoryLimit`, in bytes.
static CONFIGURED_BYTES: OnceLock<usize> = OnceLock::new();

/// Sets the configured limit. It takes effect only if it is set before the limit is first read.
pub(crate) fn configure(limit_bytes: usize) {
    CONFIGURED_BYTES.get_or_init(|| limit_bytes);
}

/// True if the system limits this process to less than the machine's memory.
pub fn is_limited() -> bool {
    process_limit() < machine_bytes().unwrap_or(usize::MAX)
}

fn process_limit() -> usize {
    limit_bytes().into_iter().chain(CONFIGURED_BYTES.get().copied()).min().unwrap_or(usize::MAX)
}
