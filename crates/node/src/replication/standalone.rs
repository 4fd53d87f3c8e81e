//! The log of a standalone server: a quorum of one, where durable means committed.

use alloc::collections::VecDeque;
use alloc::vec::Vec;

use base::{Zxid, mutant};
use wire::SecretRecord;

use super::effect::{DiskOp, Effect};
use super::message::Entry;
use super::step::{ApplyStep, RestoreStep};
use crate::primary::AppendBatch;

#[derive(Default)]
pub(crate) struct Standalone {
    /// The appends and other effects that the shell has yet to take.
    pub(super) effects: VecDeque<Effect>,
    /// The proposed transactions that are not applied yet.
    entries: VecDeque<(Zxid, Entry)>,
    /// A commit that has not been applied yet.
    pub(super) committed: Option<Zxid>,
    pub(crate) restore_step: Option<RestoreStep>,
    /// True while a restore replaces the log. Its transactions then commit no more.
    is_replaced: bool,
    pub(crate) secret: Option<SecretRecord>,
}

impl Standalone {
    pub(super) fn propose(&mut self, batch: AppendBatch) {
        self.entries.extend(batch.slices());
        mutant!(AnsweredBeforeDurable, self.committed = Some(batch.position.zxid));
        self.effects.push_back(Effect::Append(batch));
    }

    /// Drops the transactions that are not applied, and replaces the log through these operations.
    pub(crate) fn replace(&mut self, ops: impl IntoIterator<Item = DiskOp>) {
        self.entries.clear();
        self.is_replaced = true;
        self.effects.extend(ops.into_iter().map(Effect::Disk));
    }

    /// Records that the log has been replaced.
    pub(super) fn handle_installed(&mut self) {
        self.is_replaced = false;
        self.restore_step = Some(RestoreStep::Resume);
    }

    pub(super) fn next_step(&mut self) -> Option<ApplyStep> {
        let commit = self.committed.take().map(ApplyStep::Commit);
        commit.or_else(|| self.restore_step.take().map(ApplyStep::Restore))
    }

    pub(super) fn handle_persisted(&mut self, durable: Zxid) {
        if self.is_replaced {
            return;
        }

        let last = self.entries.back().map(|(zxid, _)| *zxid);
        assert!(last.is_none_or(|last| durable <= last), "{durable} is durable but not proposed");

        // Batches that were appended after the fsync began are not durable, and must not commit.
        mutant!(CommitRunsAhead, let durable = last.unwrap_or(durable));
        self.committed = self.committed.max(Some(durable));
    }

    pub(super) fn take_entries(&mut self, upto: Zxid) -> Vec<Entry> {
        let count = self.entries.partition_point(|(zxid, _)| *zxid <= upto);
        self.entries.drain(..count).map(|(_, entry)| entry).collect()
    }
}
