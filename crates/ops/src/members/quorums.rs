//! The quorums of an ensemble, and how many voters they lack.

use base::ServerId;
use formats::member_report::WeightedVoters;
use zab::{Quorum, QuorumConfig, WeightedVoter};

use super::{Members, Mode, Row, WordError};

/// Beyond this many absent voters, no figure is given, because each set of them is tried.
const ABSENT_MAX: usize = 12;

/// Every configuration that one of `rows` has or awaits, since the next election may need any.
pub(crate) fn find_quorums<'r>(
    rows: impl Iterator<Item = &'r Row>,
    members: &Members,
) -> Vec<Quorum> {
    let mut quorums: Vec<Quorum> = rows.flat_map(|it| &it.report.quorums).map(to_quorum).collect();

    // Java reports none.
    if quorums.is_empty() {
        quorums.extend(QuorumConfig::parse(&members.list).ok().map(|config| config.quorum));
    }
    quorums
}

fn to_quorum(voters: &WeightedVoters) -> Quorum {
    let voter = |&(id, group, weight)| (ServerId(id), WeightedVoter { group, weight });
    Quorum::Hierarchical(voters.iter().map(voter).collect())
}

/// How many of the voters that are down or silent must come back, at the least, before there can be
/// a quorum. `None` if there is one, if none is lacking, or if that is unknown.
#[must_use]
pub fn count_lacking_voters(rows: &[Row], members: &Members) -> Option<usize> {
    let is_absent = |row: &&Row| {
        row.srvr.mode == Mode::Down || matches!(row.failure, Some(WordError::Silent(_)))
    };

    // With no answer at all, the fault may be this machine's own.
    if rows.iter().any(|row| row.srvr.mode.is_member()) || rows.iter().all(|it| is_absent(&it)) {
        return None;
    }

    let quorums = find_quorums(rows.iter(), members);
    let mut voters: Vec<ServerId> = quorums.iter().flat_map(Quorum::voters).collect();
    voters.sort_unstable();
    voters.dedup();

    // Without the member list, a server that is down cannot name its id.
    let row_of = |voter: ServerId| rows.iter().find(|row| row.id == Some(voter.0));
    let unseen = voters.iter().filter(|voter| row_of(**voter).is_none()).count();
    let nameless = rows.iter().filter(|row| row.id.is_none());
    let nameless_absent = nameless.filter(is_absent).count();

    // It is unknown which of those are up, so the most useful ones count as up.
    let may_be_up = unseen.saturating_sub(nameless_absent);
    let is_unconfirmed = |voter: &ServerId| row_of(*voter).is_none_or(|row| is_absent(&row));
    voters.retain(is_unconfirmed);

    let needed = count_needed(&quorums, &voters)?;
    Some(needed.saturating_sub(may_be_up)).filter(|count| *count > 0)
}

/// The fewest of `absent` with which the other voters meet all `quorums`.
fn count_needed(quorums: &[Quorum], absent: &[ServerId]) -> Option<usize> {
    if absent.len() > ABSENT_MAX {
        return None;
    }

    let suffices = |returning: &usize| {
        let position = |voter| absent.iter().position(|it| *it == voter);
        let is_up = |voter| position(voter).is_none_or(|index| returning >> index & 1 == 1);
        quorums.iter().all(|quorum| quorum.is_met(is_up))
    };
    (0..1 << absent.len()).filter(suffices).map(|set| set.count_ones() as usize).min()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Server 1 of five voters waits, and has this weight. The other rows have no id.
    fn count(weight: u32, others: &[Mode]) -> Option<usize> {
        let row = |mode: &Mode| {
            let mut row = Row::default();
            row.srvr.mode = mode.clone();
            row
        };
        let mut waiting = Row { id: Some(1), ..row(&Mode::NotServing) };
        waiting.report.quorums =
            vec![(2..=5).map(|id| (id, 0, 1)).chain([(1, 0, weight)]).collect()];

        let rows = Vec::from_iter([waiting].into_iter().chain(others.iter().map(row)));
        count_lacking_voters(&rows, &Members::named(Vec::new()))
    }

    #[test]
    fn only_voters_that_are_known_to_be_absent_are_lacking() {
        let down = [const { Mode::Down }; 4];

        assert_eq!(count(1, &down), Some(2));
        assert_eq!(count(3, &down), Some(1));
        assert_eq!(count(1, &down[..3]), Some(1));
        assert_eq!(count(1, &down[..2]), None);
        assert_eq!(count(1, &[Mode::Down, Mode::Down, Mode::Down, Mode::Unknown]), Some(1));
    }
}
