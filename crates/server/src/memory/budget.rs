use super::MIB;
use super::limit::LIMIT_BYTES;

/// What something may take: one part in so many of the memory that the process may have, and no more than so many MiB.
#[derive(Clone, Copy, Debug)]
pub(crate) struct MemoryBudget(usize, usize);

const UNLIMITED: usize = usize::MAX / MIB;

impl MemoryBudget {
    /// Requests of which a part has come. Past it the next long one waits.
    pub(crate) const PARTIAL_REQUESTS: MemoryBudget = MemoryBudget(8, 1024);
    /// Requests in process. Past it nothing is read from those who have some of them, nor from a leader while they wait for the disk.
    pub(crate) const IN_FLIGHT_SOFT: MemoryBudget = MemoryBudget(64, 64);
    /// The same. Past it nothing is read from any client.
    pub(crate) const IN_FLIGHT_HARD: MemoryBudget = MemoryBudget(16, 256);
    /// Replies and events that are not taken. Past it who is far behind is cut off.
    pub(crate) const SLOW_CLIENT_OUTPUT: MemoryBudget = MemoryBudget(8, 512);
    /// The same. Past it who has been behind for longest is cut off, however little.
    pub(crate) const TOTAL_OUTPUT: MemoryBudget = MemoryBudget(4, UNLIMITED);
    /// Watched paths that have no znode.
    pub(crate) const MISSING_PATH_WATCHES: MemoryBudget = MemoryBudget(8, UNLIMITED);
    /// Transactions that are kept for members that come back, or read from the log for one: who lacks more gets the whole state.
    pub(crate) const HISTORY: MemoryBudget = MemoryBudget(16, 128);
    /// What another member has not taken. Past it that does not keep up, and has to begin anew.
    pub(crate) const LINK: MemoryBudget = MemoryBudget(4, 512);
    /// What may come from clients between two looks at the memory: a flood does not wait for a tick.
    pub(crate) const CHECK_INTERVAL: MemoryBudget = MemoryBudget(512, UNLIMITED);
    /// How much the tree must shrink before it is compacted again.
    pub(crate) const COMPACTION_GAIN: MemoryBudget = MemoryBudget(64, UNLIMITED);
    /// How much of the tree is copied under one hold of the lock.
    pub(crate) const COMPACTION_STEP: MemoryBudget = MemoryBudget(64, 4);

    pub(crate) fn bytes(self) -> usize {
        (*LIMIT_BYTES / self.0).min(self.1 * MIB)
    }
}
