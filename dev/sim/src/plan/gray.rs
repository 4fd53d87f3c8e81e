//! The plan for gray failures: faults that leave a member half working. It has ZooKeeper's usual
//! timing, so a wait for `syncLimit` or `initLimit` is far beyond the checkers' bounds.

use base::Prng;

use super::fault::Fault;
use super::{Failover, Feature, Plan, QUIET_S};
use crate::model::partition::PartitionShape;

const SECOND_US: u64 = 1_000_000;

/// When the faults begin, and when the last one has ended.
const FROM_US: u64 = 4 * SECOND_US;
const UNTIL_US: u64 = 70 * SECOND_US;

/// What a gray failure does to its target.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum GrayFault {
    /// Each fsync takes this many microseconds longer.
    SlowDisk(u64),
    /// The disk stalls.
    HungDisk,
    /// The process is paused.
    Pause,
    /// The process is killed, and restarts within about five seconds.
    Kill,
    /// Packets are dropped, and no connection closes.
    Partition(PartitionShape),
    /// All packets are dropped, and TCP backs off.
    Outage,
    /// One long request occupies the core.
    BusyCore,
    /// The member receives this many bytes a second on each quorum link.
    Bandwidth(u64),
}

/// The member that a gray failure strikes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Target {
    /// The leader.
    Leader,
    /// The follower with the highest id, which wins an election among equals.
    HighestFollower,
    /// A random member.
    Any,
}

fn lasting_fault(prng: &mut Prng, for_us: u64) -> Fault {
    let kind = match prng.below(12) {
        0 | 1 => GrayFault::SlowDisk([100_000, 500_000, SECOND_US, 2 * SECOND_US][prng.pick(4)]),
        2 | 3 => GrayFault::HungDisk,
        4 => GrayFault::Pause,
        5 => GrayFault::Kill,
        6 | 7 => GrayFault::Bandwidth([500, 1000, 2000, 4000][prng.pick(4)]),
        _ => GrayFault::Partition(PartitionShape::ALL[prng.pick(PartitionShape::ALL.len())]),
    };
    let target = [Target::Leader, Target::HighestFollower, Target::Any][prng.pick(3)];
    Fault::Gray { kind, target, for_us }
}

/// A pause, a busy core or a drop of all packets, of at most two seconds.
fn short_fault(prng: &mut Prng) -> Fault {
    let (kind, target) = match prng.below(6) {
        0 => (GrayFault::Partition(PartitionShape::Total), Target::Any),
        1 => (GrayFault::Pause, Target::Any),
        2 => (GrayFault::Outage, Target::Any),
        3 => (GrayFault::BusyCore, Target::Any),
        _ => (GrayFault::Pause, Target::Leader),
    };
    Fault::Gray { kind, target, for_us: 300_000 + prng.below(1_700_000) }
}

impl Plan {
    /// A run with gray failures, alone and in pairs. One run in four has only short ones.
    #[must_use]
    pub fn for_gray_failures(seed: u64) -> Plan {
        let mut prng = Prng::new(seed ^ 0x6772_6179);
        let (mut faults, mut at_us) = (Vec::new(), FROM_US + prng.below(SECOND_US));
        while at_us + 6 * SECOND_US < UNTIL_US {
            if seed.is_multiple_of(4) || prng.one_in(4) {
                faults.push((at_us, short_fault(&mut prng)));
                at_us += 4 * SECOND_US + prng.below(5 * SECOND_US);
                continue;
            }
            let for_us = (6 * SECOND_US + prng.below(20 * SECOND_US)).min(UNTIL_US - at_us);
            faults.push((at_us, lasting_fault(&mut prng, for_us)));
            let later_us = 1 + prng.below(for_us / 2);
            match prng.below(3) {
                0 => faults.push((at_us + later_us, short_fault(&mut prng))),
                1 => faults.push((at_us + later_us, lasting_fault(&mut prng, for_us - later_us))),
                _ => {}
            }
            at_us += for_us + 3 * SECOND_US + prng.below(4 * SECOND_US);
        }
        Plan {
            voters: [3, 3, 3, 5, 5][prng.pick(5)],
            observers: usize::from(prng.one_in(3)),
            failover: Failover::On,
            feature: Some(Feature::GrayFailures),
            clients: 2,
            seconds: UNTIL_US / SECOND_US + QUIET_S,
            rate: 5,
            faults,
            ..Plan::from_seed(seed)
        }
    }
}
