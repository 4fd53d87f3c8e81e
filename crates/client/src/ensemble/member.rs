//! One `server.N=` line of a configuration.

use std::fmt;
use std::net::IpAddr;
use std::str::FromStr;

use formats::server_line::{Error, parse_peer, parse_port, split_client};

use super::ParseConfigError;
use crate::address::Server;

const FORM: &str = "expected server.ID=HOST:PORT:PORT[:participant|observer][;[HOST:]PORT]";

/// Whether a member votes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    /// A voter.
    Participant,
    /// A member that serves clients, but does not vote.
    Observer,
}

impl fmt::Display for Role {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Role::Participant => "participant",
            Role::Observer => "observer",
        })
    }
}

/// Where the other members reach a member.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PeerAddress {
    /// The host name or IP address.
    pub host: String,
    /// The port on which the member accepts learners while it leads.
    pub quorum_port: u16,
    /// The port for leader election.
    pub election_port: u16,
}

impl fmt::Display for PeerAddress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let quorum = Server { host: self.host.clone(), port: self.quorum_port };
        write!(f, "{quorum}:{}", self.election_port)
    }
}

/// A member of an ensemble. It parses from, and displays as, a server line.
///
/// # Examples
/// ```
/// let member: rookeeper_client::Member = "server.4=d:2888:3888;2181".parse()?;
/// assert_eq!(member.to_string(), "server.4=d:2888:3888:participant;0.0.0.0:2181");
/// assert_eq!(member.client_address().map(|it| it.to_string()).as_deref(), Some("d:2181"));
/// # Ok::<(), rookeeper_client::ParseConfigError>(())
/// ```
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Member {
    /// The server id, as in the member's `myid` file.
    pub id: i64,
    /// Whether the member votes.
    pub role: Role,
    /// The addresses for other members: one, or more with `multiAddress.enabled`.
    pub peer_addresses: Vec<PeerAddress>,
    /// The address that the client port is bound to, which may be a wildcard. `None` if the member
    /// has `clientPort` only in its own `zoo.cfg`.
    pub client_bind_address: Option<Server>,
    /// What follows the client address, from its semicolon on. ZooKeeper 3.9 has nothing there.
    extension: String,
}

impl Member {
    /// Returns the address for clients. A wildcard host is replaced by the member's own host.
    #[must_use]
    pub fn client_address(&self) -> Option<Server> {
        self.replace_wildcard(self.client_bind_address.as_ref()?)
    }

    /// Returns the address that the TLS port is bound to, if the line ends in `;[CLIENT];SECURE`.
    #[must_use]
    pub fn secure_bind_address(&self) -> Option<Server> {
        parse_client(self.extension.split(';').nth(1)?).ok()
    }

    /// Returns the address for TLS clients, if the line has one. A wildcard host is replaced by the
    /// member's own host.
    #[must_use]
    pub fn secure_client_address(&self) -> Option<Server> {
        self.replace_wildcard(&self.secure_bind_address()?)
    }

    fn replace_wildcard(&self, bound: &Server) -> Option<Server> {
        let peer_hosts = self.peer_addresses.iter().map(|peer| &peer.host);
        let host = [&bound.host].into_iter().chain(peer_hosts).find(|host| !is_wildcard(host))?;
        Some(Server { host: host.clone(), port: bound.port })
    }
}

fn is_wildcard(host: &str) -> bool {
    host.parse().is_ok_and(|ip: IpAddr| ip.is_unspecified())
}

impl fmt::Display for Member {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let peers: Vec<String> = self.peer_addresses.iter().map(ToString::to_string).collect();
        write!(f, "server.{}={}:{}", self.id, peers.join("|"), self.role)?;
        match &self.client_bind_address {
            Some(client) => write!(f, ";{client}{}", self.extension),
            None if self.extension.is_empty() => Ok(()),
            None => write!(f, ";{}", self.extension),
        }
    }
}

impl FromStr for Member {
    type Err = ParseConfigError;

    fn from_str(line: &str) -> Result<Member, ParseConfigError> {
        parse(line.trim()).map_err(|reason| ParseConfigError::new(line, reason))
    }
}

fn parse(line: &str) -> Result<Member, &'static str> {
    let (id, value) = line.strip_prefix("server.").and_then(|it| it.split_once('=')).ok_or(FORM)?;
    let id = id.trim().parse().map_err(|_| "the server id is not a number")?;
    let value = value.trim();
    // In a request, a comma would begin another member.
    if value.contains(|it: char| it == ',' || it == '=' || it.is_whitespace() || it.is_control()) {
        return Err(FORM);
    }

    let (peers, client) = value.split_once(';').unwrap_or((value, ""));
    let (client, extension) = client.split_at(client.find(';').unwrap_or(client.len()));

    let mut is_observer = None;
    let mut peer_addresses = Vec::new();
    for peer in peers.split('|') {
        let (host, [quorum_port, election_port], named) =
            parse_peer(peer, |host| !host.is_empty()).map_err(describe)?;
        if is_observer.is_some() && named.is_some() && is_observer != named {
            return Err("the addresses name different roles");
        }
        is_observer = is_observer.or(named);
        peer_addresses.push(PeerAddress { host: host.to_owned(), quorum_port, election_port });
    }

    Ok(Member {
        id,
        role: if is_observer == Some(true) { Role::Observer } else { Role::Participant },
        peer_addresses,
        client_bind_address: (!client.is_empty()).then(|| parse_client(client)).transpose()?,
        extension: extension.to_owned(),
    })
}

fn parse_client(text: &str) -> Result<Server, &'static str> {
    let (host, port) = split_client(text, |host| !host.is_empty()).map_err(describe)?;
    Ok(Server { host: host.to_owned(), port: parse_port(port).map_err(describe)? })
}

fn describe(error: Error) -> &'static str {
    match error {
        Error::Form | Error::Role => FORM,
        Error::Port | Error::PortRange => "a port is not a number up to 65535",
    }
}

#[cfg(test)]
mod tests {
    use base::Prng;

    use super::*;

    const LINES: [(&str, Option<&str>); 7] = [
        ("server.1=a:2888:3888:participant;0.0.0.0:2181", Some("a:2181")),
        ("server.2=b:1:2|c:3:4:observer;d:7", Some("d:7")),
        ("server.3=[::1]:1:2:participant;[0:0:0:0:0:0:0:0]:8", Some("[::1]:8")),
        ("server.4=e:1:2:participant", None),
        ("server.5=0.0.0.0:1:2:participant;0.0.0.0:3", None),
        ("server.6=f:1:2:participant;f:3;f:4", Some("f:3")),
        ("server.7=g:1:2:participant;;g:4", None),
    ];

    #[test]
    fn lines_round_trip_and_give_the_client_address() {
        for (line, client) in LINES {
            let member: Member = line.parse().unwrap();
            assert_eq!(member.to_string(), line);
            assert_eq!(member.client_address().map(|it| it.to_string()).as_deref(), client);
        }
    }

    #[test]
    fn malformed_lines_are_rejected() {
        for line in [
            "1=a:1:2",
            "server.x=a:1:2",
            "server.1=a:1",
            "server.1=:1:2",
            "server.1=a:1:65536",
            "server.1=a:1:2:voter",
            "server.1=a:1:2;b",
            "server.1=a:1:2:observer|b:1:2:participant",
            "server.1=a:1:2;3;,server.2=b:1:2",
        ] {
            assert!(line.parse::<Member>().is_err(), "{line}");
        }
    }

    #[test]
    fn any_accepted_line_displays_as_the_same_member() {
        let mut prng = Prng::new(1);
        for _ in 0..50_000 {
            let mut line = LINES[prng.pick(LINES.len())].0.to_owned();
            for _ in 0..=prng.pick(3) {
                let at = prng.pick(line.len());
                let text = ["", ":", ";", "|", "[", "]", "9", "x"][prng.pick(8)];
                line.replace_range(at..at + prng.pick(2), text);
            }
            if let Ok(member) = line.parse::<Member>() {
                assert_eq!(member.to_string().parse(), Ok(member), "{line}");
            }
        }
    }
}
