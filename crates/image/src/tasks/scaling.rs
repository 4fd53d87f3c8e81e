//! Makes servers 1 to `count` the voters. `rookeeper cluster` refuses a change that would lose the
//! quorum, and each step can be repeated.

use crate::founding::{lists, server_ids};

#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub(crate) enum Phase {
    /// Before an upgrade or rollback: removes the other members, while their pods still run.
    Before,
    /// After it, or after an installation on old volumes: adds the new members too.
    After,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Change {
    Remove(u64),
    Add(u8),
}

/// False if the job need not ask the ensemble. An upgrade that repairs one must not need a quorum.
pub(crate) fn has_work(phase: Phase, installed: u8, count: u8) -> bool {
    phase == Phase::After || count < installed
}

/// Tries the changes that the server lines lack, and returns true if there was none. `apply`
/// returns false for a refusal.
pub(crate) fn reconcile(
    phase: Phase,
    count: u8,
    lines: &str,
    mut apply: impl FnMut(Change) -> bool,
) -> bool {
    let surplus = server_ids(lines).into_iter().filter(|id| *id > u64::from(count));
    let missing = (1..=count).filter(|id| phase == Phase::After && !lists(lines, *id));
    let changes = Vec::from_iter(surplus.map(Change::Remove).chain(missing.map(Change::Add)));
    for &change in &changes {
        // A refused removal can succeed once another member is removed.
        if !apply(change) && matches!(change, Change::Add(_)) {
            break;
        }
    }
    changes.is_empty()
}

#[cfg(test)]
mod tests {
    use super::Change::{Add, Remove};
    use super::Phase::{After, Before};
    use super::*;

    #[test]
    fn only_a_scale_down_needs_a_quorum_before_an_upgrade() {
        assert_eq!([1, 3, 5].map(|count| has_work(Before, 3, count)), [true, false, false]);
        assert!(has_work(After, 3, 3));
    }

    #[test]
    fn members_leave_first_and_join_in_order() {
        for (phase, count, members, is_accepted, expected) in [
            (After, 3, "1 2 3", true, &[][..]),
            (Before, 3, "1", true, &[]),
            (Before, 1, "1 2 3", false, &[Remove(2), Remove(3)]),
            (After, 3, "1 20 300", true, &[Remove(20), Remove(300), Add(2), Add(3)]),
            (After, 3, "1 4", false, &[Remove(4), Add(2)]),
        ] {
            let lines: String = members.split(' ').flat_map(|id| ["server.", id, "=a\n"]).collect();
            let mut tried = Vec::new();
            let is_done = reconcile(phase, count, &lines, |change| {
                tried.push(change);
                is_accepted
            });
            assert_eq!((&tried[..], is_done), (expected, expected.is_empty()), "{members}");
        }
    }
}
