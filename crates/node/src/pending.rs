//! Transactions that are prepared and not yet applied, batched for group commit.
//!
//! Zxids are assigned consecutively. On a standalone server a batch is committed as a whole, once
//! it is durable.

use alloc::collections::VecDeque;
use alloc::vec::Vec;

use base::{Mutant, Zxid, is_planted};
use bytes::Bytes;
use tree::ConnId;
use zab::LogPosition;

/// A batch of entries to append to the log. The shell reports `position` once they are durable.
#[derive(Clone, Debug)]
pub struct AppendBatch {
    /// The log position of the last entry.
    pub position: LogPosition,
    /// The concatenated payloads of the entries.
    pub bytes: Bytes,
    /// Each entry's zxid, and the offset in `bytes` at which its payload ends.
    pub entries: Vec<(Zxid, usize)>,
}

impl AppendBatch {
    /// The entries' payloads, in order.
    pub fn payloads(&self) -> impl Iterator<Item = &[u8]> + Clone {
        let mut start = 0;
        self.entries.iter().map(move |(_, end)| {
            let payload = &self.bytes[start..*end];
            start = *end;
            payload
        })
    }
}

/// A batch of pending transactions.
pub(crate) struct PendingBatch {
    pub(crate) append: AppendBatch,
    /// The connection that waits for each transaction, if any.
    pub(crate) waiters: Vec<Option<ConnId>>,
}

/// The prepared, unapplied transactions: one open batch, and the batches handed to the log, in
/// order.
///
/// On a standalone server a durable batch is committed. A leader uses only the open batch, to
/// collect its proposals.
pub(crate) struct PendingTxns {
    generation: u64,
    last_zxid: Zxid,
    bytes: Vec<u8>,
    entries: Vec<(Zxid, usize)>,
    waiters: Vec<Option<ConnId>>,
    appended: VecDeque<PendingBatch>,
    committed: Zxid,
}

impl PendingTxns {
    pub(crate) fn new(last_zxid: Zxid) -> PendingTxns {
        PendingTxns {
            generation: 0,
            last_zxid,
            bytes: Vec::new(),
            entries: Vec::new(),
            waiters: Vec::new(),
            appended: VecDeque::new(),
            committed: last_zxid,
        }
    }

    /// The zxid that the next transaction gets.
    pub(crate) fn next_zxid(&self) -> Zxid {
        self.last_zxid.next()
    }

    /// The zxid of the last prepared transaction.
    pub(crate) fn last_zxid(&self) -> Zxid {
        self.last_zxid
    }

    /// Adds the transaction `next_zxid`, whose payload `write` appends.
    pub(crate) fn add(&mut self, waiters: Option<ConnId>, write: impl FnOnce(&mut Vec<u8>)) {
        write(&mut self.bytes);
        self.last_zxid = self.last_zxid.next();
        self.entries.push((self.last_zxid, self.bytes.len()));
        self.waiters.push(waiters);
    }

    /// The number of transactions in the open batch.
    pub(crate) fn prepared(&self) -> usize {
        self.entries.len()
    }

    /// Takes the open batch, unless it is empty.
    pub(crate) fn take_batch(&mut self) -> Option<PendingBatch> {
        let (zxid, _) = *self.entries.last()?;
        let append = AppendBatch {
            position: LogPosition { generation: self.generation, zxid },
            bytes: take_keeping_capacity(&mut self.bytes).into(),
            entries: take_keeping_capacity(&mut self.entries),
        };
        Some(PendingBatch { append, waiters: take_keeping_capacity(&mut self.waiters) })
    }

    /// Takes the open batch for the log, and keeps it until it is durable and applied.
    pub(crate) fn take_append(&mut self) -> Option<AppendBatch> {
        let batch = self.take_batch()?;
        let append = batch.append.clone();
        if is_planted(Mutant::AnsweredBeforeDurable) {
            self.committed = append.position.zxid;
        }
        self.appended.push_back(batch);
        Some(append)
    }

    /// Records that the log is durable up to `position`. On a standalone server that commits it.
    pub(crate) fn handle_persisted(&mut self, position: LogPosition) {
        if position.generation == self.generation {
            self.committed = self.committed.max(position.zxid);
            if is_planted(Mutant::CommitRunsAhead) {
                let last = self.appended.back().map(|batch| batch.append.position.zxid);
                self.committed = last.unwrap_or(self.committed);
            }
        }
    }

    /// Takes the oldest batch if all of it is committed.
    pub(crate) fn take_committed(&mut self) -> Option<PendingBatch> {
        let batch = self.appended.front()?;
        if batch.append.position.zxid > self.committed {
            return None;
        }
        self.appended.pop_front()
    }

    pub(crate) fn has_committed(&self) -> bool {
        self.appended.front().is_some_and(|batch| batch.append.position.zxid <= self.committed)
    }

    /// Bytes prepared and not yet applied.
    pub(crate) fn bytes(&self) -> usize {
        self.bytes.len() + self.appended.iter().map(|batch| batch.append.bytes.len()).sum::<usize>()
    }
}

/// Takes the contents of a buffer, and leaves an empty one with room for as many items.
fn take_keeping_capacity<T>(buffer: &mut Vec<T>) -> Vec<T> {
    let empty = Vec::with_capacity(buffer.len());
    core::mem::replace(buffer, empty)
}
