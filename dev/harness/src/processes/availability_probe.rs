//! Measures write availability: the longest time in which no write is acknowledged.

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{self, Receiver, Sender};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use wire::CreateMode;

use crate::processes::client::Session;

/// Delay before trying the next server.
const RETRY_DELAY: Duration = Duration::from_millis(1);

/// Time to wait for a reply before trying the next server.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(2);

/// Time limit for a failover. Apache ZooKeeper needs half a minute with 5M znodes.
const DEADLINE: Duration = Duration::from_secs(90);

const TIMEOUT_MS: i32 = 10_000;

/// A client that writes continuously, and moves to the next server when it is disconnected.
#[derive(Debug)]
pub struct AvailabilityProbe {
    stop: Arc<AtomicBool>,
    acknowledged: Receiver<Instant>,
    writer: Option<JoinHandle<()>>,
}

impl AvailabilityProbe {
    /// The znode that the probe writes.
    pub const PATH: &str = "/pulse";

    /// Starts at the first of these servers.
    #[must_use]
    pub fn start(servers: Vec<SocketAddr>) -> AvailabilityProbe {
        let stop = Arc::new(AtomicBool::new(false));
        let (acks, acknowledged) = mpsc::channel();
        let ends = stop.clone();
        let writer = thread::spawn(move || write(&servers, &ends, &acks));
        AvailabilityProbe { stop, acknowledged, writer: Some(writer) }
    }

    /// Returns the longest gap between acknowledged writes, from the previous call to the first
    /// write after `until`.
    ///
    /// # Errors
    /// Returns an error if writes do not resume in time.
    pub fn longest_pause(&self, until: Instant) -> Result<Duration> {
        let next = || {
            self.acknowledged
                .recv_timeout(DEADLINE)
                .context("no write was acknowledged after the failover")
        };
        let (mut last, mut longest) = (next()?, Duration::ZERO);
        while last <= until {
            let moment = next()?;
            longest = longest.max(moment - last);
            last = moment;
        }
        Ok(longest)
    }
}

impl Drop for AvailabilityProbe {
    fn drop(&mut self) {
        self.stop.store(true, Ordering::Relaxed);
        // The writer's result does not matter here.
        let _ = self.writer.take().map(JoinHandle::join);
    }
}

/// Writes until `stop` is set, and sends the time of each acknowledgment.
fn write(servers: &[SocketAddr], stop: &AtomicBool, acks: &Sender<Instant>) {
    for server in servers.iter().cycle() {
        if stop.load(Ordering::Relaxed) {
            break;
        }
        // On any error, try the next server.
        let _ = write_to(*server, stop, acks);
        thread::sleep(RETRY_DELAY);
    }
}

fn write_to(server: SocketAddr, stop: &AtomicBool, acks: &Sender<Instant>) -> Result<()> {
    let mut session = Session::open(server, TIMEOUT_MS)?;
    session.connection.set_timeout(REQUEST_TIMEOUT)?;
    // The znode may exist already.
    let _ = session.create(AvailabilityProbe::PATH, b"", CreateMode::Persistent);
    while !stop.load(Ordering::Relaxed) {
        session.set_data(AvailabilityProbe::PATH, b"")?;
        acks.send(Instant::now())?;
    }
    session.close()
}
