//! The audit log (`audit.enable`): one line for each write of this server's clients, in ZooKeeper's
//! format.
//!
//! The core's turn only pairs requests with their results ([`tracker`]) and queues the records. One
//! thread formats and writes them ([`output`]).
//!
//! # Invariants
//! - A request never waits for the audit log. A record that does not fit in the queue is dropped,
//!   and a line in its place says how many were (C-115).
//! - Each write has its lines, also if its client has disconnected or its outcome is unknown.

mod logins;
mod output;
mod queue;
mod record;
mod tracker;

use std::io;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use sasl::ClientLogin;

use self::logins::KerberosLogins;
use self::output::Output;
use self::queue::RecordQueue;
use self::record::{Actor, Event, Record, Verdict};
pub(crate) use self::tracker::Tracker;
use crate::config::Audit;
use crate::memory::MemoryBudget;

/// The target of audit lines in the server's log. They must pass every filter and rate limit.
pub const AUDIT_TARGET: &str = "rookeeper_audit";

/// How long the server waits at its end for the queued records to be written.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(2);

/// A running audit log. Dropping it writes what is still queued.
pub(crate) struct AuditLog {
    queue: Arc<RecordQueue>,
    /// Locked during the core's turn, at the end, and briefly for the findings.
    pub(crate) tracker: Arc<Mutex<Tracker>>,
}

impl AuditLog {
    /// Opens the output and starts its thread. `server_user` is the user of the server's own events.
    pub(crate) fn start(config: &Audit, server_user: String) -> io::Result<AuditLog> {
        let bytes_max = MemoryBudget::AUDIT.bytes();
        let queue = Arc::new(RecordQueue::new(bytes_max));
        let output = Output::open(config.file.as_deref(), server_user)?;
        let records = queue.clone();
        std::thread::Builder::new().name("audit".into()).spawn(move || output.run(&records))?;
        let tracker = Arc::new(Mutex::new(Tracker::new(queue.clone(), bytes_max)));
        Ok(AuditLog { queue, tracker })
    }

    /// Records that the server has loaded the credentials of a JAAS section.
    pub(crate) fn record_login(&self, user: &str) {
        self.queue.push(logins::record(user, logins::LOGIN, true));
    }

    /// Records the ticket-granting tickets that `login` gets, or fails to get, from now on.
    pub(crate) fn observe_logins(&self, login: &ClientLogin) {
        let queue = self.queue.clone();
        let mut logins = KerberosLogins::default();
        login.observe_logins(move |principal, has_succeeded| {
            if let Some(operation) = logins.handle_attempt(has_succeeded) {
                queue.push(logins::record(principal, operation, has_succeeded));
            }
        });
    }

    pub(crate) fn record_start(&self, has_started: bool) {
        self.record("serverStart", Verdict::of(has_started));
    }

    pub(crate) fn record_stop(&self) {
        self.record("serverStop", Verdict::Invoked);
    }

    fn record(&self, operation: &'static str, verdict: Verdict) {
        self.queue.push(Record::new(Actor::Server(None), Event::new(operation, None), verdict));
    }
}

impl Drop for AuditLog {
    fn drop(&mut self) {
        self.tracker.lock().abandon_all();
        if !self.queue.close(FLUSH_TIMEOUT) {
            tracing::error!("audit lines dropped; the audit log was not written before the exit");
        }
    }
}
