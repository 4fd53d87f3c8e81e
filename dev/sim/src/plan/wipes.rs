//! The plan in which one voter at a time loses its disk.

use base::Prng;

use super::fault::{Fault, TriggeredFault};
use super::{Plan, QUIET_S};
use crate::model::partition::PartitionShape;
use crate::model::sync_step::SyncStep;

const SECOND_US: u64 = 1_000_000;

impl Plan {
    /// A run under the default plan's crashes and partitions, with wiped disks.
    #[must_use]
    pub fn for_wipes(seed: u64) -> Plan {
        let mut prng = Prng::new(seed ^ 0x7769_7065);
        let mut plan = Plan { seed, ..Plan::from_seed(seed << 1) };
        plan.voters = plan.voters.max(2);
        plan.remove_data_loss();

        // A wipe loses a write only if another voter has missed it, and a third one is away.
        let upto_us = (plan.seconds - QUIET_S) * SECOND_US - Fault::DURATION_US_MAX;
        for _ in 0..4 {
            let at_us = prng.below(upto_us);
            let shape = PartitionShape::ALL[prng.pick(PartitionShape::ALL.len())];
            let for_us = SECOND_US + prng.below(4 * SECOND_US);
            plan.faults.push((at_us, Fault::Partition { shape, for_us }));

            let wiped_us = at_us + prng.below(for_us);
            let at = SyncStep::ALL[prng.pick(SyncStep::ALL.len())];
            let in_sync =
                TriggeredFault { at, targets_sender: prng.one_in(2), fault: &Fault::Wipe };
            let wipes = [Fault::Wipe, Fault::AtLeader(&Fault::Wipe), Fault::Triggered(in_sync)];
            plan.faults.push((wiped_us, wipes[prng.pick(wipes.len())]));

            let others = [
                Fault::Blackout,
                Fault::AtLeader(&Fault::Kill),
                Fault::Triggered(TriggeredFault::random(&mut prng)),
                Fault::UnnoticedReset { for_us },
            ];
            plan.faults.push((wiped_us + 1, others[prng.pick(others.len())]));
        }

        plan.faults.sort_by_key(|(at_us, _)| *at_us);
        plan
    }
}
