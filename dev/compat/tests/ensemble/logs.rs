//! An operator can follow a failover and a session's expiry in the logs.

use anyhow::{Result, ensure};
use compat::client::Session;
use compat::ensemble::Ensemble;
use compat::{load, ours};
use std::path::Path;

#[test]
fn state_changes_syncs_and_expiry_are_logged() -> Result<()> {
    let of_member = |folder: &Path| {
        let mut settings = load::settings(folder).line("tickTime=500");
        settings.env.push(("RUST_LOG".into(), "debug".into()));
        settings
    };
    let mut ensemble = Ensemble::of(&ours(3)).settings(of_member).start()?;
    let old = ensemble.leader()?;
    ensemble[old].kill9()?;
    let new = ensemble.leader()?;
    let third = 1 + 2 + 3 - old - new;
    let (leader, follower) = (&ensemble[new], &ensemble[third]);
    leader.wait_for_log(&format!("LEADING; this server serves clients myid={new} from=LOOKING"))?;
    leader.wait_for_log(&format!("syncing learner myid={new} server={third} mode="))?;
    let log = follower.log();
    let lost = log.lines().find(|line| line.contains("from=FOLLOWING")).unwrap_or_default();
    for part in ["state changed to LOOKING", &format!("leader={old}"), "epoch=", "zxid=", "why="] {
        ensure!(lost.contains(part), "no {part} in\n{log}");
    }
    let session = Session::open(leader.addr(), 1000)?;
    leader.wait_for_log(&format!("session expired session={} timeout_ms=1000", session.id))?;
    leader.wait_for_log("session established")
}
