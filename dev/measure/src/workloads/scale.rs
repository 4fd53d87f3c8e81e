//! The duration and size of the workloads.

use std::time::Duration;

use crate::row::TreeSpec;

/// How long each load runs, and how far its counts are reduced.
#[derive(Debug, Clone)]
pub struct Scale {
    /// Measured time of each load.
    pub measured: Duration,
    /// Unmeasured time before each load.
    pub warm_up: Duration,
    /// Counts of znodes, sessions, watches and operations are divided by this.
    pub divisor: u32,
}

impl Scale {
    /// The scale of published results.
    pub const FULL: Self =
        Self { measured: Duration::from_secs(5), warm_up: Duration::from_secs(3), divisor: 1 };
    /// A minimal scale that only checks that all rows run.
    pub const SMOKE: Self = Self {
        measured: Duration::from_millis(200),
        warm_up: Duration::from_millis(50),
        divisor: 500,
    };

    pub(super) fn count(&self, full: u32) -> u32 {
        full.div_ceil(self.divisor)
    }

    pub(super) fn operations(&self, full: u64) -> u64 {
        full.div_ceil(u64::from(self.divisor))
    }

    pub(super) fn tree(&self, full: TreeSpec) -> TreeSpec {
        TreeSpec { keys: self.count(full.keys), ..full }
    }
}
