//! `rookeeper status`: the members of an ensemble and their health.
//!
//! The figures come from `srvr`, which every server allows. A server's id and the member list come
//! from `conf`. If `conf` is not allowed, they come from a short session: the top byte of its id is
//! the server's id, and `/zookeeper/config` has the members.

use std::io;
use std::time::Duration;

use futures_util::future::join_all;
use rookeeper_client::{Member, Server};
use serde::{Serialize, Serializer};
use serde_json::json;
use tools::{Color, escape_field, write_output};

use super::error::{Error, UNAVAILABLE};
use super::four_letter::{WordError, field, send};
use super::membership::{self, guess_client};
use super::{Options, close_session};
use crate::output::{CommandOutput, align_columns};
use crate::security::ClientSettings;

/// How long one server may take for one request, unless `--timeout` is given.
const TIMEOUT: Duration = Duration::from_secs(3);

const HEADER: [&str; 8] =
    ["ID", "ADDRESS", "ROLE", "ZXID", "LAG", "LATENCY AVG/MAX", "CONNECTIONS", "ZNODES"];

const DOWN: &str = "down";
const UNKNOWN: &str = "unknown";

#[derive(clap::Args)]
#[command(mut_arg("timeout", |arg| arg.help("Seconds to wait for each server [default: 3]")))]
pub struct Status {
    #[command(flatten)]
    options: Options,
}

/// A server's id and its view of the membership.
struct Identity {
    id: i64,
    /// Empty for a standalone server, or if the configuration may not be read.
    members: Vec<Member>,
}

/// One server in the table.
#[derive(Default, Serialize)]
#[serde(rename_all = "camelCase")]
struct Row {
    id: Option<i64>,
    address: Option<String>,
    /// The mode that `srvr` reports, or `not-serving`, `down` or `unknown`.
    role: String,
    #[serde(serialize_with = "serialize_zxid")]
    zxid: Option<u64>,
    /// Transactions behind the leader.
    lag: Option<u64>,
    latency_avg_ms: Option<f64>,
    latency_max_ms: Option<f64>,
    connections: Option<u64>,
    znodes: Option<u64>,
    error: Option<String>,
}

/// A server to query.
struct Target {
    id: Option<i64>,
    /// None if the member's client port could not be found.
    server: Option<Server>,
    is_guess: bool,
}

impl Status {
    pub(super) async fn run(mut self, settings: ClientSettings) -> Result<u8, Error> {
        self.options.connection.settings = settings;
        let connection = &self.options.connection;
        let seeds = connection.connect_to(&connection.server).servers()?;
        let (targets, has_members) = self.discover(seeds).await;
        let mut rows = join_all(targets.iter().map(|target| self.inspect(target))).await;
        set_lags(&mut rows);
        let (health, exit_code) = assess(&rows, has_members);
        if self.options.json {
            CommandOutput::json_only(json!({ "health": health, "members": rows })).print(true);
        } else {
            write_output(report(&rows, health, has_members).as_bytes());
        }
        Ok(exit_code)
    }

    fn timeout(&self) -> Duration {
        self.options.connection.timeout_or(TIMEOUT)
    }

    async fn send(&self, server: &Server, word: &[u8]) -> Result<String, WordError> {
        send(server, word, self.timeout(), &self.options.connection.settings.security).await
    }

    /// Returns the members and any other seeds, and whether the member list was found.
    async fn discover(&self, seeds: Vec<Server>) -> (Vec<Target>, bool) {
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
        (targets, source.is_some())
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
        let is_plain = self.options.connection.settings.security.tls().is_none();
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
            let lookup = tokio::net::lookup_host((server.host.as_str(), server.port));
            let found = tokio::time::timeout(self.timeout(), lookup).await;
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
        let connect = self.options.connection.connect_to(&server.to_string());
        let client =
            connect.session_timeout(self.timeout()).connect_timeout(self.timeout()).start().ok()?;
        let config = client.config().await.unwrap_or_default();
        let session = client.status().session;
        close_session(&client).await;
        let members = membership::parse(&String::from_utf8_lossy(&config.data));
        let low_byte = i64::from(session?.0.to_be_bytes()[0]);
        let member = members.iter().find(|member| member.id & 0xff == low_byte);
        Some(Identity { id: member.map_or(low_byte, |member| member.id), members })
    }

    async fn inspect(&self, target: &Target) -> Row {
        let advice = "the configuration has no client port for it; add its address to --server";
        let row = Row {
            id: target.id,
            address: target.server.as_ref().map(Server::to_string),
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
            ..self
        }
    }

    fn is_serving(&self) -> bool {
        matches!(self.role.as_str(), "leader" | "follower" | "observer" | "standalone")
    }

    fn cells(&self) -> [String; 8] {
        fn cell(value: Option<impl ToString>) -> String {
            value.map_or_else(|| "-".to_owned(), |it| escape_field(&it.to_string()).into_owned())
        }
        let latency = self.latency_avg_ms.zip(self.latency_max_ms);
        [
            cell(self.id),
            cell(self.address.as_ref()),
            cell(Some(&self.role)),
            cell(self.zxid.map(|zxid| format!("{zxid:#x}"))),
            cell(self.lag),
            cell(latency.map(|(avg, max)| format!("{avg:.1}/{max} ms"))),
            cell(self.connections),
            cell(self.znodes),
        ]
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
fn assess(rows: &[Row], has_members: bool) -> (&'static str, u8) {
    let count = |role: &str| rows.iter().filter(|row| row.role == role).count();
    let serving = rows.iter().filter(|row| row.is_serving()).count();
    let has_valid_roles = match has_members {
        true => count("leader") == 1 && count("standalone") == 0,
        false => count("standalone") == rows.len(),
    };
    match serving {
        0 if count(DOWN) == rows.len() => ("unreachable", UNAVAILABLE),
        0 => ("unavailable", 3),
        _ if serving == rows.len() && has_valid_roles => ("healthy", 0),
        _ => ("degraded", 1),
    }
}

/// Formats the table, the error of each member, and the summary.
fn report(rows: &[Row], health: &str, has_members: bool) -> String {
    let paint = |color: Color, text: &str| tools::paint(color, text, &io::stdout());
    let lines: Vec<_> =
        [HEADER.map(String::from)].into_iter().chain(rows.iter().map(Row::cells)).collect();
    let mut text = String::new();
    for (number, line) in align_columns(&lines).into_iter().enumerate() {
        let has_failed = number > 0 && !rows[number - 1].is_serving();
        text += &if has_failed { paint(Color::Red, &line) } else { line };
        text += "\n";
    }
    text += "\n";
    for row in rows {
        if let Some(error) = &row.error {
            let [id, address, ..] = row.cells();
            let name = if row.address.is_some() { address } else { format!("server {id}") };
            text += &format!("{name}: {error}\n");
        }
    }
    if !has_members && rows.iter().any(|row| row.is_serving() && row.role != "standalone") {
        text += "the member list cannot be read; allow the word conf, or use --auth or SASL\n";
    }
    let color = match health {
        "healthy" => Color::Green,
        "degraded" => Color::Yellow,
        _ => Color::Red,
    };
    let serving = rows.iter().filter(|row| row.is_serving()).count();
    text + &format!("{}: {serving} of {} serving\n", paint(color, health), rows.len())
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
