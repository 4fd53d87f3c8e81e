//! How often a plain read at one member misses a write that another has just acknowledged.

use std::net::SocketAddr;
use std::thread;
use std::time::{Duration, Instant};

use anyhow::Result;
use harness::client::Session;
use wire::CreateMode;

use super::Fixture;
use super::isolation::SESSION_TIMEOUT_MS;
use super::report::figures;
use crate::record::Measurements;

/// The pause before each write, in which the last one reaches all members.
const PAUSE: Duration = Duration::from_millis(5);

impl Fixture<'_> {
    /// Measures each kind of pair, with this round trip between the members.
    pub(super) fn stale_reads(&self, round_trip: Duration) -> Result<Measurements> {
        self.set_round_trip(round_trip);
        let members = self.running.addresses();
        let share = |writer: usize, reader: usize| {
            missed_share(members[writer], members[reader], self.scale.measured / 2)
        };

        let after_leader = share(0, 1)?;
        let at_leader = share(1, 0)?;
        let between_followers = share(1, 2)?;

        self.running.ensure_same_leader()?;
        Ok(figures([
            ("worst", after_leader.max(at_leader).max(between_followers)),
            ("leader_follower", after_leader),
            ("follower_leader", at_leader),
            ("follower_follower", between_followers),
        ]))
    }
}

/// Sets a znode at `writer`, and gets it at `reader` as soon as the reply has arrived. Returns the
/// share of the gets that have found an older value.
fn missed_share(writer: SocketAddr, reader: SocketAddr, length: Duration) -> Result<f64> {
    let mut writer = Session::open(writer, SESSION_TIMEOUT_MS)?;
    let path = writer.create("/stale-", b"", CreateMode::EphemeralSequential)?;

    // The reader's session is created after the znode, so its member has that.
    let mut reader = Session::open(reader, SESSION_TIMEOUT_MS)?;

    let end = Instant::now() + length;
    let (mut writes, mut misses) = (0_u32, 0_u32);
    while writes == 0 || Instant::now() < end {
        thread::sleep(PAUSE);
        writes += 1;
        let value = writes.to_be_bytes();

        writer.set_data(&path, &value)?;
        let (found, _) = reader.get_data(&path, false)?;
        misses += u32::from(found.as_deref() != Some(&value));
    }

    writer.close()?;
    reader.close()?;
    Ok(f64::from(misses) / f64::from(writes))
}
