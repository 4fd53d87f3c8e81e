//! Finds the members of an ensemble and their health, for `rookeeper status` and the console.
//!
//! The figures come from `srvr`, which every server allows. A server's id and the member list come
//! from `conf`. If `conf` is not allowed, they come from a short session: the top byte of its id is
//! the server's id, and `/zookeeper/config` has the members.

use std::time::Duration;

use futures_util::future::join_all;
use rookeeper_client::{Client, Member, Server};
use serde::{Serialize, Serializer};

use super::close_session;
use super::error::UNAVAILABLE;
use super::four_letter::{WordError, field, send_limited};
use super::membership::{self, guess_client};
use crate::connection::Credentials;
use crate::security::ClientSettings;

const DOWN: &str = "down";
const UNKNOWN: &str = "unknown";

/// How to query servers.
#[derive(Clone)]
pub struct Inspector {
    /// TLS and SASL.
    pub settings: ClientSettings,
    /// The credentials with which `/zookeeper/config` is read.
    pub auth: Option<Credentials>,
    /// How long one server may take for one request.
    pub timeout: Duration,
    /// The size limit of the response to a four-letter word.
    pub response_bytes_max: u64,
}

/// The servers to query.
pub struct Members {
    targets: Vec<Target>,
    /// True if the ensemble's member list was found.
    pub is_complete: bool,
}

impl Members {
    /// The id and client address of each server whose address is known.
    pub fn addresses(&self) -> impl Iterator<Item = (Option<i64>, &Server)> {
        self.targets.iter().filter_map(|target| Some((target.id, target.server.as_ref()?)))
    }

    /// Returns the health, such as `degraded`, that these servers have in the state `rows`.
    #[must_use]
    pub fn health(&self, rows: &[Row]) -> &'static str {
        assess(rows, self.is_complete).0
    }
}

/// A server's id and its view of the membership.
struct Identity {
    id: i64,
    /// Empty for a standalone server, or if the configuration may not be read.
    members: Vec<Member>,
}

/// The state of one server.
#[derive(Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Row {
    pub(super) id: Option<i64>,
    pub(super) address: Option<String>,
    /// The mode that `srvr` reports, or `not-serving`, `down` or `unknown`.
    pub(super) role: String,
    #[serde(serialize_with = "serialize_zxid")]
    pub(super) zxid: Option<u64>,
    /// Transactions behind the leader.
    pub(super) lag: Option<u64>,
    pub(super) latency_avg_ms: Option<f64>,
    pub(super) latency_max_ms: Option<f64>,
    pub(super) connections: Option<u64>,
    pub(super) znodes: Option<u64>,
    /// The number of packets received.
    #[serde(skip)]
    pub received: Option<u64>,
    /// The server's version.
    #[serde(skip)]
    pub version: Option<String>,
    pub(super) error: Option<String>,
    /// How its tree is known to differ from the leader's.
    pub(super) divergence: Option<String>,
    #[serde(skip)]
    pub(super) server: Option<Server>,
}

/// A server to query.
struct Target {
    id: Option<i64>,
    /// None if the member's client port could not be found.
    server: Option<Server>,
    is_guess: bool,
}

impl Inspector {
    /// Sends a four-letter word.
    pub async fn send(&self, server: &Server, word: &[u8]) -> Result<String, WordError> {
        let security = &self.settings.security;
        send_limited(server, word, self.timeout, security, self.response_bytes_max).await
    }

    /// Returns the state of each server.
    pub async fn survey(&self, members: &Members) -> Vec<Row> {
        let mut rows = join_all(members.targets.iter().map(|target| self.inspect(target))).await;
        set_lags(&mut rows);
        rows
    }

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
            if !is_listed && !self.has_address(&targets, seed).await {
                targets.push(Target { id, server: Some(seed.clone()), is_guess: false });
            }
        }
        Members { targets, is_complete: source.is_some() }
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
        // The configuration names no TLS port, unless `clientPort` serves both.
        let is_plain = self.settings.security.tls().is_none();
        let is_unified =
            known.and_then(Member::client_address).is_some_and(|it| it.port == source.port);
        let listed = member.client_address().filter(|_| is_plain || is_unified);
        if let Some(server) = seed.map(|(seed, _)| seed.clone()).or(listed) {
            return Target { id, server: Some(server), is_guess: false };
        }
        let mut server = known.and_then(|known| guess_client(member, known, source.port));
        if let Some(guess) = &server
            && self.identify(guess).await.is_some_and(|found| found.id != member.id)
        {
            server = None;
        }
        Target { id, server, is_guess: true }
    }

    /// True if a target has the address of `seed`, under any name.
    async fn has_address(&self, targets: &[Target], seed: &Server) -> bool {
        let resolve = async |server: &Server| {
            let lookup =
                tokio::net::lookup_host((base::resolvable_host(&server.host), server.port));
            let found = tokio::time::timeout(self.timeout, lookup).await;
            found.into_iter().flatten().flatten().collect::<Vec<_>>()
        };
        let servers = targets.iter().filter_map(|target| target.server.as_ref());
        for server in servers.filter(|server| server.port == seed.port) {
            let (ours, theirs) = tokio::join!(resolve(seed), resolve(server));
            if server == seed || ours.iter().any(|address| theirs.contains(address)) {
                return true;
            }
        }
        false
    }

    async fn identify(&self, server: &Server) -> Option<Identity> {
        match self.send(server, b"conf").await {
            Ok(conf) => {
                let id = conf.lines().find_map(|line| line.strip_prefix("serverId="))?;
                Some(Identity { id: id.parse().ok()?, members: membership::parse(&conf) })
            }
            Err(WordError::NotAllowed) => self.identify_by_session(server).await,
            Err(WordError::NotServing | WordError::Unreachable(_)) => None,
        }
    }

    async fn identify_by_session(&self, server: &Server) -> Option<Identity> {
        let srvr = self.send(server, b"srvr").await.ok()?;
        if !matches!(field(&srvr, "Mode")?, "leader" | "follower" | "observer") {
            return None;
        }
        let client = self.start_session(server)?;
        let config = client.config().await.unwrap_or_default();
        let session = client.status().session;
        close_session(&client).await;
        let members = membership::parse(&String::from_utf8_lossy(&config.data));
        let low_byte = i64::from(session?.0.to_be_bytes()[0]);
        let member = members.iter().find(|member| member.id & 0xff == low_byte);
        Some(Identity { id: member.map_or(low_byte, |member| member.id), members })
    }

    pub(super) fn start_session(&self, server: &Server) -> Option<Client> {
        let mut connect = self.settings.connect_to(&server.to_string());
        if let Some(Credentials { scheme, id }) = &self.auth {
            connect = connect.credentials(scheme, id.as_bytes());
        }
        connect.session_timeout(self.timeout).connect_timeout(self.timeout).start().ok()
    }

    async fn inspect(&self, target: &Target) -> Row {
        let advice = "the configuration has no client port for it; add its address to --server";
        let row = Row {
            id: target.id,
            address: target.server.as_ref().map(Server::to_string),
            server: target.server.clone(),
            ..Row::default()
        };
        let Some(server) = &target.server else {
            return Row { role: UNKNOWN.to_owned(), error: Some(advice.to_owned()), ..row };
        };
        let (role, error) = match self.send(server, b"srvr").await {
            Ok(srvr) if field(&srvr, "Mode").is_some() => return row.with_stats(&srvr),
            Ok(_) => (UNKNOWN, "the response is not ZooKeeper's".to_owned()),
            Err(error @ WordError::NotServing) => ("not-serving", error.to_string()),
            Err(error @ WordError::NotAllowed) => (UNKNOWN, error.to_string()),
            Err(error) if target.is_guess => (
                DOWN,
                format!("{error}; if this guessed port is wrong, add the address to --server"),
            ),
            Err(error) => (DOWN, error.to_string()),
        };
        Row { role: role.to_owned(), error: Some(error), ..row }
    }
}

impl Row {
    fn with_stats(self, srvr: &str) -> Row {
        let number = |name| field(srvr, name)?.parse().ok();
        let latency = |n| field(srvr, "Latency min/avg/max")?.split('/').nth(n)?.parse().ok();
        let zxid = field(srvr, "Zxid").and_then(|zxid| zxid.strip_prefix("0x"));
        Row {
            role: field(srvr, "Mode").unwrap_or(UNKNOWN).to_owned(),
            zxid: zxid.and_then(|digits| u64::from_str_radix(digits, 16).ok()),
            latency_avg_ms: latency(1),
            latency_max_ms: latency(2),
            connections: number("Connections"),
            znodes: number("Node count"),
            received: number("Received"),
            version: field(srvr, "Zookeeper version").map(str::to_owned),
            ..self
        }
    }

    pub(super) fn is_serving(&self) -> bool {
        matches!(self.role.as_str(), "leader" | "follower" | "observer" | "standalone")
    }
}

/// Zxids are strings in JSON, because many readers lose precision above 2^53.
fn serialize_zxid<S: Serializer>(zxid: &Option<u64>, serializer: S) -> Result<S::Ok, S::Error> {
    zxid.map(|zxid| format!("{zxid:#x}")).serialize(serializer)
}

fn set_lags(rows: &mut [Row]) {
    let leaders = rows.iter().filter(|row| row.role == "leader");
    let Some(leader) = leaders.filter_map(|row| row.zxid).max() else { return };
    for row in rows.iter_mut().filter(|row| row.is_serving()) {
        // A serving member whose last zxid is from an older epoch lacks only the current epoch.
        let epoch_start = leader >> 32 << 32;
        row.lag = row.zxid.map(|zxid| leader.saturating_sub(zxid.max(epoch_start)));
    }
}

/// Returns the health and its exit code. A member serves only while the ensemble has a quorum.
pub(super) fn assess(rows: &[Row], has_members: bool) -> (&'static str, u8) {
    let count = |role: &str| rows.iter().filter(|row| row.role == role).count();
    let serving = rows.iter().filter(|row| row.is_serving()).count();
    let has_valid_roles = match has_members {
        true => count("leader") == 1 && count("standalone") == 0,
        false => count("standalone") == rows.len(),
    };
    match serving {
        0 if count(DOWN) == rows.len() => ("unreachable", UNAVAILABLE),
        0 => ("unavailable", 3),
        _ if rows.iter().any(|row| row.divergence.is_some()) => ("diverged", 1),
        _ if serving == rows.len() && has_valid_roles => ("healthy", 0),
        _ => ("degraded", 1),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn row(mode: &str, zxid: u64) -> Row {
        Row::default().with_stats(&format!("Zxid: {zxid:#x}\nMode: {mode}\n"))
    }

    #[test]
    fn lag_counts_transactions_of_the_leaders_epoch() {
        let mut rows = [0x2_0000_0005, 0x2_0000_0003, 0x2_0000_0006, 0x1_0000_0009]
            .map(|zxid| row("follower", zxid));
        rows[0].role = "leader".to_owned();
        set_lags(&mut rows);
        assert_eq!(rows.map(|row| row.lag), [0, 2, 0, 5].map(Some));
    }

    #[test]
    fn exit_code_reflects_health() {
        for (modes, has_members, exit_code) in [
            (&["standalone"][..], false, 0),
            (&["leader", "follower", "observer"], true, 0),
            (&["leader", "follower", DOWN], true, 1),
            (&["leader", "follower", "leader"], true, 1),
            (&["follower"], false, 1),
            (&["read-only", "not-serving", DOWN], false, 3),
            (&[DOWN], false, 125),
        ] {
            let rows: Vec<Row> = modes.iter().map(|mode| row(mode, 0)).collect();
            assert_eq!(assess(&rows, has_members).1, exit_code, "{modes:?}");
        }
    }
}
