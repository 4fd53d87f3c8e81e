//! Rehearses what an election needs: new connections to both ports of each other voter, with TLS
//! and SASL, and an fsync in each data directory.
//!
//! # Invariants
//! - A rehearsal consists of [inquiries](super::inquiry), so it replaces no link and raises no
//!   epoch.
//! - It skips a voter that is known to run Apache ZooKeeper or release 0.4.0.
//! - Anyone can request one. So it asks no KDC, stays off the disk thread, and starts at most once
//!   per [`INTERVAL`].

use std::future::pending;
use std::io::{self, ErrorKind};
use std::net::Shutdown;
use std::path::PathBuf;
use std::sync::Arc;
use std::thread;
use std::time::{Duration, Instant};

use base::ServerId;
use bytes::BytesMut;
use formats::rehearsal::{INTERVAL, Outcome};
use tokio::sync::oneshot;
use tokio::time::{sleep, sleep_until, timeout};
use wire::{InquiryAnswer, Responder};

use super::directory::{Directory, describe};
use super::gate::Gate;
use super::inquiry::Inquirer;
use crate::driver::Driver;
use crate::driver::rehearsals::{Rehearsals, StepResult};
use crate::net::dialer::Endpoint;

/// With TLS, the delay after a success. It catches an expiry and a revocation.
const TLS_INTERVAL: Duration = Duration::from_secs(60);

/// The limit for each port. It leaves a peer time for its revocation checks.
const PORT_TIMEOUT: Duration = Duration::from_secs(10);

/// Why an election would fail with a peer.
pub(super) struct Failure {
    pub(super) cause: String,
    /// As in [`StepResult`].
    tls_refusal: Option<String>,
}

impl From<String> for Failure {
    fn from(cause: String) -> Failure {
        Failure { cause, tls_refusal: None }
    }
}

/// Rehearses with `peer` on request, and with TLS also after a reload and at intervals.
pub(super) async fn rehearse_forever(gate: &Gate, rehearsals: &Rehearsals, peer: ServerId) {
    let directory = &gate.inquirer.directory;
    let mut requests = rehearsals.subscribe_requests();
    let mut reloads = directory.tls.dialing().map(|endpoint| endpoint.subscribe_reloads());
    let mut earliest = Instant::now();

    // A peer that has not voted yet may be Apache ZooKeeper, which is still starting.
    let mut delay = TLS_INTERVAL;

    loop {
        let requested = async {
            sleep_until(earliest.into()).await;
            requests.changed().await
        };
        let reloaded_or_due = async {
            let Some(reloads) = &mut reloads else { return pending().await };
            timeout(delay, reloads.changed()).await.is_ok()
        };
        let has_reloaded = tokio::select! {
            biased;
            has_reloaded = reloaded_or_due => has_reloaded,
            Ok(()) = requested => false,
        };

        delay = INTERVAL;
        if directory.view.borrow().is_voter(peer) && !rehearsals.is_legacy(peer) {
            requests.mark_unchanged();

            // Only the peer's own rehearsal tests a new certificate with which this member accepts.
            let result = rehearse_with(gate, peer, has_reloaded).await;
            if result.outcome == Outcome::Passed {
                delay = TLS_INTERVAL;
            }
            earliest = result.started + INTERVAL;
            rehearsals.record_peer(peer, result);
        }
    }
}

async fn rehearse_with(gate: &Gate, peer: ServerId, asks_back: bool) -> StepResult {
    let started = Instant::now();
    let Inquirer { directory, auth, .. } = &gate.inquirer;

    let endpoints = directory.endpoints(peer, |it| it.election_port);
    if !endpoints.iter().all(|it| auth.can_log_in_at_once(it.host.name())) {
        let cause = "there is no valid Kerberos ticket for it; check the KDC";
        return StepResult::new(started, Outcome::Failed(cause.into()));
    }

    let is_foreign = |it: &Responder| {
        it.ensemble.zip(gate.responder().ensemble).is_some_and(|(theirs, ours)| theirs != ours)
    };
    let outcome = match try_ports(&gate.inquirer, peer, asks_back).await {
        Ok(InquiryAnswer::Process(responder)) if is_foreign(&responder) => {
            let address = describe(&endpoints);
            Outcome::Failed(format!("a member of another ensemble answers at {address}"))
        }
        Ok(InquiryAnswer::Process(_)) => Outcome::Passed,
        Ok(InquiryAnswer::Legacy) => Outcome::Skipped,
        Err(Failure { cause, tls_refusal }) => {
            return StepResult { started, outcome: Outcome::Failed(cause), tls_refusal };
        }
    };
    StepResult::new(started, outcome)
}

/// Checks that `peer` answers at both ports of its line. A legacy server can answer only at the
/// election port.
pub(super) async fn try_ports(
    inquirer: &Inquirer,
    peer: ServerId,
    asks_back: bool,
) -> Result<InquiryAnswer, Failure> {
    let directory = &inquirer.directory;
    let election = directory.endpoints(peer, |it| it.election_port);
    let asking = inquirer.ask_election_port(&election, asks_back);
    let answer = try_port("election", &election, directory, asking).await?;

    let InquiryAnswer::Process(responder) = answer else { return Ok(answer) };
    if responder.server != peer {
        let ServerId(other) = responder.server;
        return Err(format!("server {other} answers at {}", describe(&election)).into());
    }

    // At a shared port, only the leader answers.
    let quorum = directory.endpoints(peer, |it| it.quorum_port);
    if quorum.iter().any(|it| Some(it.port) == responder.shared_quorum_port) {
        return Ok(answer);
    }

    match try_port("quorum", &quorum, directory, inquirer.ask_quorum_port(&quorum)).await? {
        InquiryAnswer::Process(same) if same.fingerprint == responder.fingerprint => Ok(answer),
        _ => Err(format!("another server answers at the quorum port {}", describe(&quorum)).into()),
    }
}

/// Limits the time of an inquiry at a port, and explains its failure.
async fn try_port(
    name: &str,
    at: &[Endpoint],
    directory: &Directory,
    inquiry: impl Future<Output = io::Result<InquiryAnswer>>,
) -> Result<InquiryAnswer, Failure> {
    let mut error = match timeout(PORT_TIMEOUT, inquiry).await {
        Ok(Ok(answer)) => return Ok(answer),
        Ok(Err(error)) => error,
        Err(_) => ErrorKind::TimedOut.into(),
    };

    let is_refusal = |error: &io::Error| error.kind() == ErrorKind::InvalidData;
    let may_hide_refusal = directory.tls.dialing().is_some()
        && !matches!(
            error.kind(),
            ErrorKind::InvalidData | ErrorKind::TimedOut | ErrorKind::ConnectionRefused
        );
    if may_hide_refusal && let Ok(Err(alert)) = timeout(PORT_TIMEOUT, try_tls(directory, at)).await
    {
        error = if is_refusal(&alert) { alert } else { error };
    }

    let cause = match error.kind() {
        ErrorKind::UnexpectedEof | ErrorKind::ConnectionReset | ErrorKind::BrokenPipe => {
            "the connection was closed without an answer".to_owned()
        }
        _ => error.to_string(),
    };
    Err(Failure {
        cause: format!("{name} port {}: {cause}", describe(at)),
        tls_refusal: is_refusal(&error).then_some(cause),
    })
}

/// Makes a handshake alone. In TLS 1.3, the peer judges the certificate after this side's handshake
/// has ended, and data that it has not read would cause a reset, which can overtake its alert.
async fn try_tls(directory: &Directory, at: &[Endpoint]) -> io::Result<()> {
    let (transport, _) = directory.dial(at).await?;
    platform::socket::shutdown(transport.socket(), Shutdown::Write);
    transport.read_more(&mut BytesMut::new()).await
}

/// Tests the disks on request. A test that hangs holds up the later ones, so it blocks one thread.
pub(super) async fn rehearse_disks_forever(driver: Arc<Driver>) {
    let Some(links) = &driver.links else { return };
    let mut requests = links.rehearsals.subscribe_requests();

    while requests.changed().await.is_ok() {
        let started = Instant::now();
        let dirs = driver.shared.directory.layout().dirs().map(PathBuf::from).collect();
        let outcome = try_disks(dirs).await.map_or_else(Outcome::Failed, |()| Outcome::Passed);

        links.rehearsals.record_disk(StepResult::new(started, outcome));
        sleep(INTERVAL.saturating_sub(started.elapsed())).await;
    }
}

/// The thread is not one of the runtime's, for which a shutdown would wait.
async fn try_disks(dirs: Vec<PathBuf>) -> Result<(), String> {
    let try_one = |dir: &PathBuf| {
        platform::file::check_durable(dir).map_err(|error| format!("{}: {error}", dir.display()))
    };

    let (sender, result) = oneshot::channel();
    let run = move || drop(sender.send(dirs.iter().try_for_each(try_one)));
    thread::Builder::new().name("rehearsal".into()).spawn(run).map_err(|it| it.to_string())?;
    result.await.map_err(|error| error.to_string())?
}
