//! What clients notice when servers go: the time in which nothing is acknowledged.

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{self, Receiver, Sender};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use wire::CreateMode;

use crate::client::Session;

/// Who is refused tries the next server so soon.
const RETRY_DELAY: Duration = Duration::from_millis(1);

/// How long a server may take for an answer before another is tried.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(2);

/// How long others may take to take over.
const DEADLINE: Duration = Duration::from_secs(30);

const TIMEOUT_MS: i32 = 10_000;

/// One client that writes without a pause, and goes to the next server whenever it loses its own.
#[derive(Debug)]
pub struct AvailabilityProbe {
    stop: Arc<AtomicBool>,
    acknowledged: Receiver<Instant>,
    writer: Option<JoinHandle<()>>,
}

impl AvailabilityProbe {
    /// The znode that it writes.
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

    /// The longest time between two acknowledged writes since this was asked last, up to the first behind `until`.
    ///
    /// # Errors
    /// When nobody acknowledges anything any more.
    pub fn longest_pause(&self, until: Instant) -> Result<Duration> {
        let next = || self.acknowledged.recv_timeout(DEADLINE).context("nobody has taken over");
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
        // It has nothing to say any more.
        let _ = self.writer.take().map(JoinHandle::join);
    }
}

/// Tells when each write was acknowledged.
fn write(servers: &[SocketAddr], stop: &AtomicBool, acks: &Sender<Instant>) {
    for server in servers.iter().cycle() {
        if stop.load(Ordering::Relaxed) {
            break;
        }
        // Whatever goes wrong, another server is tried.
        let _ = write_to(*server, stop, acks);
        thread::sleep(RETRY_DELAY);
    }
}

fn write_to(server: SocketAddr, stop: &AtomicBool, acks: &Sender<Instant>) -> Result<()> {
    let mut session = Session::open(server, TIMEOUT_MS)?;
    session.connection.set_timeout(REQUEST_TIMEOUT)?;
    // It may be there already.
    let _ = session.create(AvailabilityProbe::PATH, b"", CreateMode::Persistent);
    while !stop.load(Ordering::Relaxed) {
        session.set_data(AvailabilityProbe::PATH, b"")?;
        acks.send(Instant::now())?;
    }
    session.close()
}
