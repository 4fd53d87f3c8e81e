//! The last point at which an ensemble's history may have split in two.
//!
//! Voters that have lost their data have also forgotten their epochs. A leader that needs their
//! votes can use an epoch a second time, and then one zxid names two transactions. So that leader
//! records a fork, and each member takes the record together with the leader's history. A member
//! with another record was absent, and may have the other branch.

use base::{Zxid, mutant};

/// The last fork of a history. The default is that of a history without any.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct Fork {
    /// A random number. Two branches can fork again at the same zxid, and in the same epoch.
    pub id: u64,
    /// The id of the fork before it.
    pub parent: u64,
    /// The last transaction before the fork.
    pub after: Zxid,
}

impl Fork {
    /// The next fork of this history.
    pub(crate) fn next(self, id: u64, after: Zxid) -> Fork {
        mutant!(ForkIgnored, return self);
        Fork { id, parent: self.id, after }
    }

    /// The zxid after which two histories may give one zxid to different transactions, if they may.
    pub(crate) fn split_from(self, other: Fork) -> Option<Zxid> {
        if self == other {
            return None;
        }

        // After more than one fork, no record shows where the histories have split.
        let later = [(self, other), (other, self)].into_iter().find(|(a, b)| a.parent == b.id);
        Some(later.map_or(Zxid::NONE, |(fork, _)| fork.after))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_one_missed_fork_leaves_a_known_common_part() {
        let none = Fork::default();
        let first = none.next(1, Zxid(5));

        assert_eq!(first.split_from(first), None);
        assert_eq!([first.split_from(none), none.split_from(first)], [Some(Zxid(5)); 2]);
        assert_eq!(first.next(2, Zxid(9)).split_from(none), Some(Zxid::NONE));
        assert_eq!(none.next(2, Zxid(5)).split_from(first), Some(Zxid::NONE));
    }
}
