//! Measures the write unavailability during a leader failover.

use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};
use harness::availability_probe::AvailabilityProbe;

use super::Fixture;
use super::report::figures;
use super::running::RunningServer;
use crate::record::Measurements;
use crate::summary::Spread;

/// How long the probe writes before the failover, and at least how long after it.
const MARGIN: Duration = Duration::from_millis(500);

impl Fixture<'_> {
    /// Returns Rookeeper's median pause, and Apache ZooKeeper's shortest. Two races in its election
    /// add to some of its pauses, and how often they do depends on the machine and on the client.
    pub(super) fn failover(&mut self, kills: u32) -> Result<Measurements> {
        let mut pauses_s = Vec::new();
        for _ in 0..kills {
            self.settle()?;
            pauses_s.push(self.kill_leader()?.as_secs_f64());
        }

        let spread = Spread::of(&pauses_s).context("no leader was killed")?;
        let pause_s = if self.subject.is_java() { spread.min } else { spread.median };
        Ok(figures([("pause_s", pause_s), ("median_s", spread.median), ("longest_s", spread.max)]))
    }

    /// Kills the leader and starts it again. Returns the longest gap between one client's
    /// acknowledged writes.
    fn kill_leader(&mut self) -> Result<Duration> {
        let RunningServer::Replicated(ensemble, leader) = &mut self.running else {
            bail!("a failover needs an ensemble");
        };

        // The probe starts at the next member, which is a follower.
        let members = ensemble.ids_from(ensemble.next(*leader));
        let probe = AvailabilityProbe::start(ensemble.socket_addrs(&members));
        thread::sleep(MARGIN);

        ensemble[*leader].kill9()?;
        let pause = probe.longest_pause(Instant::now() + MARGIN)?;
        drop(probe);

        ensemble[*leader].respawn()?;
        ensemble.wait_until_ready()?;
        *leader = ensemble.leader()?;
        Ok(pause)
    }
}
