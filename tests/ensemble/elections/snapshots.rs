//! What an election leaves on the disk.

use anyhow::{Result, ensure};
use harness::client::Session;
use harness::ensemble::Ensemble;
use harness::ours;
use wire::CreateMode;

use crate::ensemble::support::names;

/// The new leader continues with its in-memory tree, however large, without writing a snapshot
/// first.
#[test]
fn an_election_takes_no_snapshot() -> Result<()> {
    let mut ensemble = Ensemble::of(&ours(3)).start()?;
    Session::open(ensemble.addr(1), 30_000)?.create("/n", b"", CreateMode::Persistent)?;
    let old = ensemble.leader()?;
    let others = [ensemble.next(old), ensemble.previous(old)];
    let folders = others.map(|other| ensemble[other].files());
    let snapshots =
        || folders.iter().map(|files| names(files, "snapshot.")).collect::<Result<Vec<_>>>();
    let before = snapshots()?;
    ensemble[old].kill9()?;
    let new = ensemble.leader()?;
    Session::open(ensemble.addr(new), 30_000)?.set_data("/n", b"more")?;
    ensure!(snapshots()? == before, "the snapshots changed from {before:?} to {:?}", snapshots()?);
    Ok(())
}
