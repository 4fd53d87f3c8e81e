//! The membership of an ensemble, as one versioned value, and its text form.
//!
//! [`Peer`](crate::Peer) owns the configurations, as a [`ConfigState`]. The election, the roles and
//! the caller borrow them from there, so that they cannot disagree about who votes.

mod address;
mod change;
mod parse;
mod state;
#[cfg(test)]
mod tests;

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;

use base::{ServerId, Zxid};

pub use self::address::{ClientAddress, MemberAddress, PeerAddress};
pub use self::change::{ConfigChange, ReconfigError, ReconfigRules};
pub use self::parse::ConfigError;
pub use self::state::{ConfigState, Membership};
use crate::quorum::Quorum;

/// One version of an ensemble's membership.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct QuorumConfig {
    /// The zxid of the transaction that set this configuration, or the start of the epoch that
    /// first used it; zero if it has no version yet.
    pub version: Zxid,
    /// The voters, and the rule for a quorum.
    pub quorum: Quorum,
    /// The servers that receive committed transactions and do not vote.
    pub observers: BTreeSet<ServerId>,
    /// The members' addresses.
    pub addresses: BTreeMap<ServerId, MemberAddress>,
}

impl QuorumConfig {
    /// Creates a static configuration without addresses.
    #[must_use]
    pub fn new(quorum: Quorum, observers: BTreeSet<ServerId>) -> QuorumConfig {
        QuorumConfig { version: Zxid::ZERO, quorum, observers, addresses: BTreeMap::new() }
    }

    /// Creates a majority configuration from each member's address, and whether it is an observer.
    fn from_members(members: BTreeMap<ServerId, (MemberAddress, bool)>) -> QuorumConfig {
        let (observers, voters) = members.keys().partition(|server| members[server].1);
        QuorumConfig {
            addresses: members.into_iter().map(|(id, (address, _))| (id, address)).collect(),
            ..QuorumConfig::new(Quorum::Majority(voters), observers)
        }
    }

    /// True if a server line has a secure client port.
    #[must_use]
    pub fn has_secure_port(&self) -> bool {
        self.addresses.values().any(|address| address.secure_client.is_some())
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
        for (server, address) in &self.addresses {
            lines.push(self.server_line(*server, address));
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

    fn server_line(&self, server: ServerId, address: &MemberAddress) -> String {
        let mut peers: Vec<&PeerAddress> = address.peers.iter().collect();
        peers.sort_by_key(|peer| &peer.host);
        let peers = peers.iter().map(ToString::to_string).collect::<Vec<_>>().join("|");

        let role = if self.observers.contains(&server) { "observer" } else { "participant" };
        let clients = match address.clients() {
            [None, None] => String::new(),
            [Some(client), None] => format!(";{client}"),
            [None, Some(secure)] => format!(";;{secure}"),
            [Some(client), Some(secure)] => format!(";{client};{secure}"),
        };
        format!("server.{}={peers}:{role}{clients}", server.0)
    }
}
