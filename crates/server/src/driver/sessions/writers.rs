//! Tracks which connections write, for `rookeeper.writers` (C-212).
//!
//! Only the first write of a connection, a change of its identities and its end are queued. Any
//! other write costs one lookup. A turn never waits for the file: a full queue drops the entry.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use base::{SessionId, Zxid};
use node::ClientWrite;
use parking_lot::{Condvar, Mutex};
use storage::{Writer, WriterEnd};
use wire::{Id, OpCode};

use super::directory::{Directory, Entry};
use crate::net::connection_handle::ConnectionHandle;

/// Enough for about 20,000 connections that close at once.
const QUEUE_BYTES_MAX: usize = 2 << 20;

/// The entries that wait for the file.
#[derive(Default)]
pub(crate) struct WriterBatch {
    pub(crate) writers: Vec<Writer>,
    pub(crate) dropped: usize,
    /// True once the server has stopped.
    pub(crate) is_last: bool,
    bytes: usize,
}

/// Passes entries from the core's turn to the thread that writes them.
#[derive(Default)]
pub(crate) struct WriterQueue {
    batch: Mutex<WriterBatch>,
    changed: Condvar,
}

impl WriterQueue {
    fn push(&self, writer: Writer) {
        let names = writer.identities.iter().map(|name| size_of::<String>() + name.len());
        let bytes = size_of::<Writer>() + names.sum::<usize>();

        let mut batch = self.batch.lock();
        if batch.bytes + bytes > QUEUE_BYTES_MAX {
            batch.dropped += 1;
        } else {
            batch.bytes += bytes;
            batch.writers.push(writer);
            self.changed.notify_one();
        }
    }

    pub(crate) fn close(&self) {
        self.batch.lock().is_last = true;
        self.changed.notify_one();
    }

    /// Returns false if the queue is still open after `timeout`.
    pub(crate) fn wait_until_closed(&self, timeout: Duration) -> bool {
        let mut batch = self.batch.lock();
        self.changed.wait_while_for(&mut batch, |batch| !batch.is_last, timeout);
        batch.is_last
    }

    /// Waits up to `timeout` for an entry, and takes all of them.
    pub(crate) fn take(&self, timeout: Duration) -> WriterBatch {
        let mut batch = self.batch.lock();
        let waits = |batch: &mut WriterBatch| batch.writers.is_empty() && !batch.is_last;
        self.changed.wait_while_for(&mut batch, waits, timeout);
        std::mem::take(&mut batch)
    }
}

/// A connection that has written.
struct OpenWriter {
    client: Arc<ConnectionHandle>,
    identities: Arc<[Id<'static>]>,
    after: Zxid,
    first_xid: i32,
    last_xid: i32,
}

pub(crate) struct WriterTracker {
    /// `None` if the record is disabled.
    queue: Option<Arc<WriterQueue>>,
    member: i64,
    /// Clients cannot choose session ids, so a fixed hash seed is safe.
    open: HashMap<SessionId, OpenWriter, foldhash::fast::FixedState>,
    /// The last applied transaction.
    pub(crate) applied: Zxid,
}

impl WriterTracker {
    pub(crate) fn new(queue: Option<Arc<WriterQueue>>, member: i64, applied: Zxid) -> Self {
        WriterTracker { queue, member, open: HashMap::default(), applied }
    }

    #[inline]
    pub(crate) fn handle_write(&mut self, write: &ClientWrite<'_>, sessions: &Directory) {
        match self.open.get_mut(&write.session) {
            Some(open) if Arc::ptr_eq(&open.identities, write.identities) => {
                open.last_xid = write.xid;
            }
            // A session that has only read is not recorded.
            None if self.queue.is_none() || write.op == OpCode::CloseSession => {}
            _ => self.begin(write, sessions),
        }
    }

    /// No two connections share the allocation of their identities, so a reconnect gets here too.
    #[cold]
    fn begin(&mut self, write: &ClientWrite<'_>, sessions: &Directory) {
        self.end(write.session, sessions);

        let Some(Entry::Connected(client)) = sessions.get(write.session) else { return };
        let open = OpenWriter {
            client: client.clone(),
            identities: write.identities.clone(),
            after: self.applied,
            first_xid: write.xid,
            last_xid: write.xid,
        };
        self.push(&open, None, sessions);
        self.open.insert(write.session, open);
    }

    pub(crate) fn handle_disconnected(&mut self, client: &ConnectionHandle, sessions: &Directory) {
        // The session may have written on a newer connection already, whose entry must stay open.
        let session = client.state.session();
        if self.open.get(&session).is_some_and(|open| open.client.state.id == client.state.id) {
            self.end(session, sessions);
        }
    }

    fn end(&mut self, session: SessionId, sessions: &Directory) {
        let Some(open) = self.open.remove(&session) else { return };

        let has_pending = open.client.state.gate.in_flight() > 0;
        let end = WriterEnd { zxid: self.applied, last_xid: Some(open.last_xid), has_pending };
        self.push(&open, Some(end), sessions);
    }

    fn push(&self, open: &OpenWriter, end: Option<WriterEnd>, sessions: &Directory) {
        let Some(queue) = &self.queue else { return };
        queue.push(Writer {
            session: open.client.state.session(),
            member: self.member,
            address: open.client.peer,
            identities: sessions.describe(&open.identities).iter().map(str::to_owned).collect(),
            after: open.after,
            first_xid: open.first_xid,
            end,
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stalled_disk_drops_entries_and_blocks_no_turn() {
        let writer = Writer {
            session: SessionId(1),
            member: 0,
            address: ([127, 0, 0, 1], 1).into(),
            identities: vec!["x".repeat(QUEUE_BYTES_MAX / 3)],
            after: Zxid::ZERO,
            first_xid: 1,
            end: None,
        };
        let queue = WriterQueue::default();
        for _ in 0..2 {
            (0..5).for_each(|_| queue.push(writer.clone()));
            let batch = queue.take(Duration::ZERO);
            assert_eq!((batch.writers.len(), batch.dropped), (2, 3));
        }
    }
}
