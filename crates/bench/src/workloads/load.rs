//! The parameters of a load, and their validation.

use std::time::Duration;

use crate::error::BenchError;
use crate::mix::{Mix, Operation};
use crate::protocol::target::Target;
use crate::workloads::pace::Pace;
use crate::workloads::tree::Keys;

/// ZooKeeper's default `jute.maxbuffer`, minus room for the rest of the request.
const VALUE_BYTES_MAX: usize = 0xf_ffff - 512;
/// Maximum operations per multi; more than any server accepts by default.
const MULTI_SIZE_MAX: u32 = 100_000;

/// Parameters of a load benchmark.
#[derive(Debug, Clone)]
pub struct Load {
    /// The servers to connect to.
    pub target: Target,
    /// The operations to send and measure.
    pub mix: Mix,
    /// Sessions opened, each on its own connection.
    pub connections: usize,
    /// Outstanding requests per connection: constant in a closed loop, an upper limit in an open
    /// loop.
    pub outstanding: usize,
    /// Znodes created before the measurement; reads and writes pick among them at random.
    pub keys: Keys,
    /// When requests are sent.
    pub pace: Pace,
    /// When the measurement ends.
    pub limit: Limit,
    /// Initial period whose operations are excluded from the report.
    pub warm_up: Duration,
    /// Operations in each multi and multiRead.
    pub multi_size: u32,
    /// Random seed for choosing keys and operations.
    pub seed: u64,
    /// An existing subtree from a fill, which the run uses and keeps. With `None`, the run creates
    /// and removes its own.
    pub at: Option<String>,
    /// Keep the subtree after the run.
    pub keep: bool,
    /// Check only the format of replies, for a server that stores nothing (a [null
    /// server](crate::NullServer)).
    pub unchecked_values: bool,
}

impl Default for Load {
    fn default() -> Self {
        Self {
            target: Target::default(),
            mix: Mix::only(Operation::Get),
            connections: 1,
            outstanding: 1,
            keys: Keys::default(),
            pace: Pace::Closed,
            limit: Limit::Time(Duration::from_secs(10)),
            warm_up: Duration::from_secs(1),
            multi_size: 10,
            seed: 1,
            at: None,
            keep: false,
            unchecked_values: false,
        }
    }
}

impl Load {
    /// Returns the name in reports: the mix, connections x outstanding, and the rate of an open
    /// loop.
    #[must_use]
    pub fn name(&self) -> String {
        let name = format!("{} {}x{}", self.mix, self.connections, self.outstanding);
        match self.pace {
            Pace::Closed => name,
            Pace::Open { per_second } => format!("{name} at {per_second}/s"),
        }
    }

    pub(crate) fn check(&self) -> Result<(), BenchError> {
        check_concurrency(self.connections, self.outstanding)?;
        check_keys(&self.keys)?;
        if self.pace == (Pace::Open { per_second: 0 }) {
            return Err(BenchError::InvalidLoad("a rate must not be zero"));
        }
        if !(1..=MULTI_SIZE_MAX).contains(&self.multi_size) {
            return Err(BenchError::InvalidLoad("a multi must have 1 to 100,000 operations"));
        }
        Ok(())
    }
}

/// When a measurement ends.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Limit {
    /// After this time, not counting the warm-up.
    Time(Duration),
    /// After this many operations, counting those of the warm-up.
    Operations(u64),
}

pub(crate) fn check_concurrency(connections: usize, outstanding: usize) -> Result<(), BenchError> {
    if connections == 0 || outstanding == 0 {
        return Err(BenchError::InvalidLoad(
            "connections and outstanding requests must not be zero",
        ));
    }
    Ok(())
}

pub(crate) fn check_keys(keys: &Keys) -> Result<(), BenchError> {
    if keys.count == 0 {
        return Err(BenchError::InvalidLoad("keys must not be zero"));
    }
    if keys.value_bytes.is_some_and(|bytes| bytes > VALUE_BYTES_MAX) {
        return Err(BenchError::InvalidLoad("value does not fit into a request"));
    }
    Ok(())
}
