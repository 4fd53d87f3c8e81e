//! An operator can follow a failover and a session's expiry in the logs.

use anyhow::{Result, ensure};
use compat::client::Session;
use compat::ensemble::Ensemble;
use compat::load;

use crate::ours;

#[test]
fn state_changes_syncs_and_expiry_are_logged() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let mut ensemble = Ensemble::start_with(&ours(3), folder.path(), |folder| {
        let mut settings = load::settings(folder).line("tickTime=500");
        settings.env.push(("RUST_LOG".into(), "debug".into()));
        settings
    })?;
    let old = ensemble.leader()?;
    ensemble.servers[old].kill9()?;
    let new = ensemble.leader()?;
    let (leader, follower) = (&ensemble.servers[new], &ensemble.servers[3 - old - new]);
    leader.wait_for_log(&format!(
        "LEADING; this server serves clients myid={} from=LOOKING",
        new + 1
    ))?;
    leader.wait_for_log(&format!(
        "syncing learner myid={} server={} mode=",
        new + 1,
        4 - old - new
    ))?;
    let log = follower.log();
    let lost = log.lines().find(|line| line.contains("from=FOLLOWING")).unwrap_or_default();
    for part in
        ["state changed to LOOKING", &format!("leader={}", old + 1), "epoch=", "zxid=", "why="]
    {
        ensure!(lost.contains(part), "no {part} in\n{log}");
    }
    let session = Session::open(leader.addr(), 1000)?;
    leader.wait_for_log(&format!("session expired session={} timeout_ms=1000", session.id))?;
    leader.wait_for_log("session established")
}
