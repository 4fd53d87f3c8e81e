//! The plans that add one optional feature to the default plan's faults.

use base::Prng;
use node::LocalSessions;

use super::fault::{Action, Fault, TriggeredFault};
use super::{Plan, QUIET_S};
use crate::model::partition::PartitionShape;

/// What a run configures and checks beyond the default.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Feature {
    /// ZooKeeper's usual timing, and the checks of bounded liveness.
    GrayFailures,
    /// `localSessionsEnabled`, with or without upgrades.
    LocalSessions(LocalSessions),
    /// `readonlymode.enabled`.
    ReadOnlyMode,
    /// `rookeeper.keeperExtensions`, and clients that use them.
    KeeperExtensions,
    /// Client limits, low memory and other reasons for requests to wait.
    Waits,
    /// Such waits, with a bound on the sessions of silent clients.
    SilentClients,
}

/// What a probe does on its server.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ProbeRole {
    /// Writes to the root.
    Writer,
    /// Watches the root, and otherwise only pings.
    Watcher,
    /// Pings for a few seconds, and then leaves its session behind.
    Dying,
    /// Reads and writes the root, and accepts a read-only session.
    ReadOnly,
}

impl Plan {
    /// The probes that each server gets.
    pub(crate) fn probes(&self) -> &'static [ProbeRole] {
        match self.feature {
            Some(Feature::GrayFailures) => {
                &[ProbeRole::Writer, ProbeRole::Watcher, ProbeRole::Dying]
            }
            Some(Feature::ReadOnlyMode) => &[ProbeRole::ReadOnly],
            Some(
                Feature::LocalSessions(_)
                | Feature::KeeperExtensions
                | Feature::Waits
                | Feature::SilentClients,
            )
            | None => &[],
        }
    }

    /// A time at which even the longest fault ends before the quiet period.
    pub(super) fn random_time_us(&self, prng: &mut Prng) -> u64 {
        prng.below((self.seconds - QUIET_S) * 1_000_000 - Fault::DURATION_US_MAX)
    }

    /// A run of an ensemble with local sessions. With an even seed, they can be upgraded.
    #[must_use]
    pub fn for_local_sessions(seed: u64) -> Plan {
        let mode =
            if seed.is_multiple_of(2) { LocalSessions::Upgradable } else { LocalSessions::Enabled };
        let mut plan = Plan::from_seed(seed << 1);
        let mut prng = Prng::new(seed ^ 0x6c6f_6361);
        // A session is upgraded within its first requests, so new ones begin shortly before faults.
        for (at_us, _) in plan.faults.clone() {
            let close = Fault::CloseSession { client: prng.pick(plan.clients) };
            plan.faults.push((at_us.saturating_sub(prng.below(500_000)), close));
        }
        plan.faults.sort_by_key(|(at_us, _)| *at_us);
        Plan { seed, feature: Some(Feature::LocalSessions(mode)), ..plan }
    }

    /// A run of an ensemble with read-only mode, and with partitions that are long enough for it.
    #[must_use]
    pub fn for_read_only_mode(seed: u64) -> Plan {
        use PartitionShape::{Isolated, Split, Total};
        let mut plan = Plan::from_seed(seed << 1);
        let mut prng = Prng::new(seed ^ 0x7265_6164);
        for shape in [Isolated, Split, Total] {
            let partition = Fault::Partition { shape, for_us: 5_000_000 + prng.below(5_000_000) };
            plan.faults.push((plan.random_time_us(&mut prng), partition));
        }
        plan.faults.sort_by_key(|(at_us, _)| *at_us);
        Plan { seed, feature: Some(Feature::ReadOnlyMode), ..plan }
    }

    /// A run with ClickHouse Keeper's operations. With an even seed, it has many failovers.
    #[must_use]
    pub fn for_keeper(seed: u64) -> Plan {
        let plan = if seed.is_multiple_of(2) { Plan::for_failover } else { Plan::from_seed };
        Plan { feature: Some(Feature::KeeperExtensions), ..plan(seed >> 1) }
    }

    pub(crate) fn has_keeper(&self) -> bool {
        self.feature == Some(Feature::KeeperExtensions)
    }

    /// A run with online restores, most of which a fault interrupts. One in four is standalone.
    #[must_use]
    pub fn for_online_restore(seed: u64) -> Plan {
        let mut plan = Plan::from_seed(seed << 1 | u64::from(seed.is_multiple_of(4)));
        let mut prng = Prng::new(seed ^ 0x6f6e_6c69);
        plan.faults.push((1_000_000 + prng.below(5_000_000), Fault::Operator(Action::Backup)));
        for _ in 0..3 + prng.below(4) {
            let at_us = plan.random_time_us(&mut prng);
            plan.faults.push((at_us, Fault::Operator(Action::RestoreOnline)));
            // Faults at the same time have the same target.
            plan.faults.push(match prng.below(5) {
                0 => (at_us, Fault::PowerCutBeforeEpoch),
                1 => (at_us, Fault::Io { after: prng.below(40) }),
                2 => (at_us + prng.below(5000), Fault::PowerCut),
                3 => (at_us, Fault::Triggered(TriggeredFault::random(&mut prng))),
                _ => (at_us + 2_000_000, Fault::Operator(Action::Backup)),
            });
        }
        plan.faults.sort_by_key(|(at_us, _)| *at_us);
        Plan { seed, ..plan }
    }
}
