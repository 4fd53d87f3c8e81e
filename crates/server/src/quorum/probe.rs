//! Opens new connections to another voter, as the next election would.
//!
//! # Invariant
//! A probe sends no greeting, which would replace the live link. Every release drops such a
//! connection without a log line.

use std::future::pending;
use std::io::{self, ErrorKind};
use std::net::Shutdown;
use std::time::{Duration, Instant};

use base::ServerId;
use bytes::BytesMut;
use tokio::time::{sleep, timeout};

use super::directory::Directory;
use crate::driver::probes::{Outcome, PeerProbes, Probe, RETRY_INTERVAL};
use crate::net::dialer::connect_to_any_host;
use crate::net::tls::peers::PeerTls;

/// The delay after a success. It catches an expiry and a revocation.
const INTERVAL: Duration = Duration::from_secs(60);

/// The shortest time between two probes, because anyone can request one.
const REST: Duration = Duration::from_millis(100);

/// How long the peer may take to judge this member's certificate, with its revocation checks.
const VERDICT_TIMEOUT: Duration = Duration::from_secs(10);

/// Probes `peer` on request, and with TLS also after a reload and at intervals.
pub(super) async fn probe_forever(directory: &Directory, probes: &PeerProbes, peer: ServerId) {
    let mut requests = probes.subscribe_requests();
    let mut reloads = directory.tls.dialing().map(|endpoint| endpoint.subscribe_reloads());
    let mut delay = RETRY_INTERVAL;
    let mut last_reload = None;

    loop {
        let reload_or_delay = async {
            let Some(reloads) = &mut reloads else { return pending().await };
            timeout(delay, reloads.changed()).await.is_ok()
        };
        tokio::select! {
            Ok(()) = requests.changed() => {}
            has_reloaded = reload_or_delay => {
                last_reload = has_reloaded.then(Instant::now).or(last_reload);
            }
        }

        delay = RETRY_INTERVAL;
        if directory.view.borrow().is_voter(peer) && probes.may_probe(peer) {
            let started = Instant::now();
            let outcome = probe(directory, peer).await;

            // After a reload the peer must probe back, which it does not while its last probe is
            // recent. So a second probe follows.
            let is_settled = last_reload.is_none_or(|at| started >= at + RETRY_INTERVAL);
            if outcome == Outcome::Reached && is_settled {
                delay = INTERVAL;
            }
            probes.record(peer, Probe { started, outcome });
        }
        sleep(REST).await;
    }
}

async fn probe(directory: &Directory, peer: ServerId) -> Outcome {
    // Both ports have the same TLS settings, so one handshake is enough.
    let quorum = directory.endpoints(peer, |it| it.quorum_port);
    let without_tls = PeerTls::default();
    let connect = async { connect_to_any_host(&quorum, &without_tls).await.map(drop) };

    match tokio::join!(try_election_port(directory, peer), connect) {
        (Ok(()), Ok(())) => Outcome::Reached,
        (Err(error), _) if error.kind() == ErrorKind::InvalidData => {
            Outcome::Refused(error.to_string())
        }
        _ => Outcome::Unreachable,
    }
}

async fn try_election_port(directory: &Directory, peer: ServerId) -> io::Result<()> {
    let (transport, _) = directory.dial(&directory.endpoints(peer, |it| it.election_port)).await?;
    if transport.tls().is_none() {
        return Ok(());
    }

    // In TLS 1.3, the peer judges the certificate after this side's handshake has ended. It then
    // sends an alert, or finds the end of the stream and closes. A `close_notify` would be unread
    // data after an alert, and the resulting reset could overtake that.
    platform::socket::shutdown(transport.socket(), Shutdown::Write);
    match timeout(VERDICT_TIMEOUT, transport.read_more(&mut BytesMut::new())).await? {
        Err(error) if error.kind() == ErrorKind::UnexpectedEof => Ok(()),
        verdict => verdict,
    }
}
