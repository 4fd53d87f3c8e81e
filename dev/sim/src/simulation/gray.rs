//! Injects gray failures, and tells the progress checker which faults are active.

use std::collections::BTreeSet;

use super::host::Host;
use super::{Event, Simulation};
use crate::checkers::Violation;
use crate::model::health::Health;
use crate::plan::fault::Fault;
use crate::plan::gray::{GrayFault, Target};
use crate::process::FAILOVER_MS;

/// The interval between two checks of progress.
pub(super) const PROGRESS_CHECK_US: u64 = 100_000;

impl Simulation {
    pub(super) fn inject_gray_fault(
        &mut self,
        any: usize,
        kind: GrayFault,
        target: Target,
        for_us: u64,
    ) {
        let leader = self.newest_leader().map(|(leader, _)| leader);
        let followers = self.initial_members.voters().filter(|voter| Some(*voter) != leader);
        let highest = followers.max();
        let server = match target {
            Target::Leader => leader.unwrap_or(any),
            Target::HighestFollower => highest.unwrap_or(any),
            Target::Any => any,
        };
        let fault = match kind {
            GrayFault::SlowDisk(by_us) => Fault::SlowDisk { by_us },
            GrayFault::HungDisk => Fault::DiskStall { for_us },
            GrayFault::Pause => Fault::ServerPause { for_us },
            GrayFault::Outage => Fault::Outage { for_us },
            GrayFault::BusyCore => Fault::BusyCore { for_us },
            GrayFault::Bandwidth(bytes_per_s) => Fault::Bandwidth { bytes_per_s, for_us },
            GrayFault::Kill => Fault::Kill,
            GrayFault::Partition(shape) => Fault::Partition { shape, for_us },
        };
        self.inject(server, fault);
        if let GrayFault::SlowDisk(by_us) = kind {
            self.hosts[server].slow_disk = (by_us, self.now_us + for_us);
        }
        self.report_health();
    }

    fn hosts_where(&self, holds: impl Fn(&Host) -> bool) -> BTreeSet<usize> {
        (0..self.hosts.len()).filter(|host| holds(&self.hosts[*host])).collect()
    }

    fn report_health(&mut self) {
        let now_us = self.now_us;
        let health = Health {
            stopped: self.hosts_where(|host| host.process.is_none()),
            paused: self.hosts_where(|host| now_us < host.paused_until_us),
            bad_disks: self.hosts_where(|host| {
                // The last slow fsync ends after the fault.
                let (by_us, until_us) = host.slow_disk;
                now_us < host.disk_stalled_until_us.max(until_us + by_us)
            }),
            lagging: self.lag.limited(now_us),
            blocked: self.peers.blocked(now_us),
        };
        let timeouts_ms =
            self.hosts.iter().filter_map(|it| it.process.as_ref()?.failover_timeout_ms());
        let backoff_us = timeouts_ms.fold(FAILOVER_MS, i64::max).abs_diff(FAILOVER_MS) * 1000;
        if let Some(progress) = &mut self.checker.progress {
            progress.on_health(health, backoff_us, now_us);
        }
    }

    pub(super) fn check_progress(&mut self) {
        self.queue.schedule(self.now_us + PROGRESS_CHECK_US, Event::CheckProgress);
        self.report_health();
        let has_session = |server: usize, session| {
            let process = self.hosts[server].process.as_ref();
            process.is_some_and(|process| process.replica().tree.has_session(session))
        };
        if let Some(progress) = &mut self.checker.progress
            && let Err(Violation { rule, what }) = progress.check(self.now_us, has_session)
        {
            self.checker.record_violation(rule, what);
        }
    }
}
