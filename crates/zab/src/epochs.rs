//! A server's epochs, and the rule that gives each epoch at most one leader.
//!
//! # Invariants
//! - An acceptance of an epoch counts for at most one leader. A leader needs the acceptances of a
//!   quorum, and any two quorums share a server, so no epoch has two leaders.
//! - `acceptedEpoch` and `currentEpoch` never fall, and `currentEpoch` never passes `acceptedEpoch`.
//!
//! An acceptance is *used* once the server sends LEADERINFO or a counted ACKEPOCH. If an attempt
//! ends before that, the next one may take the same epoch. The files do not record the use, so every
//! acceptance counts as used after a restart. Nothing here depends on a clock.

use base::{Epoch, mutant};

/// The epochs that a server keeps durably.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct Epochs {
    /// The highest epoch that the server has accepted (`acceptedEpoch`).
    pub accepted: Epoch,
    /// The epoch whose initial history the server has (`currentEpoch`).
    pub current: Epoch,
}

impl Epochs {
    /// Converts the numbers in the two epoch files. A missing file counts as epoch 0.
    #[must_use]
    pub fn from_files(accepted: Option<i64>, current: Option<i64>) -> Epochs {
        let epoch = |number: Option<i64>| number.map_or(Epoch::ZERO, Epoch::clamped);
        Epochs { accepted: epoch(accepted), current: epoch(current) }
    }
}

/// How a leader's epoch compares with what this server has accepted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Offer {
    /// A voter must reject the leader.
    Older,
    /// Another leader may have counted the acceptance, so the ACKEPOCH must not count.
    AlreadyUsed,
    /// The server may accept the epoch for this leader.
    Usable,
}

/// The epochs of a running server.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct EpochState {
    accepted: Epoch,
    current: Epoch,
    /// True only if no leader has counted the acceptance of `accepted`.
    is_unused: bool,
    allows_reuse: bool,
}

impl EpochState {
    /// Starts from the epoch files. If they are lost, the epoch of the last `logged` transaction
    /// still gives a lower bound.
    pub(crate) fn recover(stored: Epochs, logged: Epoch) -> EpochState {
        let current = stored.current.max(logged);
        let accepted = stored.accepted.max(current);

        // No file shows whether a leader has counted the acceptance. If a second one counted it,
        // the epoch could have two leaders.
        let is_unused = false;
        mutant!(ReuseSurvivesRestart, let is_unused = accepted > current);
        EpochState { accepted, current, is_unused, allows_reuse: false }
    }

    pub(crate) fn accepted(&self) -> Epoch {
        self.accepted
    }

    pub(crate) fn current(&self) -> Epoch {
        self.current
    }

    /// The highest epoch whose acceptance by this server a leader may have counted.
    pub(crate) fn last_used(&self) -> Epoch {
        Epoch(self.accepted.0.saturating_sub(self.is_unused.into()))
    }

    /// Sets whether later acceptances may be reused, which Java servers never do. Either value is
    /// safe at any time.
    pub(crate) fn allow_reuse(&mut self, allows_reuse: bool) {
        self.allows_reuse = allows_reuse;
    }

    pub(crate) fn classify(&self, offered: Epoch) -> Offer {
        let accepted = self.accepted;
        mutant!(OldEpochJoined, let accepted = Epoch::ZERO);
        if offered < accepted {
            return Offer::Older;
        }

        mutant!(EpochUsedAgain, return Offer::Usable);
        if offered > accepted || self.is_unused { Offer::Usable } else { Offer::AlreadyUsed }
    }

    /// Accepts a [usable](Offer::Usable) epoch. The value is binding before it is durable, so that
    /// no lower epoch is queued after it on a slow disk.
    pub(crate) fn accept(&mut self, epoch: Epoch) {
        let accepted = self.accepted;
        assert!(epoch >= accepted, "acceptedEpoch cannot fall from {accepted} to {epoch}");

        self.accepted = epoch;
        self.is_unused = self.allows_reuse;
    }

    /// Must precede each LEADERINFO and each counted ACKEPOCH. It is safe at any other time too.
    pub(crate) fn record_used(&mut self) {
        mutant!(UsedEpochReusable, return);
        self.is_unused = false;
    }

    /// Records that `currentEpoch` is durable.
    pub(crate) fn record_current(&mut self, epoch: Epoch) {
        assert!(epoch <= self.accepted, "currentEpoch {epoch} was saved before acceptedEpoch");
        self.current = self.current.max(epoch);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_unused_acceptance_is_usable_again() {
        let recovered =
            EpochState::recover(Epochs { accepted: Epoch(5), current: Epoch(3) }, Epoch(3));
        assert_eq!(recovered.classify(Epoch(5)), Offer::AlreadyUsed);
        for (allows_reuse, is_used, expected, last_used) in [
            (true, false, Offer::Usable, 5),
            (true, true, Offer::AlreadyUsed, 6),
            (false, false, Offer::AlreadyUsed, 6),
        ] {
            let mut epochs = recovered;
            epochs.allow_reuse(allows_reuse);
            epochs.accept(Epoch(6));
            if is_used {
                epochs.record_used();
            }
            let offers = [5, 6, 7].map(|epoch| epochs.classify(Epoch(epoch)));
            assert_eq!(offers, [Offer::Older, expected, Offer::Usable]);
            assert_eq!(epochs.last_used(), Epoch(last_used));
        }
    }
}
