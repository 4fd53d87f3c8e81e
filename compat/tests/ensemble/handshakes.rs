//! Tests how each role handles and reports zxids when a client connects.

use anyhow::{Result, ensure};
use base::Zxid;
use compat::client::{Connection, NEW_SESSION};
use compat::ensemble::Ensemble;
use compat::load;
use wire::ConnectRequest;

use crate::ours;

#[test]
fn every_role_closes_a_new_client_that_has_seen_a_later_zxid() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let ensemble = Ensemble::start_with_observers(&ours(3), folder.path(), load::settings, 1)?;
    let request =
        ConnectRequest { last_zxid_seen: Zxid(99 << 32), timeout_ms: 10_000, ..NEW_SESSION };
    for member in 0..3 {
        let response = Connection::open(ensemble.addr(member))?.handshake(&request)?;
        ensure!(response.is_none(), "server {} accepted the handshake", member + 1);
    }
    Ok(())
}

#[test]
fn a_new_leader_shows_its_epoch_in_srvr() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let ensemble = Ensemble::start(&ours(2), folder.path())?;
    let srvr = ensemble.servers[ensemble.leader()?].four_letter("srvr")?;
    ensure!(srvr.contains("00000000\nMode: leader"), "{srvr}");
    Ok(())
}
