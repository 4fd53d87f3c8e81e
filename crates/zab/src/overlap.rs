//! How much of a learner's history its leader has too. That decides what the learner keeps a copy
//! of, when it gives up its log or its tree (C-228).
//!
//! No file shows which transactions were acknowledged, so only their number tells the proposals
//! that an election has interrupted from writes that a quorum has lost.

use alloc::sync::Arc;

use base::Zxid;

use crate::history::History;
use crate::identity::IdentityReport;
use crate::packet::{Packet, TreeDigest};

/// A learner's history, compared with its leader's.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Overlap {
    /// It is an earlier state of the leader's.
    Contained,
    /// The leader lacks what follows this zxid, and all of that may have been in flight.
    InFlightAfter(Zxid),
    /// The leader lacks what follows this zxid, which is committed or more than can be in flight.
    LostAfter(Zxid),
    /// Nothing suggests that the leader lacks any of it, and nothing proves that it has all.
    Unreported,
    /// The histories may differ anywhere.
    Unknown,
}

/// A learner's digest, which the leader's caller looks up in the log on disk before it sends a
/// snapshot. Unlike a zxid, a digest also shows an epoch that was used twice unnoticed.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Comparison {
    /// The learner's tree after its last transaction.
    pub tree: TreeDigest,
    /// The leader's report, as it must be if its log has another digest there.
    pub(crate) report: IdentityReport,
}

impl Comparison {
    /// The packet that tells the learner the result.
    #[must_use]
    pub fn verdict<P>(&self, is_equal: bool) -> Packet<P> {
        let shared = if is_equal { Some(self.tree.zxid) } else { self.report.shared };
        Packet::Identity(Arc::new(IdentityReport { shared, ..self.report.clone() }))
    }
}

impl Overlap {
    /// Compares `own` with a leader's history that has the transaction `shared`, and no later one
    /// of `own`. [`Zxid::NONE`] means that no such transaction is known.
    pub(crate) fn of<P: Clone>(own: &History<P>, shared: Zxid, in_flight_max: u32) -> Overlap {
        let last = own.last();
        if last <= shared.max(Zxid::ZERO) {
            return Overlap::Contained;
        }

        let tail_txns = if shared > Zxid::ZERO && shared.epoch() == last.epoch() {
            last.0.abs_diff(shared.0)
        } else if own.last_common(shared) == Some(shared) {
            own.after(shared).count() as u64
        } else if shared > Zxid::ZERO && last.counter() > in_flight_max {
            // The tail has at least the transactions of its last epoch.
            last.counter().into()
        } else {
            return Overlap::Unknown;
        };

        // A commit point at the start of an epoch names no transaction.
        let has_committed = own.committed() > shared && own.committed().counter() > 0;
        if has_committed || tail_txns > in_flight_max.into() {
            Overlap::LostAfter(shared)
        } else {
            Overlap::InFlightAfter(shared)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Retention;

    const fn at(epoch: i64, counter: i64) -> Zxid {
        Zxid(epoch << 32 | counter)
    }

    #[test]
    fn only_a_short_uncommitted_tail_is_in_flight() {
        let entries = [at(1, 6), at(1, 7), at(2, 1), at(2, 2)].map(|zxid| (zxid, ()));
        for (committed, shared, expected) in [
            (Zxid::ZERO, at(2, 2), Overlap::Contained),
            (Zxid::ZERO, at(2, 1), Overlap::InFlightAfter(at(2, 1))),
            (at(2, 0), at(1, 7), Overlap::InFlightAfter(at(1, 7))),
            (at(2, 2), at(2, 1), Overlap::LostAfter(at(2, 1))),
            (Zxid::ZERO, at(1, 5), Overlap::LostAfter(at(1, 5))),
            (Zxid::ZERO, at(1, 8), Overlap::Unknown),
            (Zxid::ZERO, at(1, 4), Overlap::Unknown),
            (Zxid::ZERO, Zxid::NONE, Overlap::Unknown),
        ] {
            let own =
                History::recovered(at(1, 5), entries, committed, Retention { count: 9, bytes: 9 });
            assert_eq!(Overlap::of(&own, shared, 3), expected, "after {shared}");
        }
    }
}
