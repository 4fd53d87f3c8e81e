//! The messages of ZAB's discovery, synchronization and broadcast phases.

use alloc::sync::Arc;
use core::fmt;

use base::{Capabilities, Epoch, ServerId, Zxid};

use crate::config::QuorumConfig;
use crate::identity::IdentityReport;

/// The sequence number of a leader's ping round. Heartbeats repeat the latest number.
pub type PingSeq = i64;

/// The number of a ping or a reply that belongs to no round, and so confirms nothing. From a leader,
/// it asks for `syncLimit` until the next heartbeat: the leader is busy, or a learner lags.
pub const KEEPALIVE: PingSeq = 0;

/// The digest of a server's tree after a transaction. Only the caller compares digests.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct TreeDigest {
    /// The last zxid in the tree.
    pub zxid: Zxid,
    /// The digest; 0 if the server keeps none.
    pub digest: u64,
}

/// How a learner's tree compares with the leader's history.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub enum TreeCheck {
    /// There is nothing to compare. The transactions that follow will show whether it differs.
    #[default]
    Unknown,
    /// The tree is a state of the history.
    Matches,
    /// The history has another digest at the tree's zxid. The learner gets a snapshot.
    Differs,
    /// There is nothing to compare, and the tree may be a restored one. The learner gets a snapshot.
    Suspect,
}

/// What a learner tells a leader about itself.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct LearnerInfo {
    /// The learner's `acceptedEpoch`.
    pub accepted: Epoch,
    /// True for an observer, which acknowledges no proposals.
    pub is_observer: bool,
    /// The version of the learner's committed configuration.
    pub config_version: Zxid,
    /// True if the learner takes part in fast failover, and understands its packets.
    pub supports_failover: bool,
    /// True if the learner commits on [`Packet::Logged`].
    pub takes_notices: bool,
    /// `None` if the learner knows no ensemble ids.
    pub identity: Option<Arc<IdentityReport>>,
    /// Set by the learner's caller, if it has a tree that the leader may be able to compare.
    pub tree: Option<TreeDigest>,
    /// Set by the leader's caller: how that tree compares with the leader's history.
    pub check: TreeCheck,
}

impl LearnerInfo {
    /// A follower whose configuration has no version.
    #[must_use]
    pub fn follower(accepted: Epoch) -> LearnerInfo {
        LearnerInfo { accepted, ..LearnerInfo::default() }
    }

    /// See [`IdentityReport::knows_secret`].
    #[must_use]
    pub fn knows_secret(&self) -> bool {
        self.identity.as_ref().is_some_and(|report| report.knows_secret)
    }
}

/// What a leader tells its learners about fast failover.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct FailoverStatus {
    /// The timeout for a silent leader; 0 turns fast failover off.
    pub timeout_ms: u32,
    /// The lower bound of the timeout after a short absence, for the next leader to keep.
    pub backoff_ms: u16,
    /// True while the leader hears no quorum, or does not hear this learner. Its
    /// packets are then no sign of life.
    pub is_isolated: bool,
    /// At least this many epochs just before the leader's were never established.
    pub skipped_epochs: u8,
}

impl FailoverStatus {
    pub(crate) fn with_timeout(timeout_ms: Option<i64>) -> FailoverStatus {
        let timeout_ms = u32::try_from(timeout_ms.unwrap_or(0)).unwrap_or(u32::MAX);
        FailoverStatus { timeout_ms, ..FailoverStatus::default() }
    }

    /// Packs the fields into one number, from the lowest bit upward.
    #[must_use]
    pub fn to_bits(self) -> i64 {
        i64::from(self.timeout_ms)
            | i64::from(self.backoff_ms) << 32
            | i64::from(self.is_isolated) << 48
            | i64::from(self.skipped_epochs) << 49
    }

    /// Reverses [`FailoverStatus::to_bits`]. Returns `None` if an unknown bit is set.
    #[must_use]
    pub fn from_bits(bits: i64) -> Option<FailoverStatus> {
        let status = FailoverStatus {
            timeout_ms: u32::try_from(bits & 0xffff_ffff).ok()?,
            backoff_ms: u16::try_from(bits >> 32 & 0xffff).ok()?,
            is_isolated: bits >> 48 & 1 == 1,
            skipped_epochs: u8::try_from(bits >> 49).ok()?,
        };
        (status.to_bits() == bits).then_some(status)
    }
}

/// Prints the timeout, and the other fields if one is set.
impl fmt::Display for FailoverStatus {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let FailoverStatus { timeout_ms, backoff_ms, is_isolated, skipped_epochs } = *self;
        write!(f, "{timeout_ms}")?;
        if backoff_ms > 0 || is_isolated {
            write!(f, " backoff_ms={backoff_ms} isolated={is_isolated}")?;
        }
        if skipped_epochs > 0 {
            write!(f, " skipped_epochs={skipped_epochs}")?;
        }
        Ok(())
    }
}

/// A message between a leader and a learner. Each link is FIFO.
///
/// `P` is an opaque transaction.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Packet<P> {
    // Learner to leader.
    /// FOLLOWERINFO or OBSERVERINFO, learner to leader. The first packet on a link. During
    /// discovery the leader picks an epoch higher than the accepted one.
    LearnerInfo(LearnerInfo),
    /// ACKEPOCH, learner to leader. Sent once `acceptedEpoch` is durable: a voter will reject older
    /// epochs. The leader picks DIFF, TRUNC or SNAP from `last`.
    AckEpoch {
        /// The learner's `currentEpoch`. `None` if it had already accepted this epoch; the packet
        /// then does not count toward the quorum.
        current: Option<Epoch>,
        /// The last zxid in the learner's log; `Zxid::NONE` requests a snapshot.
        last: Zxid,
    },
    /// ACK, learner to leader. The learner's log is durable up to this zxid. The start zxid of the
    /// epoch acknowledges NEWLEADER, and with it the initial history.
    Ack(Zxid),
    /// PING, learner to leader. The learner still followed this leader when the ping with this
    /// number was sent.
    Pong(PingSeq),

    // Leader to learner.
    /// LEADERINFO, leader to learner. The new epoch, which the leader has durably accepted.
    /// ZAB ignores the capabilities; the caller fills them in and reads them.
    LeaderInfo(Epoch, Capabilities),
    /// DIFF, leader to learner. The learner's log is a prefix of the leader's, and the missing
    /// transactions follow. Carries the commit point.
    Diff(Zxid),
    /// TRUNC, leader to learner. The learner must remove its entries after this zxid. The missing
    /// transactions follow.
    Trunc(Zxid),
    /// SNAP, leader to learner. A snapshot as of this zxid follows, and then the later
    /// transactions.
    Snap(Zxid),
    /// PROPOSAL, leader to learner. A transaction to log and acknowledge. It must not be applied
    /// before it is committed.
    Proposal(Zxid, P),
    /// COMMIT, leader to learner. Transactions up to this zxid are committed. During
    /// synchronization, they are applied only after UPTODATE.
    Commit(Zxid),
    /// Leader to follower, an extension: the *notice*. The leader's log is durable up to this zxid,
    /// and the two are a quorum. So what the follower has made durable up to there is committed.
    Logged(Zxid),
    /// INFORM, leader to observer. A committed transaction.
    Inform(Zxid, P),
    /// COMMITANDACTIVATE, leader to follower. Commits a change of the configuration, and names the
    /// leader of the new one.
    CommitAndActivate(Zxid, ServerId),
    /// INFORMANDACTIVATE, leader to observer. A committed change of the configuration, with the
    /// leader of the new one.
    InformAndActivate(Zxid, ServerId, P),
    /// NEWLEADER, leader to learner. The history of this epoch has been sent. The learner
    /// acknowledges once that history and `currentEpoch` are durable. Carries the configuration of
    /// the epoch, which the learner activates at UPTODATE.
    NewLeader(Epoch, Option<Arc<QuorumConfig>>),
    /// UPTODATE, leader to learner. A quorum has acknowledged NEWLEADER, so the learner may serve
    /// clients.
    UpToDate,
    /// PING, leader to learner. A heartbeat. Replies from a quorum confirm the leader.
    Ping(PingSeq),
    /// Leader to learner. The learner seems to be ahead of the leader, whose history ends at this
    /// zxid of its epoch. Sent only after a quorum has confirmed the leader, so the leader is not
    /// merely stale. An extension of the protocol: the shell drops it on links to servers that do
    /// not know it.
    Rejected(Zxid),
    /// Leader to learner, an extension. The status of fast failover, whenever it changes. The
    /// first one precedes UPTODATE.
    Failover(FailoverStatus),
    /// Leader to follower, an extension. The leader proposes nothing more, and names the follower
    /// as its successor.
    TakeOver {
        /// True if the leader's disk has stalled.
        after_stall: bool,
    },

    // Either direction.
    /// An extension, for servers that know ensemble ids. A leader sends it before LEADERINFO, for
    /// the learner to check; and before the history and at each change, for the learner to store.
    /// A learner sends it once a change is durable.
    Identity(Arc<IdentityReport>),
}

impl<P> Packet<P> {
    /// The packets for a committed transaction during synchronization.
    pub fn committed(zxid: Zxid, txn: P) -> [Packet<P>; 2] {
        [Packet::Proposal(zxid, txn), Packet::Commit(zxid)]
    }
}
