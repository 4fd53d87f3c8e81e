//! The membership of an ensemble, as one versioned value, and its text form.
//!
//! [`Peer`](crate::Peer) owns the configuration. The election, the roles and the caller borrow it
//! from there, so that they cannot disagree about who votes.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;

use base::{ServerId, Zxid};

use crate::quorum::Quorum;

/// One version of an ensemble's membership.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct QuorumConfig {
    /// The zxid of the transaction that set this configuration; zero for a static one.
    pub version: Zxid,
    /// The voters, and the rule for a quorum.
    pub quorum: Quorum,
    /// The servers that receive committed transactions and do not vote.
    pub observers: BTreeSet<ServerId>,
    /// The members' addresses. The protocol only publishes them.
    pub addresses: BTreeMap<ServerId, MemberAddress>,
}

/// The addresses in a `server.N` line, spelled as Java spells them.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct MemberAddress {
    /// `host:quorumPort:electionPort`.
    pub peer: String,
    /// `host:clientPort`, if the line has it.
    pub client: Option<String>,
}

impl QuorumConfig {
    /// Creates a static configuration without addresses.
    #[must_use]
    pub fn new(quorum: Quorum, observers: BTreeSet<ServerId>) -> QuorumConfig {
        QuorumConfig { version: Zxid::ZERO, quorum, observers, addresses: BTreeMap::new() }
    }

    /// True if the server is a voter or an observer.
    #[must_use]
    pub fn contains(&self, server: ServerId) -> bool {
        self.is_voter(server) || self.observers.contains(&server)
    }

    /// True if the server is a voter.
    #[must_use]
    pub fn is_voter(&self, server: ServerId) -> bool {
        self.quorum.is_voter(server)
    }

    /// Formats the configuration as members exchange it and as clients read it in
    /// `/zookeeper/config`. The text is empty if there are no addresses to publish.
    #[must_use]
    pub fn to_text(&self) -> String {
        if self.addresses.is_empty() {
            return String::new();
        }
        let mut lines = Vec::new();
        for (server, MemberAddress { peer, client }) in &self.addresses {
            let role = if self.observers.contains(server) { "observer" } else { "participant" };
            let client = client.as_ref().map_or_else(String::new, |client| format!(";{client}"));
            lines.push(format!("server.{}={peer}:{role}{client}", server.0));
        }
        if let Quorum::Hierarchical(voters) = &self.quorum {
            let mut groups: BTreeMap<i64, Vec<String>> = BTreeMap::new();
            for (server, voter) in voters {
                groups.entry(voter.group).or_default().push(server.0.to_string());
            }
            lines.extend(groups.iter().map(|(id, all)| format!("group.{id}={}", all.join(":"))));
            lines.extend(voters.iter().map(|(id, it)| format!("weight.{}={}", id.0, it.weight)));
        }
        lines.push(format!("version={:x}", self.version.0));
        lines.join("\n")
    }

    /// True if `text`, another server's configuration, lists exactly these voters and observers.
    /// Addresses may differ.
    #[must_use]
    pub fn has_same_members(&self, text: &[u8]) -> bool {
        let text = core::str::from_utf8(text).unwrap_or_default();
        let mut members = text.lines().filter_map(|line| {
            let (id, address) = line.strip_prefix("server.")?.split_once('=')?;
            Some((ServerId(id.trim().parse().ok()?), !address.contains(":observer")))
        });
        members.clone().count() == self.quorum.voters().count() + self.observers.len()
            && members.all(|(id, votes)| self.contains(id) && self.is_voter(id) == votes)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::quorum::WeightedVoter;

    #[test]
    fn text_lists_servers_groups_weights_and_the_version_in_hex() {
        let voter = |id, weight| (ServerId(id), WeightedVoter { group: 7, weight });
        let quorum = Quorum::Hierarchical([voter(1, 1), voter(2, 0)].into());
        let address = |id| {
            let client = (id == 1).then(|| "0.0.0.0:3".into());
            (ServerId(id), MemberAddress { peer: format!("h{id}:1:2"), client })
        };
        let config = QuorumConfig {
            version: Zxid(0x1_0000_000a),
            addresses: (1..=3).map(address).collect(),
            ..QuorumConfig::new(quorum, [ServerId(3)].into())
        };
        let expected = "server.1=h1:1:2:participant;0.0.0.0:3\nserver.2=h2:1:2:participant\n\
            server.3=h3:1:2:observer\ngroup.7=1:2\nweight.1=1\nweight.2=0\nversion=10000000a";
        assert_eq!(config.to_text(), expected);
    }

    #[test]
    fn detects_a_different_member_list() {
        let quorum = Quorum::Majority((1..=2).map(ServerId).collect());
        let config = QuorumConfig::new(quorum, [ServerId(3)].into());
        let first = "server.1=a:2888:3888:participant;2181\nserver.2=b:2888:3888:participant\n";
        let is_ours = |rest: &str| config.has_same_members(format!("{first}{rest}").as_bytes());
        assert!(is_ours("server.3=c:2888:3888:observer\nversion=200000001"));
        for other in ["", "server.3=c:2888:3888:participant", "server.4=d:2888:3888:observer"] {
            assert!(!is_ours(other), "{other}");
        }
    }
}
