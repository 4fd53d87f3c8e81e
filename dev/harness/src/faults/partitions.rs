//! Network partition patterns for ensembles.

use std::time::Duration;

use crate::faults::quorum_proxy::Link;
use crate::processes::server::Id;

/// Limit on write unavailability with a 500 ms tick: twice the sum of `syncLimit` (to detect the
/// fault) and `initLimit` (to elect and sync with a new leader).
pub const PAUSE_MAX: Duration = Duration::from_millis(2 * (2500 + 5000));

/// A network partition. Position 0 is the leader and the others are followers. Position 2 is always
/// in the remaining quorum.
#[derive(Debug)]
pub struct Partition {
    /// A description for messages.
    pub description: &'static str,
    /// Traffic from the first group to the second is blocked.
    parts: [&'static [usize]; 2],
    /// True if the reverse direction is blocked too.
    pub both_ways: bool,
    /// True if the leader keeps its quorum.
    pub leader_stays: bool,
}

impl Partition {
    const fn new(
        description: &'static str,
        parts: [&'static [usize]; 2],
        leader_stays: bool,
    ) -> Partition {
        Partition { description, parts, both_ways: true, leader_stays }
    }

    const fn one_way(self) -> Partition {
        Partition { both_ways: false, ..self }
    }

    /// Returns the blocked links, given the members in leader-first order.
    #[must_use]
    pub fn blocked_links(&self, members: &[Id]) -> Vec<Link> {
        let [some, others] = self.parts;
        let links =
            some.iter().flat_map(|from| others.iter().map(|to| (members[*from], members[*to])));
        let back = |(from, to): Link| {
            [(from, to), (to, from)].into_iter().take(1 + usize::from(self.both_ways))
        };
        links.flat_map(back).collect()
    }

    /// Returns the members that stop serving until the partition heals.
    #[must_use]
    pub fn excluded_members(&self, members: &[Id]) -> Vec<Id> {
        let (leaders, other) = match self.parts {
            [leaders @ [0, ..], other] | [other, leaders @ [0, ..]] => (leaders, other),
            _ => return Vec::new(),
        };
        let positions = if self.leader_stays { other } else { leaders };
        positions.iter().map(|position| members[*position]).collect()
    }
}

/// All partitions of three servers that leave a quorum.
pub const OF_THREE: &[Partition] = &[
    Partition::new("leader isolated", [&[0], &[1, 2]], false),
    Partition::new("follower isolated", [&[1], &[0, 2]], true),
    Partition::new("leader cannot send", [&[0], &[1, 2]], false).one_way(),
    Partition::new("leader cannot receive", [&[1, 2], &[0]], false).one_way(),
    Partition::new("follower cannot send", [&[1], &[0, 2]], true).one_way(),
    Partition::new("follower cannot receive", [&[0, 2], &[1]], true).one_way(),
    Partition::new("link between the followers cut", [&[1], &[2]], true),
    Partition::new("link between leader and one follower cut", [&[0], &[1]], true),
];

/// Selected partitions of five servers.
pub const OF_FIVE: &[Partition] = &[
    Partition::new("leader and one follower isolated", [&[0, 1], &[2, 3, 4]], false),
    Partition::new("two followers isolated", [&[1, 3], &[0, 2, 4]], true),
    Partition::new("two pairs connected only through the fifth server", [&[0, 1], &[3, 4]], true),
    Partition::new(
        "leader and one follower cannot send to the others",
        [&[0, 1], &[2, 3, 4]],
        false,
    )
    .one_way(),
];
