//! Finds the members' client ports, and asks each member for its state.
//!
//! Only `srvr` is used, which every server allows. A member counts as up only if it also grants a
//! session, which needs a working quorum. The top byte of the session id proves which server
//! answered, and the configuration that it serves shows which ensemble it follows.

use std::collections::BTreeMap;

use formats::member_report::Question;
use futures_util::future::join_all;
use rookeeper_client::{Client, EnsembleConfig, Member, Server, Zxid};

use crate::members::{Inspector, Mode, WordError, guess_client, low_byte, server_id_byte};

/// What a member does.
#[derive(Clone, Debug, Default)]
pub struct State {
    /// Its role, or why it has none.
    pub mode: Mode,
    /// Why the member is not up.
    pub problem: Option<String>,
    /// True if it does not serve because it is starting, electing or syncing.
    pub(super) is_looking: bool,
    /// The last transaction that the member had applied.
    pub(super) zxid: Option<Zxid>,
    /// The version that the member reports while it serves.
    pub(super) version: Option<String>,
    /// The low byte of the server's id, if it granted a session.
    id_byte: Option<u8>,
}

impl State {
    fn failed(mode: Mode, problem: String) -> State {
        State { mode, problem: Some(problem), ..State::default() }
    }

    /// True if the leader counts this server for the quorum of a configuration that names it.
    #[must_use]
    pub fn can_vote(&self) -> bool {
        matches!(self.mode, Mode::Leader | Mode::Follower)
    }
}

/// The state of one member.
pub struct Report {
    /// The server id.
    pub id: i64,
    /// The client address that was asked.
    pub address: Option<Server>,
    /// What was found there.
    pub state: State,
}

impl Report {
    /// Describes the state in a clause, such as `server 2 is down (zoo2:2181: ...)`.
    #[must_use]
    pub fn describe(&self) -> String {
        let state = match self.state.mode {
            Mode::Leader => "the leader",
            Mode::Follower => "a follower",
            Mode::Observer => "an observer",
            Mode::NotServing | Mode::Standalone | Mode::Other(_) => "not serving",
            Mode::Down => "down",
            Mode::Unknown => "not checked",
        };
        let cause = self.state.problem.as_ref().map(|it| format!(" ({it})")).unwrap_or_default();
        format!("server {} is {state}{cause}", self.id)
    }
}

pub(super) fn find_leader(reports: &[Report]) -> Option<i64> {
    reports.iter().find(|report| report.state.mode == Mode::Leader).map(|report| report.id)
}

/// What was found at one address.
struct Response {
    address: Server,
    state: State,
}

/// A source of client addresses.
#[derive(Clone, Copy)]
enum Source {
    Line,
    Seeds,
    Guess,
}

pub(super) struct Surveyor {
    inspector: Inspector,
    /// The addresses of `--server`.
    seeds: Vec<Server>,
    /// The addresses at which members have answered.
    found: BTreeMap<i64, Server>,
}

impl Surveyor {
    pub(super) fn new(inspector: Inspector, seeds: Vec<Server>) -> Surveyor {
        Surveyor { inspector, seeds, found: BTreeMap::new() }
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

    /// Gives the members that could not be asked the roles that the others know them to have. A
    /// change must not rely on that, because it needs the session of each member as proof.
    pub(super) async fn add_reported_roles(&self, reports: &mut [Report]) {
        if reports.iter().all(|it| it.state.mode != Mode::Unknown) {
            return;
        }

        for (witness, address) in &self.found {
            let Some(known) = self.inspector.find_report(address, Question::Cause).await else {
                continue;
            };
            for Report { id, state, .. } in
                reports.iter_mut().filter(|it| it.state.mode == Mode::Unknown)
            {
                let Some(mode) = known.mode_of(*id) else { continue };
                state.mode = mode;
                state.problem = state
                    .problem
                    .take()
                    .map(|it| format!("by the report of server {witness}, and not checked: {it}"));
            }
        }
    }

    fn uses_tls(&self) -> bool {
        self.inspector.settings.security.tls().is_some()
    }

    /// The address in the member's line. With TLS, the secure port is preferred.
    fn listed_address(&self, member: &Member) -> Option<Server> {
        let secure = member.secure_client_address().filter(|_| self.uses_tls());
        secure.or_else(|| member.client_address())
    }

    fn candidates(&self, source: Source, member: &Member, config: &EnsembleConfig) -> Vec<Server> {
        match source {
            Source::Line => self.listed_address(member).into_iter().collect(),
            Source::Seeds => self.seeds.clone(),
            Source::Guess => self.guess(member, config).into_iter().collect(),
        }
    }

    fn guess(&self, member: &Member, config: &EnsembleConfig) -> Option<Server> {
        let certain =
            if self.uses_tls() { member.secure_client_address() } else { member.client_address() };
        if certain.is_some() {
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

        let states = join_all(new.iter().map(|it| self.query(it, config))).await;
        for (address, state) in new.into_iter().zip(states) {
            let all = config.members.iter().chain(members);
            let mut matching: Vec<&Member> =
                all.filter(|it| Some(low_byte(it.id)) == state.id_byte).collect();
            // Ids above 255 can share their low byte.
            if matching.iter().any(|member| member.id != matching[0].id) {
                matching.retain(|it| self.listed_address(it).as_ref() == Some(address));
            }

            if let Some(member) = matching.first() {
                self.found.entry(member.id).or_insert_with(|| address.clone());
            }
            responses.push(Response { address: address.clone(), state });
        }
    }

    fn report(&self, member: &Member, config: &EnsembleConfig, responses: &[Response]) -> Report {
        let guess = self.guess(member, config);
        let found = self.found.get(&member.id).cloned();
        let is_guess = found.is_none() && guess.as_ref().is_some_and(|it| !self.seeds.contains(it));
        let address = found.or(guess).or_else(|| self.listed_address(member));
        let response = responses.iter().find(|it| Some(&it.address) == address.as_ref());

        let advice =
            if self.listed_address(member).is_none() && member.secure_client_address().is_some() {
                "its line has only a secure port, so add the TLS options"
            } else {
                "add the member's client address to --server, and omit --config"
            };
        let unknown = |cause: &str| Report {
            id: member.id,
            address: None,
            state: State::failed(Mode::Unknown, format!("{cause}; {advice}")),
        };
        match (response, &address) {
            (Some(it), _) if it.state.id_byte.is_some_and(|byte| byte != low_byte(member.id)) => {
                unknown(&format!("{} is a server with another id", it.address))
            }
            (Some(it), _) if is_guess => {
                let cause = it.state.problem.as_deref().unwrap_or("its id is ambiguous");
                unknown(&format!("its client port is a guess: {cause}"))
            }
            (Some(it), _) => Report { id: member.id, address, state: it.state.clone() },
            (None, Some(address)) => unknown(&format!("{address} is a server with another id")),
            (None, None) => unknown("its line has no client address"),
        }
    }

    async fn query(&self, address: &Server, config: &EnsembleConfig) -> State {
        let failed = |mode, cause: &str| State::failed(mode, format!("{address}: {cause}"));
        let looking = |cause: &str| State { is_looking: true, ..failed(Mode::NotServing, cause) };
        match self.inspector.srvr(address).await.map(|srvr| (srvr.mode, srvr.version)) {
            Ok((mode, version)) if mode.is_member() => {
                match self.check_synced(address, config).await {
                    Ok(state) if state.problem.is_some() => state,
                    Ok(state) => State { mode, version, ..state },
                    Err(cause) => failed(Mode::Unknown, &cause.to_string()),
                }
            }
            Ok((Mode::Standalone, _)) => failed(Mode::NotServing, "it runs standalone"),
            Ok((Mode::Unknown, _)) => failed(Mode::Unknown, "the response is not ZooKeeper's"),
            Ok(_) => looking("it has no quorum"),
            Err(error @ WordError::NotServing) => looking(&error.to_string()),
            Err(error) => failed(error.mode(), &error.to_string()),
        }
    }

    /// Checks that a server answers a `sync` and serves `config`. The result has its id and zxid,
    /// or the difference. An error leaves its state unknown.
    async fn check_synced(
        &self,
        address: &Server,
        config: &EnsembleConfig,
    ) -> Result<State, Box<dyn std::error::Error>> {
        let check = async |client: &Client| {
            client.sync("/").await?;
            let served = EnsembleConfig::try_from(&client.config().await?)?;
            if !is_same_config(&served, config) {
                let other =
                    format!("version {:x}, members: {}", served.version, served.members.len());
                let problem = format!("{address}: it has another configuration: {other}");
                return Ok(State::failed(Mode::NotServing, problem));
            }

            let id_byte = server_id_byte(client);
            let zxid = Some(client.last_zxid());
            Ok(State { id_byte, zxid, ..State::default() })
        };

        let timeout = self.inspector.timeout;
        let timed = async |client: &Client| tokio::time::timeout(timeout, check(client)).await;
        let checked = self.inspector.in_session(address, timed).await?;
        checked.map_err(|_| format!("no session within {} s", timeout.as_secs()))?
    }
}

/// Without a version each server has its own list, so lists cannot be compared.
fn is_same_config(a: &EnsembleConfig, b: &EnsembleConfig) -> bool {
    let ids = |config: &EnsembleConfig| config.members.iter().map(|it| it.id).collect::<Vec<_>>();
    a.version == b.version && (a.version == 0 || ids(a) == ids(b))
}
