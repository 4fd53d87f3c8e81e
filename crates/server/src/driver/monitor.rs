//! Turns what the core reports into logs, metrics and audit records.

use std::sync::atomic::Ordering;

use base::{ServerId, SessionId, Zxid};
use metrics::{Counter, CounterSet, Refusal, Summary, namespace};
use node::zab::MemberAddress;
use node::{
    Admission, ClientWrite, Completion, ForcedClose, KeeperOffer, Monitor, Query, RejectedReconfig,
    Replica, SlowRequest, WithheldEvent,
};
use tree::{Change, ConnId, Outcome, SessionTracker, Tree, TtlChanges};
use wire::{ErrorCode, EventType, LogEntry, TxnHeader};

use super::shell::DriverShell;
use crate::audit::Tracker;
use crate::net::traffic::{record_read, record_write};

impl DriverShell<'_> {
    /// Runs `record` if the audit log is enabled.
    fn audit(&self, record: impl FnOnce(&mut Tracker)) {
        if let Some(tracker) = self.audit {
            record(&mut tracker.lock());
        }
    }

    /// Counts an error that is in no reply's header. The outbox counts the others.
    fn count_error(&self, conn: ConnId, code: i32) {
        if let Some(client) = self.clients.get(&conn) {
            client.outbox.lock().errors.add(code);
        }
    }
}

impl Monitor for DriverShell<'_> {
    fn on_abandoned(&mut self, conn: ConnId, reason: &'static str) {
        self.recorder.refused(Refusal::Failover);
        if let Some(client) = self.clients.get(&conn) {
            tracing::info!(peer = %client.peer, session = %client.state.session(), reason, "closing the connection");
        }
    }

    fn on_lease_fallback(&mut self) {
        tracing::warn!(
            "replication lag exceeds the session lease; reads may be stale, and an election would \
             disconnect this server's clients"
        );
    }

    fn on_keeper_offer(&mut self, offer: KeeperOffer) {
        match offer {
            KeeperOffer::All => tracing::info!("Keeper extensions are on"),
            KeeperOffer::Reads => tracing::warn!(
                "Keeper extensions are limited to reads; writes need a leader with rookeeper.keeperExtensions=true"
            ),
            KeeperOffer::Shadowed => tracing::warn!(
                "Keeper extensions are off because the znode /keeper exists; move or delete it"
            ),
        }
    }

    fn on_all_closed(&mut self) {
        self.audit(Tracker::abandon_all);
    }

    fn on_admission(&mut self, admission: Admission, waited_ms: i64) {
        let recorder = self.recorder;
        match admission {
            Admission::Waiting => {
                recorder.add(Counter::RequestThrottleWaitCount, 1);
                return;
            }
            Admission::Dropped => {
                recorder.refused(Refusal::StaleRequest);
                recorder.add(Counter::StaleRequestsDropped, 1);
                return;
            }
            Admission::LacksMemory => {
                recorder.refused(Refusal::Memory);
                recorder.add(Counter::ThrottledOps, 1);
                return;
            }
            Admission::TooLate => {
                recorder.refused(Refusal::QueueTimeout);
                recorder.add(Counter::ThrottledOps, 1);
            }
            Admission::AdmittedStale => recorder.add(Counter::StaleRequests, 1),
            Admission::Admitted => {}
        }

        self.turn.record_admitted(u64::try_from(waited_ms).unwrap_or(0));
    }

    fn on_session_expired(&mut self, session: SessionId, timeout_ms: i32) {
        self.recorder.add(Counter::StaleSessionsExpired, 1);
        self.log_expiry(session, timeout_ms);
    }

    fn on_newer_zxid(&mut self, conn: ConnId, session: SessionId, seen: Zxid, own: Zxid) {
        self.log_newer_zxid(conn, session, seen, own);
    }

    fn on_invited(&mut self, session: SessionId, server: ServerId, address: &MemberAddress) {
        let peers = Vec::from_iter(address.peers.iter().map(ToString::to_string));
        tracing::info!(
            server = server.0,
            address = peers.join("|"),
            %session,
            "invited a server; it may sync before it is a member"
        );
    }

    fn on_reconfig_rejected(&mut self, rejected: &RejectedReconfig<'_>) {
        self.log_rejected_reconfig(rejected);
    }

    fn on_forced_close(&mut self, conn: ConnId, close: &ForcedClose<'_>) {
        self.audit(|tracker| tracker.handle_forced_close(close));
        self.log_forced_close(conn, close);
    }

    fn on_forced_disconnect(&mut self, by: ConnId, target: ConnId) {
        self.log_forced_disconnect(by, target);
    }

    fn answer_query(
        &mut self,
        query: Query<'_>,
        replica: &Replica,
        local: &SessionTracker,
    ) -> Result<Vec<u8>, ErrorCode> {
        // The answer reads the connections' statistics, which must include this turn's replies.
        self.record_completions();
        self.encode_answer(query, replica, local)
    }

    fn on_completed(&mut self, conn: ConnId, answered: Completion) {
        self.add_completion(conn, answered);
    }

    fn on_multi_failed(&mut self, conn: ConnId, code: i32) {
        self.count_error(conn, code);
    }

    fn on_event_withheld(&mut self, conn: ConnId, withheld: WithheldEvent<'_>) {
        self.count_error(conn, ErrorCode::NoAuth.code());
        if self.is_traced {
            self.observe_withheld(conn, withheld);
        }
    }

    fn on_slow_request(&mut self, conn: ConnId, request: &SlowRequest<'_>) {
        self.log_if_slow(conn, request);
    }

    fn on_read(&mut self, body: &[u8], bytes: usize) {
        record_read(self.recorder, body, bytes);
    }

    fn on_commit(&mut self, header: &TxnHeader) {
        self.writers.applied = header.zxid;

        let age_ms = u64::try_from(self.now.wall_ms.saturating_sub(header.time_ms)).ok();
        self.turn.record_commit(age_ms);
    }

    fn on_ttl_changes(&mut self, changes: TtlChanges) {
        self.recorder.ttl_nodes_changed(changes);
    }

    fn on_write_started(&mut self, write: &ClientWrite<'_>) {
        self.writers.handle_write(write, self.sessions);
        self.audit(|tracker| tracker.handle_started(write));
    }

    fn on_write_rejected(&mut self, write: &ClientWrite<'_>) {
        self.audit(|tracker| tracker.handle_rejected(write));
    }

    fn on_applying(&mut self, entry: &LogEntry<'_>, tree: &Tree) {
        self.audit(|tracker| tracker.handle_applying(entry, tree));
        self.track_session_ends(&entry.header, tree);
        if self.is_traced {
            self.record_observations(tree);
        }
    }

    fn on_applied(&mut self, header: &TxnHeader, outcome: &Outcome<'_>) {
        self.audit(|tracker| tracker.handle_applied(header, outcome));
    }

    fn on_change(&mut self, change: &Change<'_>) {
        self.audit(|tracker| tracker.handle_change(change));
        record_write(self.recorder, change);
    }

    fn on_quota_exceeded(&mut self, path: &str) {
        self.recorder.refused(Refusal::Quota);
        if let Some(namespace) = namespace(path) {
            self.recorder.add_set(CounterSet::QuotaExceededErrorPerNamespace, namespace, 1);
        }
    }

    fn on_digest_mismatch(&mut self, zxid: Zxid, is_first: bool) {
        self.recorder.add(Counter::DigestMismatchesCount, 1);
        if is_first {
            tracing::error!(
                %zxid,
                "digest mismatch: this server's tree differs from the leader's; unless it resyncs by \
                 itself, stop the server that is wrong and run `rookeeper recover resync` there"
            );
        }
    }

    fn on_watches_fired(&mut self, event: EventType, watches: usize) {
        self.driver.has_progress.store(true, Ordering::Relaxed);

        let summary = match event {
            EventType::NodeCreated => Summary::NodeCreatedWatchCount,
            EventType::NodeDeleted => Summary::NodeDeletedWatchCount,
            EventType::NodeDataChanged => Summary::NodeChangedWatchCount,
            EventType::NodeChildrenChanged => Summary::NodeChildrenWatchCount,
        };
        self.recorder.sample(summary, watches as u64);
    }
}
