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
    /// Returns the value of a metric that counts something.
    #[must_use]
    pub fn get(&self, name: &str) -> Option<u64> {
        let value = self.0.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix('\t'))?;

        // With a Prometheus provider, Java prints a double, such as `46.0` or `1.3E7`.
        let double = || value.parse().ok().filter(|it: &f64| it.is_finite() && *it >= 0.0);
        value.parse().ok().or_else(|| double().and_then(|it| format!("{it:.0}").parse().ok()))
    }

    /// Returns the number and the sum of a summary's samples. A Prometheus provider has other names
    /// for them.
    #[must_use]
    pub fn summary(&self, name: &str) -> Option<(u64, u64)> {
        let get = |prefix, suffix| {
            self.get(&format!("zk_{prefix}_{name}"))
                .or_else(|| self.get(&format!("zk_{name}_{suffix}")))
        };
        get("cnt", "count").zip(get("sum", "sum"))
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn mntr_is_read_in_the_form_of_either_provider() {
        for lines in [
            "zk_size\t13000000\nzk_cnt_fsynctime\t46\nzk_sum_fsynctime\t7\n",
            "zk_size\t1.3E7\nzk_fsynctime_count\t46.0\nzk_fsynctime_sum\t7.0\nzk_other\tNaN\n",
        ] {
            let mntr = Mntr(lines.into());

            assert_eq!(mntr.get("zk_size"), Some(13_000_000));
            assert_eq!(mntr.summary("fsynctime"), Some((46, 7)));
            assert_eq!(mntr.get("zk_other"), None);
        }
    }
}
