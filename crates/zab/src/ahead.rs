//! Learners that are ahead of an established leader.
//!
//! ZAB rules this out, unless a quorum has lost data: it was restored from a backup, or wiped. The
//! ensemble then has two histories. If the learner deposed the leader or synced with it, servers
//! would serve different trees under equal zxids. So the running quorum wins, and the learner is
//! rejected and quarantines itself.
//!
//! A stale leader also meets learners that are ahead, but no quorum answers its pings. So a leader
//! rejects a learner only after a quorum has answered a ping.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use base::{Epoch, ServerId, Zxid};

use crate::packet::PingSeq;
use crate::vote::Vote;

/// True if a server with this `currentEpoch` and last zxid is ahead of an established leader.
/// `end` is the leader's last zxid, or the start of its epoch if that has no transaction yet.
///
/// An uncommitted tail of an older epoch is not ahead, and neither is a server without a database.
pub(crate) fn is_ahead(current: Epoch, last: Zxid, end: Zxid) -> bool {
    last != Zxid::NONE && (current > end.epoch() || last > end)
}

/// What a leader knows about learners that may be ahead of it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct AheadLearners {
    /// The last vote of each looking voter. FOLLOWERINFO has only `acceptedEpoch`, and a learner
    /// with a higher one sends nothing more, so its vote is the only source of its position.
    votes: BTreeMap<ServerId, Vote>,
    held: BTreeMap<ServerId, Rejection>,
}

/// A rejection that waits until a quorum has answered a ping.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Rejection {
    pub(crate) ping_seq: PingSeq,
    /// Where the leader's history ended when the learner was found to be ahead.
    pub(crate) end: Zxid,
    /// True if the learner still waits for LEADERINFO.
    pub(crate) awaits_epoch: bool,
}

impl AheadLearners {
    pub(crate) fn record_vote(&mut self, voter: ServerId, vote: Vote) {
        self.votes.insert(voter, vote);
    }

    /// Each vote is used once, because the voter's files may change before it connects again.
    pub(crate) fn take_vote(&mut self, voter: ServerId) -> Option<Vote> {
        self.votes.remove(&voter)
    }

    pub(crate) fn hold(&mut self, learner: ServerId, rejection: Rejection) {
        self.held.insert(learner, rejection);
    }

    /// The learner's link has ended or was replaced.
    pub(crate) fn release(&mut self, learner: ServerId) {
        self.held.remove(&learner);
    }

    /// Removes the rejections that are due, now that a quorum has answered this ping.
    pub(crate) fn take_confirmed(&mut self, confirmed: PingSeq) -> Vec<(ServerId, Rejection)> {
        self.held.extract_if(.., |_, rejection| rejection.ping_seq <= confirmed).collect()
    }
}
