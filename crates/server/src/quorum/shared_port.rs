//! Finds the quorum addresses that this member shares with another one on its machine.
//!
//! Java opens the quorum port only while it leads, so such members may all name the same one. This
//! server does that only for a shared address. It keeps any other open, so that a port in use stops
//! the start, and a learner never waits for the leader's bind.

use std::time::Duration;

use base::ServerId;
use node::zab::PeerAddress;
use tokio::time::{Instant, timeout_at};

use crate::driver::membership::MembershipView;
use crate::net::listen_address::{ListenAddress, Resolved};

/// The limit on all lookups together.
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(2);

/// Returns this server's quorum addresses that the line of another member has too.
pub(crate) async fn find_shared_addresses(
    me: ServerId,
    view: &MembershipView,
    is_everywhere: bool,
) -> Vec<ListenAddress> {
    let deadline = Instant::now() + LOOKUP_TIMEOUT;
    let others = view.members().filter(|(id, _)| *id != me).flat_map(|(_, it)| &it.peers);
    let others: Vec<&PeerAddress> = others.collect();

    let mut shared = Vec::new();
    for own in &view.own.peers {
        let address = match is_everywhere {
            true => ListenAddress::everywhere(own.quorum_port),
            false => ListenAddress::new(&own.host, own.quorum_port),
        };

        for other in others.iter().filter(|other| may_share(own, other)) {
            let other = ListenAddress::new(&other.host, other.quorum_port);

            // A failed lookup counts as shared, because a late bind works in both cases.
            let is_distinct = timeout_at(deadline, are_distinct(&address, &other)).await;
            if !matches!(is_distinct, Ok(Ok(true))) {
                shared.push(address);
                break;
            }
        }
    }
    shared
}

/// Two members with the same election port cannot have the same address, since both keep that port
/// open. So the usual ensemble, with equal ports on all machines, needs no lookup.
fn may_share(own: &PeerAddress, other: &PeerAddress) -> bool {
    own.quorum_port == other.quorum_port && own.election_port != other.election_port
}

/// True if a listener at `own` is not in the way of one at `other`.
async fn are_distinct(own: &ListenAddress, other: &ListenAddress) -> std::io::Result<bool> {
    let Resolved::FirstOf(others) = other.resolve().await? else { return Ok(false) };

    Ok(match own.resolve().await? {
        Resolved::Everywhere(_) => {
            !others.iter().any(|other| platform::host::has_address(other.ip()))
        }
        Resolved::FirstOf(own) => !others.iter().any(|other| own.contains(other)),
    })
}

#[cfg(test)]
mod tests {
    use node::zab::{Membership, QuorumConfig};

    use super::*;

    async fn find(own: &str, other: &str, is_everywhere: bool) -> Vec<String> {
        let config = QuorumConfig::parse(&format!("server.1={own}\nserver.2={other}")).unwrap();
        let own = config.addresses[&ServerId(1)].clone();
        let membership = Membership { committed: config.into(), pending: None };

        let view = MembershipView { membership, own };
        let shared = find_shared_addresses(ServerId(1), &view, is_everywhere).await;
        shared.iter().map(ToString::to_string).collect()
    }

    /// C-239
    #[tokio::test]
    async fn only_an_address_that_another_line_has_is_shared() {
        for (own, other, is_everywhere, expected) in [
            ("127.0.0.1:1:2", "127.0.0.1:1:3", false, Some("127.0.0.1:1")),
            ("127.0.0.1:1:2", "localhost:1:3", false, Some("127.0.0.1:1")),
            ("localhost:1:2", "127.0.0.1:1:3:observer", false, Some("localhost:1")),
            ("127.0.0.1:1:2", "0.0.0.0:1:3", false, Some("127.0.0.1:1")),
            ("0.0.0.0:1:2", "127.0.0.1:1:3", false, Some("0.0.0.0:1")),
            ("127.0.0.2:1:2", "127.0.0.1:1:3", true, Some("0.0.0.0:1")),
            ("127.0.0.2:1:2|127.0.0.1:1:2", "127.0.0.1:1:3", false, Some("127.0.0.1:1")),
            ("127.0.0.2:1:2", "127.0.0.1:1:3", false, None),
            ("127.0.0.1:1:2", "127.0.0.1:4:3", false, None),
            ("0.0.0.0:1:2", "192.0.2.1:1:3", false, None),
            ("0.0.0.0:1:2", "localhost:1:2", false, None),
        ] {
            let shared = find(own, other, is_everywhere).await;
            assert_eq!(shared, Vec::from_iter(expected), "{own} beside {other}");
        }
    }
}
