//! Votes and notifications of the leader election.

use base::{Epoch, ServerId, Zxid};

/// A candidate with its position. The greater vote wins: by epoch, then zxid, then server id.
///
/// The order is total, so votes cannot form a cycle (ZOOKEEPER-1419).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Vote {
    /// The candidate's `currentEpoch`.
    pub epoch: Epoch,
    /// The last zxid in the candidate's log; -1 if it has no database or abstains.
    pub zxid: Zxid,
    /// The candidate.
    pub leader: ServerId,
}

impl Vote {
    /// An observer's vote, which is less than every other.
    pub const NONE: Vote =
        Vote { epoch: Epoch::ZERO, zxid: Zxid(i64::MIN), leader: ServerId(i64::MIN) };
}

/// A server's state, as reported in notifications.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum State {
    /// LOOKING: the server has no leader.
    Looking = 0,
    /// FOLLOWING: the server follows a leader, and votes.
    Following = 1,
    /// LEADING: the server has been elected.
    Leading = 2,
    /// OBSERVING: the server follows a leader, and does not vote.
    Observing = 3,
    /// An extension for fast failover, the pre-vote: the server still follows its leader, but has
    /// not heard from it within the failover timeout.
    Suspecting = 4,
}

/// An election message, from any server to a voter or in reply to a looking server. It reports the
/// sender's state and vote, and promises nothing.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Notification {
    /// The sender's state.
    pub state: State,
    /// The sender's candidate, or its leader.
    pub vote: Vote,
    /// The election round in which the vote was cast.
    pub round: i64,
}

impl Notification {
    /// True if the sender has no leader, and takes no part in the election.
    pub(crate) fn is_abstention(self) -> bool {
        self.state == State::Looking && self.vote.zxid == Zxid::NONE
    }
}
