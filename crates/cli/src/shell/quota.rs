//! Quota storage: `/zookeeper/quota/<path>/zookeeper_limits` and `zookeeper_stats`.

use std::collections::BTreeMap;
use std::fmt;

use serde::Serialize;

pub(crate) const ROOT: &str = "/zookeeper/quota";
pub(crate) const LIMITS: &str = "zookeeper_limits";
pub(crate) const STATS: &str = "zookeeper_stats";

/// Returns the path of the znode that holds the quota of `path`.
pub(crate) fn quota_path_of(path: &str) -> String {
    format!("{ROOT}{path}")
}

/// Quota limits or usage, like Java's `StatsTrack`. A value of -1 means unset.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub(crate) struct QuotaValues(BTreeMap<String, i64>);

impl QuotaValues {
    pub(crate) const COUNT: &str = "count";
    pub(crate) const BYTES: &str = "bytes";
    pub(crate) const COUNT_HARD: &str = "countHardLimit";
    pub(crate) const BYTES_HARD: &str = "byteHardLimit";
    pub(crate) const ALL: [&str; 4] =
        [QuotaValues::COUNT, QuotaValues::BYTES, QuotaValues::COUNT_HARD, QuotaValues::BYTES_HARD];

    /// Parses `count=5,bytes=-1=;byteHardLimit=-1`.
    pub(crate) fn parse(text: &[u8]) -> QuotaValues {
        let text = String::from_utf8_lossy(text);
        let pairs = text.split([',', ';']).filter_map(|pair| {
            let mut parts = pair.split('=');
            let key = parts.next()?;
            let value = parts.next()?;
            Some((key.to_owned(), value.parse().unwrap_or(-1)))
        });
        QuotaValues(pairs.collect())
    }

    pub(crate) fn get(&self, key: &str) -> i64 {
        self.0.get(key).copied().unwrap_or(-1)
    }

    pub(crate) fn set(&mut self, key: &str, value: i64) {
        self.0.insert(key.to_owned(), value);
    }
}

impl fmt::Display for QuotaValues {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "count={},bytes={}", self.get(QuotaValues::COUNT), self.get(QuotaValues::BYTES))?;
        let is_hard =
            |(key, _): &(&String, &i64)| *key != QuotaValues::COUNT && *key != QuotaValues::BYTES;
        for (number, (key, value)) in self.0.iter().filter(is_hard).enumerate() {
            let gap = if number == 0 { "=;" } else { ";" };
            write!(f, "{gap}{key}={value}")?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quota_values_round_trip() {
        for text in ["count=5,bytes=-1=;byteHardLimit=-1;countHardLimit=-1", "count=0,bytes=3"] {
            assert_eq!(QuotaValues::parse(text.as_bytes()).to_string(), text);
        }
        assert_eq!(QuotaValues::parse(b"").to_string(), "count=-1,bytes=-1");
    }
}
