//! The results of this member's rehearsals, and the requests for new ones. The tasks in
//! `quorum::rehearsal` make them.

use std::collections::BTreeMap;
use std::time::Instant;

use base::ServerId;
use formats::rehearsal::{Outcome, Rehearsal, Step};
use parking_lot::Mutex;
use tokio::sync::watch;

/// The last completed attempt of one step.
#[derive(Clone, Debug)]
pub(crate) struct StepResult {
    pub(crate) started: Instant,
    pub(crate) outcome: Outcome,
    /// Why one side has refused the TLS handshake, if that is the failure.
    pub(crate) tls_refusal: Option<String>,
}

impl StepResult {
    pub(crate) fn new(started: Instant, outcome: Outcome) -> StepResult {
        StepResult { started, outcome, tls_refusal: None }
    }

    fn to_step(&self) -> Step {
        let age_ms = u64::try_from(self.started.elapsed().as_millis()).unwrap_or(u64::MAX);
        Step { age_ms, outcome: self.outcome.clone() }
    }
}

#[derive(Default)]
pub(crate) struct Rehearsals {
    disk: Mutex<Option<StepResult>>,
    peers: watch::Sender<BTreeMap<ServerId, StepResult>>,
    requests: watch::Sender<()>,
}

impl Rehearsals {
    pub(crate) fn of_peers(&self) -> BTreeMap<ServerId, StepResult> {
        self.peers.borrow().clone()
    }

    pub(crate) fn report(&self) -> Rehearsal {
        Rehearsal {
            disk: self.disk.lock().as_ref().map(StepResult::to_step),
            peers: self.peers.borrow().iter().map(|(peer, it)| (peer.0, it.to_step())).collect(),
        }
    }

    /// True if the peer is known to run Apache ZooKeeper or release 0.4.0.
    pub(crate) fn is_legacy(&self, peer: ServerId) -> bool {
        self.peers.borrow().get(&peer).is_some_and(|it| it.outcome == Outcome::Skipped)
    }

    pub(crate) fn record_disk(&self, result: StepResult) {
        *self.disk.lock() = Some(result);
    }

    /// Records a result, unless the peer has meanwhile turned out to be a legacy server.
    pub(crate) fn record_peer(&self, peer: ServerId, result: StepResult) {
        if !self.is_legacy(peer) {
            self.set(peer, Some(result));
        }
    }

    /// Records what kind of server has sent a peer's latest vote.
    pub(crate) fn record_vote(&self, peer: ServerId, is_legacy: bool) {
        if self.is_legacy(peer) != is_legacy {
            self.set(peer, is_legacy.then(|| StepResult::new(Instant::now(), Outcome::Skipped)));
        }
    }

    /// Drops the result for a server that has left.
    pub(crate) fn forget(&self, peer: ServerId) {
        self.set(peer, None);
    }

    fn set(&self, peer: ServerId, result: Option<StepResult>) {
        self.peers.send_modify(|results| {
            results.remove(&peer);
            results.extend(result.map(|result| (peer, result)));
        });
    }

    /// Asks for a rehearsal. It starts as soon as the last one is old enough.
    pub(crate) fn request(&self) {
        self.requests.send_replace(());
    }

    pub(crate) fn subscribe_requests(&self) -> watch::Receiver<()> {
        self.requests.subscribe()
    }

    /// Completes once each of `peers` has a result that has started `since`, or is skipped. The
    /// caller limits the time.
    pub(crate) async fn wait_for(&self, peers: &[ServerId], since: Instant) {
        let is_done = |it: &StepResult| it.started >= since || it.outcome == Outcome::Skipped;

        // The sender lives as long as `self`, so the wait cannot fail.
        let mut results = self.peers.subscribe();
        let _ =
            results.wait_for(|all| peers.iter().all(|it| all.get(it).is_some_and(is_done))).await;
    }
}
