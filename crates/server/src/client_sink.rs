//! The server's implementation of `node::Sink`: writes the core's output to client outboxes and
//! records metrics.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use base::{Now, SessionId, Zxid};
use node::{Completion, Sink};
use tree::{Change, ConnId};
use wire::{EventType, TxnHeader};

use crate::connection_handle::ConnectionHandle;
use crate::driver::Connections;
use crate::large_requests::LargeRequests;
use crate::metrics::{Counter, CounterSet, Recorder, Summary, namespace};
use crate::traffic::{record_read, record_write};

/// Initial capacity of an empty buffer: enough for a short reply or one watch event, which a single
/// change may send to all clients.
const INITIAL_CAPACITY: usize = 128;

/// The core's view of the client connections during one call.
pub(crate) struct ClientSink<'h> {
    pub(crate) now: Now,
    pub(crate) clients: &'h Connections,
    pub(crate) recorder: &'h Recorder,
    pub(crate) large_requests: &'h LargeRequests,
    /// Connections with new output to flush, each listed once.
    pub(crate) dirty: &'h mut Vec<Arc<ConnectionHandle>>,
    /// True during and shortly after backpressure. Pings may be unread, so sessions must not
    /// expire.
    pub(crate) expiry_suspended: bool,
}

impl Sink for ClientSink<'_> {
    fn append(&mut self, conn: ConnId, write: &mut dyn FnMut(&mut Vec<u8>)) {
        let Some(client) = self.clients.get(&conn) else { return };
        let mut outbox = client.outbox.lock();
        let was_open = if client.is_established() {
            outbox.append(self.recorder, |out| {
                if out.is_empty() {
                    out.reserve(INITIAL_CAPACITY);
                }
                write(out);
            })
        } else {
            outbox.append_raw(self.recorder, write)
        };
        if was_open && !std::mem::replace(&mut outbox.is_dirty, true) {
            self.dirty.push(client.clone());
        }
    }

    fn on_established(&mut self, conn: ConnId, session: SessionId, timeout_ms: i32) {
        if let Some(client) = self.clients.get(&conn) {
            tracing::debug!(peer = %client.peer, %session, timeout_ms, "session established");
            client.establish(session, timeout_ms);
        }
    }

    fn on_session_expired(&mut self, session: SessionId, timeout_ms: i32) {
        tracing::info!(%session, timeout_ms, "session expired");
    }

    fn on_completed(&mut self, conn: ConnId, answered: Completion) {
        let Some(client) = self.clients.get(&conn) else { return };
        let latency_ms = client.stats.lock().record_response(answered, self.now.mono_ms);
        self.recorder.request_answered(latency_ms);
        let is_write = answered.op.is_write();
        let summary = if is_write { Summary::UpdateLatency } else { Summary::ReadLatency };
        self.recorder.sample(summary, latency_ms);
        let large_bytes = self.large_requests.charged_bytes(answered.bytes);
        if large_bytes > 0 {
            client.large_bytes.fetch_sub(large_bytes, Ordering::Relaxed);
            self.large_requests.release(large_bytes);
        }
    }

    fn on_read(&mut self, body: &[u8], bytes: usize) {
        record_read(self.recorder, body, bytes);
    }

    fn on_commit(&mut self, header: &TxnHeader) {
        if let Ok(latency_ms) = u64::try_from(self.now.wall_ms - header.time_ms) {
            self.recorder.sample(Summary::PropagationLatency, latency_ms);
        }
    }

    fn on_change(&mut self, change: &Change<'_>) {
        record_write(self.recorder, change);
    }

    fn on_quota_exceeded(&mut self, path: &str) {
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
        let summary = match event {
            EventType::NodeCreated => Summary::NodeCreatedWatchCount,
            EventType::NodeDeleted => Summary::NodeDeletedWatchCount,
            EventType::NodeDataChanged => Summary::NodeChangedWatchCount,
            EventType::NodeChildrenChanged => Summary::NodeChildrenWatchCount,
        };
        self.recorder.sample(summary, watches as u64);
    }

    fn close(&mut self, conn: ConnId) {
        let Some(client) = self.clients.get(&conn) else { return };
        let mut outbox = client.outbox.lock();
        outbox.close();
        if !std::mem::replace(&mut outbox.is_dirty, true) {
            self.dirty.push(client.clone());
        }
    }

    fn expiry_suspended(&self) -> bool {
        self.expiry_suspended
    }

    fn last_seen_ms(&self, conn: ConnId) -> Option<i64> {
        let client = self.clients.get(&conn)?;
        Some(match client.is_backpressured.load(Ordering::Acquire) {
            true => self.now.mono_ms,
            false => client.last_seen_ms.load(Ordering::Relaxed),
        })
    }
}
