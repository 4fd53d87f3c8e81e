//! A simulated host: its disk, clock, server process and active faults.

use base::Zxid;
use storage::{FakeDisk, QUARANTINE_FILE};

use super::{Event, Step};
use crate::model::{WALL_START_MS, ms};
use crate::process::{Process, Topology};

/// A host, and the server process that runs on it.
pub(super) struct Host {
    /// The ensemble's configuration, or `None` for a standalone server.
    pub(super) topology: Option<Topology>,
    pub(super) disk: FakeDisk,
    pub(super) backup: Option<FakeDisk>,
    /// True if the host kept its files when a majority was restored.
    pub(super) is_stale: bool,
    /// True while the operator keeps the server stopped.
    pub(super) is_held_down: bool,
    pub(super) process: Option<Process>,
    /// The last transaction that is durable on the disk.
    pub(super) durable: Zxid,
    /// Incremented at each start and stop, which invalidates the scheduled steps.
    pub(super) generation: u64,
    /// For each `Step`, whether it is in the event queue.
    pub(super) scheduled: [bool; Step::COUNT],
    /// The extra fsync latency and the time at which it ends, in microseconds.
    pub(super) slow_disk: (u64, u64),
    /// The end of the disk stall.
    pub(super) disk_stalled_until_us: u64,
    /// The last applied zxid at the previous check, if the server was leading.
    pub(super) last_committed: Option<Zxid>,
    /// True if the power is cut after the next write.
    pub(super) power_cut_before_fsync: bool,
    /// True if the power is cut before the server next saves `currentEpoch`.
    pub(super) power_cut_before_epoch: bool,
    pub(super) wall_offset_ms: i64,
    /// The clock drift, in parts per thousand.
    drift: i64,
    /// The end of the process's pause. Events until then go to `deferred`.
    pub(super) paused_until_us: u64,
    pub(super) deferred: Vec<Event>,
}

impl Host {
    pub(super) fn new(topology: Option<Topology>, drift: i64) -> Host {
        Host {
            drift,
            topology,
            disk: FakeDisk::new(),
            backup: None,
            is_stale: false,
            is_held_down: false,
            process: None,
            durable: Zxid::ZERO,
            generation: 0,
            scheduled: [false; Step::COUNT],
            slow_disk: (0, 0),
            disk_stalled_until_us: 0,
            last_committed: None,
            power_cut_before_fsync: false,
            power_cut_before_epoch: false,
            wall_offset_ms: WALL_START_MS,
            paused_until_us: 0,
            deferred: Vec::new(),
        }
    }

    /// The host's monotonic clock, including drift.
    pub(super) fn mono_ms(&self, now_us: u64) -> i64 {
        ms(now_us) + ms(now_us) * self.drift / 1000
    }

    pub(super) fn is_quarantined(&self) -> bool {
        self.process.is_some()
            && self.disk.paths().iter().any(|path| path.ends_with(QUARANTINE_FILE))
    }

    pub(super) fn is_voter(&self) -> bool {
        self.topology.as_ref().is_none_or(|topology| topology.me.0 <= topology.voters)
    }
}
