//! The plans in which the membership changes: by `reconfig`, or by a rolling restart.

use base::Prng;

use super::change::{Change, ReconfigTrigger, shuffle};
use super::fault::{Action, Fault};
use super::{Plan, QUIET_S};
use crate::process::MembershipMode;

const SECOND_US: u64 = 1_000_000;

/// The voters before and after a growth by rolling restart.
pub(crate) const GROWTH: (usize, usize) = (3, 5);

impl Plan {
    /// A run in which an operator reconfigures the ensemble, under the default plan's faults and
    /// others that the reconfigurations trigger.
    #[must_use]
    pub fn for_reconfig(seed: u64) -> Plan {
        let mut prng = Prng::new(seed ^ 0x7265_636f);
        let mut plan = Plan { seed, ..Plan::from_seed(seed << 1) };
        plan.voters = plan.voters.min(5);
        plan.spares = 3 + prng.pick(2);
        let voters_min = plan.voters.min(1 + prng.pick(2));
        plan.mode = MembershipMode::Reconfigured { voters_min };
        // Lost data restricts the operator to safe changes, so most runs lose none.
        if !prng.one_in(3) {
            plan.remove_data_loss();
        }
        let upto_us = (plan.seconds - QUIET_S) * SECOND_US;
        for _ in 0..6 + prng.below(10) {
            let at_us = prng.below(upto_us);
            for _ in 0..if prng.one_in(5) { 2 } else { 1 } {
                let change = Action::Reconfigure(Change::random(&mut prng));
                plan.faults.push((at_us, Fault::Operator(change)));
            }
            for _ in 0..[0, 0, 1, 1, 2][prng.pick(5)] {
                plan.faults.push((at_us, Fault::AtReconfig(ReconfigTrigger::random(&mut prng))));
            }
        }
        plan.faults.sort_by_key(|(at_us, _)| *at_us);
        // Allow extra time for the last change, its faults, and the restart of stranded servers.
        Plan { seconds: plan.seconds + QUIET_S, ..plan }
    }

    /// A run in which three voters become five. An operator restarts one server after the other
    /// with the longer list, in any order.
    ///
    /// Until the last one has it, only clients have faults: to the other servers, one that is down
    /// or slow looks like a partition, which defeats the check for different lists.
    #[must_use]
    pub fn for_growth(seed: u64) -> Plan {
        let mut prng = Prng::new(seed ^ 0x6772_6f77);
        let mut order: Vec<usize> = (0..GROWTH.1).collect();
        shuffle(&mut order, &mut prng);
        let (mut faults, mut at_us) = (Vec::new(), 2 * SECOND_US);
        for server in order {
            let down_us = 100_000 + prng.below(2 * SECOND_US);
            let action = Action::Grow { server, down_us, is_killed: prng.one_in(2) };
            faults.push((at_us, Fault::Operator(action)));
            faults.push((at_us + prng.below(SECOND_US), Fault::Disconnect { client: 0 }));
            at_us += down_us + SECOND_US + prng.below(5 * SECOND_US);
        }
        faults.push((at_us + 5 * SECOND_US, Fault::Blackout));
        faults.sort_by_key(|(at_us, _)| *at_us);
        Plan {
            voters: GROWTH.0,
            observers: 0,
            spares: GROWTH.1 - GROWTH.0,
            mode: MembershipMode::Rewritten,
            clients: 6,
            seconds: (at_us / SECOND_US + 6 + QUIET_S).max(60),
            rate: 6,
            faults,
            ..Plan::from_seed(seed)
        }
    }

    /// True if a disk may lose durable data.
    pub(crate) fn loses_data(&self) -> bool {
        self.faults.iter().any(|(_, fault)| fault.loses_data())
    }
}
