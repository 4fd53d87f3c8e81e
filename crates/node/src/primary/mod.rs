//! Turns write requests into transactions. Only the primary does that: a standalone server, or the
//! leader during its epoch.
//!
//! # Invariants
//! - Zxids are assigned consecutively. A failed write takes one too.
//! - A request is checked against the overlay: the tree plus all transactions not yet applied.

mod closing;
mod initial_acls;
mod pending;
mod reaper;

use alloc::collections::VecDeque;

use base::{Now, SessionId, Zxid};
use tree::{Overlay, Rules, Tree, TxnContext};
use wire::{ErrorCode, Id, PathRequest, WriteRequest};

use self::closing::ClosingSessions;
pub use self::pending::AppendBatch;
pub(crate) use self::pending::OpenBatch;
use self::reaper::Reaper;
use crate::settings::Settings;

/// The party on whose behalf a transaction is prepared.
#[derive(Clone, Copy)]
pub(crate) struct Caller<'r> {
    pub(crate) session: SessionId,
    /// The request's xid; 0 for the server itself.
    pub(crate) cxid: i32,
    pub(crate) identities: &'r [Id<'static>],
}

impl Caller<'_> {
    /// The server acting on its own behalf.
    pub(crate) fn server(session: SessionId) -> Caller<'static> {
        Caller { session, cxid: 0, identities: &[] }
    }
}

/// Prepares transactions, in one epoch.
pub(crate) struct Preparer {
    rules: Rules,
    pub(crate) overlay: Overlay,
    /// The zxid of the last prepared transaction.
    last_zxid: Zxid,
    /// The session of each transaction that is not applied yet, oldest first.
    pending_sessions: VecDeque<SessionId>,
    /// The transactions that are not proposed yet.
    pub(crate) batch: OpenBatch,
    closing: ClosingSessions,
    reaper: Reaper,
    /// The zxid of the reaper's last deletion.
    last_reaped: Zxid,
}

impl Preparer {
    /// Starts with the zxid after `last_zxid`.
    pub(crate) fn new(settings: &Settings, tree: &Tree, last_zxid: Zxid, now: Now) -> Preparer {
        assert!(last_zxid >= tree.last_zxid(), "zxids after {last_zxid} are already applied");

        let mut preparer = Preparer {
            rules: settings.rules.clone(),
            overlay: Overlay::new(tree),
            last_zxid,
            pending_sessions: VecDeque::new(),
            batch: OpenBatch::default(),
            closing: ClosingSessions::resume(tree),
            reaper: Reaper::new(settings, now),
            last_reaped: Zxid::ZERO,
        };

        if let Some(owner) = &settings.auth_policy.initial_owner {
            preparer.prepare_initial_acls(tree, now, owner);
        }
        preparer
    }

    pub(crate) fn last_zxid(&self) -> Zxid {
        self.last_zxid
    }

    /// The session's last transaction that is not applied yet, apart from its moves.
    pub(crate) fn last_pending_of(&self, session: SessionId) -> Option<Zxid> {
        // Zxids are consecutive, so a transaction's distance from the back gives its zxid.
        let mut newest_first = self.pending_sessions.iter().rev().zip(0..);
        let (_, age) = newest_first.find(|(pending, _)| **pending == session)?;
        Some(Zxid(self.last_zxid.0 - age))
    }

    /// When sessions must next be closed or znodes reaped, on the monotonic clock.
    pub(crate) fn deadline_ms(&self) -> i64 {
        if self.closing.is_due() { 0 } else { self.reaper.deadline() }
    }

    /// Sets whether transactions that ZooKeeper 3.4 could not read are rejected as too long.
    pub(crate) fn limit_entries(&mut self, configured: &Rules, has_member_on_3_4: bool) {
        self.rules.entry_bytes_max = if has_member_on_3_4 {
            configured.entry_bytes_max_with_old_member()
        } else {
            configured.entry_bytes_max
        };
    }

    /// Prepares a request. An undecodable one (`None`) becomes an error transaction.
    pub(crate) fn prepare_request(
        &mut self,
        tree: &Tree,
        now: Now,
        caller: Caller<'_>,
        request: Option<&WriteRequest<'_>>,
    ) {
        match request {
            Some(WriteRequest::CloseSession) => self.close_session(tree, now, caller),
            Some(request) => self.prepare(tree, now, caller, request),
            None => self.prepare_error(now, caller, ErrorCode::MarshallingError),
        }
    }

    pub(crate) fn prepare_error(&mut self, now: Now, caller: Caller<'_>, code: ErrorCode) {
        let origin = self.assign_zxid(now, caller);
        self.batch.add(origin.zxid, |out| Overlay::prepare_error(&origin, code, out));
    }

    /// Prepares the error transaction that records a session's move.
    pub(crate) fn prepare_move(&mut self, now: Now, session: SessionId, cxid: i32) {
        // The zxid is the server's own, so that no handshake waits for it as for a write.
        let origin = self.assign_zxid(now, Caller::server(SessionId::NONE));
        let origin = TxnContext { session, cxid, ..origin };
        self.batch
            .add(origin.zxid, |out| Overlay::prepare_error(&origin, ErrorCode::SessionMoved, out));
    }

    /// Prepares the createSession transaction for the caller's session.
    pub(crate) fn prepare_session(
        &mut self,
        tree: &Tree,
        now: Now,
        caller: Caller<'_>,
        timeout_ms: i32,
    ) {
        let origin = self.assign_zxid(now, caller);
        self.batch.add(origin.zxid, |out| {
            self.overlay.prepare_session(tree, &origin, timeout_ms, out);
        });
    }

    /// Prepares the transaction that sets the configuration. Returns false if it has become an
    /// error transaction.
    pub(crate) fn prepare_reconfig(
        &mut self,
        tree: &Tree,
        now: Now,
        caller: Caller<'_>,
        text: &str,
    ) -> bool {
        let origin = self.assign_zxid(now, caller);
        let mut is_accepted = false;
        self.batch.add(origin.zxid, |out| {
            is_accepted = self.overlay.prepare_reconfig(tree, &self.rules, &origin, text, out);
        });
        is_accepted
    }

    /// Deletes the expired containers and TTL nodes that are due, or only passes over them.
    pub(crate) fn reap(&mut self, tree: &Tree, now: Now, is_suspended: bool) {
        // No backpressure applies to these deletions, so only one slice of them is in flight.
        if tree.last_zxid() >= self.last_reaped {
            self.reaper.scan_slice(tree, now);
        }

        while let Some(path) = self.reaper.next(tree, &self.overlay, now) {
            if is_suspended {
                continue;
            }

            let request = WriteRequest::DeleteContainer(PathRequest { path: path.into() });
            self.prepare(tree, now, Caller::server(SessionId::NONE), &request);
            self.last_reaped = self.last_zxid;
        }
    }

    /// Releases the state that was waiting for transactions up to `applied`.
    pub(crate) fn handle_applied(&mut self, applied: Zxid) {
        let pending = usize::try_from(self.last_zxid.0 - applied.0).unwrap_or(0);
        let applied_count = self.pending_sessions.len().saturating_sub(pending);
        self.pending_sessions.drain(..applied_count);

        self.overlay.prune_applied(applied);
        self.closing.handle_applied(applied);
    }

    fn prepare(&mut self, tree: &Tree, now: Now, caller: Caller<'_>, request: &WriteRequest<'_>) {
        let origin = self.assign_zxid(now, caller);
        self.batch.add(origin.zxid, |out| {
            self.overlay.prepare(tree, &self.rules, &origin, request, out);
        });
    }

    fn assign_zxid<'r>(&mut self, now: Now, caller: Caller<'r>) -> TxnContext<'r> {
        self.last_zxid = self.last_zxid.next();
        let Caller { session, cxid, identities } = caller;
        self.pending_sessions.push_back(session);
        TxnContext { session, cxid, zxid: self.last_zxid, wall_ms: now.wall_ms, identities }
    }
}
