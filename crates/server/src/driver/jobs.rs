//! The queue of a member's background jobs.

use std::sync::Arc;
use std::thread;

use base::{ServerId, Zxid};
use engine::{Attempt, LiveSnapshot, Shared};
use node::zab::Comparison;
use tokio::sync::mpsc::{self, error::TrySendError};
use tree::View;

use crate::net::link::SyncWriter;

/// Far more than are expected: each link has one sync transfer, and one connection attempt is valid.
const JOBS_MAX: usize = 1024;

/// Work that takes too long to run under the driver's lock.
pub(crate) enum BackgroundJob {
    /// Connect to a leader.
    Connect(ServerId, Attempt),
    /// Connect to a follower's observer master port.
    ConnectToMaster(ServerId, Attempt),
    /// Synchronize a learner up to `view`. If the link is gone, only release the view.
    SyncLearner {
        to: Option<SyncWriter>,
        /// The learner's last zxid, if a DIFF from the log may be possible.
        since: Option<Zxid>,
        comparison: Option<Box<Comparison>>,
        is_in_epoch: bool,
        view: View,
    },
    /// Send a learner the transactions after `since` from the log.
    SendLog { to: SyncWriter, since: Zxid, upto: Zxid },
}

pub(crate) struct JobQueue {
    sender: mpsc::Sender<BackgroundJob>,
    shared: Arc<Shared>,
}

impl JobQueue {
    pub(crate) fn new(shared: Arc<Shared>) -> (JobQueue, mpsc::Receiver<BackgroundJob>) {
        let (sender, receiver) = mpsc::channel(JOBS_MAX);
        (JobQueue { sender, shared }, receiver)
    }

    /// Queues a job, or drops it if the queue is full. Then the connection attempt times out, or the
    /// learner's link closes.
    pub(crate) fn push(&self, job: BackgroundJob) {
        // The receiver is gone during shutdown.
        let Err(TrySendError::Full(job)) = self.sender.try_send(job) else { return };
        tracing::error!("background job queue full; a link to a peer must be opened again");

        if let BackgroundJob::SyncLearner { view, .. } = job {
            // Ending the view takes the replica's write lock, and the caller may hold the read lock.
            let shared = self.shared.clone();
            drop(thread::Builder::new().spawn(move || drop(LiveSnapshot::new(&shared, view))));
        }
    }
}
