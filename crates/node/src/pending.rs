use alloc::collections::VecDeque;
use alloc::vec::Vec;

use base::{Mutant, Zxid, is_planted};
use bytes::Bytes;
use tree::ConnId;
use zab::LogPosition;

/// Entries to be written to the log as one group; report the ticket once they are durable.
#[derive(Clone, Debug)]
pub struct AppendBatch {
    /// What to report.
    pub position: LogPosition,
    /// The entries' payloads, one behind the other.
    pub bytes: Bytes,
    /// Where each payload ends within `bytes`, with its zxid.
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

/// A group of transactions that are on their way.
pub(crate) struct PendingBatch {
    pub(crate) append: AppendBatch,
    /// Who waits for each.
    pub(crate) waiters: Vec<Option<ConnId>>,
}

/// The transactions that are prepared and not applied: a collecting group, and those handed to the
/// log in order.
///
/// With one server, what is durable is committed. A member of an ensemble only collects here what it proposes.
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

    /// The next transaction's place in the order.
    pub(crate) fn next_zxid(&self) -> Zxid {
        self.last_zxid.next()
    }

    /// The last transaction that was prepared.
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

    /// How many have been collected for the next group.
    pub(crate) fn prepared(&self) -> usize {
        self.entries.len()
    }

    /// What has been collected since the last call.
    pub(crate) fn take_batch(&mut self) -> Option<PendingBatch> {
        let (zxid, _) = *self.entries.last()?;
        let append = AppendBatch {
            position: LogPosition { generation: self.generation, zxid },
            bytes: take_keeping_capacity(&mut self.bytes).into(),
            entries: take_keeping_capacity(&mut self.entries),
        };
        Some(PendingBatch { append, waiters: take_keeping_capacity(&mut self.waiters) })
    }

    /// The same, to be written as one group, and committed once that is durable.
    pub(crate) fn take_append(&mut self) -> Option<AppendBatch> {
        let batch = self.take_batch()?;
        let append = batch.append.clone();
        if is_planted(Mutant::AnsweredBeforeDurable) {
            self.committed = append.position.zxid;
        }
        self.appended.push_back(batch);
        Some(append)
    }

    /// Everything up to the ticket is durable; with a quorum of one that commits it.
    pub(crate) fn handle_persisted(&mut self, position: LogPosition) {
        if position.generation == self.generation {
            self.committed = self.committed.max(position.zxid);
            if is_planted(Mutant::CommitRunsAhead) {
                let last = self.appended.back().map(|batch| batch.append.position.zxid);
                self.committed = last.unwrap_or(self.committed);
            }
        }
    }

    /// The next group that is committed as a whole.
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

/// Takes what was collected, and leaves room for as much.
fn take_keeping_capacity<T>(buffer: &mut Vec<T>) -> Vec<T> {
    let empty = Vec::with_capacity(buffer.len());
    core::mem::replace(buffer, empty)
}
