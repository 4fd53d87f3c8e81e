use base::Zxid;
use storage::FakeDisk;

use super::{Event, Step, WALL_START_MS};
use crate::client::ms;
use crate::process::{Process, Topology};

/// A server's machine, and the process that runs on it.
pub(super) struct Host {
    /// The server's place in an ensemble; none if it is alone.
    pub(super) topology: Option<Topology>,
    pub(super) disk: FakeDisk,
    pub(super) backup: Option<FakeDisk>,
    /// True if it kept its files when a majority was restored.
    pub(super) is_stale: bool,
    /// True while the operator does not start it.
    pub(super) is_held_down: bool,
    pub(super) process: Option<Process>,
    /// The last transaction that its disk keeps, whatever happens to the process.
    pub(super) durable: Zxid,
    /// Number of the present process.
    pub(super) generation: u64,
    /// Steps that are planned.
    pub(super) scheduled: [bool; Step::COUNT],
    /// How much longer syncs take, and until when, in microseconds.
    pub(super) slow_disk: (u64, u64),
    /// Until when the disk does nothing.
    pub(super) disk_stalled_until_us: u64,
    /// The last transaction that it had committed when that was looked at last, if it led.
    pub(super) last_committed: Option<Zxid>,
    /// Whether power goes with the next write.
    pub(super) power_cut_before_fsync: bool,
    /// Whether it goes before this server next takes part in an epoch.
    pub(super) power_cut_before_epoch: bool,
    pub(super) wall_offset_ms: i64,
    /// By how many thousandths its clock is fast.
    drift: i64,
    /// Until when the process does nothing, and what it has not noticed for that.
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

    /// What its clock shows that knows no jumps.
    pub(super) fn mono_ms(&self, now_us: u64) -> i64 {
        ms(now_us) + ms(now_us) * self.drift / 1000
    }

    pub(super) fn is_quarantined(&self) -> bool {
        self.process.as_ref().is_some_and(|process| process.member.is_quarantined)
    }

    pub(super) fn is_voter(&self) -> bool {
        self.topology.as_ref().is_none_or(|topology| topology.me.0 <= topology.voters)
    }
}
