use base::Zxid;
use storage::FakeDisk;

use super::{Event, Step, WALL_START_MS};
use crate::client::ms;
use crate::process::{Place, Process};

/// A server's machine, and the process that runs on it.
pub(super) struct Site {
    /// The server's place in an ensemble; none if it is alone.
    pub(super) place: Option<Place>,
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
    pub(super) planned: [bool; Step::COUNT],
    /// How much longer syncs take, and until when, in microseconds.
    pub(super) slow_disk: (u64, u64),
    /// Until when the disk does nothing.
    pub(super) disk_stands_until_us: u64,
    /// The last transaction that it had committed when that was looked at last, if it led.
    pub(super) led: Option<Zxid>,
    /// Whether power goes with the next write.
    pub(super) cuts_in_sync: bool,
    /// Whether it goes before this server next takes part in an epoch.
    pub(super) cuts_before_epoch: bool,
    pub(super) wall_offset_ms: i64,
    /// By how many thousandths its clock is fast.
    drift: i64,
    /// Until when the process does nothing, and what it has not noticed for that.
    pub(super) stands_until_us: u64,
    pub(super) unnoticed: Vec<Event>,
}

impl Site {
    pub(super) fn new(place: Option<Place>, drift: i64) -> Site {
        Site {
            drift,
            place,
            disk: FakeDisk::new(),
            backup: None,
            is_stale: false,
            is_held_down: false,
            process: None,
            durable: Zxid::ZERO,
            generation: 0,
            planned: [false; Step::COUNT],
            slow_disk: (0, 0),
            disk_stands_until_us: 0,
            led: None,
            cuts_in_sync: false,
            cuts_before_epoch: false,
            wall_offset_ms: WALL_START_MS,
            stands_until_us: 0,
            unnoticed: Vec::new(),
        }
    }

    /// What its clock shows that knows no jumps.
    pub(super) fn mono_ms(&self, now_us: u64) -> i64 {
        ms(now_us) + ms(now_us) * self.drift / 1000
    }

    pub(super) fn is_quarantined(&self) -> bool {
        self.process.as_ref().is_some_and(|process| process.member.is_quarantined)
    }

    pub(super) fn votes(&self) -> bool {
        self.place.as_ref().is_none_or(|place| place.me.0 <= place.voters)
    }
}
