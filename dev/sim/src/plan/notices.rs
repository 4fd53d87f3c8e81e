//! The plan in which a follower is ahead of its leader's commit point when faults strike.

use base::Prng;

use super::fault::Fault;
use super::{Plan, QUIET_S};
use crate::model::partition::PartitionShape;

const SECOND_US: u64 = 1_000_000;
const ROUNDS: u64 = 6;
const ROUND_S: u64 = 5;

/// The ACKs of a server are withheld, until the next fault of its sequence.
const MUTE: Fault = Fault::Partition { shape: PartitionShape::NoOutbound, for_us: 400_000 };

/// What happens to a follower that may commit on notices.
const FAULTS: [Fault; 5] = [
    Fault::Sequence(&[MUTE, Fault::Reset]),
    Fault::Sequence(&[MUTE, Fault::Kill]),
    Fault::Sequence(&[MUTE, Fault::PowerCut]),
    Fault::Sequence(&[Fault::DiskStall { for_us: 600_000 }, Fault::Reset]),
    Fault::SlowPeer { by_us: 100_000 },
];

impl Plan {
    /// A run of three voters. In each round, the disk of one stalls, so that the leader may depend
    /// on a single follower, and a second fault strikes meanwhile.
    #[must_use]
    pub fn for_notices(seed: u64) -> Plan {
        let mut prng = Prng::new(seed ^ 0x6e6f_7469);
        let base = Plan::from_seed(seed << 1);

        let mut faults = Vec::new();
        for round in 1..=ROUNDS {
            let at_us = round * ROUND_S * SECOND_US;
            faults.push((at_us, Fault::DiskStall { for_us: 2 * SECOND_US }));
            faults.push((at_us + 1, FAULTS[prng.pick(FAULTS.len())]));

            // A client that moves takes the follower's zxid to a member that lacks it.
            let client = prng.pick(base.clients);
            faults.push((at_us + prng.below(400_000), Fault::Disconnect { client }));

            if prng.one_in(3) {
                let later_us = 400_000 + prng.below(SECOND_US);
                faults.push((at_us + later_us, Fault::AtLeader(&Fault::PowerCut)));
            }
        }
        faults.sort_by_key(|(at_us, _)| *at_us);

        let seconds = (ROUNDS + 1) * ROUND_S + QUIET_S;
        Plan { seed, voters: 3, has_observer_masters: false, seconds, faults, ..base }
    }
}
