//! Traces (C-258): what the clients of this server do, for the operators who poll for it.
//!
//! - `client`: who a line is about. `operation`: what a request asks for, and what that needs.
//! - `tracer`: one operator's filter, and its `lines` in a `buffer`.
//! - `trial`: holds ACLs that are not set yet against requests, watches and ephemerals.
//!
//! # Invariants
//! - Without a trace, a request costs the test of a flag.
//! - No client waits for an operator. A full buffer loses lines, and counts them.
//! - A line has no value, password or hash, and no path that its reader could not list (C-248).
//! - A refusal is explained from the tree as it was when the request was answered.

mod buffer;
mod client;
mod lines;
mod operation;
mod tracer;
mod trial;

use std::sync::atomic::{AtomicBool, Ordering};

use base::{ServerId, SessionId};
use node::{Query, Replica, Settings};
use parking_lot::RwLock;
use tree::{ConnId, Tree};
use wire::ErrorCode;
use wire::trace::TraceFilter;

pub(crate) use self::client::Client;
pub(crate) use self::lines::{Exchange, Notice};
use self::tracer::{Scene, Tracer};

/// Each trace has a buffer, and looks at every request.
const TRACES_MAX: usize = 8;

/// A trace ends after this long without a poll.
const LAPSE_MS: i64 = 10_000;

/// The running traces of a server. Only the core's turn starts and ends them.
pub(crate) struct Traces {
    settings: Settings,
    is_active: AtomicBool,
    tracers: RwLock<Vec<Tracer>>,
}

impl Traces {
    pub(crate) fn new(settings: Settings) -> Traces {
        Traces { settings, is_active: AtomicBool::new(false), tracers: RwLock::default() }
    }

    /// True while any trace runs.
    #[inline]
    pub(crate) fn is_active(&self) -> bool {
        self.is_active.load(Ordering::Relaxed)
    }

    /// Starts a trace for the session that asks. A trial also scans what `connections` have.
    pub(crate) fn start(
        &self,
        query: Query<'_>,
        filter: &TraceFilter,
        connections: impl Iterator<Item = ConnId>,
        now_ms: i64,
    ) -> Result<(), ErrorCode> {
        let tracer = Tracer::new(query, filter, connections, now_ms)?;

        let mut tracers = self.tracers.write();
        tracers.retain(|it| it.owner != query.session);
        if tracers.len() == TRACES_MAX {
            return Err(ErrorCode::QuotaExceeded);
        }

        tracers.push(tracer);
        self.is_active.store(true, Ordering::Relaxed);
        Ok(())
    }

    /// Returns the encoded page that follows `cursor`. `find_client` serves the scan of a trial.
    pub(crate) fn poll(
        &self,
        (owner, cursor): (SessionId, i64),
        replica: &Replica,
        members: Vec<ServerId>,
        find_client: impl Fn(ConnId) -> Option<Client>,
        now_ms: i64,
    ) -> Result<Vec<u8>, ErrorCode> {
        let tracers = self.tracers.read();
        let tracer = tracers.iter().find(|it| it.owner == owner).ok_or(ErrorCode::NoNode)?;
        tracer.polled_ms.store(now_ms, Ordering::Relaxed);
        tracer.buffer.lock().confirm(cursor);

        let scene = Scene { settings: &self.settings, tree: &replica.tree, tracer };
        let is_scanning = scene.scan(replica, find_client);
        Ok(tracer.buffer.lock().encode_page(members, is_scanning))
    }

    /// Ends the trace of the session `ended`, and those that have lapsed.
    pub(crate) fn sweep(&self, ended: Option<SessionId>, now_ms: i64) {
        let is_over = |tracer: &Tracer| {
            Some(tracer.owner) == ended
                || now_ms - tracer.polled_ms.load(Ordering::Relaxed) > LAPSE_MS
        };

        // The write lock would wait for every thread that records.
        if self.tracers.read().iter().any(is_over) {
            let mut tracers = self.tracers.write();
            tracers.retain(|tracer| !is_over(tracer));
            self.is_active.store(!tracers.is_empty(), Ordering::Relaxed);
        }
    }

    /// Records an answered request, and the watches that it has set.
    pub(crate) fn record_request(&self, tree: &Tree, client: &Client, exchange: &Exchange<'_>) {
        self.visit(tree, client, |scene| match &scene.tracer.trial {
            Some(trial) => scene.try_request(trial, client, exchange),
            None => scene.record_request(client, exchange),
        });
    }

    /// Records anything other than a request.
    pub(crate) fn record_notice(&self, tree: &Tree, client: &Client, notice: &Notice) {
        self.visit(tree, client, |scene| {
            if scene.tracer.trial.is_none() {
                scene.record_notice(client, notice);
            }
        });
    }

    fn visit(&self, tree: &Tree, client: &Client, record: impl Fn(Scene<'_>)) {
        let settings = &self.settings;
        for tracer in self.tracers.read().iter().filter(|it| it.selects(settings, client)) {
            record(Scene { settings, tree, tracer });
        }
    }
}
