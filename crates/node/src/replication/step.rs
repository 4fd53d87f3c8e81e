//! The work that replication gives to the core, to run under the replica's write lock.

use alloc::boxed::Box;

use base::{Epoch, ServerId, Zxid};
use wire::{LeaseId, LeaseReply};
use zab::{Comparison, ElectionCause, LogPosition, PingSeq};

/// Work that must run in order with the commits.
pub(crate) enum ApplyStep {
    Commit(Zxid),
    Tree(TreeStep),
    Restore(RestoreStep),
    Confirmed(PingSeq),
    /// The leader has answered the oldest pending `sync`.
    Synced,
    LeaseReply(Box<(LeaseId, LeaseReply)>),
    Established(Epoch),
    Looking(Option<ElectionCause>),
}

/// A step of synchronization that reads or replaces a member's whole tree.
pub(crate) enum TreeStep {
    SendSnapshot(ServerId, Option<Zxid>, Option<Box<Comparison>>),
    Truncate(LogPosition),
    ReceiveSnapshot(LogPosition),
    SaveCurrentEpoch(Epoch),
    LoadLiveCopy,
}

/// A step of a restore.
#[derive(Clone, Copy)]
pub(crate) enum RestoreStep {
    /// The staged snapshot replaces the files.
    Install,
    /// A standalone server has installed it, and serves again.
    Resume,
    Cancel,
}
