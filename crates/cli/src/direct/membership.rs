//! The members in an ensemble's configuration, and where their client ports are.

use rookeeper_client::Server;

/// One `server.N=` line of `/zookeeper/config`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Member {
    pub(super) id: i64,
    quorum: Server,
    /// Absent if the member sets `clientPort` in its own file instead.
    pub(super) client: Option<Server>,
}

impl Member {
    /// Guesses the client address from another member, which was reached on `client_port`.
    ///
    /// Members on different hosts usually share a client port. Members on one host usually number
    /// their client ports as they number their quorum ports.
    pub(super) fn guess_client(&self, known: &Member, client_port: u16) -> Option<Server> {
        let mut port = i32::from(client_port);
        if self.quorum.host == known.quorum.host {
            port += i32::from(self.quorum.port) - i32::from(known.quorum.port);
        }
        Some(Server { host: self.quorum.host.clone(), port: u16::try_from(port).ok()? })
    }
}

/// Parses the lines `server.ID=HOST:PORT:PORT[|HOST:PORT:PORT][:ROLE][;[HOST:]PORT]`.
pub(super) fn parse(config: &str) -> Vec<Member> {
    config.lines().filter_map(parse_line).collect()
}

fn parse_line(line: &str) -> Option<Member> {
    let (id, addresses) = line.strip_prefix("server.")?.split_once('=')?;
    let mut parts = addresses.split(';');
    let peer = parts.next()?;
    let (host, ports) = match peer.strip_prefix('[') {
        Some(rest) => rest.split_once("]:")?,
        None => peer.split_once(':')?,
    };
    let quorum = Server { host: host.to_owned(), port: ports.split(':').next()?.parse().ok()? };
    let client = parts.next().and_then(|client| {
        let (client_host, port) = client.rsplit_once(':').unwrap_or((host, client));
        let client_host = client_host.trim_matches(['[', ']']);
        let is_wildcard = client_host.parse().is_ok_and(|ip: std::net::IpAddr| ip.is_unspecified());
        let host = if is_wildcard { host } else { client_host };
        Some(Server { host: host.to_owned(), port: port.parse().ok()? })
    });
    Some(Member { id: id.parse().ok()?, quorum, client })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn client_addresses_are_read_from_the_configuration() {
        let members = parse(
            "server.1=a:2888:3888:participant;0.0.0.0:2181\nserver.2=b:1:2|c:3:4:observer;d:7\n\
             server.3=[::1]:1:2:participant;[0:0:0:0:0:0:0:0]:8\nserver.4=e:1:2\nversion=0",
        );
        let clients: Vec<_> =
            members.iter().map(|it| it.client.as_ref().map(Server::to_string)).collect();
        assert_eq!(
            clients,
            [Some("a:2181".into()), Some("d:7".into()), Some("[::1]:8".into()), None]
        );
    }

    #[test]
    fn a_missing_client_port_is_guessed_from_a_known_member() {
        let members = parse("server.1=a:2888:3888\nserver.2=a:2890:3890\nserver.3=b:2999:3999");
        let guess = |n: usize| members[n].guess_client(&members[0], 2181).unwrap().to_string();
        assert_eq!([guess(1), guess(2)], ["a:2183", "b:2181"]);
    }
}
