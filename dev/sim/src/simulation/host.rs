//! A simulated host: its disk, clock, server process and active faults.

use base::{Epoch, Zxid};
use storage::{FakeDisk, QUARANTINE_FILE};

use super::files::FileState;
use super::identity::Foreign;
use super::{Event, Step};
use crate::model::members::Ports;
use crate::model::{WALL_START_MS, ms};
use crate::process::waits::Wait;
use crate::process::{Lists, Process, Topology};

/// A host, and the server process that runs on it.
pub(super) struct Host {
    /// The configuration files, or `None` for a standalone server.
    pub(super) topology: Option<Topology>,
    /// The membership in the core, while a member runs.
    pub(super) lists: Option<Lists>,
    /// The ports on which the server listens, or did last.
    pub(super) ports: Ports,
    /// True while the host is not in use: before it joins, and after it is retired.
    pub(super) is_spare: bool,
    /// True if the operator must write a member list before the server starts again.
    pub(super) needs_list: bool,
    /// The time until which the operator keeps the server running, even if it is no member.
    pub(super) needed_until_us: u64,
    /// The number of consecutive inspections at which the server could not find the ensemble.
    pub(super) stranded_inspections: u32,
    /// The established epoch that the server leads.
    pub(super) led_epoch: Option<Epoch>,
    pub(super) disk: FakeDisk,
    pub(super) files: FileState,
    /// Present while the disk is a volume of another ensemble.
    pub(super) foreign: Option<Foreign>,
    pub(super) backup: Option<FakeDisk>,
    /// True if the host kept its files when a majority was restored.
    pub(super) is_stale: bool,
    /// True if the running server has found the others to be of another ensemble.
    pub(super) is_excluded: bool,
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
    /// The reasons for requests to wait, each with its end.
    pub(super) waits: Vec<(Wait, u64)>,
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
    pub(super) fn new(topology: Option<Topology>, drift: i64, is_spare: bool) -> Host {
        Host {
            drift,
            needs_list: is_spare && topology.as_ref().is_some_and(|it| it.mode.is_reconfigured()),
            topology,
            lists: None,
            ports: Ports::DEFAULT,
            is_spare,
            needed_until_us: 0,
            stranded_inspections: 0,
            led_epoch: None,
            disk: FakeDisk::new(),
            files: FileState::default(),
            foreign: None,
            backup: None,
            is_stale: false,
            is_excluded: false,
            is_held_down: false,
            process: None,
            durable: Zxid::ZERO,
            generation: 0,
            scheduled: [false; Step::COUNT],
            slow_disk: (0, 0),
            waits: Vec::new(),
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

    /// The extra latency of an fsync that starts now.
    pub(super) fn fsync_delay_us(&self, now_us: u64) -> u64 {
        if now_us < self.slow_disk.1 { self.slow_disk.0 } else { 0 }
    }

    pub(super) fn is_quarantined(&self) -> bool {
        self.process.is_some()
            && self.disk.paths().iter().any(|path| path.ends_with(QUARANTINE_FILE))
    }

    /// True if the running server waits for an operator.
    pub(super) fn is_kept_out(&self) -> bool {
        self.is_excluded || self.is_quarantined()
    }

    /// The membership in the host's files.
    pub(super) fn stored(&self) -> Option<&Lists> {
        self.topology.as_ref().map(|topology| &topology.lists)
    }

    /// True if the host's files make it an observer. `server` is its index.
    pub(super) fn is_observer(&self, server: usize) -> bool {
        let member = self.stored().and_then(|lists| lists.committed.members.get(&server));
        member.is_some_and(|member| member.is_observer)
    }
}
