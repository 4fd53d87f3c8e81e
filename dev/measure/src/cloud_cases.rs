//! The lines of the table for cloud disks, zones and regions.

use std::time::Duration;

use crate::row::{Metric, Unit};

/// The time that is added to each fsync.
pub const FSYNC_US: u32 = 2000;

/// Where the members are.
#[derive(Clone, Copy)]
pub struct Place {
    pub name: &'static str,
    /// The time that is added to a round trip between two members.
    pub round_trip: Duration,
}

pub const REGIONS: Place = Place { name: "regions, 40 ms", round_trip: Duration::from_millis(40) };
pub const ZONES: Place = Place { name: "zones, 1 ms", round_trip: Duration::from_millis(1) };
const ONE_ZONE: Place = Place { name: "one zone", round_trip: Duration::ZERO };

/// What a client does. All but the first use a follower.
#[derive(Clone, Copy)]
pub enum Probe {
    SetAtLeader,
    SetAtFollower,
    Sync,
    BusySession,
    /// With the statistic of their latency.
    LargeSets(Statistic),
    Pipeline,
    NewSession,
    Lock,
    LockHandOver,
}

#[derive(Clone, Copy)]
pub enum Statistic {
    Mean,
    P99,
}

impl Probe {
    const fn title(self) -> &'static str {
        match self {
            Probe::SetAtLeader => "100 sets/s at the leader, mean",
            Probe::SetAtFollower => "100 sets/s, mean",
            Probe::Sync => "100 `sync`/s, mean",
            Probe::BusySession => "one session, 3,000 requests/s, 90% gets, mean",
            Probe::LargeSets(Statistic::Mean) => "20 sets/s of 100 kB go on, mean",
            Probe::LargeSets(Statistic::P99) => "20 sets/s of 100 kB begin, p99",
            Probe::Pipeline => "a pipeline of 90 × (a set and 9 gets), median",
            Probe::NewSession => "a new session and its first write, median",
            Probe::Lock => "Curator's lock and unlock, median",
            Probe::LockHandOver => "hand-over of Curator's lock, median",
        }
    }
}

/// One line of the table.
pub struct Case {
    /// The key in the records.
    pub key: &'static str,
    pub place: Place,
    pub probe: Probe,
}

impl Case {
    /// The latency of one round trip and one fsync per write, if only the added delays count.
    /// `None` for a mix, whose gets may or may not wait for a set.
    pub fn floor(&self) -> Option<Duration> {
        let round_trip = self.place.round_trip;
        let write = round_trip + Duration::from_micros(FSYNC_US.into());
        match self.probe {
            Probe::Sync => Some(round_trip),
            Probe::BusySession => None,
            Probe::NewSession | Probe::Lock => Some(2 * write),
            Probe::SetAtLeader
            | Probe::SetAtFollower
            | Probe::LargeSets(_)
            | Probe::Pipeline
            | Probe::LockHandOver => Some(write),
        }
    }
}

const fn case(key: &'static str, place: Place, probe: Probe) -> Case {
    Case { key, place, probe }
}

/// All cases. The links only get shorter, as a server would otherwise first have to notice that its
/// members have moved apart.
pub const CASES: &[Case] = &[
    case("regions/leader_us", REGIONS, Probe::SetAtLeader),
    case("regions/follower_us", REGIONS, Probe::SetAtFollower),
    case("regions/sync_us", REGIONS, Probe::Sync),
    case("regions/session_us", REGIONS, Probe::BusySession),
    case("regions/large_us", REGIONS, Probe::LargeSets(Statistic::P99)),
    case("regions/large_mean_us", REGIONS, Probe::LargeSets(Statistic::Mean)),
    case("regions/pipeline_us", REGIONS, Probe::Pipeline),
    case("regions/new_session_us", REGIONS, Probe::NewSession),
    case("regions/lock_and_unlock_us", REGIONS, Probe::Lock),
    case("regions/lock_us", REGIONS, Probe::LockHandOver),
    case("zones/leader_us", ZONES, Probe::SetAtLeader),
    case("zones/follower_us", ZONES, Probe::SetAtFollower),
    case("zones/session_us", ZONES, Probe::BusySession),
    case("zones/new_session_us", ZONES, Probe::NewSession),
    case("zones/lock_us", ZONES, Probe::LockHandOver),
    case("disk/leader_us", ONE_ZONE, Probe::SetAtLeader),
    case("disk/session_us", ONE_ZONE, Probe::BusySession),
];

/// A metric for each case, in the same order.
pub const METRICS: [Metric; CASES.len()] = {
    let mut metrics = [Metric { key: "", name: "", unit: Unit::Microseconds }; CASES.len()];
    let mut index = 0;
    while index < CASES.len() {
        metrics[index].key = CASES[index].key;
        metrics[index].name = CASES[index].probe.title();
        index += 1;
    }
    metrics
};
