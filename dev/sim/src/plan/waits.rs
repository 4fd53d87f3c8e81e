//! The plan in which requests wait: for a client limit, for memory, for a turn, or for their own
//! client to read.

use base::Prng;

use super::fault::Fault;
use super::{Feature, OVERLAP_US, Plan, QUIET_S, TIMEOUT_MS};
use crate::process::waits::{Limit, Wait};

/// How long the session of a silent client may last, whatever its requests wait for. Withheld input
/// earns one timeout, and reading it at last renews the session for another.
pub(crate) const SILENCE_US_MAX: u64 = 4 * TIMEOUT_MS.unsigned_abs() as u64 * 1000;

impl Limit {
    fn random(prng: &mut Prng) -> Limit {
        match prng.below(9) {
            0..3 => Limit::Requests(1 + prng.below(10)),
            3 => Limit::Bytes(200 + prng.below(2000)),
            4 => Limit::Sessions(1 + prng.pick(2)),
            5 => Limit::Watches(prng.pick(4)),
            6 => Limit::Ephemerals(prng.pick(2)),
            7 => Limit::DenyPath,
            _ => Limit::Deny,
        }
    }
}

impl Wait {
    fn random(prng: &mut Prng, client: usize) -> Wait {
        match prng.below(9) {
            0..3 => Wait::Limit(Limit::random(prng)),
            3..5 => Wait::LowMemory,
            5..7 => Wait::ShortTurns { queued_ms: [5, 500, 10_000][prng.pick(3)] },
            7 => Wait::InputMemory,
            _ => Wait::DeafClient { client },
        }
    }
}

impl Plan {
    /// A run in which requests wait while leaders change and clients reconnect. In one run of
    /// five, clients freeze instead, and nothing else fails.
    #[must_use]
    pub fn for_waits(seed: u64) -> Plan {
        if seed.is_multiple_of(5) {
            return Plan::for_silent_clients(seed);
        }
        let mut plan = Plan::from_seed(seed);
        let mut prng = Prng::new(seed ^ 0x7761_6974);

        for _ in 0..4 + prng.below(6) {
            let at_us = plan.random_time_us(&mut prng);
            let for_us = 500_000 + prng.below(Fault::DURATION_US_MAX - 500_000);
            let client = prng.pick(plan.clients);

            // Faults at the same time have the same target, so some waits meet on one server.
            for _ in 0..1 + prng.below(2) {
                let wait = Wait::random(&mut prng, client);
                plan.faults.push((at_us, Fault::Wait { wait, for_us }));
            }

            let latest_us = (plan.seconds - QUIET_S) * 1_000_000 - OVERLAP_US;
            let during_us = (at_us + prng.below(for_us)).min(latest_us);
            plan.faults.push((during_us, plan.interruption(&mut prng, client)));
        }

        plan.faults.sort_by_key(|(at_us, _)| *at_us);
        Plan { feature: Some(Feature::Waits), ..plan }
    }

    /// A run in which clients freeze during waits that outlast the bound on their sessions.
    pub(crate) fn for_silent_clients(seed: u64) -> Plan {
        const LONG_US: u64 = SILENCE_US_MAX + 15_000_000;
        let plan = Plan::from_seed(seed);
        let mut prng = Prng::new(seed ^ 0x7369_6c65);
        let mut faults = Vec::new();

        for _ in 0..plan.servers() + 1 {
            let client = prng.pick(plan.clients);
            let wait = match Wait::random(&mut prng, client) {
                // Each turn starts a request, which shows progress. So only one may be long.
                Wait::ShortTurns { queued_ms: 10_000 } => Wait::ShortTurns { queued_ms: 100_000 },
                Wait::ShortTurns { .. } => Wait::ShortTurns { queued_ms: 50 },
                other => other,
            };
            faults.push((1_000_000 + prng.below(1_000_000), Fault::Wait { wait, for_us: LONG_US }));
        }
        for client in (0..plan.clients).step_by(2) {
            let pause = Fault::ClientPause { client, for_us: LONG_US };
            faults.push((2_000_000 + prng.below(5_000_000), pause));
        }
        if prng.one_in(2) {
            // With small queues, the other clients then keep the server above its limits.
            let slow = Fault::SlowDisk { by_us: 300_000 };
            faults.extend((1..LONG_US / 1_000_000).map(|second| (second * 1_000_000, slow)));
        }

        faults.sort_by_key(|(at_us, _)| *at_us);
        let seconds = LONG_US / 1_000_000 + 7 + QUIET_S;
        Plan { feature: Some(Feature::SilentClients), faults, seconds, ..plan }
    }

    /// A fault that ends a connection, a session or an epoch, or that silences a client.
    fn interruption(&self, prng: &mut Prng, client: usize) -> Fault {
        let kinds = if self.servers() > 1 { 8 } else { 5 };
        match prng.below(kinds) {
            0 => Fault::Disconnect { client },
            1 => Fault::Abandon { client },
            2 => Fault::CloseSession { client },
            3 | 4 => Fault::ClientPause { client, for_us: 3_000_000 + prng.below(7_000_000) },
            5 => Fault::AtLeader(&Fault::Kill),
            6 => Fault::AtLeader(&Fault::Reset),
            _ => Fault::AtLeader(&Fault::Transfer),
        }
    }

    pub(crate) fn has_silent_clients(&self) -> bool {
        self.feature == Some(Feature::SilentClients)
    }

    pub(crate) fn has_waits(&self) -> bool {
        matches!(self.feature, Some(Feature::Waits | Feature::SilentClients))
    }
}
