//! Which changes are safe. There is no I/O here.

use std::collections::BTreeSet;
use std::net::IpAddr;

use rookeeper_client::{EnsembleConfig, Member, PeerAddress};

use crate::members::parse_release;

/// A set of server ids.
pub(super) type Ids = BTreeSet<i64>;

/// The ids of the members that have a vote.
#[must_use]
pub fn voters(config: &EnsembleConfig) -> Ids {
    config.voters().map(|member| member.id).collect()
}

/// The size of a majority.
#[must_use]
pub fn quorum_size(voters: &Ids) -> usize {
    voters.len() / 2 + 1
}

/// Returns how many more of `voters` may fail, or `None` if those in `up` are no quorum.
pub(super) fn spare_voters(voters: &Ids, up: &Ids) -> Option<usize> {
    voters.intersection(up).count().checked_sub(quorum_size(voters))
}

/// True if a server of this version can parse a server line with a secure port.
pub(super) fn parses_secure_port(version: &str) -> bool {
    version.contains("rookeeper.") || parse_release(version) >= Some([3, 10, 0])
}

/// True if two lines name the same addresses. Servers print IP addresses in their own form, and
/// sort the addresses of a member.
pub(super) fn has_same_addresses(a: &Member, b: &Member) -> bool {
    let peers = |member: &Member, port: fn(&PeerAddress) -> u16| -> BTreeSet<_> {
        member.peer_addresses.iter().map(|peer| (normalize(&peer.host), port(peer))).collect()
    };
    let client = |member: &Member| {
        [member.client_bind_address.clone(), member.secure_bind_address()]
            .map(|client| client.map(|it| (normalize(&it.host), it.port)))
    };
    peers(a, |it| it.quorum_port) == peers(b, |it| it.quorum_port)
        && peers(a, |it| it.election_port) == peers(b, |it| it.election_port)
        && client(a) == client(b)
}

fn normalize(host: &str) -> String {
    host.parse().map_or_else(|_| host.to_lowercase(), |ip: IpAddr| ip.to_string())
}

/// True if `config` has `member`, with its role and addresses.
pub(super) fn has_member(config: &EnsembleConfig, member: &Member) -> bool {
    config
        .member(member.id)
        .is_some_and(|it| it.role == member.role && has_same_addresses(it, member))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_recent_releases_parse_a_secure_port() {
        for (version, expected) in [
            ("3.9.6-a355171b, built on 2026-02-11 20:18 UTC", false),
            ("3.10.0-a355171b", true),
            ("3.9.7-rookeeper.0.4.0-29a49f18", true),
            ("unknown", false),
        ] {
            assert_eq!(parses_secure_port(version), expected, "{version}");
        }
    }

    #[test]
    fn only_voters_that_are_up_count_for_the_quorum() {
        for (voters, up, spare) in [
            (&[1, 2, 3][..], &[1, 2, 3][..], Some(1)),
            (&[1, 2, 3], &[1, 2], Some(0)),
            (&[1, 3], &[1, 2], None),
            (&[1, 2, 3, 4], &[1, 2], None),
            (&[1], &[1], Some(0)),
            (&[], &[1], None),
        ] {
            let set = |ids: &[i64]| ids.iter().copied().collect();
            assert_eq!(spare_voters(&set(voters), &set(up)), spare, "{voters:?} {up:?}");
        }
    }

    #[test]
    fn a_line_equals_the_form_that_a_server_prints() {
        for (typed, printed, is_same) in [
            ("Zoo:1:2;3", "zoo:1:2:participant;0.0.0.0:3", true),
            ("[::1]:1:2", "[0:0:0:0:0:0:0:1]:1:2:participant", true),
            ("b:3:4|a:1:2", "a:1:2|b:3:4:participant", true),
            ("a:2:1", "a:1:2", false),
            ("a:1:2;3", "a:1:2", false),
        ] {
            let member = |text| format!("server.1={text}").parse().unwrap();
            assert_eq!(has_same_addresses(&member(typed), &member(printed)), is_same, "{typed}");
        }
    }
}
