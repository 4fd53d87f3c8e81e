//! The memory budgets, as fractions of the process's memory limit.

use super::MIB;
use super::limit::limit_bytes;

/// A budget: the memory limit divided by the first field, capped at the second field in MiB.
#[derive(Clone, Copy, Debug)]
pub(crate) struct MemoryBudget(usize, usize);

const UNLIMITED: usize = usize::MAX / MIB;

impl MemoryBudget {
    /// Partially received requests. Beyond it, the next large request waits.
    pub(crate) const PARTIAL_REQUESTS: MemoryBudget = MemoryBudget(8, 1024);
    /// Requests in flight. Beyond it, clients with requests in flight are not read, nor is the
    /// leader while this much waits for the disk.
    pub(crate) const IN_FLIGHT_SOFT: MemoryBudget = MemoryBudget(64, 64);
    /// Requests in flight. Beyond it, they also count as partial requests.
    pub(crate) const IN_FLIGHT_HARD: MemoryBudget = MemoryBudget(16, 256);
    /// Requests that wait for a client limit. Beyond half of it, the oldest ones can fail.
    pub(crate) const DELAYED_REQUESTS: MemoryBudget = MemoryBudget(16, 256);
    /// The pool of the connections' shares, while that much memory is free. Slow clients may have
    /// as much unsent beyond their shares, and are then disconnected.
    pub(crate) const CLIENT_OUTPUT: MemoryBudget = MemoryBudget(8, 512);
    /// All unsent replies and events. Beyond it, the clients that have not read for longest are
    /// disconnected, however little they lag.
    pub(crate) const TOTAL_OUTPUT: MemoryBudget = MemoryBudget(4, UNLIMITED);
    /// All unsent replies and events, while the memory is exhausted. Also the smallest pool.
    pub(crate) const OUTPUT_UNDER_PRESSURE: MemoryBudget = MemoryBudget(64, UNLIMITED);
    /// Watches on paths that have no znode.
    pub(crate) const MISSING_PATH_WATCHES: MemoryBudget = MemoryBudget(8, UNLIMITED);
    /// Watches on znodes, while the memory limit is almost reached.
    pub(crate) const WATCHES_UNDER_PRESSURE: MemoryBudget = MemoryBudget(16, UNLIMITED);
    /// One reply that lists children or ephemerals, or answers a multiRead.
    pub(crate) const LIST_REPLY: MemoryBudget = MemoryBudget(8, 1024);
    /// The encoded child lists of large directories. Beyond it, idle ones are evicted.
    pub(crate) const CHILD_LISTS: MemoryBudget = MemoryBudget(32, 48);
    /// The znodes of locks and elections, while memory is short.
    pub(crate) const LOCK_RESERVE: MemoryBudget = MemoryBudget(32, 256);
    /// The old values that snapshots have yet to write. Beyond it, they are not throttled.
    pub(crate) const PRE_IMAGES: MemoryBudget = MemoryBudget(64, UNLIMITED);
    /// One response to a four-letter word or an admin command. The large responses that wait for
    /// the clients of one HTTP port may take as much together.
    pub(crate) const ANSWER: MemoryBudget = MemoryBudget(16, 64);
    /// The znodes that the `history` command keeps during its scan.
    pub(crate) const PAST_SUBTREE: MemoryBudget = MemoryBudget(8, 1024);
    /// The quotas that the metrics show. Each is then copied about eight times.
    pub(crate) const QUOTA_GAUGES: MemoryBudget = MemoryBudget(128, 8);
    /// Transactions kept in memory, or read from the log, for a DIFF. A learner that lacks more
    /// gets a snapshot.
    pub(crate) const HISTORY: MemoryBudget = MemoryBudget(16, 128);
    /// Unsent packets for one peer. Beyond it, the link is closed and the peer must reconnect.
    pub(crate) const LINK: MemoryBudget = MemoryBudget(4, 512);
    /// Unsent packets for one learner while the memory limit is almost reached.
    pub(crate) const LINK_UNDER_PRESSURE: MemoryBudget = MemoryBudget(32, UNLIMITED);
    /// Audit records that wait to be written. Beyond it, records are dropped. The writes that wait
    /// for their result, and the records that are being written, may each take as much.
    pub(crate) const AUDIT: MemoryBudget = MemoryBudget(64, 32);
    /// The last addresses and identities of sessions that are not connected to this server. Beyond
    /// it, further ones are not remembered.
    pub(crate) const SESSION_DIRECTORY: MemoryBudget = MemoryBudget(128, 32);
    /// The lines of one trace that its command has not fetched. Beyond it, lines are lost.
    pub(crate) const TRACE: MemoryBudget = MemoryBudget(512, 8);
    /// Connections that wait to begin a TLS handshake. Beyond it, further ones are closed.
    pub(crate) const WAITING_HANDSHAKES: MemoryBudget = MemoryBudget(32, UNLIMITED);
    /// Client input between two memory checks, so that a flood is detected before the next tick.
    pub(crate) const CHECK_INTERVAL: MemoryBudget = MemoryBudget(512, UNLIMITED);
    /// How much more memory must be in use beside the znodes before they are compacted again.
    pub(crate) const COMPACTION_GAIN: MemoryBudget = MemoryBudget(64, UNLIMITED);
    /// How much of the tree is copied under one hold of the lock.
    pub(crate) const COMPACTION_STEP: MemoryBudget = MemoryBudget(64, 4);

    pub(crate) fn bytes(self) -> usize {
        (limit_bytes() / self.0).min(self.1 * MIB)
    }
}
