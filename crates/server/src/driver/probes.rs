//! What new connections to the other voters have shown. The tasks in `quorum::probe` make them.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use base::ServerId;
use tokio::sync::watch;

/// The delay of the next probe after a failure or a reload.
pub(crate) const RETRY_INTERVAL: Duration = Duration::from_secs(3);

/// What became of a new connection to a voter.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Outcome {
    /// Both of its ports accept connections, and with TLS both sides accept the handshake.
    Reached,
    /// One side has refused the TLS handshake, for this cause.
    Refused(String),
    /// It is down, or the connection has broken. That shows nothing about TLS.
    Unreachable,
    /// Its votes are those of Apache ZooKeeper, so it is not probed.
    Java,
}

/// The last probe of one voter.
#[derive(Clone, Debug)]
pub(crate) struct Probe {
    pub(crate) started: Instant,
    pub(crate) outcome: Outcome,
}

/// The results of the probes, and the requests for new ones.
#[derive(Default)]
pub(crate) struct PeerProbes {
    results: watch::Sender<BTreeMap<ServerId, Probe>>,
    /// When probes were last requested.
    requests: watch::Sender<Option<Instant>>,
}

impl PeerProbes {
    pub(crate) fn results(&self) -> BTreeMap<ServerId, Probe> {
        self.results.borrow().clone()
    }

    fn is_java(&self, peer: ServerId) -> bool {
        self.results.borrow().get(&peer).is_some_and(|it| it.outcome == Outcome::Java)
    }

    /// False for Java, and for a peer that has not shown itself yet, which may be Java starting up.
    pub(crate) fn may_probe(&self, peer: ServerId) -> bool {
        self.results.borrow().get(&peer).is_some_and(|it| it.outcome != Outcome::Java)
    }

    /// Lets the probes of a peer begin. That also follows a real connection that TLS has refused,
    /// since such a peer can send no vote.
    pub(crate) fn enable(&self, peer: ServerId) {
        if !self.results.borrow().contains_key(&peer) {
            self.set(peer, Some(Probe { started: Instant::now(), outcome: Outcome::Unreachable }));
        }
    }

    /// Records the result of a probe, unless the peer has meanwhile turned out to run Java.
    pub(crate) fn record(&self, peer: ServerId, probe: Probe) {
        if !self.is_java(peer) {
            self.set(peer, Some(probe));
        }
    }

    /// Records which implementation has sent a peer's latest vote.
    pub(crate) fn record_vote(&self, peer: ServerId, is_java: bool) {
        if self.is_java(peer) != is_java {
            let java = Probe { started: Instant::now(), outcome: Outcome::Java };
            self.set(peer, is_java.then_some(java));
        }
        self.enable(peer);
    }

    /// Drops the result for a server that has left.
    pub(crate) fn forget(&self, peer: ServerId) {
        self.set(peer, None);
    }

    fn set(&self, peer: ServerId, probe: Option<Probe>) {
        self.results.send_modify(|results| {
            results.remove(&peer);
            results.extend(probe.map(|probe| (peer, probe)));
        });
    }

    pub(crate) fn subscribe_requests(&self) -> watch::Receiver<Option<Instant>> {
        self.requests.subscribe()
    }

    /// Answers another member's probe with this one's. Only that tests a certificate which the
    /// other presents when it accepts a connection. The pause keeps two members from answering each
    /// other for ever.
    pub(crate) fn probe_back(&self) {
        if self.requests.borrow().is_none_or(|last| last.elapsed() >= RETRY_INTERVAL) {
            self.requests.send_replace(Some(Instant::now()));
        }
    }

    /// Asks for new probes, and completes once each of `peers` has had one. The caller limits the
    /// time.
    pub(crate) async fn repeat(&self, peers: &[ServerId]) {
        let requested = Instant::now();
        self.requests.send_replace(Some(requested));

        let is_done = |probe: &Probe| probe.started >= requested || probe.outcome == Outcome::Java;
        let mut results = self.results.subscribe();
        // The sender lives as long as `self`, so the wait cannot fail.
        let _ =
            results.wait_for(|all| peers.iter().all(|it| all.get(it).is_none_or(is_done))).await;
    }
}
