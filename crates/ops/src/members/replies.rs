//! Parses the replies to `srvr` and `mntr`.

use formats::srvr::{Mode, field, hex};
use serde::{Serialize, Serializer};

/// The reply to `srvr`. The fields that are serialized are those of `rookeeper status --json`.
#[derive(Clone, Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Srvr {
    /// What the server does.
    #[serde(rename = "role", serialize_with = "serialize_mode")]
    pub mode: Mode,
    /// The last transaction that it has applied.
    #[serde(serialize_with = "serialize_zxid")]
    pub zxid: Option<u64>,
    /// The mean latency of requests.
    pub latency_avg_ms: Option<f64>,
    /// The highest latency of a request.
    pub latency_max_ms: Option<f64>,
    /// The number of client connections.
    pub connections: Option<u64>,
    /// The number of znodes.
    pub znodes: Option<u64>,
    /// The number of packets received.
    #[serde(skip)]
    pub received: Option<u64>,
    /// The server's version.
    #[serde(skip)]
    pub version: Option<String>,
}

impl Srvr {
    /// True if the server accepts more text after `srvr`.
    #[must_use]
    pub fn is_rookeeper(&self) -> bool {
        self.version.as_ref().is_some_and(|it| it.contains("-rookeeper."))
    }

    /// True for Apache ZooKeeper 3.4.
    #[must_use]
    pub fn is_3_4(&self) -> bool {
        self.version.as_ref().is_some_and(|it| it.starts_with("3.4."))
    }

    /// True if it is known to have this release of ZooKeeper, or a later one.
    pub(super) fn is_at_least(&self, release: [u32; 3]) -> bool {
        self.version.as_deref().and_then(parse_release) >= Some(release)
    }

    pub(super) fn parse(srvr: &str) -> Srvr {
        let number = |name| field(srvr, name)?.parse().ok();
        let latency = |n| field(srvr, "Latency min/avg/max")?.split('/').nth(n)?.parse().ok();
        Srvr {
            mode: Mode::of_reply(srvr).unwrap_or_default(),
            zxid: field(srvr, "Zxid").and_then(hex),
            latency_avg_ms: latency(1),
            latency_max_ms: latency(2),
            connections: number("Connections"),
            znodes: number("Node count"),
            received: number("Received"),
            version: field(srvr, "Zookeeper version").map(str::to_owned),
        }
    }
}

/// The reply to `mntr`.
pub struct Mntr(pub(super) String);

impl Mntr {
    /// Returns the value of a metric.
    pub fn get<T: std::str::FromStr>(&self, name: &str) -> Option<T> {
        let value = self.0.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix('\t'))?;
        // With a Prometheus provider, Java prints a count with a fraction.
        value.trim_end_matches(".0").parse().ok()
    }
}

fn serialize_mode<S: Serializer>(mode: &Mode, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.serialize_str(mode.name())
}

/// Zxids are strings in JSON, because many readers lose precision above 2^53.
fn serialize_zxid<S: Serializer>(zxid: &Option<u64>, serializer: S) -> Result<S::Ok, S::Error> {
    zxid.map(|zxid| format!("{zxid:#x}")).serialize(serializer)
}

/// The three numbers at the start of a version.
pub fn parse_release(version: &str) -> Option<[u32; 3]> {
    let numbers = version.split(['.', '-', ',']).map_while(|it| it.parse().ok());
    numbers.collect::<Vec<u32>>().first_chunk().copied()
}
