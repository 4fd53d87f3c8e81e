//! What Curator clients notice of a fault.

use anyhow::{Context, Result, ensure};
use compat::client::Session;
use compat::curator_load::CuratorLoad;
use compat::{Kind, Server, Settings};
use wire::CreateMode;

#[test]
fn the_curator_load_reports_a_disconnect_and_lost_and_doubled_writes() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let mut server = Server::start(Kind::under_test(), &Settings::new(folder.path()))?;
    let load = CuratorLoad::start(&[server.addr()])?;
    let mut session = Session::open(server.addr(), 30_000)?;
    let names = session.children("/curator-load/0", false)?;
    let first = names.iter().find(|name| name.starts_with("0-")).context("no first write")?;
    session.delete(&format!("/curator-load/0/{first}"))?;
    for _ in 0..2 {
        session.create("/curator-load/1/0-", b"", CreateMode::PersistentSequential)?;
    }
    server.restart()?;
    let report = load.finish()?;
    ensure!((report.lost, report.doubled) == (1, 2), "{report:?}");
    ensure!(report.connection_losses > 0 && report.suspensions > 0, "{report:?}");
    Ok(())
}
