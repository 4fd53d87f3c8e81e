//! Measures the write unavailability during a leader failover.

use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Result, bail};
use harness::availability_probe::AvailabilityProbe;

use super::Fixture;
use super::report::figures;
use super::running::RunningServer;
use crate::record::Measurements;

/// How long the probe writes before the failover, and at least how long after it.
const MARGIN: Duration = Duration::from_millis(500);

impl Fixture<'_> {
    /// Kills the leader, and measures the longest gap between one client's acknowledged writes.
    pub(super) fn failover(&mut self) -> Result<Measurements> {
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
        Ok(figures([("pause_s", pause.as_secs_f64())]))
    }
}
