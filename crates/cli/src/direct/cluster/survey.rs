//! Finds the members' client ports, and asks each member for its state.
//!
//! Only `srvr` is used, which every server allows. A member counts as up only if it also grants a
//! session, which needs a working quorum. The top byte of the session id proves which server
//! answered, and the configuration that it serves shows which ensemble it follows.

use std::collections::BTreeMap;
use std::time::Duration;

use futures_util::future::join_all;
use rookeeper_client::{Client, EnsembleConfig, Member, Server, Zxid};

use crate::connection::ConnectionOptions;
use crate::direct::four_letter::{WordError, field, send};
use crate::direct::membership::guess_client;
use crate::direct::{TIMEOUT, close_session};

/// What a member does.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum State {
    Leader,
    Follower,
    Observer,
    /// The server runs, and is starting, electing or syncing.
    Looking(String),
    /// The server runs, but not as part of this ensemble's quorum.
    NotServing(String),
    Down(String),
    /// The member's client port was not found.
    Unknown(String),
}

impl State {
    pub(super) fn name(&self) -> &'static str {
        match self {
            State::Leader => "leader",
            State::Follower => "follower",
            State::Observer => "observer",
            State::Looking(_) | State::NotServing(_) => "not-serving",
            State::Down(_) => "down",
            State::Unknown(_) => "unknown",
        }
    }

    /// Returns why the member is not up.
    pub(super) fn problem(&self) -> Option<&str> {
        match self {
            State::Leader | State::Follower | State::Observer => None,
            State::Looking(cause)
            | State::NotServing(cause)
            | State::Down(cause)
            | State::Unknown(cause) => Some(cause),
        }
    }

    /// True if the leader counts this server for the quorum of a configuration that names it.
    pub(super) fn can_vote(&self) -> bool {
        matches!(self, State::Leader | State::Follower)
    }
}

/// The state of one member.
pub(super) struct Report {
    pub(super) id: i64,
    pub(super) address: Option<Server>,
    pub(super) state: State,
    /// The last transaction that the member had applied.
    pub(super) zxid: Option<Zxid>,
}

impl Report {
    /// Describes the state in a clause, such as `server 2 is down (zoo2:2181: ...)`.
    pub(super) fn describe(&self) -> String {
        let state = match &self.state {
            State::Leader => "the leader",
            State::Follower => "a follower",
            State::Observer => "an observer",
            State::Looking(_) | State::NotServing(_) => "not serving",
            State::Down(_) => "down",
            State::Unknown(_) => "not found",
        };
        let cause = self.state.problem().map(|cause| format!(" ({cause})")).unwrap_or_default();
        format!("server {} is {state}{cause}", self.id)
    }
}

/// What was found at one address.
struct Response {
    address: Server,
    state: State,
    /// The low byte of the server's id, if it granted a session.
    id_byte: Option<u8>,
    zxid: Option<Zxid>,
}

/// A source of client addresses.
#[derive(Clone, Copy)]
enum Source {
    Line,
    Seeds,
    Guess,
}

pub(super) struct Surveyor {
    connection: ConnectionOptions,
    /// The addresses of `--server`.
    seeds: Vec<Server>,
    /// The addresses at which members have answered.
    found: BTreeMap<i64, Server>,
}

impl Surveyor {
    pub(super) fn new(connection: ConnectionOptions, seeds: Vec<Server>) -> Surveyor {
        Surveyor { connection, seeds, found: BTreeMap::new() }
    }

    /// Returns a report on each of `members`, which need not be in `config` yet.
    pub(super) async fn survey(
        &mut self,
        config: &EnsembleConfig,
        members: &[Member],
    ) -> Vec<Report> {
        // A server line names no TLS port, unless its client port serves both.
        let sources = match self.uses_tls() {
            true => [Source::Seeds, Source::Guess, Source::Line],
            false => [Source::Line, Source::Seeds, Source::Guess],
        };
        let mut responses: Vec<Response> = Vec::new();
        let mut addresses: Vec<Server> =
            members.iter().filter_map(|member| self.found.get(&member.id).cloned()).collect();
        self.query_all(&addresses, config, members, &mut responses).await;
        for source in sources {
            addresses.clear();
            for member in members.iter().filter(|member| !self.found.contains_key(&member.id)) {
                addresses.extend(self.candidates(source, member, config));
            }
            addresses.retain(|address| !self.found.values().any(|taken| taken == address));
            self.query_all(&addresses, config, members, &mut responses).await;
        }
        members.iter().map(|member| self.report(member, config, &responses)).collect()
    }

    fn uses_tls(&self) -> bool {
        self.connection.settings.security.tls().is_some()
    }

    fn candidates(&self, source: Source, member: &Member, config: &EnsembleConfig) -> Vec<Server> {
        match source {
            Source::Line => member.client_address().into_iter().collect(),
            Source::Seeds => self.seeds.clone(),
            Source::Guess => self.guess(member, config).into_iter().collect(),
        }
    }

    fn guess(&self, member: &Member, config: &EnsembleConfig) -> Option<Server> {
        if member.client_address().is_some() && !self.uses_tls() {
            return None;
        }
        let mut known = self.found.iter();
        known.find_map(|(id, address)| guess_client(member, config.member(*id)?, address.port))
    }

    /// Queries the addresses that have no response yet, and records which members answered.
    async fn query_all(
        &mut self,
        addresses: &[Server],
        config: &EnsembleConfig,
        members: &[Member],
        responses: &mut Vec<Response>,
    ) {
        let mut new: Vec<&Server> = Vec::new();
        for address in addresses {
            if !new.contains(&address) && !responses.iter().any(|it| it.address == *address) {
                new.push(address);
            }
        }
        for response in join_all(new.into_iter().map(|it| self.query(it, config))).await {
            let all = config.members.iter().chain(members);
            let mut matching: Vec<&Member> =
                all.filter(|it| Some(low_byte(it.id)) == response.id_byte).collect();
            // Ids above 255 can share their low byte.
            if matching.iter().any(|member| member.id != matching[0].id) {
                matching.retain(|it| it.client_address().as_ref() == Some(&response.address));
            }
            if let Some(member) = matching.first() {
                self.found.entry(member.id).or_insert_with(|| response.address.clone());
            }
            responses.push(response);
        }
    }

    fn report(&self, member: &Member, config: &EnsembleConfig, responses: &[Response]) -> Report {
        let guess = self.guess(member, config);
        let found = self.found.get(&member.id).cloned();
        let is_guess = found.is_none() && guess.as_ref().is_some_and(|it| !self.seeds.contains(it));
        let address = found.or(guess).or_else(|| member.client_address());
        let response = responses.iter().find(|it| Some(&it.address) == address.as_ref());
        let advice = "add the member's client address to --server";
        let unknown = |cause: &str| Report {
            id: member.id,
            address: None,
            state: State::Unknown(format!("{cause}; {advice}")),
            zxid: None,
        };
        match (response, &address) {
            (Some(it), _) if it.id_byte.is_some_and(|byte| byte != low_byte(member.id)) => {
                unknown(&format!("{} is a server with another id", it.address))
            }
            (Some(it), _) if is_guess => {
                let cause = it.state.problem().unwrap_or("its id is ambiguous");
                unknown(&format!("its client port is a guess: {cause}"))
            }
            (Some(it), _) => {
                Report { id: member.id, address, state: it.state.clone(), zxid: it.zxid }
            }
            (None, Some(address)) => unknown(&format!("{address} is a server with another id")),
            (None, None) => unknown("its line has no client address"),
        }
    }

    async fn query(&self, address: &Server, config: &EnsembleConfig) -> Response {
        let timeout = self.connection.timeout_or(TIMEOUT);
        let failed = |state: fn(String) -> State, cause: &str| Response {
            address: address.clone(),
            state: state(format!("{address}: {cause}")),
            id_byte: None,
            zxid: None,
        };
        let srvr = match send(address, b"srvr", timeout, &self.connection.settings.security).await {
            Ok(srvr) => srvr,
            Err(WordError::Unreachable(cause)) => return failed(State::Down, &cause),
            Err(error @ WordError::NotServing) => {
                return failed(State::Looking, &error.to_string());
            }
            Err(error) => return failed(State::NotServing, &error.to_string()),
        };
        let state = match field(&srvr, "Mode") {
            Some("leader") => State::Leader,
            Some("follower") => State::Follower,
            Some("observer") => State::Observer,
            Some("standalone") => return failed(State::NotServing, "it runs standalone"),
            Some(_) => return failed(State::Looking, "it has no quorum"),
            None => return failed(State::Down, "the response is not ZooKeeper's"),
        };
        match self.read_through(address, timeout).await {
            Ok((id_byte, zxid, served)) if is_same_config(&served, config) => {
                Response { address: address.clone(), state, id_byte, zxid: Some(zxid) }
            }
            Ok((.., served)) => {
                let (version, count) = (served.version, served.members.len());
                let cause =
                    format!("it has another configuration: version {version:x}, members: {count}");
                failed(State::NotServing, &cause)
            }
            Err(cause) => failed(State::NotServing, &cause),
        }
    }

    /// Opens a session on one server. Returns the low byte of the server's id, its last zxid and
    /// its configuration.
    async fn read_through(
        &self,
        address: &Server,
        timeout: Duration,
    ) -> Result<(Option<u8>, Zxid, EnsembleConfig), String> {
        let connect = self.connection.connect_to(&address.to_string());
        let connect = connect.session_timeout(timeout).connect_timeout(timeout);
        let client: Client = connect.start().map_err(|error| error.to_string())?;
        let reading = async {
            client.sync("/").await.map_err(|error| error.to_string())?;
            let node = client.config().await.map_err(|error| error.to_string())?;
            let config = EnsembleConfig::try_from(&node).map_err(|error| error.to_string())?;
            let id_byte = client.status().session.map(|session| session.0.to_be_bytes()[0]);
            Ok((id_byte, client.last_zxid(), config))
        };
        let result = tokio::time::timeout(timeout, reading).await;
        close_session(&client).await;
        result.unwrap_or_else(|_| Err(format!("no session within {} s", timeout.as_secs())))
    }
}

fn low_byte(id: i64) -> u8 {
    id.to_le_bytes()[0]
}

/// Without a version each server has its own list, so lists cannot be compared.
fn is_same_config(a: &EnsembleConfig, b: &EnsembleConfig) -> bool {
    let ids = |config: &EnsembleConfig| config.members.iter().map(|it| it.id).collect::<Vec<_>>();
    a.version == b.version && (a.version == 0 || ids(a) == ids(b))
}
