//! The state of each member, as `status` finds it, with a stricter test of "up".
//!
//! A member counts as up only if it also grants a session, which needs a working quorum. The top
//! byte of the session id proves which server answered, and the configuration that it serves shows
//! which ensemble it follows.

use futures_util::future::join_all;
use rookeeper_client::{Client, EnsembleConfig, Member, Server, Zxid};

use crate::members::{Inspector, KnownSeeds, Mode, Row, low_byte, server_id_byte};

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
    /// The member that has named its role, and that role, if it could not be asked itself.
    reported: Option<(i64, Mode)>,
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

    /// Takes the role that another member knows it to have. A change must not rely on that, because
    /// it needs the session of each member as proof.
    pub(super) fn accept_reported_role(&mut self) {
        let Some((witness, mode)) = self.reported.take() else { return };
        let doubt = |cause| format!("by the report of server {witness}, and not checked: {cause}");
        self.mode = mode;
        self.problem = self.problem.take().map(doubt);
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

pub(super) struct Surveyor {
    inspector: Inspector,
    /// The addresses of `--server`.
    seeds: KnownSeeds,
}

impl Surveyor {
    pub(super) fn new(inspector: Inspector, seeds: Vec<Server>) -> Surveyor {
        Surveyor { inspector, seeds: KnownSeeds::new(seeds) }
    }

    /// Returns a report on each of `members`, which need not be in `config` yet.
    pub(super) async fn survey(
        &mut self,
        config: &EnsembleConfig,
        members: &[Member],
    ) -> Vec<Report> {
        let located = self.inspector.locate_wanted(members, &config.members, &mut self.seeds).await;
        let rows = self.inspector.survey(&located).await;

        let report = async |(member, row): (&Member, &Row)| Report {
            id: member.id,
            address: row.server.clone(),
            state: self.judge(member, row, config).await,
        };
        join_all(members.iter().zip(&rows).map(report)).await
    }

    async fn judge(&self, member: &Member, row: &Row, config: &EnsembleConfig) -> State {
        let place = row.address.as_ref().map(|it| format!("{it}: ")).unwrap_or_default();
        let failed = |mode, cause: &str| State::failed(mode, format!("{place}{cause}"));
        let error = row.error.as_deref().unwrap_or("it has no quorum");

        let mode = row.srvr.mode.clone();
        match (&mode, &row.server) {
            _ if row.witness.is_some() => {
                State { reported: row.witness.zip(Some(mode)), ..failed(Mode::Unknown, error) }
            }
            (Mode::Down | Mode::Unknown, _) | (_, None) => failed(mode, error),
            (Mode::Standalone, _) => failed(Mode::NotServing, "it runs standalone"),
            (Mode::NotServing | Mode::Other(_), _) => {
                State { is_looking: true, ..failed(Mode::NotServing, error) }
            }
            (Mode::Leader | Mode::Follower | Mode::Observer, Some(server)) => {
                match self.check_synced(server, member, config).await {
                    Ok(zxid) => {
                        let version = row.srvr.version.clone();
                        State { mode, version, zxid: Some(zxid), ..State::default() }
                    }
                    Err((mode, cause)) => failed(mode, &cause),
                }
            }
        }
    }

    /// Checks that the server at `address` is `member`, answers a `sync` and serves `config`.
    /// Returns its zxid, or else what is known of its state, and the cause.
    async fn check_synced(
        &self,
        address: &Server,
        member: &Member,
        config: &EnsembleConfig,
    ) -> Result<Zxid, (Mode, String)> {
        let unknown = |cause: &dyn std::fmt::Display| (Mode::Unknown, cause.to_string());
        let check = async |client: &Client| {
            client.sync("/").await.map_err(|it| unknown(&it))?;
            let node = client.config().await.map_err(|it| unknown(&it))?;
            let served = EnsembleConfig::try_from(&node).map_err(|it| unknown(&it))?;

            if !is_same_config(&served, config) {
                let other =
                    format!("version {:x}, members: {}", served.version, served.members.len());
                return Err((Mode::NotServing, format!("it has another configuration: {other}")));
            }
            if server_id_byte(client) != Some(low_byte(member.id)) {
                return Err(unknown(&OTHER_ID));
            }
            Ok(client.last_zxid())
        };

        let timeout = self.inspector.timeout;
        let timed = async |client: &Client| tokio::time::timeout(timeout, check(client)).await;
        let checked = self.inspector.in_session(address, timed).await.map_err(|it| unknown(&it))?;
        checked.map_err(|_| unknown(&format!("no session within {} s", timeout.as_secs_f64())))?
    }
}

const OTHER_ID: &str =
    "it is a server with another id; name all members with --server, and omit --config";

/// Without a version each server has its own list, so lists cannot be compared.
fn is_same_config(a: &EnsembleConfig, b: &EnsembleConfig) -> bool {
    let ids = |config: &EnsembleConfig| config.members.iter().map(|it| it.id).collect::<Vec<_>>();
    a.version == b.version && (a.version == 0 || ids(a) == ids(b))
}
