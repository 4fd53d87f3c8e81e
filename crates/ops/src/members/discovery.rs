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
    /// The `server`, `group` and `weight` lines of that list.
    pub(crate) list: String,
    /// The seeds that have not answered, each with the address that the list has for it.
    aliases: Vec<(Server, Server)>,
}

impl Members {
    /// One server, without its ensemble.
    #[must_use]
    pub fn single(server: Server) -> Members {
        Members::named(vec![server])
    }

    /// These servers, without their ensemble.
    #[must_use]
    pub fn named(servers: Vec<Server>) -> Members {
        let targets = servers.into_iter().map(|server| Target::named(None, server)).collect();
        Members { targets, is_complete: false, list: String::new(), aliases: Vec::new() }
    }

    /// The members in `list`, which is that of the server `id` with the plain client port `own`.
    /// This asks no server, so a port that the list lacks is an unchecked guess.
    #[must_use]
    pub fn listed(list: &str, id: i64, own: &Server) -> Members {
        let members = parse(list);
        let known = members.iter().find(|member| member.id == id);

        let locate = |member: &Member| {
            let named = if member.id == id { Some(own.clone()) } else { member.client_address() };
            if named.is_some() {
                return Target::of(member, named, Origin::Named);
            }
            let pattern = known.filter(|_| member.secure_client_address().is_none());
            let guess = pattern.and_then(|known| guess_client(member, known, own.port));
            Target::of(member, guess.filter(|guess| guess != own), Origin::Guess)
        };
        let mut targets: Vec<Target> = members.iter().map(locate).collect();

        // A server that was removed from the ensemble keeps running.
        targets.extend(known.is_none().then(|| Target::named(Some(id), own.clone())));
        Members { targets, is_complete: true, list: keep_list(list), aliases: Vec::new() }
    }

    /// True if these are the members of the configuration `text`.
    #[must_use]
    pub fn has_list(&self, text: &str) -> bool {
        self.list == keep_list(text)
    }

    /// The seeds that are members under another address, each with that address.
    #[must_use]
    pub fn aliases(&self) -> &[(Server, Server)] {
        &self.aliases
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
    list: String,
}

/// The addresses that the user has named, each with its server's identity once that is known.
pub(crate) struct KnownSeeds(Vec<(Server, Option<Identity>)>);

impl KnownSeeds {
    pub(crate) fn new(seeds: Vec<Server>) -> KnownSeeds {
        KnownSeeds(seeds.into_iter().map(|seed| (seed, None)).collect())
    }

    fn identified(&self) -> impl Iterator<Item = (&Server, &Identity)> {
        self.0.iter().filter_map(|(seed, identity)| Some((seed, identity.as_ref()?)))
    }

    /// A member whose client port is known, as the pattern for guesses.
    fn find_pattern<'m>(&self, members: &'m [Member]) -> Option<(&'m Member, u16)> {
        self.identified().find_map(|(seed, identity)| {
            Some((members.iter().find(|member| member.id == identity.id)?, seed.port))
        })
    }
}

/// A server to query.
pub(super) struct Target {
    pub(super) id: Option<i64>,
    /// None if the member's client port could not be found.
    pub(super) server: Option<Server>,
    pub(super) origin: Cell<Origin>,
    /// Its election port, which shows whether it runs if it has no known client port.
    pub(super) election: Option<Server>,
}

impl Target {
    fn named(id: Option<i64>, server: Server) -> Target {
        Target { id, server: Some(server), origin: Origin::Named.into(), election: None }
    }

    fn of(member: &Member, server: Option<Server>, origin: Origin) -> Target {
        let election = member.peer_addresses.first();
        let election = election.map(|it| Server { host: it.host.clone(), port: it.election_port });
        Target { id: Some(member.id), server, origin: origin.into(), election }
    }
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
        let mut seeds = KnownSeeds::new(seeds);
        self.identify_all(&mut seeds).await;

        let mut lists = seeds.identified().map(|(_, identity)| &identity.list);
        let list = lists.find(|list| !parse(list).is_empty()).cloned().unwrap_or_default();
        let members = parse(&list);
        let is_complete = !members.is_empty();

        let pattern = seeds.find_pattern(&members);
        let mut targets = join_all(members.iter().map(|it| self.locate(it, &seeds, pattern))).await;

        let mut aliases = Vec::new();
        for (seed, identity) in &seeds.0 {
            let id = identity.as_ref().map(|it| it.id).filter(|_| is_complete);
            if id.is_some() && targets.iter().any(|target| target.id == id) {
                continue;
            }
            match self.confirm_named(&targets, seed).await {
                Some(server) if server != *seed => aliases.push((seed.clone(), server)),
                Some(_) => {}
                None => targets.push(Target::named(id, seed.clone())),
            }
        }
        Members { targets, is_complete, list, aliases }
    }

    /// Leaves out the seeds that are down and that the list lacks, as after a member's removal.
    pub(super) async fn forget_removed(&self, members: &mut Members) {
        // Otherwise a silent seed may be the address of a member.
        if !members.is_complete || members.targets.iter().any(|target| target.server.is_none()) {
            return;
        }

        let is_down =
            async |target: &Target| match target.server.as_ref().filter(|_| target.id.is_none()) {
                Some(seed) => matches!(self.srvr(seed).await, Err(WordError::Unreachable(_))),
                None => false,
            };
        let mut down = join_all(members.targets.iter().map(is_down)).await.into_iter();
        members.targets.retain(|_| down.next() != Some(true));
    }

    /// Returns the members in `list`, which is that of the server `id` at the address `own`.
    pub async fn locate_listed(&self, list: &str, id: i64, own: &Server) -> Members {
        let members = parse(list);
        let seeds = KnownSeeds(vec![(own.clone(), Some(Identity { id, list: String::new() }))]);
        let pattern = seeds.find_pattern(&members);

        let host = |member: &Member| member.peer_addresses.first().map(|it| it.host.clone());
        let own_host = pattern.and_then(|(own, _)| host(own));
        let is_down = matches!(self.srvr(own).await, Err(WordError::Unreachable(_)));

        let locate = async |member: &Member| {
            // A guess of another port on this host needs a port that is known to be a member's.
            let may_guess = !is_down || host(member) != own_host;
            self.locate(member, &seeds, pattern.filter(|_| may_guess)).await
        };
        let targets = join_all(members.iter().map(|member| locate(member))).await;
        Members { targets, is_complete: true, list: keep_list(list), aliases: Vec::new() }
    }

    /// Returns `wanted` in their order. They need not be among the current `members` yet.
    pub(crate) async fn locate_wanted(
        &self,
        wanted: &[Member],
        members: &[Member],
        seeds: &mut KnownSeeds,
    ) -> Members {
        self.identify_all(seeds).await;

        let pattern = seeds.find_pattern(members);
        let targets = join_all(wanted.iter().map(|it| self.locate(it, seeds, pattern))).await;
        for (seed, _) in seeds.0.iter().filter(|(_, identity)| identity.is_none()) {
            self.confirm_named(&targets, seed).await;
        }
        Members { targets, is_complete: true, list: String::new(), aliases: Vec::new() }
    }

    /// Asks the seeds that have not named their id yet.
    async fn identify_all(&self, seeds: &mut KnownSeeds) {
        let unknown = seeds.0.iter_mut().filter(|(_, identity)| identity.is_none());
        join_all(unknown.map(async |(seed, identity)| *identity = self.identify(seed).await)).await;
    }

    /// Finds a member's client address: among the seeds, in the configuration, or by a guess from
    /// `pattern`, which is another member and its client port.
    async fn locate(
        &self,
        member: &Member,
        seeds: &KnownSeeds,
        pattern: Option<(&Member, u16)>,
    ) -> Target {
        let seed = seeds.identified().find(|(_, identity)| identity.id == member.id);

        // A TLS client can use the first client port of a line only if that serves both.
        let is_plain = self.settings.security.tls().is_none();
        let is_unified = pattern
            .is_some_and(|(known, port)| known.client_address().is_some_and(|it| it.port == port));
        let secure = member.secure_client_address().filter(|_| !is_plain);
        let listed = secure.or(member.client_address().filter(|_| is_plain || is_unified));
        if let Some(server) = seed.map(|(seed, _)| seed.clone()).or(listed) {
            return Target::of(member, Some(server), Origin::Named);
        }

        // If the line has only a secure port, a silent guess does not show that the member is down.
        let is_secure_only = is_plain && member.secure_client_address().is_some();
        let guess = pattern.and_then(|(known, port)| guess_client(member, known, port));
        let found = match &guess {
            Some(guess) => self.find_id(guess).await,
            None => None,
        };
        match found {
            Some(found) if found == member.id => Target::of(member, guess, Origin::Confirmed),
            None if !is_secure_only => Target::of(member, guess, Origin::Guess),
            _ => Target::of(member, None, Origin::Guess),
        }
    }

    /// A guess needs no proof once the user has named that address too. Returns the address as its
    /// target has it.
    async fn confirm_named(&self, targets: &[Target], seed: &Server) -> Option<Server> {
        let target = self.find_target(targets, seed).await?;
        target.origin.set(Origin::Named);
        target.server.clone()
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

    /// The members that a server lists; none if it does not tell.
    pub(super) async fn read_list(&self, server: &Server) -> Vec<Member> {
        self.identify(server).await.map(|identity| parse(&identity.list)).unwrap_or_default()
    }

    async fn identify(&self, server: &Server) -> Option<Identity> {
        match self.send(server, b"conf").await {
            Ok(conf) => {
                let id = conf.lines().find_map(|line| line.strip_prefix("serverId="))?;
                Some(Identity { id: id.parse().ok()?, list: keep_list(&conf) })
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
        let list = keep_list(&String::from_utf8_lossy(&config.data));
        let id = parse(&list).iter().map(|member| member.id).find(|id| low_byte(*id) == byte);
        Some(Identity { id: id.unwrap_or(byte.into()), list })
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

/// Returns the lines that define the quorum. The reply to `conf` has others too.
fn keep_list(text: &str) -> String {
    let is_kept =
        |line: &&str| ["server.", "group.", "weight."].iter().any(|it| line.starts_with(it));
    text.lines().filter(is_kept).flat_map(|line| [line, "\n"]).collect()
}

/// Returns the members in `text`, and skips its other lines.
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
    fn a_list_alone_gives_the_addresses_that_it_has_or_suggests() {
        let list = "server.1=a:1:2\nserver.2=b:1:2;7\nserver.3=c:1:2\nserver.4=d:1:2;;5\nversion=0";
        let own = Server { host: "127.0.0.1".into(), port: 2181 };
        let addresses = |id| {
            let members = Members::listed(list, id, &own);
            Vec::from_iter(members.addresses().map(|(_, server)| server.to_string()))
        };

        assert_eq!(addresses(1), ["127.0.0.1:2181", "b:7", "c:2181"]);
        assert_eq!(addresses(9), ["b:7", "127.0.0.1:2181"]);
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
