//! `doctor` beside members that have the same quorum port (C-239).

use anyhow::{Result, ensure};
use harness::ensemble::Ensemble;
use harness::{Workspace, ours};

#[test]
fn the_doctor_takes_the_leaders_port_for_no_obstacle() -> Result<()> {
    let mut ensemble = Ensemble::dynamic(&ours(3)).shared_quorum_port().start()?;
    let stopped = ensemble.leader_first()?[1];
    ensemble[stopped].terminate()?;

    let config = ensemble.folder(stopped).join("zoo.cfg");
    let report =
        Workspace::without_server().stdout(&format!("rookeeper doctor {}", config.display()));
    ensure!(report.contains("would start") && !report.contains("is in use"), "{report}");

    ensemble.respawn(&[stopped])?;
    ensemble.wait_until_serving(&[stopped])
}
