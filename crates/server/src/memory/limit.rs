//! Reads the process's memory limit and its current usage.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{LazyLock, OnceLock};

use platform::memory::{self, RssGauge, machine_bytes};

static LIMIT_BYTES: LazyLock<AtomicUsize> =
    LazyLock::new(|| with_configured(memory::limit_bytes()).into());

pub(super) static GAUGE: LazyLock<RssGauge> = LazyLock::new(RssGauge::open);

/// `rookeeper.memoryLimit`, in bytes.
static CONFIGURED_BYTES: OnceLock<usize> = OnceLock::new();

/// Sets the configured limit. Call it before the limit is first read.
pub(crate) fn configure(limit_bytes: usize) {
    CONFIGURED_BYTES.get_or_init(|| limit_bytes);
}

/// The smallest of all limits: machine memory, each of the process's cgroups, `ulimit`, and the
/// configured limit. In a server, call it only after [`crate::Server::start`], which applies
/// `rookeeper.memoryLimit`.
#[must_use]
pub fn limit_bytes() -> usize {
    LIMIT_BYTES.load(Ordering::Relaxed)
}

/// Reads the system's limit again, because a container can be resized while it runs.
pub(crate) fn refresh_limit() {
    let Some(of_system) = memory::limit_bytes() else { return };
    let limit_bytes = with_configured(Some(of_system));

    if LIMIT_BYTES.swap(limit_bytes, Ordering::Relaxed) != limit_bytes {
        tracing::info!(limit_bytes, "memory limit changed");
    }
}

/// True if the system limits this process to less than the machine's memory.
pub fn is_limited() -> bool {
    with_configured(memory::limit_bytes()) < machine_bytes().unwrap_or(usize::MAX)
}

fn with_configured(of_system: Option<usize>) -> usize {
    of_system.into_iter().chain(CONFIGURED_BYTES.get().copied()).min().unwrap_or(usize::MAX)
}
