//! Finds the members of an ensemble and their client addresses.
//!
//! A server's id and the member list come from `conf`. If `conf` is not allowed, they come from a
//! short session: the top byte of its id is the server's id, and `/zookeeper/config` has the members.

use std::cell::Cell;

use futures_util::future::join_all;
use rookeeper_client::{Client, Member, Server};

use super::{Inspector, WordError};

/// The servers to query.
pub struct Members {
    pub(super) targets: Vec<Target>,
    /// True if the ensemble's member list was found.
    pub is_complete: bool,
}

impl Members {
    /// One server, without its ensemble.
    #[must_use]
    pub fn single(server: Server) -> Members {
        let target = Target { id: None, server: Some(server), origin: Origin::Named.into() };
        Members { targets: vec![target], is_complete: false }
    }

    /// True if a server has this id.
    pub fn contains(&self, id: i64) -> bool {
        self.targets.iter().any(|target| target.id == Some(id))
    }

    /// The id and client address of each server whose address is known.
    pub fn addresses(&self) -> impl Iterator<Item = (Option<i64>, &Server)> {
        self.targets.iter().filter_map(|target| Some((target.id, target.server.as_ref()?)))
    }
}

/// A server's id and its view of the membership.
struct Identity {
    id: i64,
    /// Empty for a standalone server, or if the configuration may not be read.
    members: Vec<Member>,
}

/// A server to query.
pub(super) struct Target {
    pub(super) id: Option<i64>,
    /// None if the member's client port could not be found.
    pub(super) server: Option<Server>,
    pub(super) origin: Cell<Origin>,
}

/// Where the address of a target comes from.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Origin {
    /// The user or the configuration has named it.
    Named,
    /// It is a guess, so it may be that of another server, or of none.
    Guess,
    /// It is a guess, at which the member has named its id.
    Confirmed,
}

impl Inspector {
    /// Returns the members and any other seeds.
    pub async fn discover(&self, seeds: Vec<Server>) -> Members {
        let identities = join_all(seeds.iter().map(|seed| self.identify(seed))).await;
        let seeds: Vec<_> = seeds.into_iter().zip(identities).collect();
        let source = seeds.iter().find_map(|(seed, identity)| {
            identity.as_ref().filter(|it| !it.members.is_empty()).map(|it| (seed, it))
        });

        let mut targets = Vec::new();
        if let Some((seed, identity)) = source {
            let locate = |member| self.locate(member, &seeds, (seed, identity));
            targets = join_all(identity.members.iter().map(locate)).await;
        }

        for (seed, identity) in &seeds {
            let id = identity.as_ref().map(|it| it.id).filter(|_| source.is_some());
            let is_listed = id.is_some() && targets.iter().any(|target| target.id == id);
            if is_listed {
                continue;
            }
            match self.find_target(&targets, seed).await {
                // A guess needs no proof once the user has named that address too.
                Some(target) => target.origin.set(Origin::Named),
                None => targets.push(Target {
                    id,
                    server: Some(seed.clone()),
                    origin: Origin::Named.into(),
                }),
            }
        }
        Members { targets, is_complete: source.is_some() }
    }

    /// Returns the members in `list`, which is that of the server `id` at the address `own`.
    pub async fn locate_listed(&self, list: &str, id: i64, own: &Server) -> Members {
        let identity = Identity { id, members: parse(list) };
        let seeds = [(own.clone(), Some(Identity { id, members: Vec::new() }))];
        let host = |member: &Member| member.peer_addresses.first().map(|it| it.host.clone());
        let own_host = identity.members.iter().find(|member| member.id == id).and_then(host);
        let is_down = matches!(self.srvr(own).await, Err(WordError::Unreachable(_)));

        let locate = async |member: &Member| {
            // A guess of another port on this host needs a port that is known to be a member's.
            let needs_guess = member.id != id
                && member.client_address().or(member.secure_client_address()).is_none();
            if is_down && needs_guess && host(member) == own_host {
                return Target { id: Some(member.id), server: None, origin: Origin::Guess.into() };
            }
            self.locate(member, &seeds, (own, &identity)).await
        };
        let targets = join_all(identity.members.iter().map(|member| locate(member))).await;
        Members { targets, is_complete: true }
    }

    /// Finds a member's client address: among the seeds, in the configuration, or by a guess.
    async fn locate(
        &self,
        member: &Member,
        seeds: &[(Server, Option<Identity>)],
        (source, identity): (&Server, &Identity),
    ) -> Target {
        let id = Some(member.id);
        let seed = seeds.iter().find(|(_, it)| it.as_ref().is_some_and(|it| it.id == member.id));
        let known = identity.members.iter().find(|known| known.id == identity.id);

        // A TLS client can use the first client port of a line only if that serves both.
        let is_plain = self.settings.security.tls().is_none();
        let is_unified =
            known.and_then(Member::client_address).is_some_and(|it| it.port == source.port);
        let secure = member.secure_client_address().filter(|_| !is_plain);
        let listed = secure.or(member.client_address().filter(|_| is_plain || is_unified));
        if let Some(server) = seed.map(|(seed, _)| seed.clone()).or(listed) {
            return Target { id, server: Some(server), origin: Origin::Named.into() };
        }

        // If the line has only a secure port, a silent guess does not show that the member is down.
        let is_secure_only = is_plain && member.secure_client_address().is_some();
        let guess = known.and_then(|known| guess_client(member, known, source.port));
        let found = match &guess {
            Some(guess) => self.find_id(guess).await,
            None => None,
        };
        let (server, origin) = match found {
            Some(found) if found == member.id => (guess, Origin::Confirmed),
            None if !is_secure_only => (guess, Origin::Guess),
            _ => (None, Origin::Guess),
        };
        Target { id, server, origin: origin.into() }
    }

    /// The target that has the address of `seed`, under any name.
    async fn find_target<'t>(&self, targets: &'t [Target], seed: &Server) -> Option<&'t Target> {
        let resolve = async |server: &Server| {
            let lookup =
                tokio::net::lookup_host((base::resolvable_host(&server.host), server.port));
            let found = tokio::time::timeout(self.timeout, lookup).await;
            found.into_iter().flatten().flatten().collect::<Vec<_>>()
        };

        for target in targets {
            let Some(server) = target.server.as_ref().filter(|it| it.port == seed.port) else {
                continue;
            };
            let (ours, theirs) = tokio::join!(resolve(seed), resolve(server));
            if server == seed || ours.iter().any(|address| theirs.contains(address)) {
                return Some(target);
            }
        }
        None
    }

    pub(super) async fn find_id(&self, server: &Server) -> Option<i64> {
        self.identify(server).await.map(|identity| identity.id)
    }

    async fn identify(&self, server: &Server) -> Option<Identity> {
        match self.send(server, b"conf").await {
            Ok(conf) => {
                let id = conf.lines().find_map(|line| line.strip_prefix("serverId="))?;
                Some(Identity { id: id.parse().ok()?, members: parse(&conf) })
            }
            Err(WordError::NotAllowed) => self.identify_by_session(server).await,
            Err(_) => None,
        }
    }

    async fn identify_by_session(&self, server: &Server) -> Option<Identity> {
        self.srvr(server).await.ok().filter(|srvr| srvr.mode.is_member())?;
        let read = async |client: &Client| {
            Some((client.config().await.unwrap_or_default(), server_id_byte(client)?))
        };
        let (config, byte) = self.in_session(server, read).await.ok()??;
        let members = parse(&String::from_utf8_lossy(&config.data));
        let member = members.iter().find(|member| low_byte(member.id) == byte);
        Some(Identity { id: member.map_or(byte.into(), |member| member.id), members })
    }
}

/// The byte of a server's id that its session ids carry.
pub fn low_byte(id: i64) -> u8 {
    id.to_le_bytes()[0]
}

/// The [`low_byte`] of the server that granted the client's session.
pub fn server_id_byte(client: &Client) -> Option<u8> {
    client.status().session.map(|session| session.0.to_be_bytes()[0])
}

/// Returns the members in `text`, which may have other lines too, as the reply to `conf` has.
fn parse(text: &str) -> Vec<Member> {
    text.lines().filter_map(|line| line.parse().ok()).collect()
}

/// Guesses a member's client address from another member, which was reached on `client_port`.
///
/// Members on different hosts usually share a client port. Members on one host usually number
/// their client ports as they number their quorum ports, or else their election ports.
pub fn guess_client(member: &Member, known: &Member, client_port: u16) -> Option<Server> {
    let peer = member.peer_addresses.first()?;
    let known = known.peer_addresses.first()?;
    let mut port = i32::from(client_port);
    if peer.host == known.host {
        port += match i32::from(peer.quorum_port) - i32::from(known.quorum_port) {
            0 => i32::from(peer.election_port) - i32::from(known.election_port),
            distance => distance,
        };
    }
    Some(Server { host: peer.host.clone(), port: u16::try_from(port).ok()? })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_member_with_only_a_secure_port_gets_no_plain_address() {
        let silent = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let own = Server { host: "127.0.0.1".into(), port: silent.local_addr().unwrap().port() };
        let timeout = std::time::Duration::from_millis(10);
        let inspector = Inspector::new(&crate::ClientSettings::default(), timeout);

        let list = "server.1=a:1:2\nserver.2=127.0.0.1:3:4;;5\nserver.3=127.0.0.1:6:7";
        let members = inspector.locate_listed(list, 1, &own).await;
        assert_eq!(Vec::from_iter(members.addresses().map(|(id, _)| id)), [Some(1), Some(3)]);
    }

    #[test]
    fn a_missing_client_port_is_guessed_from_a_known_member() {
        let members = parse("server.1=a:2888:3888\nserver.2=a:2890:3890\nserver.3=b:2999:3999");
        let guess = |n: usize| guess_client(&members[n], &members[0], 2181).unwrap().to_string();
        assert_eq!([guess(1), guess(2)], ["a:2183", "b:2181"]);

        let sharing = parse("server.1=a:2888:3888\nserver.2=a:2888:3889");
        assert_eq!(guess_client(&sharing[1], &sharing[0], 2181).unwrap().to_string(), "a:2182");
    }
}
