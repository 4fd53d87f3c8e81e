//! Collects the sessions and the busiest paths from all members.

use std::cell::RefCell;
use std::collections::{BTreeMap, HashMap};
use std::fmt;
use std::net::IpAddr;
use std::rc::Rc;
use std::time::{Duration, Instant, SystemTime};

use futures_util::future::join_all;
use rookeeper_client::SessionId;
use rookeeper_client::admin::{AdminRequest, PathRate, SessionPage};
use serde::Serialize;

use super::cons;
use super::hosts::{self, HostRow};
use super::link::{Link, LinkError};
use super::row::{Counters, SessionRow, SessionState, per_second};
use crate::close_session;
use crate::members::{Inspector, MemberCache, Members, Row, Seeds, WordError};

/// How long a member that has refused is not asked again. Each attempt costs it a session.
const REFUSAL_BACKOFF: Duration = Duration::from_secs(60);

/// A session counts as so many bytes of the inspector's limit on a response.
const SESSION_BYTES: u64 = 128;

/// What the members have reported.
#[derive(Default)]
pub struct Survey {
    /// The sessions, apart from the surveyor's own.
    pub sessions: Vec<SessionRow>,
    /// The client addresses, the busiest first.
    pub hosts: Vec<HostRow>,
    /// The busiest paths, in descending order.
    pub paths: Vec<PathRow>,
    /// What is missing. The survey is complete if there is none.
    pub problems: Vec<Problem>,
    /// The number of members that have reported sessions, even if only with `cons`.
    pub reports: usize,
    /// True if a member has reported or refused.
    pub is_reachable: bool,
}

/// The estimated requests for a path on all members.
#[derive(Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct PathRow {
    /// The path, without regard to a chroot.
    pub path: String,
    /// Reads, and other requests that change nothing.
    pub reads_per_second: f64,
    /// Writes. A multi counts once, for its first path.
    pub writes_per_second: f64,
}

/// Why a survey is not complete.
#[derive(Serialize)]
pub struct Problem {
    /// The id of the member concerned.
    pub member: Option<i64>,
    /// Its client address.
    pub address: Option<String>,
    /// The cause, and what is missing.
    pub error: String,
    /// True if the superuser would get more.
    pub denied: bool,
}

impl Problem {
    pub(super) fn new(member: &Row, error: &LinkError) -> Problem {
        let address = member.address.clone();
        let denied = *error == LinkError::Denied;

        // The cause of a failed connection starts with the address too.
        let text = error.to_string();
        let cause = address.as_ref().and_then(|it| text.strip_prefix(it)?.strip_prefix(": "));
        Problem { member: member.id, error: cause.unwrap_or(&text).into(), address, denied }
    }

    /// A problem of the whole ensemble.
    pub(super) fn general(error: impl Into<String>) -> Problem {
        Problem { member: None, address: None, error: error.into(), denied: false }
    }

    /// The problem that `rows` may not be all members.
    pub(super) fn of_unlisted(members: &Members, rows: &[Row]) -> Option<Problem> {
        let lacks_members = !members.is_complete && rows.iter().any(|it| it.srvr.mode.is_member());
        let error = "the member list cannot be read, so other members may be missing";
        lacks_members.then(|| Problem::general(error))
    }
}

impl fmt::Display for Problem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (self.member, &self.address) {
            (Some(id), Some(address)) => write!(f, "server {id} at {address}: ")?,
            (Some(id), None) => write!(f, "server {id}: ")?,
            (None, Some(address)) => write!(f, "{address}: ")?,
            (None, None) => {}
        }
        f.write_str(&self.error)
    }
}

/// A survey in progress.
#[derive(Default)]
struct Findings {
    survey: Survey,
    sessions: HashMap<SessionId, SessionRow>,
    paths: BTreeMap<String, [f64; 2]>,
    hosts: BTreeMap<IpAddr, f64>,
}

impl Findings {
    fn add(&mut self, rows: impl IntoIterator<Item = SessionRow>) {
        for row in rows {
            match self.sessions.get_mut(&row.id) {
                Some(known) => known.merge(row),
                None => drop(self.sessions.insert(row.id, row)),
            }
        }
    }
}

/// Asks the members about sessions, and turns their counters into rates.
pub struct Surveyor {
    pub(super) inspector: Inspector,
    seeds: Seeds,
    pub(super) members: MemberCache,
    /// The sessions, by the member's address.
    links: RefCell<BTreeMap<String, Link>>,
    refusals: RefCell<BTreeMap<String, (LinkError, Instant)>>,
    readings: RefCell<HashMap<SessionId, Counters>>,
}

impl Surveyor {
    /// `inspector` has the operator's credentials, and `seeds` lead to the members.
    pub fn new(inspector: Inspector, seeds: Seeds) -> Surveyor {
        Surveyor {
            inspector,
            seeds,
            members: MemberCache::default(),
            links: RefCell::default(),
            refusals: RefCell::default(),
            readings: RefCell::default(),
        }
    }

    /// The servers that are asked.
    pub async fn members(&self) -> Rc<Members> {
        self.members.get(&self.inspector, &self.seeds).await
    }

    /// Lists all sessions, or `only` one with its paths. Rates cover the time since the last call.
    pub async fn survey(&self, only: Option<SessionId>) -> Survey {
        let members = &*self.members().await;
        let rows = self.inspector.survey(members).await;
        let findings = RefCell::default();
        let own = join_all(rows.iter().map(|row| self.visit(row, only, &findings))).await;
        let Findings { mut survey, mut sessions, paths, hosts } = findings.into_inner();

        survey.problems.sort_by_key(|problem| problem.member);
        let unlisted = Problem::of_unlisted(members, &rows);
        let lacks_members = unlisted.is_some();
        survey.problems.extend(unlisted);

        sessions.retain(|id, _| !own.contains(&Some(*id)));
        let before = self.readings.take();
        for mut row in sessions.into_values() {
            row.set_rates(before.get(&row.id));
            self.readings.borrow_mut().extend(row.counters.map(|it| (row.id, it)));
            if row.state == SessionState::Unknown && survey.reports == rows.len() && !lacks_members
            {
                row.state = SessionState::Disconnected;
                row.watches = Some(0);
            }
            survey.sessions.push(row);
        }

        survey.hosts = hosts::total(&survey.sessions, hosts);
        for (path, rates) in paths {
            let [reads_per_second, writes_per_second] = rates.map(|it| (it * 10.0).round() / 10.0);
            survey.paths.push(PathRow { path, reads_per_second, writes_per_second });
        }
        let total = |row: &PathRow| row.reads_per_second + row.writes_per_second;
        survey.paths.sort_by(|a, b| total(b).total_cmp(&total(a)));
        survey
    }

    /// Closes the surveyor's sessions.
    pub async fn finish(&self) {
        join_all(self.links.take().values().map(|link| close_session(&link.client))).await;
    }

    /// Returns the session on a member. Java would log the request as an error, so it gets none.
    pub(super) fn link(&self, member: &Row) -> Result<Link, LinkError> {
        let (Some(server), None) = (&member.server, &member.error) else {
            return Err(LinkError::Unavailable(member.error.clone().unwrap_or_default()));
        };
        if !member.srvr.version.as_ref().is_some_and(|version| version.contains("rookeeper")) {
            return Err(LinkError::Java);
        }

        let address = &server.to_string();
        let mut links = self.links.borrow_mut();
        let timeout = self.inspector.timeout;
        if let Some(link) = links.get(address).filter(|it| !it.client.status().state.is_terminal())
        {
            return Ok(link.clone());
        }

        let connect =
            self.inspector.settings.connect_to(address).allow_read_only().connect_timeout(timeout);
        let client = connect.session_timeout(2 * timeout).start();
        let client = client.map_err(|error| LinkError::Unavailable(error.to_string()))?;
        let link = Link { client, timeout };
        links.insert(address.clone(), link.clone());
        Ok(link)
    }

    pub(super) fn problem(&self, member: &Row, error: &LinkError) -> Problem {
        let mut problem = Problem::new(member, error);
        if *error == LinkError::Denied && self.inspector.settings.local.is_some() {
            problem.error = "without the superuser's password, run this on that member too".into();
        }
        problem
    }

    /// Adds a member's report, or else what `cons` shows. Returns the surveyor's session there.
    async fn visit(
        &self,
        member: &Row,
        only: Option<SessionId>,
        findings: &RefCell<Findings>,
    ) -> Option<SessionId> {
        let address = member.address.clone().unwrap_or_default();
        let refusal = self.refusals.borrow().get(&address).cloned();
        let link = match refusal.filter(|(_, since)| since.elapsed() < REFUSAL_BACKOFF) {
            Some((error, _)) if member.error.is_none() => Err(error),
            _ => self.link(member),
        };

        let result = match &link {
            Ok(link) => self.read_report(link, only, findings).await,
            Err(error) => Err(error.clone()),
        };
        let own = self.links.borrow().get(&address).and_then(|it| it.client.status().session);
        let Err(error) = result else {
            let survey = &mut findings.borrow_mut().survey;
            survey.reports += 1;
            survey.is_reachable = true;
            return own;
        };

        if let Ok(link) = link {
            self.links.borrow_mut().remove(&address);
            if error == LinkError::Unimplemented {
                // The member has closed the connection, and only a connected session can be closed.
                link.sync().await;
            }
            if error.is_lasting() {
                self.refusals.borrow_mut().insert(address, (error.clone(), Instant::now()));
                close_session(&link.client).await;
            }
        }

        let mut problem = self.problem(member, &error);
        problem.error += "; ";
        problem.error += &self.read_cons(member, only, findings).await;

        let survey = &mut findings.borrow_mut().survey;
        survey.is_reachable |= error.is_lasting() || survey.reports > 0;
        survey.problems.push(problem);
        own
    }

    async fn read_report(
        &self,
        link: &Link,
        only: Option<SessionId>,
        findings: &RefCell<Findings>,
    ) -> Result<(), LinkError> {
        let reply = link.ask(AdminRequest::BusiestPaths {}).await?;
        for PathRate { path, reads, writes, window_ms } in reply.read::<Vec<_>>()? {
            let mut findings = findings.borrow_mut();
            let rates = findings.paths.entry(path.into()).or_default();
            rates[0] += per_second(reads, window_ms);
            rates[1] += per_second(writes, window_ms);
        }

        let reply = link.ask(AdminRequest::BusiestAddresses {}).await?;
        for rate in reply.read::<Vec<PathRate<'_>>>()? {
            let Ok(ip) = rate.path.parse() else { continue };
            *findings.borrow_mut().hosts.entry(ip).or_default() +=
                per_second(rate.reads.saturating_add(rate.writes), rate.window_ms);
        }

        if let Some(session) = only {
            let mut row = link.describe(session).await?;
            link.add_errors(row.as_mut_slice()).await?;
            findings.borrow_mut().add(row);
            return Ok(());
        }

        let mut first = SessionId(i64::MIN);
        let sessions_max = self.inspector.response_bytes_max / SESSION_BYTES;
        while findings.borrow().sessions.len() as u64 <= sessions_max {
            let reply = link.ask(AdminRequest::ListSessions { first }).await?;
            let SessionPage { sessions, next } = reply.read()?;
            let mut rows = Vec::from_iter(sessions.into_iter().map(SessionRow::from_info));
            link.add_errors(&mut rows).await?;
            findings.borrow_mut().add(rows);

            if next == SessionId::NONE || next <= first {
                return Ok(());
            }
            first = next;
        }
        Err(LinkError::Unavailable(format!("there is memory for only {sessions_max} sessions")))
    }

    /// Adds the connections that `cons` shows. Returns what is still missing.
    async fn read_cons(
        &self,
        member: &Row,
        only: Option<SessionId>,
        findings: &RefCell<Findings>,
    ) -> String {
        let Some(server) = member.server.as_ref().filter(|_| member.error.is_none()) else {
            return "its clients are missing".into();
        };
        let text = match self.inspector.send(server, b"cons").await {
            Ok(text) => text,
            Err(WordError::NotAllowed) => {
                return "its clients are missing, as cons is not in 4lw.commands.whitelist".into();
            }
            Err(error) => return format!("its clients are missing, as cons failed: {error}"),
        };

        let wall_ms = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default().as_millis();
        let wall_ms = wall_ms.try_into().unwrap_or(0);
        let rows = text.lines().filter_map(|line| cons::parse_line(line, member.id, wall_ms));
        let mut findings = findings.borrow_mut();
        findings.add(rows.filter(|row| only.is_none_or(|only| only == row.id)));
        findings.survey.reports += 1;
        "the identities, byte rates, watches and paths of its clients are missing".into()
    }
}
