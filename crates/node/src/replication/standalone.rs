//! The log of a standalone server: a quorum of one, where durable means committed.

use alloc::collections::VecDeque;
use alloc::vec::Vec;

use base::{Zxid, mutant};

use super::message::Entry;
use crate::primary::AppendBatch;

#[derive(Default)]
pub(crate) struct Standalone {
    /// Batches that the shell has yet to take for the log.
    pub(super) appends: VecDeque<AppendBatch>,
    /// The proposed transactions that are not applied yet.
    entries: VecDeque<(Zxid, Entry)>,
    /// A commit that has not been applied yet.
    pub(super) committed: Option<Zxid>,
}

impl Standalone {
    pub(super) fn propose(&mut self, batch: AppendBatch) {
        self.entries.extend(batch.slices());
        mutant!(AnsweredBeforeDurable, self.committed = Some(batch.position.zxid));
        self.appends.push_back(batch);
    }

    pub(super) fn handle_persisted(&mut self, durable: Zxid) {
        let last = self.entries.back().map(|(zxid, _)| *zxid);
        assert!(last.is_none_or(|last| durable <= last), "{durable} is durable but not proposed");
        mutant!(CommitRunsAhead, let durable = last.unwrap_or(durable));
        self.committed = self.committed.max(Some(durable));
    }

    pub(super) fn take_entries(&mut self, upto: Zxid) -> Vec<Entry> {
        let count = self.entries.partition_point(|(zxid, _)| *zxid <= upto);
        self.entries.drain(..count).map(|(_, entry)| entry).collect()
    }
}
