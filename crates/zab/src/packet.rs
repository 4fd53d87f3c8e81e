use core::iter;

use base::Zxid;

/// The number of a question that a leader asks all who follow. One may be asked again.
pub type PingSeq = i64;

/// What a leader and those who learn from it say to each other. Between two servers nothing overtakes anything.
///
/// `P` is a transaction, of which nothing is known here.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Packet<P> {
    // From a learner to its leader.
    /// It wants to learn, and has promised to follow no epoch before this one (FOLLOWERINFO, OBSERVERINFO).
    LearnerInfo {
        /// Its `acceptedEpoch`.
        accepted: i64,
    },
    /// It promises to follow no older epoch than the new one, and says what it holds (ACKEPOCH).
    AckEpoch {
        /// Its `currentEpoch`; none if it had given this promise before: then it counts for nothing.
        current: Option<i64>,
        /// The last transaction in its log.
        last: Zxid,
    },
    /// It holds everything up to this durably. The begin of an epoch stands for the history that it began with (ACK).
    Ack(Zxid),
    /// It is there, and follows (the answer to a PING).
    Pong(PingSeq),

    // From a leader to a learner.
    /// The epoch that is to begin (LEADERINFO).
    LeaderInfo(i64),
    /// What follows continues the learner's log (DIFF).
    Diff(Zxid),
    /// The learner's log is to be cut behind this; what follows continues it (TRUNC).
    Trunc(Zxid),
    /// The whole state as of this transaction comes, and what follows continues it (SNAP).
    Snap(Zxid),
    /// A transaction, to be logged (PROPOSAL).
    Proposal(Zxid, P),
    /// Everything up to this is decided, and is to be applied (COMMIT).
    Commit(Zxid),
    /// A transaction that is decided, for those who have no say (INFORM).
    Inform(Zxid, P),
    /// This was the history that the epoch begins with (NEWLEADER).
    NewLeader(i64),
    /// A quorum has it: the learner may serve (UPTODATE).
    UpToDate,
    /// Is anybody there, and follows? (PING)
    Ping(PingSeq),
    /// The learner seems to be ahead of the leader, whose history ends at this zxid of its epoch.
    /// Sent only after a quorum has confirmed the leader, so the leader is not merely stale. An
    /// extension of the protocol: the shell drops it on links to servers that do not know it.
    Rejected(Zxid),
}

impl<P> Packet<P> {
    /// What a learner is told that lacks these transactions, one behind the other up to `at`. They are decided.
    pub fn diff_packets(
        missing: impl IntoIterator<Item = (Zxid, P)>,
        at: Zxid,
    ) -> impl Iterator<Item = Packet<P>> {
        let each = |(zxid, txn)| [Packet::Proposal(zxid, txn), Packet::Commit(zxid)];
        iter::once(Packet::Diff(at)).chain(missing.into_iter().flat_map(each))
    }
}
