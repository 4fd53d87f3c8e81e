//! Kills and pauses the members of a mixed ensemble under load.

use std::thread;
use std::time::Duration;

use anyhow::{Result, ensure};
use harness::ensemble::{Ensemble, Id};
use harness::load::{BurstEnd, Load};
use rustix::process::Signal;

use crate::{MEMBERS, WRITES_PER_PHASE};

/// Longer than the timeout of fast failover, and shorter than `syncLimit`.
const SHORT_PAUSE: Duration = Duration::from_secs(1);

#[derive(Clone, Copy, Debug)]
pub enum Fault {
    KillFollower,
    PauseLeaderBriefly,
    KillLeader,
    PauseLeaderUntilReplaced,
}

impl Fault {
    pub const ALL: [Fault; 4] = [
        Self::KillFollower,
        Self::PauseLeaderBriefly,
        Self::KillLeader,
        Self::PauseLeaderUntilReplaced,
    ];

    /// Injects the fault while clients write at `follower`, repairs it, and checks every write.
    pub fn inject(
        self,
        ensemble: &mut Ensemble,
        load: &mut Load,
        leader: Id,
        follower: Id,
    ) -> Result<()> {
        elect(ensemble, leader)?;
        let (victim, end) = match self {
            Self::KillFollower => (follower, BurstEnd::Interrupted),
            _ => (leader, BurstEnd::LeaderLost),
        };
        let address = ensemble.addr(follower);
        load.resume(address)?;
        load.burst(address, WRITES_PER_PHASE, end, || match self {
            Self::KillFollower | Self::KillLeader => ensemble[victim].kill9(),
            Self::PauseLeaderUntilReplaced => ensemble[victim].signal(Signal::STOP),
            Self::PauseLeaderBriefly => {
                ensemble[victim].signal(Signal::STOP)?;
                thread::sleep(SHORT_PAUSE);
                ensemble[victim].signal(Signal::CONT)
            }
        })?;
        ensemble.wait_for_write(ensemble.next(victim))?;
        match self {
            Self::KillFollower | Self::KillLeader => ensemble[victim].restart()?,
            Self::PauseLeaderUntilReplaced => ensemble[victim].signal(Signal::CONT)?,
            Self::PauseLeaderBriefly => {}
        }
        ensemble.assert_converged(load)
    }
}

/// Makes `member` the leader in a way that every release supports: it gets the longest history of
/// the only quorum.
fn elect(ensemble: &mut Ensemble, member: Id) -> Result<()> {
    let leader = ensemble.leader()?;
    if leader == member {
        return Ok(());
    }
    let third = (1..=MEMBERS).sum::<Id>() - leader - member;
    ensemble[third].kill9()?;
    ensemble.wait_for_write(member)?;
    ensemble[leader].kill9()?;
    ensemble[third].restart()?;
    ensemble[leader].restart()?;
    ensure!(ensemble.leader()? == member, "server {member} did not become the leader");
    Ok(())
}
