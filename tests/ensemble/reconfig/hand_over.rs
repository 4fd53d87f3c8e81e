//! A leader that is removed hands over to its successor.

use anyhow::{Result, ensure};
use harness::Kind;
use harness::ensemble::{Change, Ensemble};

/// The former leader connects to its successor at once, possibly before that has read the commit.
#[test]
fn the_successor_leads_without_an_election() -> Result<()> {
    let mut ensemble = Ensemble::dynamic(&[(); 4].map(|()| Kind::rookeeper())).start()?;
    let lost_leaders = |ensemble: &Ensemble| -> usize {
        let logs = ensemble.servers.values().map(|server| server.log());
        logs.map(|log| log.matches("no connection to the leader").count()).sum()
    };
    let before = lost_leaders(&ensemble);
    for _ in 0..3 {
        let leader = ensemble.leader()?;
        let config = ensemble.reconfig_with_handover(leader, &Change::remove(&[leader]))?;
        ensemble.wait_until_active(&[1, 2, 3, 4], &config)?;
        ensemble.wait_until_serving(&[1, 2, 3, 4])?;
    }
    ensure!(lost_leaders(&ensemble) == before, "a hand-over fell back to an election");
    Ok(())
}

/// The other voter needs the commit from the leader, because it is no quorum of the old list alone.
/// The signal races with that packet, so the test has several rounds.
#[test]
fn a_leader_that_is_stopped_right_after_its_removal_leaves_a_successor() -> Result<()> {
    for _ in 0..6 {
        let mut ensemble = Ensemble::dynamic(&[(); 2].map(|()| Kind::rookeeper())).start()?;
        let leader = ensemble.leader()?;
        let config = ensemble.reconfig(leader, &Change::remove(&[leader]))?;
        ensemble[leader].terminate()?;
        ensemble.wait_until_active(&config.ids(), &config)?;
        ensemble.wait_until_serving(&config.ids())?;
    }
    Ok(())
}
