//! The servers that may sync with a leader before they are members (C-245).
//!
//! A change that needs a new voter for its quorum is refused until that server is in sync. So a
//! `reconfig` request invites the servers that it adds, whatever its result.
//!
//! # Invariants
//! - Only a client that may write `/zookeeper/config` invites.
//! - No member has an invitation, so a removed server cannot return on an old one.

use alloc::collections::VecDeque;

use base::ServerId;
use zab::{MemberAddress, QuorumConfig};

/// The oldest invitation gives way to a new one beyond this number.
const INVITATIONS_MAX: usize = 16;

/// The invited lines, oldest first. They end with the leader's epoch.
#[derive(Default)]
pub(crate) struct Invitations(VecDeque<(ServerId, MemberAddress)>);

impl Invitations {
    /// Replaces the server's earlier invitation. Returns false if that had the same line.
    pub(crate) fn insert(&mut self, server: ServerId, address: MemberAddress) -> bool {
        let is_new = self.get(server) != Some(&address);
        self.0.retain(|(invited, _)| *invited != server);

        if self.0.len() == INVITATIONS_MAX {
            self.0.pop_front();
        }
        self.0.push_back((server, address));
        is_new
    }

    pub(crate) fn get(&self, server: ServerId) -> Option<&MemberAddress> {
        self.0.iter().find(|(invited, _)| *invited == server).map(|(_, address)| address)
    }

    pub(crate) fn remove_members(&mut self, config: &QuorumConfig) {
        self.0.retain(|(invited, _)| !config.contains(*invited));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn address(text: &str) -> MemberAddress {
        MemberAddress::parse(text).unwrap().0
    }

    #[test]
    fn an_invitation_ends_with_a_newer_one_or_with_membership() {
        let mut invitations = Invitations::default();
        let (one, two) = (ServerId(1), ServerId(2));

        assert!(invitations.insert(one, address("mistyped:1:2")));
        assert!(invitations.insert(one, address("a:1:2")));
        assert!(!invitations.insert(one, address("a:1:2")));
        invitations.insert(two, address("b:1:2"));
        invitations.remove_members(&QuorumConfig::parse("server.2=b:1:2").unwrap());

        assert_eq!([invitations.get(one), invitations.get(two)], [Some(&address("a:1:2")), None]);
    }

    #[test]
    fn the_oldest_invitation_gives_way() {
        let mut invitations = Invitations::default();

        for id in (1..=16).chain([1, 17]) {
            invitations.insert(ServerId(id), address("a:1:2"));
        }

        let is_invited = |id| invitations.get(ServerId(id)).is_some();
        assert_eq!([1, 2, 3, 17].map(is_invited), [true, false, true, true]);
    }
}
