//! A session as an operator sees it, joined from what each member knows.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};

use rookeeper_client::admin::{SessionDetail, SessionInfo};
use rookeeper_client::{ErrorCode, SessionId};
use serde::{Serialize, Serializer};

/// Whether a session has a client.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum SessionState {
    /// A member has its connection.
    Connected,
    /// No member has its connection. It keeps its ephemerals until it expires.
    Disconnected,
    /// It may be connected to a member that did not report.
    #[default]
    Unknown,
}

impl SessionState {
    /// The name in tables.
    pub fn name(self) -> &'static str {
        match self {
            SessionState::Connected => "connected",
            SessionState::Disconnected => "disconnected",
            SessionState::Unknown => "unknown",
        }
    }
}

/// One session of `rookeeper sessions --json`. A value that no member has reported is `None`.
#[derive(Clone, Debug, Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct SessionRow {
    /// It is a string in JSON, because many readers lose precision above 2^53.
    #[serde(serialize_with = "serialize_id")]
    pub id: SessionId,
    /// The client's last address, with its port if that is known.
    pub address: Option<String>,
    /// The address without the port.
    pub ip: Option<IpAddr>,
    /// Each as `scheme:name`.
    pub identities: Option<Vec<String>>,
    /// The member that serves it, or served it last.
    pub member: Option<i64>,
    /// Whether it is connected.
    pub state: SessionState,
    /// True if only its member knows it.
    pub local: Option<bool>,
    /// Pings are included.
    pub requests_per_second: Option<f64>,
    /// The size of its requests.
    pub bytes_in_per_second: Option<f64>,
    /// The size of its replies and events.
    pub bytes_out_per_second: Option<f64>,
    /// The requests of its connection so far.
    pub requests: Option<i64>,
    /// The errors of its connection so far, by name.
    pub errors: Option<BTreeMap<String, i64>>,
    /// The rate of those errors.
    pub errors_per_second: Option<f64>,
    /// The requests in flight.
    pub queued: Option<i64>,
    /// The watches of all kinds.
    pub watches: Option<i64>,
    /// The ephemeral znodes.
    pub ephemerals: Option<i64>,
    /// The time since the client's last packet.
    pub idle_ms: Option<i64>,
    /// The session timeout.
    pub timeout_ms: Option<i64>,
    /// When its connection was opened, in milliseconds since the Unix epoch.
    pub connected_since_ms: Option<i64>,
    /// Some of its ephemeral znodes, if only this session was asked for.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ephemeral_paths: Option<Vec<String>>,
    /// Some of its watches, if only this session was asked for.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub watch_paths: Option<Vec<String>>,
    #[serde(skip)]
    pub(super) counters: Option<Counters>,
}

/// A reading of a connection's counters.
#[derive(Clone, Copy, Debug)]
pub(super) struct Counters {
    /// Tells the connections of a session apart.
    pub(super) opened_ms: i64,
    pub(super) age_ms: i64,
    /// Requests, bytes in and bytes out.
    pub(super) totals: [Option<i64>; 3],
    /// The sum of the errors.
    pub(super) errors: Option<i64>,
}

impl SessionRow {
    /// A session of which only the id is known.
    pub fn unknown(id: SessionId) -> SessionRow {
        SessionRow { id, ..SessionRow::default() }
    }

    pub(super) fn from_info(info: SessionInfo<'_>) -> SessionRow {
        let address = info.address.map(String::from);
        let traffic = info.is_connected.then_some(info.traffic);
        let identities = info.identities.into_iter().map(String::from);
        SessionRow {
            ip: address.as_deref().and_then(ip_of),
            identities: address.is_some().then(|| identities.collect()),
            address,
            member: Some(info.member.0).filter(|id| *id >= 0),
            state: traffic.map_or(SessionState::Unknown, |_| SessionState::Connected),
            local: Some(info.is_local),
            requests: traffic.map(|it| it.requests),
            queued: traffic.map(|it| it.queued),
            watches: traffic.map(|it| it.watches),
            ephemerals: Some(info.ephemerals),
            idle_ms: Some(info.idle_ms).filter(|ms| *ms >= 0),
            timeout_ms: Some(info.timeout_ms.into()),
            connected_since_ms: traffic.map(|it| it.opened_wall_ms),
            counters: traffic.map(|it| Counters {
                opened_ms: it.opened_wall_ms,
                age_ms: it.age_ms,
                totals: [it.requests, it.bytes_in, it.bytes_out].map(Some),
                errors: None,
            }),
            ..SessionRow::unknown(info.session)
        }
    }

    pub(super) fn from_detail(detail: SessionDetail<'_>) -> SessionRow {
        let [ephemeral_paths, watch_paths] = [detail.ephemerals, detail.watches].map(|paths| {
            let mut paths: Vec<String> = paths.into_iter().map(String::from).collect();
            paths.sort_unstable();
            paths.dedup();
            Some(paths)
        });
        let watch_paths = watch_paths.filter(|_| detail.info.is_connected);
        SessionRow { ephemeral_paths, watch_paths, ..SessionRow::from_info(detail.info) }
    }

    /// Adds another member's report. A connection counts most, and then the latest activity. If two
    /// reports name the same member, its own is better than the leader's, which has no port.
    pub(super) fn merge(&mut self, mut other: SessionRow) {
        let is_same_member = self.member == other.member;
        let rank = |row: &SessionRow| {
            let has_port = row.address.as_ref().is_some_and(|it| it.parse::<IpAddr>().is_err());
            let is_connected = row.state == SessionState::Connected;
            (is_connected, is_same_member && has_port, row.idle_ms.map(Reverse))
        };
        if rank(&other) > rank(self) {
            std::mem::swap(self, &mut other);
        }

        self.address = self.address.take().or(other.address);
        self.ip = self.ip.or(other.ip);
        self.identities = self.identities.take().or(other.identities);
        self.local = self.local.or(other.local);
        self.ephemerals = self.ephemerals.or(other.ephemerals);
        self.ephemeral_paths = self.ephemeral_paths.take().or(other.ephemeral_paths);
    }

    /// Sets the rates since an earlier reading of the same connection, or else since it was opened.
    pub(super) fn set_rates(&mut self, before: Option<&Counters>) {
        let Some(now) = &mut self.counters else { return };
        now.errors = self.errors.as_ref().map(|errors| errors.values().sum());

        let before = before.filter(|it| it.opened_ms == now.opened_ms && it.age_ms < now.age_ms);
        // The first requests of a new connection must not look like a high rate.
        let window_ms = before.map_or(now.age_ms.max(1000), |it| now.age_ms - it.age_ms);
        let rate = |total: Option<i64>, earlier: Option<i64>| {
            let total = total?;
            // `crst` resets the counters.
            let earlier = earlier.filter(|it| *it <= total);
            Some(per_second(total - earlier.unwrap_or(0), window_ms))
        };

        [self.requests_per_second, self.bytes_in_per_second, self.bytes_out_per_second] =
            std::array::from_fn(|index| {
                rate(now.totals[index], before.and_then(|it| it.totals[index]))
            });
        self.errors_per_second = rate(now.errors, before.and_then(|it| it.errors));
    }
}

/// A rate with one decimal.
pub(super) fn per_second(count: i64, window_ms: i64) -> f64 {
    (count as f64 * 10_000.0 / window_ms.max(1) as f64).round() / 10.0
}

/// `ok`, or the name of an error as one word.
pub(super) fn result_name(code: i32) -> String {
    match ErrorCode::from_code(code) {
        _ if code == 0 => "ok".into(),
        Some(error) => error.word().into(),
        None => code.to_string(),
    }
}

/// The host of an address that may have a port.
pub(super) fn ip_of(address: &str) -> Option<IpAddr> {
    address.parse().or_else(|_| address.parse().map(|it: SocketAddr| it.ip())).ok()
}

fn serialize_id<S: Serializer>(id: &SessionId, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.collect_str(id)
}

/// Parses an id in hexadecimal with `0x`, as logs have it, or in decimal, as the admin server has it.
pub fn parse_session_id(text: &str) -> Result<SessionId, &'static str> {
    let text = text.trim().to_ascii_lowercase();
    let id = match text.strip_prefix("0x") {
        Some(digits) => u64::from_str_radix(digits, 16).map(u64::cast_signed),
        None => text.parse().or_else(|_| text.parse().map(u64::cast_signed)),
    };
    let id = id.ok().map(SessionId).filter(|id| *id != SessionId::NONE);
    id.ok_or("expected a session id, such as 0x100004f2a3c0001")
}

/// An order of sessions: by a figure, the highest first, and then by id.
#[derive(Clone, Copy)]
pub struct Order {
    /// The name in `--sort`.
    pub name: &'static str,
    figure: fn(&SessionRow) -> Option<f64>,
}

impl Order {
    pub(super) const BY_ID: Order = Order { name: "id", figure: |_| None };

    /// All orders.
    pub const ALL: [Order; 8] = [
        Order { name: "requests", figure: |it| it.requests_per_second },
        Order {
            name: "bytes",
            figure: |it| Some(it.bytes_in_per_second? + it.bytes_out_per_second?),
        },
        Order { name: "errors", figure: |it| it.errors_per_second },
        Order { name: "watches", figure: |it| Some(it.watches? as f64) },
        Order { name: "ephemerals", figure: |it| Some(it.ephemerals? as f64) },
        Order { name: "queued", figure: |it| Some(it.queued? as f64) },
        Order { name: "idle", figure: |it| Some(it.idle_ms? as f64) },
        Order::BY_ID,
    ];

    /// Looks an order up by its name.
    pub fn parse(name: &str) -> Result<Order, &'static str> {
        Order::ALL.into_iter().find(|order| order.name == name).ok_or("unknown order")
    }

    /// Sorts the sessions. Those without the figure come last.
    pub fn sort(self, rows: &mut [SessionRow]) {
        let figure = |row: &SessionRow| (self.figure)(row).unwrap_or(-1.0);
        let id = |row: &SessionRow| row.id.0.cast_unsigned();
        rows.sort_unstable_by(|a, b| figure(b).total_cmp(&figure(a)).then(id(a).cmp(&id(b))));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rates_cover_the_time_since_the_last_reading_of_the_same_connection() {
        let reading = |opened_ms, age_ms, requests| Counters {
            opened_ms,
            age_ms,
            totals: [Some(requests), None, None],
            errors: None,
        };
        for (now, rate) in
            [(reading(7, 3000, 500), 200.0), (reading(8, 10, 3), 3.0), (reading(7, 1500, 20), 40.0)]
        {
            let mut row = SessionRow { counters: Some(now), ..SessionRow::default() };
            row.set_rates(Some(&reading(7, 1000, 100)));
            assert_eq!((row.requests_per_second, row.bytes_in_per_second), (Some(rate), None));
        }
    }

    #[test]
    fn ids_of_servers_above_127_are_negative() {
        for text in ["0xFFFFFFFFFFFFFFFE", "-2", "18446744073709551614\r"] {
            assert_eq!(parse_session_id(text), Ok(SessionId(-2)));
        }
        assert!(["", "0x0", "0x", "1f"].into_iter().all(|it| parse_session_id(it).is_err()));
    }
}
