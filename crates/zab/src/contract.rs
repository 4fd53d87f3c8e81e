//! The contract between a peer and its caller: events go in as [`Input`]s, and actions come out as
//! [`Effect`]s. The peer does no I/O itself.
//!
//! # Invariants
//! - The caller executes effects in order. Disk effects, for the log and the epochs alike, become
//!   durable and are reported in that order. Reporting one that was never requested is a bug of the
//!   caller, and panics.
//! - No packet or notification causes a panic. An invalid one is ignored, or ends its link.
//! - [`Effect::Commit`]: all transactions up to that zxid are committed for good, and must be
//!   applied.
//! - [`Effect::Looking`]: the server cannot reach a leader until the next [`Effect::Established`].
//!   Before that, it commits only what it gets by synchronization.

use alloc::boxed::Box;
use alloc::sync::Arc;

use base::{Epoch, ServerId, Zxid};

use crate::config::{Membership, QuorumConfig};
use crate::epochs::Epochs;
use crate::evidence::Evidence;
use crate::history::{History, LogPosition};
use crate::identity::{EnsembleId, ForeignServer, IdentityReport, StoredIdentity};
use crate::overlap::Comparison;
use crate::packet::{Packet, PingSeq};
use crate::vote::Notification;

/// What a peer starts from.
#[derive(Debug)]
pub struct InitialState<P> {
    /// The contents of the epoch files.
    pub epochs: Epochs,
    /// The end of the recovered log.
    pub history: History<P>,
    /// What the files show, if the history is lost.
    pub evidence: Option<Evidence>,
    /// True if a standalone server has continued the history, so that its zxids prove nothing.
    pub has_standalone_writes: bool,
    /// True if this server's data may lead without witnesses until its first established epoch or,
    /// if the server is empty, if any data may.
    pub is_exempt: bool,
    /// True if a quarantine was recorded before the start.
    pub is_quarantined: bool,
    /// The stored identity, and a random id for an ensemble that has none. With `None`, the server
    /// treats ids as a Java server does.
    pub identity: Option<(Option<StoredIdentity>, EnsembleId)>,
    /// If set, followers serve observers. The seed decides the order in which an observer tries them.
    pub observer_master_seed: Option<u64>,
}

impl<P> InitialState<P> {
    /// The state of a server without quarantine, ensemble id or observer masters.
    #[must_use]
    pub fn new(epochs: Epochs, history: History<P>) -> InitialState<P> {
        InitialState {
            epochs,
            history,
            evidence: None,
            has_standalone_writes: false,
            is_exempt: false,
            is_quarantined: false,
            identity: None,
            observer_master_seed: None,
        }
    }
}

/// An event for a peer.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Input<P> {
    /// An election notification has arrived.
    Notified(ServerId, Notification),
    /// An election notification has arrived, with the sender's configurations.
    NotifiedWithConfig(ServerId, Notification, Membership),
    /// The next notification from this server comes with this report; `None` if the server knows no
    /// ensemble ids.
    Identified(ServerId, Option<Arc<IdentityReport>>),
    /// The next packet from this server is a PROPOSAL or INFORM that changes the configuration to
    /// this one. Transactions are opaque to the peer, so the caller must report that.
    ReconfigProposed(ServerId, Arc<QuorumConfig>),
    /// There is a sign that a server has data, although no vote of it counts: a caller that is not
    /// admitted has said so under its id, or the server leads and has refused this one.
    DataClaimed(ServerId),
    /// A server is unreachable on the election port.
    Unreachable(ServerId),
    /// The link to a leader, which [`Effect::Connect`] asked for, is open.
    Connected(ServerId),
    /// A packet has arrived from the leader or from a learner.
    Received(ServerId, Packet<P>),
    /// The other side has closed a link, or connecting has failed. Not reported for a link that was
    /// replaced by a newer one, or that this server closed.
    Disconnected(ServerId),
    /// The log is durable up to this position.
    Persisted(LogPosition),
    /// [`Effect::SaveAcceptedEpoch`] or [`Effect::ProbeDisk`] is durable.
    AcceptedEpochSaved(Epoch),
    /// The disk has completed an fsync that makes no transaction durable, as for a new log file.
    DiskProgress,
    /// [`Effect::ProbeDisk`] could not write.
    ProbeFailed,
    /// [`Effect::SaveCurrentEpoch`] is durable.
    CurrentEpochSaved(Epoch),
    /// [`Effect::SaveIdentity`] is durable, with this id.
    IdentitySaved(Option<EnsembleId>),
    /// More of the snapshot that [`Effect::ReceiveSnapshot`] asked for has arrived.
    SnapshotReceiving,
    /// A learner has consumed more of [`Effect::SendSnapshot`] or [`Effect::SendLog`].
    SnapshotSending(ServerId),
    /// All that [`Effect::SendSnapshot`] or [`Effect::SendLog`] asked for is sent to this learner.
    TransferSent(ServerId),
    /// The transactions of a synchronization take much memory. The learner commits those that it
    /// can without waiting for UPTODATE. After a snapshot, they apply to the staged tree.
    HistoryFull,
    /// The whole snapshot has arrived, and is staged durably.
    SnapshotReceived(LogPosition),
    /// The server is shutting down. A leader hands over first. [`ElectionCause::Shutdown`] signals
    /// that the process may exit.
    Shutdown,
    /// The tree is corrupt. A learner stops serving, and asks its leader for a snapshot.
    Resync,
    /// The leader's DIFF does not fit the tree after this zxid, which must not be before the commit
    /// point. If the other voters back the leader, the learner drops the rest and asks for a
    /// snapshot.
    DiffMismatch(Zxid),
    /// The leader's DIFF may have a gap after this zxid, which must not be before the commit point.
    /// The learner drops the rest and asks for a snapshot.
    DiffUnverified(Zxid),
    /// The oracle authorizes this server until this time, on the monotonic clock, or does not. It
    /// has no effect without [`ConfigState::with_oracle`](crate::ConfigState::with_oracle).
    OracleAnswered(Option<i64>),
    /// Replaces the ensemble's history with a staged snapshot, whose zxid is from
    /// [`Peer::restore_zxid`](crate::Peer::restore_zxid). On a follower, the caller must pass
    /// [`Input::HandOver`] to the leader. [`Effect::Restore`] or [`Effect::RestoreCanceled`] follows.
    Restore(Zxid),
    /// A follower asks this leader to hand over, because it restores a snapshot.
    HandOver,
    /// The leader has refused to hand over for this follower's restore.
    HandOverRefused,
    /// Hands the leadership to this server, if
    /// [`Peer::check_transfer`](crate::Peer::check_transfer) allows that.
    TransferLeadership(ServerId),
    /// The link to the leader is not being read, because the disk is behind.
    Backpressure,
    /// So much waits for the disk that clients are under backpressure. The caller repeats this at
    /// each tick.
    LogQueueFull,
    /// Part of a packet has arrived from the leader or from a learner, or backpressure has ended.
    Receiving(ServerId),
    /// The deadline from [`Peer::poll_timeout`](crate::Peer::poll_timeout) has passed.
    Tick,
}

/// An action for the caller.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Effect<P> {
    /// Sends this server's vote. Only the latest notification matters. The caller resends it on
    /// each new connection, because the other server may have lost it.
    Notify(ServerId, Notification),
    /// Opens a link to a leader.
    Connect(ServerId),
    /// Opens a link to a follower's observer master port. Otherwise like [`Effect::Connect`].
    ConnectToMaster(ServerId),
    /// Sends a packet on a link.
    Send(ServerId, Packet<P>),
    /// Brings a learner up to a zxid, in order with the other packets on its link. The caller sends
    /// [`Packet::Snap`] and a snapshot or, if the log on disk still has the missing transactions, a
    /// [`Packet::Diff`] and those ([`Packet::committed`]). It then reports [`Input::TransferSent`].
    SendSnapshot {
        /// The learner.
        to: ServerId,
        /// The last zxid to include.
        at: Zxid,
        /// The learner's last zxid, if its log may be a prefix of this server's
        /// ([`History::may_have_logged`](crate::History::may_have_logged)).
        since: Option<Zxid>,
        /// What to compare first, if a snapshot is sent.
        comparison: Option<Box<Comparison>>,
    },
    /// Sends transactions from the log on disk ([`Packet::committed`]), in order with the other
    /// packets on the link. The caller reports [`Input::TransferSent`], or closes the link if the
    /// log lacks any.
    SendLog {
        /// The learner.
        to: ServerId,
        /// The last zxid that the learner has been sent.
        since: Zxid,
        /// The last zxid to include.
        upto: Zxid,
    },
    /// Closes a link, with the peer's fault if there is one.
    Disconnect(ServerId, Option<PeerFault>),
    /// Appends a transaction to the log. The caller reports the position once it is durable.
    Append(LogPosition, P),
    /// Removes the transactions after this position from the log and the tree. The caller reports
    /// the position once that is durable.
    Truncate(LogPosition),
    /// Receives a snapshot from the leader. The snapshot and later appends stay staged until
    /// [`Effect::SaveCurrentEpoch`]. Nothing else is read from the link before
    /// [`Input::SnapshotReceived`].
    ///
    /// The old tree is discarded. If [`Effect::Looking`] comes before the snapshot is installed,
    /// the tree is rebuilt from the whole log.
    ReceiveSnapshot(LogPosition),
    /// Uses the snapshot of [`Input::Restore`] like a received one: the next
    /// [`Effect::SaveCurrentEpoch`] installs it.
    Restore(LogPosition),
    /// [`Input::Restore`] has failed, and has changed nothing.
    RestoreCanceled,
    /// Builds the tree from a live copy, whose history is now this server's.
    LoadLiveCopy,
    /// Makes `acceptedEpoch` durable.
    SaveAcceptedEpoch(Epoch),
    /// Saves `acceptedEpoch` again, unchanged. A failure must not stop the server.
    ProbeDisk(Epoch),
    /// Makes `currentEpoch` durable and, atomically with that, installs the staged snapshot if
    /// there is one. An epoch's data must never be on disk without its number.
    SaveCurrentEpoch(Epoch),
    /// Makes the changed membership durable, before any later disk effect, and uses its addresses.
    /// It is not reported.
    SaveMembership(Membership),
    /// Makes the ensemble's identity durable, or removes it.
    SaveIdentity(Option<StoredIdentity>),
    /// For the log: a server belongs to another ensemble.
    ForeignServer(ForeignServer),
    /// For the log: a new leader also needs a quorum of this configuration.
    AwaitingQuorum {
        /// The pending configuration, or an unversioned list that differs from this server's.
        config: Arc<QuorumConfig>,
        /// The voter that has reported the list; `None` for the pending configuration.
        reported_by: Option<ServerId>,
    },
    /// Applies all transactions up to this zxid.
    Commit(Zxid),
    /// A quorum has confirmed that this server still led when
    /// [`Peer::confirm_leadership`](crate::Peer::confirm_leadership) returned this number.
    Confirmed(PingSeq),
    /// The epoch is established, and this server may serve clients.
    Established(Epoch),
    /// An election starts, with its cause if the server had a role. The caller closes all links and
    /// drops any staged snapshot. After a reconfiguration, the next role may begin at once.
    Looking(Option<ElectionCause>),
}

/// Why a server disconnects a peer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum PeerFault {
    /// The peer uses this server's id.
    DuplicateId,
    /// The peer has the data of another ensemble.
    ForeignEnsemble,
    /// The peer reports an impossible `acceptedEpoch`.
    ImplausibleEpoch,
    /// The peer's configuration is newer, or is older while this server completes a change. The
    /// next election brings both to the same version.
    ConfigMismatch,
    /// The peer sent a packet that is invalid for its role or phase.
    UnexpectedPacket,
    /// The peer proposed data that is not a valid transaction.
    InvalidProposal,
    /// The peer sent nothing within `syncLimit`, or `initLimit` during synchronization.
    Timeout,
    /// The peer responds, but has not acknowledged a proposal within `syncLimit`.
    NotAcking,
    /// The peer is an observer with a newer history or configuration than this observer master.
    AheadOfMaster,
    /// The peer is an observer, and too many of the requests that this observer master has relayed
    /// await the leader's reply.
    RelayFull,
    /// The peer cannot check the secret passwords that sessions have.
    NoSecret,
}

/// Why a server's role has ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum ElectionCause {
    /// The server was the leader, and stepped down.
    SteppedDown(StepDownReason),
    /// The server was a learner, and lost its leader.
    LeaderLost(LeaderLostReason),
    /// The server has activated a configuration under which its role cannot go on.
    NewConfig,
    /// The server was the leader, and has handed over for a [restore](Input::Restore).
    Restore,
    /// The server is [shutting down](Input::Shutdown), and notifies the others that it abstains.
    Shutdown,
}

/// Why a leader steps down, or fails to establish its epoch.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum StepDownReason {
    /// No quorum joined in time, or the quorum stopped responding.
    QuorumLost,
    /// This voter has a newer history than the leader.
    LogBehind(ServerId),
    /// A voter has accepted a newer epoch without taking part in it. It can follow no older one,
    /// so a new epoch is needed. (Java's leaders stay, and leave that voter out.)
    HigherEpoch(ServerId),
    /// The epoch has run out of zxids.
    ZxidRollover,
    /// A reconfiguration has named this server as the next leader. No election follows.
    Reconfigured(ServerId),
    /// This server is to lead next: an operator has named it, or a quorum has its tree.
    Transferred(ServerId),
    /// The elected server has no database.
    NoDatabase,
    /// The leader's disk has stalled, either during discovery or while the others form a quorum
    /// without it.
    DiskStalled,
}

/// Why a learner leaves its leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum LeaderLostReason {
    /// The leader sent nothing within the timeout.
    Timeout,
    /// Neither this server nor a quorum of voters has heard the leader within the failover timeout,
    /// or the observer master is silent.
    Silent,
    /// This server's own disk has stalled with a full queue, while the others commit.
    DiskStalled,
    /// The link closed or could not be opened, or the election result turned out to be stale.
    Disconnected,
    /// The leader's epoch is older than this server's `acceptedEpoch`.
    OldEpoch(Epoch),
    /// TRUNC goes back beyond the retained history, that has standalone writes, or the DIFF does
    /// not fit it. The learner reconnects and asks for a snapshot.
    NeedsSnapshot,
    /// This server holds history that the confirmed leader, whose own ends at this zxid, lacks.
    /// It is quarantined: it neither votes nor follows until an operator intervenes.
    Ahead(Zxid),
    /// This server replaces its tree with the leader's: see [`Input::Resync`].
    Resync,
    /// The leader's DIFF skips a transaction, as Java's can before 3.9.4 (ZOOKEEPER-4925). The next
    /// attempt asks for a snapshot.
    Gap,
    /// The leader lacks committed transactions, because its quorum was put back to older files, or
    /// the oracle has authorized a voter that was behind. The next attempt asks for a snapshot, which
    /// drops them here too.
    CommitsLost,
    /// A Java leader's TRUNC would remove commits that this server has just received from it. The
    /// log stays as it is, and the next attempt may find them applied.
    CommitsUnapplied,
    /// A reconfiguration has changed the leader to this one, or has changed this server's role. The
    /// next role begins without an election.
    Reconfigured(ServerId),
    /// The leader belongs to another ensemble.
    ForeignEnsemble,
    /// The leader sent a packet that is invalid in the current phase, or contradicts the log.
    ProtocolViolation,
}
