//! A heavy client costs the others neither their leader nor their turn.

use std::thread;

use anyhow::{Result, ensure};
use harness::client::{Session, encoded};
use harness::ensemble::Ensemble;
use harness::ours;
use wire::{CreateMode, OpCode, SetDataRequest, WriteRequest};

fn set(data: &[u8]) -> SetDataRequest<'_> {
    SetDataRequest { path: "/".into(), data: Some(data), version: -1 }
}

#[test]
fn a_request_that_outlasts_the_failover_timeout_causes_no_election() -> Result<()> {
    let ensemble = Ensemble::of(&ours(3))
        .customize(|_, it| it.property("jute.maxbuffer=100000000").line("syncLimit=100"))
        .start()?;
    let mut heavy = Session::open(ensemble.addr(ensemble.leader()?), 40_000)?;
    let epoch = heavy.set_data("/", b"")?.mzxid.epoch();
    heavy
        .write(&WriteRequest::Multi(vec![WriteRequest::SetData(set(b"")); 2_000_000]))?
        .into_body()?;
    let stat = heavy.set_data("/", b"")?;
    ensure!((stat.version, stat.mzxid.epoch()) == (2_000_002, epoch), "{}", ensemble.logs());
    Ok(())
}

#[test]
fn large_writes_through_every_member_keep_their_order_beside_a_light_client() -> Result<()> {
    const WRITES: usize = 20;
    let ensemble = Ensemble::of(&ours(3)).start()?;
    let mut light = Session::open(ensemble.addr(1), 30_000)?;
    light.create("/light", b"", CreateMode::Ephemeral)?;
    let flood = |address| -> Result<()> {
        let mut heavy = Session::open(address, 30_000)?;
        let bodies = [900_000, 1].map(|bytes| encoded(&set(&vec![0; bytes])));
        let xids =
            Vec::from_iter((0..WRITES).map(|it| heavy.queue(OpCode::SetData, &bodies[it % 2])));
        heavy.connection.flush()?;
        for xid in xids {
            let (before, reply) = (heavy.last_zxid, heavy.reply()?.header);
            ensure!((reply.xid, reply.err) == (xid, 0) && reply.zxid > before, "{reply:?}");
        }
        Ok(())
    };
    let addresses = ensemble.socket_addrs(&[1, 1, 2, 2, 3, 3]);
    thread::scope(|scope| {
        let floods = Vec::from_iter(addresses.iter().map(|it| scope.spawn(|| flood(*it))));
        while !floods.iter().all(thread::ScopedJoinHandle::is_finished) {
            light.set_data("/light", b"")?;
        }
        floods.into_iter().try_for_each(|it| it.join().expect("a flood does not panic"))
    })?;
    light.sync("/")?;
    ensure!(usize::try_from(light.get_data("/", false)?.1.version)? == WRITES * addresses.len());
    Ok(())
}
