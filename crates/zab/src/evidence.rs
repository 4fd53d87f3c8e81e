//! What a voter's files show of the history that it has had, even if they are damaged.
//!
//! A damaged voter has no vote, because its vote would stand for transactions that it lacks. But if
//! every voter is present, and one history has all that any of them has had, that one can lead.

use base::{Epoch, Zxid};

/// The evidence of one voter.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Evidence {
    /// The committed id of the ensemble that the data has belonged to.
    pub ensemble: Option<u64>,
    /// The last epoch that the voter has joined.
    pub epoch: Epoch,
    /// The end of the history that the voter could lead with, or [`Zxid::NONE`].
    pub last: Zxid,
    /// The last zxid that is known to have been in its log.
    pub durable: Zxid,
    /// The end of the history that an operator can have it vote with, or [`Zxid::NONE`] if its files
    /// cannot be loaded.
    pub remaining: Zxid,
    /// False if the voter has no vote.
    pub is_intact: bool,
}

impl Evidence {
    pub(crate) fn has_intact_data(self) -> bool {
        self.is_intact && self.last > Zxid::ZERO
    }

    /// True for a copy of a running server's files, whose log ends before its watermark.
    pub(crate) fn is_live_copy(self) -> bool {
        Zxid::NONE < self.last && self.last < self.durable
    }

    /// True if this history has all that the other has had. A live copy need not reach its own
    /// watermark, nor that of a copy which is no newer.
    fn covers(self, other: Evidence) -> bool {
        let reach = if other.is_live_copy() { self.durable } else { self.last };
        (self.epoch, reach) >= (other.epoch, other.durable)
            && (self.epoch, self.last) >= (other.epoch, other.last)
            && other.ensemble.is_none_or(|id| self.ensemble == Some(id))
    }

    /// True if this history may lead voters with this evidence, which includes its own. It must
    /// share its epoch with a damaged one: a higher epoch may stem from the restore of an old
    /// backup.
    pub(crate) fn may_lead(self, mut all: impl Iterator<Item = Evidence> + Clone) -> bool {
        self.last > Zxid::ZERO
            && all.clone().all(|other| self.covers(other))
            && all.any(|other| !other.is_intact && other.epoch == self.epoch)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn disk(epoch: u32, last: i64, durable: i64) -> Evidence {
        Evidence {
            ensemble: Some(1),
            epoch: Epoch(epoch),
            last: Zxid(last),
            durable: Zxid(durable),
            remaining: Zxid(last),
            is_intact: last == durable,
        }
    }

    #[test]
    fn a_history_leads_only_if_it_satisfies_all_evidence() {
        let (deleted, copy) = (disk(2, -1, 7), disk(2, 6, 8));
        for (own, other, expected) in [
            (disk(2, 7, 7), deleted, true),
            (disk(2, 6, 6), deleted, false),
            (disk(1, 7, 7), deleted, false),
            (disk(10_002, 9, 9), deleted, false),
            (Evidence { ensemble: Some(2), ..disk(2, 7, 7) }, deleted, false),
            (Evidence { ensemble: None, ..disk(2, 7, 7) }, deleted, false),
            (deleted, deleted, false),
            (copy, copy, true),
            (copy, disk(2, 5, 5), true),
            (copy, deleted, false),
            (copy, disk(2, 7, 8), false),
            (disk(2, 7, 7), copy, false),
        ] {
            assert_eq!(own.may_lead([own, other].into_iter()), expected, "{own:?} {other:?}");
        }
    }
}
