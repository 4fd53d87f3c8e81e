//! What tells a follower from an observer. Their way to a leader's history is the same ([`Learner`](crate::learner::Learner)).

use alloc::collections::VecDeque;

use base::Zxid;

/// What a learner owes its leader.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Duty {
    Follower(Follower),
    /// Nothing: it is told what is decided. Its promise counts for nobody's leadership, and binds it to nothing.
    Observer,
}

/// A learner with a vote: quorums are made of its acknowledgements.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Follower {
    /// Proposals that the leader waits to have acknowledged, each by itself, in their order.
    owed: VecDeque<Zxid>,
}

impl Follower {
    pub(crate) fn owe(&mut self, proposal: Zxid) {
        self.owed.push_back(proposal);
    }

    /// Takes the oldest proposal off what is owed, unless that is behind `upto`.
    pub(crate) fn settle(&mut self, upto: Zxid) -> Option<Zxid> {
        self.owed.pop_front_if(|proposal| *proposal <= upto)
    }
}
