//! Checks the harness against Apache ZooKeeper alone.

use anyhow::Result;
use compat::dynamic::{Change, DynamicEnsemble};

use crate::JAVA;

#[test]
fn java_grows_hands_over_and_restarts_from_its_own_files() -> Result<()> {
    let mut ensemble = DynamicEnsemble::start(&[JAVA])?;
    ensemble.join(&[2], &JAVA)?;
    let grown = ensemble.reconfig(1, &Change::add(&[ensemble.voter(2)]))?;
    assert_eq!(grown.lines(), ensemble.voters(&[1, 2]));
    ensemble.wait_until_active(&[1, 2], &grown)?;
    let shrunk = ensemble.reconfig_with_handover(2, &Change::remove(&[1]))?;
    ensemble.wait_for_mode(2, "leader")?;
    ensemble.kill(&[1])?;
    ensemble.respawn(&[2])?;
    ensemble.wait_until_active(&[2], &shrunk)
}
