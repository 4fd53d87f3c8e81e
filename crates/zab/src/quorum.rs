//! Quorum systems: simple majorities, and hierarchical quorums with groups and weights.

use alloc::collections::{BTreeMap, BTreeSet};

use base::{ServerId, mutant};

/// A voter of a hierarchical quorum.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct WeightedVoter {
    /// The id of the voter's group.
    pub group: i64,
    /// The weight of its vote. A voter of weight 0 cannot lead.
    pub weight: u32,
}

/// The voters, and the rule for which sets of them form a quorum.
///
/// # Invariant
/// Any two quorums intersect, so every quorum has a member that knows each committed transaction.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Quorum {
    /// More than half of the voters.
    Majority(BTreeSet<ServerId>),
    /// More than half of the groups, each with more than half of its weight. Groups of weight 0 do
    /// not count.
    Hierarchical(BTreeMap<ServerId, WeightedVoter>),
}

impl Quorum {
    /// True if the server is a voter.
    #[must_use]
    pub fn is_voter(&self, server: ServerId) -> bool {
        match self {
            Quorum::Majority(voters) => voters.contains(&server),
            Quorum::Hierarchical(members) => members.contains_key(&server),
        }
    }

    /// True if the server may be elected.
    #[must_use]
    pub fn may_lead(&self, server: ServerId) -> bool {
        match self {
            Quorum::Majority(voters) => voters.contains(&server),
            Quorum::Hierarchical(members) => {
                members.get(&server).is_some_and(|member| member.weight > 0)
            }
        }
    }

    /// True if the voters for which `agrees` holds form a quorum.
    #[must_use]
    pub fn is_met(&self, agrees: impl Fn(ServerId) -> bool) -> bool {
        match self {
            Quorum::Majority(voters) => {
                let agreeing = voters.iter().filter(|voter| agrees(**voter)).count();
                mutant!(HalfIsEnough, return agreeing >= voters.len() / 2);
                agreeing > voters.len() / 2
            }
            Quorum::Hierarchical(members) => has_majority_of_groups(members, agrees),
        }
    }

    /// The voters, in order of id.
    pub fn voters(&self) -> impl Iterator<Item = ServerId> + '_ {
        let (plain, members) = match self {
            Quorum::Majority(voters) => (Some(voters), None),
            Quorum::Hierarchical(members) => (None, Some(members)),
        };
        let members = members.into_iter().flat_map(BTreeMap::keys);
        plain.into_iter().flatten().chain(members).copied()
    }
}

fn has_majority_of_groups(
    members: &BTreeMap<ServerId, WeightedVoter>,
    agrees: impl Fn(ServerId) -> bool,
) -> bool {
    // Per group: the agreeing weight and the total weight.
    let mut groups: BTreeMap<i64, (u64, u64)> = BTreeMap::new();
    for (server, WeightedVoter { group, weight }) in members {
        let (agreeing, all) = groups.entry(*group).or_default();
        *all += u64::from(*weight);
        if agrees(*server) {
            *agreeing += u64::from(*weight);
        }
    }

    // A group without weight can never agree, so it would count against every decision.
    groups.retain(|_, (_, all)| *all > 0);
    let agreeing = groups.values().filter(|(agreeing, all)| *agreeing > all / 2);
    agreeing.count() > groups.len() / 2
}

#[cfg(test)]
mod tests {
    use std::vec::Vec;

    use base::Prng;

    use super::*;

    fn majority(count: i64) -> Quorum {
        Quorum::Majority((1..=count).map(ServerId).collect())
    }

    /// Every subset of the voters, as a bit mask.
    fn sets(quorum: &Quorum) -> Vec<u32> {
        let count = quorum.voters().count();
        (0..1 << count).collect()
    }

    fn is_met_by(quorum: &Quorum, set: u32) -> bool {
        let index = |server| quorum.voters().position(|voter| voter == server).unwrap();
        quorum.is_met(|server| set & 1 << index(server) != 0)
    }

    /// A literal, unoptimized implementation of ZooKeeper's rule.
    fn reference_is_met(members: &[(i64, WeightedVoter)], set: u32) -> bool {
        let numbers: BTreeSet<i64> = members.iter().map(|(_, member)| member.group).collect();
        let weight = |group: i64, is_in: &dyn Fn(usize) -> bool| -> u32 {
            let of_group = members.iter().enumerate().filter(|(_, (_, m))| m.group == group);
            of_group.filter(|(index, _)| is_in(*index)).map(|(_, (_, m))| m.weight).sum()
        };
        let counting: Vec<i64> =
            numbers.into_iter().filter(|group| weight(*group, &|_| true) > 0).collect();
        let won = counting.iter().filter(|group| {
            2 * weight(**group, &|index| set & 1 << index != 0) > weight(**group, &|_| true)
        });
        2 * won.count() > counting.len()
    }

    #[test]
    fn majority_needs_more_than_half() {
        for (servers, enough) in [(1, 1), (2, 2), (3, 2), (4, 3), (5, 3), (7, 4)] {
            let quorum = majority(servers);
            for set in sets(&quorum) {
                assert_eq!(
                    is_met_by(&quorum, set),
                    set.count_ones() >= enough,
                    "{servers}: {set:b}"
                );
            }
        }
        assert!(!majority(0).is_met(|_| true), "an empty set of voters has no quorum");
    }

    #[test]
    fn hierarchical_quorums_intersect_and_match_the_reference() {
        let mut prng = Prng::new(1);
        for _ in 0..300 {
            let members: Vec<(i64, WeightedVoter)> = (1..=1 + i64::try_from(prng.below(6))
                .unwrap())
                .map(|server| {
                    let group = i64::try_from(prng.below(3)).unwrap();
                    (server, WeightedVoter { group, weight: u32::try_from(prng.below(4)).unwrap() })
                })
                .collect();
            let quorum = Quorum::Hierarchical(
                members.iter().map(|(server, member)| (ServerId(*server), *member)).collect(),
            );
            let met: Vec<u32> =
                sets(&quorum).into_iter().filter(|set| is_met_by(&quorum, *set)).collect();
            let expected: Vec<u32> =
                sets(&quorum).into_iter().filter(|set| reference_is_met(&members, *set)).collect();
            assert_eq!(met, expected, "{members:?}");
            assert!(met.iter().all(|one| met.iter().all(|other| one & other != 0)), "{members:?}");
        }
    }
}
