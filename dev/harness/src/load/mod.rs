//! A write workload whose effects are fully predictable, for verifying the state after a crash.
//!
//! Each [`Worker`] pipelines writes of every kind below its own root. After any failure, each
//! subtree must equal the result of a prefix of its worker's writes that includes all acknowledged
//! ones. So no write is lost, duplicated, partially applied or reordered.

mod generator;
pub mod observed;
mod subtree;
mod worker;
mod write;

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::path::Path;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::mpsc::{self, Sender};
use std::thread;
use std::time::Duration;

use crate::processes::availability_probe::AvailabilityProbe;
use crate::{Kind, Settings};
use anyhow::{Context, Result, ensure};
use base::Zxid;
pub use observed::{ObservedNode, ObservedTree};
pub use worker::{DEPTH, Worker};

/// Returns settings for this workload: no session expiry, no reaping, frequent snapshots and log
/// rolls, and the I/O threads of the run's conditions.
#[must_use]
pub fn settings(folder: &Path) -> Settings {
    Settings::new(folder)
        .with_varied_threads()
        .line("maxSessionTimeout=600000")
        .property("zookeeper.snapCount=1500")
        .property("zookeeper.extendedTypesEnabled=true")
        .property("zookeeper.preAllocSize=64")
        .property("znode.container.checkIntervalMs=100000000")
}

/// Time limit for a burst to reach its goal.
const BURST_TIMEOUT: Duration = Duration::from_secs(60);

/// How a burst ends.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum BurstEnd {
    /// The workers wait for all replies and stay connected.
    Drained,
    /// The workers lose their connections with requests in flight.
    Interrupted,
    /// The workers' server loses its leader. Each worker writes on until it is disconnected, or
    /// until the burst has reached its goal a second time.
    LeaderLost,
}

/// The result of a burst.
#[derive(Clone, Copy, Debug, Default)]
pub struct Burst {
    /// Writes acknowledged.
    pub acknowledged: usize,
    /// Writes that were sent and not acknowledged.
    pub outstanding: usize,
}

/// State shared by the workers of a burst.
#[derive(Debug)]
pub struct Control {
    goal: usize,
    acknowledged: AtomicUsize,
    reached: Sender<Result<()>>,
    draining: AtomicBool,
    /// The number of acknowledged writes at which the workers drain.
    drain_at: AtomicUsize,
    interrupted: AtomicBool,
}

impl Control {
    fn acknowledge(&self) {
        if self.acknowledged.fetch_add(1, Ordering::Relaxed) + 1 == self.goal {
            // The receiver may be gone if another worker has failed.
            let _ = self.reached.send(Ok(()));
        }
    }

    fn is_draining(&self) -> bool {
        self.draining.load(Ordering::Acquire)
            || self.acknowledged.load(Ordering::Relaxed) >= self.drain_at.load(Ordering::Relaxed)
    }

    fn is_interrupted(&self) -> bool {
        self.interrupted.load(Ordering::Acquire)
    }
}

/// A workload made of several workers.
#[derive(Debug)]
pub struct Load {
    workers: Vec<Worker>,
}

impl Load {
    /// Creates the workers, each with a session and a root znode.
    ///
    /// # Errors
    /// Returns an error if a worker's setup fails.
    pub fn new(address: SocketAddr, workers: u64, seed: u64) -> Result<Load> {
        let begin = |n| Worker::new(address, format!("/w{n:02}"), seed ^ (n << 48));
        Ok(Load { workers: (0..workers).map(begin).collect::<Result<_>>()? })
    }

    /// Avoids the known bugs of any of `kinds` that may become the leader.
    #[must_use]
    pub fn led_by(mut self, kinds: &[Kind]) -> Load {
        let releases = kinds.iter().filter_map(|kind| match kind {
            Kind::Java(release) => Some(*release),
            Kind::Rookeeper(_) => None,
        });
        let oldest = releases.min();
        for worker in &mut self.workers {
            worker.generator.java = oldest;
        }
        self
    }

    /// Writes until `goal` writes are acknowledged, then calls `end`. With
    /// [`BurstEnd::Interrupted`], `end` must cause the workers to be disconnected.
    ///
    /// # Errors
    /// Returns an error if a reply is wrong or missing, or if `end` fails.
    pub fn burst(
        &mut self,
        address: SocketAddr,
        goal: usize,
        how: BurstEnd,
        end: impl FnOnce() -> Result<()>,
    ) -> Result<Burst> {
        let (reached, results) = mpsc::channel();
        let control = Control {
            goal,
            acknowledged: AtomicUsize::new(0),
            reached,
            draining: AtomicBool::new(false),
            drain_at: AtomicUsize::new(usize::MAX),
            interrupted: AtomicBool::new(false),
        };
        let control = &control;
        let outcome = thread::scope(|scope| {
            for worker in &mut self.workers {
                scope.spawn(move || {
                    // The first message ends the wait. If the goal was reached, that message was
                    // sent earlier.
                    let _ = control.reached.send(worker.run(address, control));
                });
            }
            let reached = results
                .recv_timeout(BURST_TIMEOUT)
                .context("timed out waiting for acknowledgments");
            let flag =
                if how == BurstEnd::Drained { &control.draining } else { &control.interrupted };
            flag.store(true, Ordering::Release);
            let outcome = reached.and_then(|reached| reached).and_then(|()| end());
            if outcome.is_err() {
                control.draining.store(true, Ordering::Release);
            } else if how == BurstEnd::LeaderLost {
                let acknowledged = control.acknowledged.load(Ordering::Relaxed);
                control.drain_at.store(acknowledged + goal, Ordering::Relaxed);
            }
            outcome
        });
        outcome?;
        results.try_iter().collect::<Result<Vec<()>>>()?;
        Ok(Burst {
            acknowledged: control.acknowledged.load(Ordering::Relaxed),
            outstanding: self.workers.iter().map(Worker::outstanding).sum(),
        })
    }

    /// Checks `tree` against the writes, and determines which unacknowledged writes took effect.
    ///
    /// # Errors
    /// Returns a detailed error if the tree does not match.
    pub fn verify(&mut self, tree: &ObservedTree) -> Result<()> {
        self.workers.iter_mut().try_for_each(|worker| worker.verify(tree))?;
        let roots: BTreeSet<&str> = self.workers.iter().map(Worker::root).collect();
        let ours = |path: &str| path.get(..4).is_some_and(|root| roots.contains(root));
        let others = |path: &str| {
            path == "/" || path == AvailabilityProbe::PATH || path.starts_with("/zookeeper")
        };
        let unexpected = tree.keys().find(|path| !ours(path) && !others(path));
        ensure!(unexpected.is_none(), "no worker created {unexpected:?}");
        self.assert_unique_zxids()
    }

    /// Checks that no two writes have the same zxid.
    fn assert_unique_zxids(&self) -> Result<()> {
        let mut zxids: Vec<Zxid> = self.workers.iter().flat_map(Worker::zxids).collect();
        zxids.sort_unstable();
        let twice = zxids.windows(2).find(|pair| pair[0] == pair[1]);
        ensure!(twice.is_none(), "two writes have the same zxid: {twice:?}");
        Ok(())
    }

    /// Reconnects each worker to its old session.
    ///
    /// # Errors
    /// Returns an error if the server rejects a session that was not closed.
    pub fn resume(&mut self, address: SocketAddr) -> Result<()> {
        self.workers.iter_mut().try_for_each(|worker| worker.resume(address))
    }

    /// Returns the total number of acknowledged writes that succeeded.
    #[must_use]
    pub fn successes(&self) -> usize {
        self.workers.iter().map(Worker::successes).sum()
    }
}
