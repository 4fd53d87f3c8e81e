//! Measures the write unavailability during a leader failover.

use std::collections::BTreeSet;
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use harness::availability_probe::AvailabilityProbe;
use harness::client::Session;
use harness::ensemble::{Ensemble, Id};

use crate::row::FailoverCause;

/// How long the probe writes before the failover, and at least how long after it.
const MARGIN: Duration = Duration::from_millis(500);

/// Time limit for a nearly exhausted epoch to roll over.
const EPOCH_DEADLINE: Duration = Duration::from_secs(60);

/// Triggers a failover and returns the longest gap between one client's acknowledged writes.
///
/// # Errors
/// Returns an error if the leader does not stop or no new leader is elected.
pub(super) fn longest_pause(
    ensemble: &mut Ensemble,
    leader: Id,
    cause: FailoverCause,
) -> Result<Duration> {
    // The probe starts at the next member, which is a follower.
    let probe =
        AvailabilityProbe::start(ensemble.socket_addrs(&ensemble.ids_from(ensemble.next(leader))));
    thread::sleep(MARGIN);
    let server = &mut ensemble[leader];
    match cause {
        FailoverCause::Killed => server.kill9()?,
        FailoverCause::Terminated => server.terminate().map(drop)?,
        FailoverCause::ZxidRollover => wait_for_new_epoch(ensemble)?,
        FailoverCause::RollingRestart => {
            for member in ensemble.ids_from(leader) {
                ensemble[member].terminate()?;
                ensemble[member].respawn()?;
                ensemble.wait_until_ready()?;
            }
        }
    }
    probe.longest_pause(Instant::now() + MARGIN)
}

fn wait_for_new_epoch(ensemble: &Ensemble) -> Result<()> {
    let epoch = || {
        let mut session = Session::open(ensemble.addr(1), 10_000).ok()?;
        session.exists("/", false).ok().map(|_| session.last_zxid.epoch())
    };
    let (end, mut seen) = (Instant::now() + EPOCH_DEADLINE, BTreeSet::new());
    while seen.len() < 2 {
        ensure!(Instant::now() < end, "the epoch did not roll over: {seen:?}");
        seen.extend(epoch());
        thread::sleep(MARGIN);
    }
    Ok(())
}
