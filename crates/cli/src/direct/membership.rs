//! The members in an ensemble's configuration, and where their client ports are.

use rookeeper_client::{Member, Server};

/// Returns the members in `text`, which may have other lines too, as the reply to `conf` has.
pub(super) fn parse(text: &str) -> Vec<Member> {
    text.lines().filter_map(|line| line.parse().ok()).collect()
}

/// Guesses a member's client address from another member, which was reached on `client_port`.
///
/// Members on different hosts usually share a client port. Members on one host usually number
/// their client ports as they number their quorum ports.
pub(super) fn guess_client(member: &Member, known: &Member, client_port: u16) -> Option<Server> {
    let (peer, known) = (member.peer_addresses.first()?, known.peer_addresses.first()?);
    let mut port = i32::from(client_port);
    if peer.host == known.host {
        port += i32::from(peer.quorum_port) - i32::from(known.quorum_port);
    }
    Some(Server { host: peer.host.clone(), port: u16::try_from(port).ok()? })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_missing_client_port_is_guessed_from_a_known_member() {
        let members = parse("server.1=a:2888:3888\nserver.2=a:2890:3890\nserver.3=b:2999:3999");
        let guess = |n: usize| guess_client(&members[n], &members[0], 2181).unwrap().to_string();
        assert_eq!([guess(1), guess(2)], ["a:2183", "b:2181"]);
    }
}
