//! The thread that talks to the KDC for a learner.
//!
//! It holds a ticket for every other member and renews each before it expires, so an election needs
//! no KDC. A connection that finds no valid ticket asks the thread for one. A ticket that a peer
//! refuses is replaced early, and stays in use until then.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, RecvTimeoutError, SyncSender, sync_channel};
use std::time::{Duration, Instant};
use std::{io, thread};

use parking_lot::Mutex;
use sasl::{ClientLogin, Initiator, Mechanism, Service};
use tokio::sync::oneshot;

/// Capacity of the queue of requests. A connection that finds it full fails and is retried.
const REQUESTS_MAX: usize = 64;

/// The first and the longest backoff after a failed renewal.
const BACKOFF_MIN: Duration = Duration::from_secs(1);
const BACKOFF_MAX: Duration = Duration::from_secs(60);

/// The longest sleep. Tickets expire by the wall clock, which may jump.
const SLEEP_MAX: Duration = Duration::from_secs(600);

/// An initiator and its first token.
type Started = (Initiator, Vec<u8>);

enum Request {
    /// Start an exchange with a principal for which there is no valid ticket.
    Start { principal: String, reply: oneshot::Sender<Result<Started, sasl::Error>> },
    /// A ticket has become due for renewal.
    Renew,
    /// The membership has changed.
    PrincipalsChanged,
}

/// The principals of the other members.
type Principals = Arc<Mutex<BTreeSet<String>>>;

/// Makes initiators without blocking. Dropping it ends the thread.
pub(super) struct Initiators {
    login: ClientLogin,
    requests: SyncSender<Request>,
    principals: Principals,
}

impl Initiators {
    /// Starts the thread if the login uses Kerberos.
    pub(super) fn start(login: ClientLogin) -> Self {
        let principals = Principals::default();
        let (requests, receiver) = sync_channel(REQUESTS_MAX);
        if login.mechanism() == Mechanism::Kerberos {
            let renewer = Renewer {
                login: login.clone(),
                principals: principals.clone(),
                failure: None,
                backoff: BACKOFF_MIN,
            };
            let thread = thread::Builder::new().name("kerberos".into());
            if let Err(error) = thread.spawn(move || renewer.run(&receiver)) {
                tracing::error!(%error, "failed to spawn Kerberos thread; cannot join the ensemble");
            }
        }

        Self { login, requests, principals }
    }

    /// Sets the principals for which the thread holds tickets.
    pub(super) fn set_principals(&self, principals: BTreeSet<String>) {
        *self.principals.lock() = principals;
        // If the queue is full, a connection asks for its ticket. DIGEST-MD5 has no thread.
        let _ = self.requests.try_send(Request::PrincipalsChanged);
    }

    /// True if an exchange with `principal` needs no KDC.
    pub(super) fn is_ready(&self, principal: &str) -> bool {
        self.login.try_initiator(Service::Quorum, principal).is_some()
    }

    /// Starts an exchange with `principal`. The caller limits the wait.
    pub(super) async fn get(&self, principal: &str) -> io::Result<Started> {
        if let Some(started) = self.login.try_initiator(Service::Quorum, principal) {
            return started.map_err(io::Error::other);
        }
        let (reply, replied) = oneshot::channel();
        let queued = self.requests.try_send(Request::Start { principal: principal.into(), reply });
        queued.map_err(|_| io::Error::other("cannot queue a request to the KDC"))?;
        replied.await.map_err(io::Error::other)?.map_err(io::Error::other)
    }

    /// Has the thread replace a ticket that the peer has refused.
    pub(super) fn replace_ticket(&self, principal: &str) {
        self.login.mark_ticket_refused(principal);
        // If the queue is full, the next refusal asks again. DIGEST-MD5 has no thread.
        let _ = self.requests.try_send(Request::Renew);
    }
}

struct Renewer {
    login: ClientLogin,
    principals: Principals,
    /// The last failure that was logged.
    failure: Option<sasl::Error>,
    backoff: Duration,
}

impl Renewer {
    fn run(mut self, requests: &Receiver<Request>) {
        let mut due = Instant::now();
        let mut renewed = Instant::now();
        loop {
            if Instant::now() >= due {
                let pause = self.renew_all();
                renewed = Instant::now();
                due = renewed + pause;
            }

            match requests.recv_timeout(due.saturating_duration_since(Instant::now())) {
                Ok(Request::Start { principal, reply }) if !reply.is_closed() => {
                    // The connection may have timed out meanwhile.
                    let _ = reply.send(self.login.initiator(Service::Quorum, &principal));
                }
                // A peer that refuses every ticket causes one request per backoff.
                Ok(Request::Renew) => due = due.min(renewed + self.backoff),
                Ok(Request::PrincipalsChanged) => due = Instant::now(),
                Ok(Request::Start { .. }) | Err(RecvTimeoutError::Timeout) => {}
                Err(RecvTimeoutError::Disconnected) => return,
            }
        }
    }

    /// Renews the tickets that are due, and returns the time until the next round.
    fn renew_all(&mut self) -> Duration {
        let mut pause = SLEEP_MAX;
        let mut failure = None;
        let principals = self.principals.lock().clone();
        for principal in &principals {
            match self.login.renew(Some(principal)) {
                Ok(due) => pause = pause.min(due.unwrap_or(SLEEP_MAX)),
                // If no KDC answers, the other requests would only wait as well.
                Err(error) if error.is_transient() => {
                    failure = Some(error);
                    break;
                }
                Err(error) => failure = failure.or(Some(error)),
            }
        }

        match &failure {
            Some(error) if self.failure != failure => {
                tracing::warn!(%error, "cannot get Kerberos tickets; retrying");
            }
            None if self.failure.is_some() => tracing::info!("got Kerberos tickets again"),
            _ => {}
        }
        self.failure = failure;

        if self.failure.is_some() {
            pause = pause.min(self.backoff);
            self.backoff = (2 * self.backoff).min(BACKOFF_MAX);
        } else {
            self.backoff = BACKOFF_MIN;
        }
        pause.max(BACKOFF_MIN)
    }
}
