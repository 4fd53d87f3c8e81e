//! The plans with routine operations: clean-up jobs, live copies, per-member restores, upgrades,
//! clones, and volumes of other ensembles.

use base::Prng;

use super::fault::{Action, Fault, TriggeredFault};
use super::{Plan, QUIET_S};
use crate::process::MembershipMode;

const SECOND_US: u64 = 1_000_000;

/// Faults that lose no data, and after which every server is back within seconds.
const RESTARTS: [Fault; 5] =
    [Fault::Kill, Fault::PowerCut, Fault::Blackout, Fault::Reset, Fault::Stop];

impl Plan {
    /// A run of the kind of operations that the seed selects.
    #[must_use]
    pub fn for_operations(seed: u64) -> Plan {
        // The lowest bit selects standalone or ensemble in `for_files`.
        match seed % 8 {
            0..4 => Plan::for_files(seed),
            4 => Plan::for_separate_restores(seed),
            5 => Plan::for_foreign_member(seed),
            6 => Plan::for_lost_ids(seed),
            _ => Plan::for_clone(seed),
        }
    }

    /// A run under the default plan's faults, with clean-up jobs, restart loops and live copies.
    #[must_use]
    pub fn for_files(seed: u64) -> Plan {
        let (mut plan, mut prng) = (Plan::from_seed(seed), Prng::new(seed ^ 0x6669_6c65));
        let upto_us = (plan.seconds - QUIET_S - 8) * SECOND_US;
        plan.log_bytes_max = prng.one_in(2).then(|| 2048 << prng.below(4));
        plan.has_autopurge = prng.one_in(3);
        // At most one member may lack data, and the others must form a quorum.
        let is_started = plan.voters >= 3 && prng.one_in(2);
        if is_started {
            plan.remove_data_loss();
        }
        for _ in 0..10 {
            plan.add_action(prng.below(upto_us), Action::CleanUp);
        }
        for _ in 0..6 {
            let action = Action::CopyLive { seed: prng.bits(), is_started };
            plan.add_action(prng.below(upto_us), action);
        }
        let mut at_us = prng.below(upto_us);
        let server = prng.one_in(2).then(|| prng.pick(plan.servers()));
        for _ in 0..3 + prng.below(3) {
            let down_us = 10_000 + prng.below(200_000);
            plan.add_action(at_us, Action::Restart { server, down_us, is_killed: prng.one_in(2) });
            plan.add_action(at_us + prng.below(2 * down_us), Action::CleanUp);
            at_us += down_us + 100_000 + prng.below(1_300_000);
        }
        plan.sorted()
    }

    /// A run in which each member is restored from its own backup. The backups are taken up to a
    /// few writes apart, in one epoch.
    #[must_use]
    pub fn for_separate_restores(seed: u64) -> Plan {
        const BACKUP_US: u64 = 22 * SECOND_US;
        const RESTORE_US: u64 = BACKUP_US + 3 * SECOND_US;
        let mut prng = Prng::new(seed ^ 0x7365_7061);
        let mut plan = Plan { seconds: 60, faults: Vec::new(), ..Plan::for_restore(seed) };
        for _ in 0..2 {
            plan.faults.push((prng.below(BACKUP_US / 2), RESTARTS[prng.pick(RESTARTS.len())]));
        }
        let span_us = [50_000, 500_000][prng.pick(2)];
        for server in 0..plan.servers() {
            plan.add_action(BACKUP_US + prng.below(span_us), Action::BackupOne { server });
        }
        plan.add_action(RESTORE_US, Action::RestoreEach);
        for _ in 0..prng.below(4) {
            plan.faults.push((RESTORE_US, Fault::Triggered(TriggeredFault::random(&mut prng))));
        }
        for _ in 0..3 {
            let at_us = RESTORE_US + prng.below(15 * SECOND_US);
            plan.faults.push((at_us, RESTARTS[prng.pick(RESTARTS.len())]));
        }
        plan.sorted()
    }

    /// A run in which one member gets the volume of another ensemble, under the default plan's
    /// faults. In half of the runs, its own comes back.
    #[must_use]
    pub fn for_foreign_member(seed: u64) -> Plan {
        let mut prng = Prng::new(seed ^ 0x666f_7265);
        let mut plan = Plan { seed, ..Plan::from_seed(seed << 1) };
        plan.voters = plan.voters.max(3);
        plan.remove_data_loss();
        let (server, upto_us) = (prng.pick(plan.servers()), (plan.seconds - QUIET_S) * SECOND_US);
        if prng.one_in(2) {
            plan.add_action(0, Action::HoldDown { server });
        }
        for _ in 0..prng.below(4) {
            plan.faults.push((0, Fault::Triggered(TriggeredFault::random(&mut prng))));
        }
        let at_us = prng.below(upto_us / 2);
        plan.add_action(at_us, Action::MountForeign { server, seed: prng.bits() });
        if prng.one_in(2) {
            plan.add_action(at_us + prng.below(upto_us - at_us), Action::MountOwn { server });
        }
        plan.sorted()
    }

    /// A run under the default plan's faults, or with reconfigurations, in which the ensemble is
    /// upgraded from a version without ids. Before that, one member may lose its id.
    #[must_use]
    pub fn for_lost_ids(seed: u64) -> Plan {
        let mut prng = Prng::new(seed ^ 0x7570_6772);
        let mut plan = match prng.one_in(3) {
            true => Plan::for_reconfig(seed),
            false => Plan { seed, ..Plan::from_seed(seed << 1) },
        };
        let at_us = 10 * SECOND_US + prng.below(20 * SECOND_US);
        let server = Some(prng.pick(plan.voters + plan.observers));
        plan.add_action(prng.below(at_us), Action::RemoveId { server });
        plan.add_action(at_us, Action::RemoveId { server: None });
        for at_us in [0, 0, at_us, at_us, at_us] {
            plan.faults.push((at_us, Fault::Triggered(TriggeredFault::random(&mut prng))));
        }
        plan.sorted()
    }

    /// A run in which a clone of a member runs for a while, twice, between restarts.
    #[must_use]
    pub fn for_clone(seed: u64) -> Plan {
        let mut prng = Prng::new(seed ^ 0x636c_6f6e);
        let mode = MembershipMode::Rewritten;
        let mut plan =
            Plan { seconds: 60, spares: 1, mode, faults: Vec::new(), ..Plan::for_restore(seed) };
        for from_us in [0, 22 * SECOND_US] {
            let server = prng.pick(plan.voters + plan.observers);
            let restart = RESTARTS[prng.pick(RESTARTS.len())];
            plan.faults.push((from_us + prng.below(2 * SECOND_US), restart));
            plan.add_action(from_us + 12 * SECOND_US, Action::StartClone { server });
            plan.add_action(from_us + 21 * SECOND_US, Action::StopClone);
        }
        plan.sorted()
    }

    /// The run that fills a foreign volume, on the first host. Its ensemble has one voter or three,
    /// and may be in a later epoch than the one that gets the volume.
    pub(crate) fn for_foreign_volume(seed: u64) -> Plan {
        let mut prng = Prng::new(seed);
        let (voters, observers) = [(1, 1), (3, 0)][prng.pick(2)];
        let restarts = prng.below(8);
        let restart = Action::Restart { server: None, down_us: 10_000, is_killed: true };
        let faults = (1..=restarts).map(|it| (2 * it * SECOND_US, Fault::Operator(restart)));
        let (seconds, faults) = (2 * restarts + 3, faults.collect());
        Plan { voters, observers, seconds, faults, ..Plan::for_restore(seed) }
    }

    /// Replaces the faults in which a disk loses durable data with power cuts.
    pub(super) fn remove_data_loss(&mut self) {
        let all = self.faults.iter_mut().map(|(_, fault)| fault);
        all.filter(|fault| fault.loses_data()).for_each(|fault| *fault = Fault::PowerCut);
    }

    fn add_action(&mut self, at_us: u64, action: Action) {
        self.faults.push((at_us, Fault::Operator(action)));
    }

    fn sorted(mut self) -> Plan {
        self.faults.sort_by_key(|(at_us, _)| *at_us);
        self
    }
}
