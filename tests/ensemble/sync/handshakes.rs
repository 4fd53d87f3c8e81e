//! Tests how each role handles and reports zxids when a client connects.

use anyhow::{Result, ensure};
use base::Zxid;
use harness::client::{Connection, NEW_SESSION};
use harness::ensemble::Ensemble;
use harness::ours;
use wire::ConnectRequest;

#[test]
fn every_role_closes_a_new_client_that_has_seen_a_later_zxid() -> Result<()> {
    let ensemble = Ensemble::of(&ours(3)).observers(1).start()?;
    let request =
        ConnectRequest { last_zxid_seen: Zxid(99 << 32), timeout_ms: 10_000, ..NEW_SESSION };
    for member in 1..=3 {
        let response = Connection::open(ensemble.addr(member))?.handshake(&request)?;
        ensure!(response.is_none(), "server {member} accepted the handshake");
    }
    Ok(())
}

#[test]
fn a_new_leader_shows_its_epoch_in_srvr() -> Result<()> {
    let ensemble = Ensemble::of(&ours(2)).start()?;
    let srvr = ensemble[ensemble.leader()?].four_letter("srvr")?;
    ensure!(srvr.contains("00000000\nMode: leader"), "{srvr}");
    Ok(())
}
