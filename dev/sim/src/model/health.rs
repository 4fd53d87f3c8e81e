//! Which hosts and links are free of faults at one moment.

use std::collections::BTreeSet;

use super::members::MemberList;

/// The active faults, as the simulator knows them. No server's opinion goes into this.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Health {
    pub(crate) stopped: BTreeSet<usize>,
    pub(crate) paused: BTreeSet<usize>,
    /// The hosts whose disk is slow or stalled.
    pub(crate) bad_disks: BTreeSet<usize>,
    /// The hosts that receive too slowly.
    pub(crate) lagging: BTreeSet<usize>,
    /// The blocked directions, by sender and receiver.
    pub(crate) blocked: BTreeSet<(usize, usize)>,
}

impl Health {
    pub(crate) fn has_faults(&self) -> bool {
        *self != Health::default()
    }

    fn is_healthy(&self, host: usize) -> bool {
        [&self.stopped, &self.paused, &self.bad_disks, &self.lagging]
            .iter()
            .all(|it| !it.contains(&host))
    }

    /// All sets of healthy members that contain a quorum, and in which each reaches each.
    pub(crate) fn quorums(&self, list: &MemberList) -> Vec<Vec<usize>> {
        let mut sets = vec![Vec::new()];
        for host in list.members.keys().copied().filter(|host| self.is_healthy(*host)) {
            let reaches = |other: &usize| {
                !self.blocked.contains(&(host, *other)) && !self.blocked.contains(&(*other, host))
            };
            let reached = sets.iter().filter(|set| set.iter().all(reaches));
            let larger: Vec<_> = reached.map(|set| [set, &[host][..]].concat()).collect();
            sets.extend(larger);
        }
        sets.retain(|set| list.is_quorum(|host| set.contains(&host)));
        sets
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_quorum_needs_healthy_hosts_and_links_in_both_directions() {
        let list = MemberList::new(3, 0, &[]);
        let mut health = Health { blocked: [(2, 0)].into(), ..Health::default() };
        assert_eq!(health.quorums(&list), [[0, 1], [1, 2]]);
        health.bad_disks.insert(1);
        assert!(health.quorums(&list).is_empty());
    }
}
