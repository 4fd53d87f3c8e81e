//! What replication exchanges with the shell: inputs from peers and the disk, and effects.

use alloc::boxed::Box;
use alloc::sync::Arc;

use base::{Epoch, ServerId, Zxid};
use tree::{Tree, View};
use wire::{ElectionNotification, SecretRecord};
use zab::{
    Comparison, ElectionCause, EnsembleId, ForeignServer, LogPosition, Membership, Notification,
    Overlap, PeerFault, QuorumConfig, StoredIdentity,
};

use super::message::{Entry, PeerMessage};
use crate::primary::AppendBatch;

/// An input from another server.
pub enum PeerInput {
    /// An input that concerns only ZAB.
    Zab(zab::Input<Entry>),
    /// A notification has arrived on the election port.
    Notified(ServerId, Box<ElectionNotification>),
    /// A message has arrived on a quorum link.
    Message(ServerId, PeerMessage),
    /// The snapshot that [`Effect::ReceiveSnapshot`] asked for has arrived, and is staged
    /// durably.
    SnapshotReceived(LogPosition, Box<Tree>),
    /// The link to the leader is not being read, because the disk is behind.
    Backpressure,
}

/// The completion of a [`DiskOp`].
pub enum DiskEvent {
    /// `acceptedEpoch` is durable.
    AcceptedEpochSaved(Epoch),
    /// [`DiskOp::Probe`] could not write.
    ProbeFailed,
    /// `currentEpoch` is durable, and a staged snapshot is installed with it.
    CurrentEpochSaved(Epoch),
    /// The ensemble's identity is durable, with this id.
    IdentitySaved(Option<EnsembleId>),
    /// The oldest [`DiskOp::SaveMembership`] has ended.
    MembershipSaved,
    /// The tree has been reloaded from the files.
    Reloaded(Box<Tree>),
}

/// The mode of a server, as `srvr` reports it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ServerMode {
    /// The server is not part of an ensemble.
    Standalone,
    /// The server has no leader, and rejects clients.
    Looking,
    /// The server has no leader, and serves read-only clients.
    ReadOnly,
    /// The server is the leader.
    Leading,
    /// The server follows a leader. It votes if the configuration lists it.
    Following,
    /// The server is an observer: it receives only committed transactions.
    Observing,
}

/// Leader statistics for monitoring.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct LeaderStats {
    /// The number of connected learners.
    pub learners: usize,
    /// The number of voters that are synchronized with the leader.
    pub synced_followers: usize,
    /// The number of synchronized followers that the configuration gives no vote.
    pub synced_non_voting_followers: usize,
    /// The number of synchronized observers.
    pub synced_observers: usize,
    /// The number of unanswered `sync` requests.
    pub pending_syncs: usize,
    /// When leadership began, on the monotonic clock, in milliseconds.
    pub since_ms: i64,
    /// The last, minimum and maximum proposal size in bytes; `None` before the first proposal.
    pub proposal_bytes: Option<[usize; 3]>,
}

/// An action for the shell. Effects for the same link, or for the disk, must be executed in order.
pub enum Effect {
    /// Sends this server's vote. Only the latest notification matters, and the shell resends it on
    /// a new connection.
    Notify(ServerId, Notification),
    /// Opens a link to a leader.
    Connect(ServerId),
    /// Opens a link to a follower's observer master port.
    ConnectToMaster(ServerId),
    /// Closes a link, with the peer's fault if there is one.
    Disconnect(ServerId, Option<PeerFault>),
    /// Sends a message on a link.
    Send(ServerId, PeerMessage),
    /// Sends each entry of the batch on a link, as a PROPOSAL.
    SendProposals(ServerId, AppendBatch),
    /// Brings a learner up to `view`: with a snapshot, or with a DIFF if the log on disk still has
    /// the missing transactions.
    SendSnapshot {
        /// The learner.
        to: ServerId,
        /// The learner's last zxid, if its log may be a prefix of this server's.
        since: Option<Zxid>,
        /// What to compare first, if a snapshot is sent.
        comparison: Option<Box<Comparison>>,
        /// True if `view` ends in the current epoch. Only then can the learner apply a DIFF as it
        /// arrives, instead of holding all of it.
        is_in_epoch: bool,
        /// A point-in-time view of the tree.
        ///
        /// Boxed, because its size would be copied with every packet.
        view: Box<View>,
    },
    /// See [`zab::Effect::SendLog`].
    SendLog {
        /// The learner.
        to: ServerId,
        /// The last zxid that the learner has been sent.
        since: Zxid,
        /// The last zxid to include.
        upto: Zxid,
    },
    /// Receives a snapshot from the leader. Nothing else is read from the link until that is
    /// reported.
    ReceiveSnapshot(LogPosition),
    /// Appends to the log, and reports the position once it is durable.
    Append(AppendBatch),
    /// Runs a disk operation, after all earlier appends are durable.
    Disk(DiskOp),
    /// Closes all links and abandons any snapshot transfer, because an election starts. Carries the
    /// cause if the server had a role.
    StartElection(Option<ElectionCause>),
    /// Announces that this server now serves clients in this mode and epoch.
    StartServing(ServerMode, Epoch),
    /// The membership has changed. Later effects may use its addresses.
    MembershipChanged(Membership),
    /// For the log: a new leader also needs a quorum of this configuration.
    AwaitingQuorum {
        /// The pending configuration, or an unversioned list that differs from this server's.
        config: Arc<QuorumConfig>,
        /// The voter that has reported the list; `None` for the pending configuration.
        reported_by: Option<ServerId>,
    },
    /// For the log: a server belongs to another ensemble.
    ForeignServer(ForeignServer),
    /// For the log: the leader's DIFF does not fit the tree at this zxid, so a snapshot follows.
    DiffRejected(Zxid),
    /// For the log: a Java leader's DIFF may have a gap before this zxid, so a snapshot follows.
    DiffUnverified(Zxid),
    /// Reports the outcome of [`Input::Restore`](crate::Input::Restore).
    RestoreEnded(RestoreOutcome),
    /// Frees a tree that is no longer needed, off the request path.
    DropTree(Box<Tree>),
}

/// How a restore has ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RestoreOutcome {
    /// The new state is durable, on a quorum if the server is in an ensemble.
    Restored,
    /// Nothing has changed.
    Canceled,
    /// This member has the new state, but lost its quorum. The next election decides.
    Unknown,
}

/// A disk operation other than an append.
#[derive(Clone, Debug)]
pub enum DiskOp {
    /// Saves and removes the log entries after a position, and reports it like an append. If a reload is
    /// required, also rebuilds the tree from the remaining files and reports that.
    Truncate(LogPosition, Reload),
    /// Rebuilds the tree from disk, and reports it with [`DiskEvent::Reloaded`]. The tree was freed
    /// for a snapshot that did not arrive.
    Reload,
    /// Like [`DiskOp::Reload`], for a live copy that the start has refused.
    LoadLiveCopy,
    /// Makes `acceptedEpoch` durable, and reports it.
    SaveAcceptedEpoch(Epoch),
    /// Saves `acceptedEpoch` again, unchanged, and reports that or the failure.
    Probe(Epoch),
    /// Makes `currentEpoch` durable, and reports it.
    SaveCurrentEpoch(Epoch),
    /// Tells the disk worker that the tree, now at this zxid, holds only committed transactions
    /// until it is replaced. Snapshots may then be taken.
    TreeCommitted(Zxid),
    /// Directs further appends to a log that continues the staged snapshot. The current files stay
    /// in place.
    UseStaged {
        /// The position of the staged snapshot.
        snapshot: LogPosition,
        /// How much of the current files the snapshot's history has. That decides what is kept.
        overlap: Overlap,
    },
    /// Deletes a staged snapshot that is no longer needed.
    DiscardStaged(LogPosition),
    /// Drops the staged snapshot and its log. Appends go to the previous log again.
    AbortStaged,
    /// Replaces the current files with the staged ones, atomically with saving `currentEpoch`, and
    /// reports it.
    InstallSnapshot(Epoch),
    /// Makes the membership durable, and reports it with [`DiskEvent::MembershipSaved`].
    SaveMembership(Membership),
    /// Makes the ensemble's identity durable or removes it, and reports that.
    SaveIdentity(Option<StoredIdentity>),
    /// Makes the secret durable. It is not reported, because what depends on it is logged later.
    SaveSecret(Box<SecretRecord>),
    /// Records durably that this server is ahead of its ensemble and must stay out of it.
    Quarantine {
        /// This server's last zxid.
        own: Zxid,
        /// Where the leader's history ended.
        leader: Zxid,
    },
}

impl DiskOp {
    /// True if the operation makes `currentEpoch` durable.
    #[must_use]
    pub fn saves_current_epoch(&self) -> bool {
        matches!(self, DiskOp::SaveCurrentEpoch(_) | DiskOp::InstallSnapshot(_))
    }
}

/// Whether the tree must be reloaded from disk after a truncation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reload {
    /// The tree contains truncated transactions.
    Required,
    /// The tree contains no truncated transaction.
    NotRequired,
}
