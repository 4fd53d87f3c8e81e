//! A client's `sync` waits for a leader that a quorum has confirmed.

use std::time::Duration;

use anyhow::{Result, ensure};
use harness::client::{Session, encoded};
use harness::ensemble::Ensemble;
use harness::ours;
use rustix::process::Signal;
use wire::{OpCode, PathRequest};

/// Only the leader knows what was acknowledged elsewhere, so a follower must not answer a `sync` on
/// its own.
#[test]
fn a_sync_waits_for_the_leader() -> Result<()> {
    check_sync_blocks(1, &[0])
}

/// The other members may have elected a new leader and committed writes in the meantime.
#[test]
fn a_sync_waits_until_a_majority_has_confirmed_the_leader() -> Result<()> {
    check_sync_blocks(0, &[1, 2])
}

/// Checks that a `sync` at member `at` blocks while the `paused` members are stopped. Members are
/// counted from the leader.
fn check_sync_blocks(at: usize, paused: &[usize]) -> Result<()> {
    let mut ensemble = Ensemble::of(&ours(3)).start()?;
    let members = ensemble.leader_first()?;
    let address = ensemble.addr(members[at]);
    let (mut reader, mut other) =
        (Session::open(address, 30_000)?, Session::open(address, 30_000)?);
    let mut signal =
        |signal| paused.iter().try_for_each(|it| ensemble[members[*it]].signal(signal));
    signal(Signal::STOP)?;
    reader.queue(OpCode::Sync, &encoded(&PathRequest { path: "/".into() }));
    reader.connection.flush()?;
    other.ping()?;
    reader.connection.set_timeout(Duration::from_millis(100))?;
    let answer = reader.connection.next_frame();
    ensure!(answer.is_err(), "{answer:?} while the members are paused");
    signal(Signal::CONT)?;
    reader.connection.set_timeout(Duration::from_secs(30))?;
    reader.reply()?.into_body()?;
    Ok(())
}
