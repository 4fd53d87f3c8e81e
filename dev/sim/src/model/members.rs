//! A list of members as an operator writes it. Its text form and quorum rule are independent of
//! `zab`, so that the checkers can use them.

use std::collections::BTreeMap;
use std::fmt;

use base::Zxid;

/// The ports on which a server listens for its peers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Ports {
    pub(crate) quorum: u16,
    pub(crate) election: u16,
}

impl Ports {
    pub(crate) const DEFAULT: Ports = Ports { quorum: 2888, election: 3888 };
}

/// One `server.N` line.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Member {
    pub(crate) ports: Ports,
    pub(crate) is_observer: bool,
}

impl Member {
    /// The line of the server with this index.
    pub(crate) fn line(self, server: usize) -> String {
        let (id, Ports { quorum, election }) = (server + 1, self.ports);
        let role = if self.is_observer { "observer" } else { "participant" };
        format!("server.{id}=host{id}:{quorum}:{election}:{role};0.0.0.0:2181")
    }

    fn parse(server: usize, line: &str) -> Option<Member> {
        let mut fields = line.split([':', ';']).skip(1);
        let (quorum, election) = (fields.next()?.parse().ok()?, fields.next()?.parse().ok()?);
        let is_observer = fields.next()? == "observer";
        let member = Member { ports: Ports { quorum, election }, is_observer };
        (member.line(server) == line).then_some(member)
    }
}

/// One version of an ensemble's membership. Servers are named by index, which is their id minus 1.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct MemberList {
    /// Zero for a list that an operator has written.
    pub(crate) version: Zxid,
    pub(crate) members: BTreeMap<usize, Member>,
    /// The group and weight of each voter. Empty for a majority quorum.
    pub(crate) weights: BTreeMap<usize, (i64, u32)>,
}

impl MemberList {
    /// An unversioned list of the first servers. `groups` has the voters' weights by group.
    pub fn new(voters: usize, observers: usize, groups: &[&[u32]]) -> MemberList {
        let member =
            |server| (server, Member { ports: Ports::DEFAULT, is_observer: server >= voters });
        let weights = (0..)
            .zip(groups)
            .flat_map(|(group, weights)| weights.iter().map(move |weight| (group, *weight)));
        MemberList {
            version: Zxid::ZERO,
            members: (0..voters + observers).map(member).collect(),
            weights: weights.enumerate().collect(),
        }
    }

    /// Parses the text of `/zookeeper/config`. Returns `None` if no operator of the simulator could
    /// have caused it.
    pub(crate) fn parse(text: &[u8]) -> Option<MemberList> {
        let index = |id: &str| id.parse::<usize>().ok()?.checked_sub(1);
        let mut list = MemberList::default();
        for line in str::from_utf8(text).ok()?.lines() {
            let (key, value) = line.split_once('=')?;
            match key.split_once('.') {
                Some(("server", id)) => {
                    list.members.insert(index(id)?, Member::parse(index(id)?, line)?);
                }
                Some(("group", group)) => {
                    for id in value.split(':') {
                        list.weights.entry(index(id)?).or_default().0 = group.parse().ok()?;
                    }
                }
                Some(("weight", id)) => {
                    list.weights.entry(index(id)?).or_default().1 = value.parse().ok()?;
                }
                None if key == "version" => {
                    list.version = Zxid(i64::from_str_radix(value, 16).ok()?);
                }
                _ => return None,
            }
        }
        Some(list)
    }

    /// The server, group and weight lines.
    pub(crate) fn lines(&self) -> Vec<String> {
        let mut lines: Vec<_> = self.members.iter().map(|(server, it)| it.line(*server)).collect();
        let mut groups: BTreeMap<i64, Vec<String>> = BTreeMap::new();
        for (server, (group, weight)) in &self.weights {
            groups.entry(*group).or_default().push((server + 1).to_string());
            lines.push(format!("weight.{}={weight}", server + 1));
        }
        lines.extend(groups.iter().map(|(group, ids)| format!("group.{group}={}", ids.join(":"))));
        lines
    }

    pub(crate) fn contains(&self, server: usize) -> bool {
        self.members.contains_key(&server)
    }

    pub(crate) fn is_voter(&self, server: usize) -> bool {
        self.members.get(&server).is_some_and(|member| !member.is_observer)
    }

    pub(crate) fn voters(&self) -> impl Iterator<Item = usize> {
        self.members.keys().copied().filter(|server| self.is_voter(*server))
    }

    /// True if the voters that satisfy `agrees` form a quorum.
    pub(crate) fn is_quorum(&self, agrees: impl Fn(usize) -> bool) -> bool {
        // Per group: the agreeing weight and the total weight. A majority is one group.
        let mut groups: BTreeMap<i64, (u32, u32)> = BTreeMap::new();
        for voter in self.voters() {
            let (group, weight) = self.weights.get(&voter).copied().unwrap_or((0, 1));
            let (agreeing, total) = groups.entry(group).or_default();
            *agreeing += weight * u32::from(agrees(voter));
            *total += weight;
        }
        let won = groups.values().filter(|(agreeing, total)| 2 * agreeing > *total).count();
        2 * won > groups.values().filter(|(_, total)| *total > 0).count()
    }

    /// True if a quorum remains after the loss of any one server.
    pub(crate) fn tolerates_one_loss(&self) -> bool {
        self.is_quorum(|_| true) && self.voters().all(|lost| self.is_quorum(|it| it != lost))
    }
}

/// The short form for traces: each index, with its role, ports and weight if they are unusual.
impl fmt::Display for MemberList {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "[{}:", self.version)?;
        for (server, Member { ports, is_observer }) in &self.members {
            write!(f, " {server}{}", if *is_observer { "(observer)" } else { "" })?;
            if *ports != Ports::DEFAULT {
                write!(f, "({}:{})", ports.quorum, ports.election)?;
            }
            if let Some((group, weight)) = self.weights.get(server) {
                write!(f, "(group {group}, weight {weight})")?;
            }
        }
        f.write_str("]")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_round_trips_and_rejects_a_foreign_host() {
        let list = MemberList { version: Zxid(26), ..MemberList::new(3, 1, &[&[2, 0], &[1]]) };
        let text = list.lines().join("\n") + "\nversion=1a";
        assert_eq!(MemberList::parse(text.as_bytes()), Some(list));
        assert_eq!(MemberList::parse(text.replace("host2", "host3").as_bytes()), None);
    }

    #[test]
    fn observers_and_weightless_groups_do_not_count() {
        let majority = MemberList::new(3, 2, &[]);
        assert!(majority.is_quorum(|server| server < 2) && !majority.is_quorum(|it| it >= 2));
        let groups = MemberList::new(4, 0, &[&[2, 1], &[0], &[0]]);
        assert!(groups.is_quorum(|server| server == 0) && !groups.is_quorum(|it| it > 0));
        assert!(majority.tolerates_one_loss() && !groups.tolerates_one_loss());
    }
}
