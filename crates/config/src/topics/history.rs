//! What a server keeps for `rookeeper history`.

use storage::HistoryRetention;

use super::limits::parse_size;
use super::prelude::*;
use crate::parse_duration;

topic! { "History";
    /// How far back autopurge [keeps snapshots and logs](../operations/history.md#retention), such
    /// as `36h` or `7d`; 0 keeps only those of `autopurge.snapRetainCount`.
    RETENTION: Text = property("rookeeper.historyRetention").text("duration", "0");
    /// Total size of the files that only `rookeeper.historyRetention` keeps.
    RETENTION_SIZE: Text = property("rookeeper.historyRetentionSize")
        .text("bytes, or k, m, g", "10g");
    /// [Record](../operations/history.md#the-record-of-writers) the address and the
    /// identities of each connection that writes.
    RECORD_WRITERS: Flag = property("rookeeper.recordWriters").flag(true);
}

/// The retention of old files, and the record of writers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct History {
    /// `None` disables retention.
    pub retention_ms: Option<i64>,
    pub retention_bytes_max: u64,
    pub records_writers: bool,
}

impl History {
    /// A typo is an error, because a purge would delete the files that it was meant to keep.
    pub(crate) fn read(settings: &Settings) -> Result<History, ConfigError> {
        let invalid =
            |key: &Key, remedy| settings.find(key).expect("defaults are valid").invalid(remedy);
        let ms = parse_duration_ms(&settings.get(&RETENTION))
            .ok_or_else(|| invalid(&RETENTION, "write a duration such as 90m, 36h, 7d or 2w"))?;
        let bytes = parse_size(&settings.get(&RETENTION_SIZE))
            .filter(|bytes| *bytes >= 1 << 20)
            .ok_or_else(|| {
                invalid(&RETENTION_SIZE, "write a size of at least 1m, such as 500m or 20g")
            })?;

        Ok(History {
            retention_ms: (ms > 0).then_some(ms),
            retention_bytes_max: bytes as u64,
            records_writers: settings.get(&RECORD_WRITERS),
        })
    }

    /// What a purge keeps at this time of the wall clock.
    #[must_use]
    pub fn retention_at(&self, now_ms: i64) -> Option<HistoryRetention> {
        let since_ms = now_ms.saturating_sub(self.retention_ms?);
        Some(HistoryRetention { since_ms, bytes_max: self.retention_bytes_max })
    }
}

/// Warns of the keys that have no effect in this configuration.
pub(crate) fn warn_if_unused(settings: &Settings, config: &ServerConfig) {
    if config.history.retention_ms.is_none() {
        if settings.get(&RETENTION_SIZE) != RETENTION_SIZE.default {
            settings.warn(&RETENTION_SIZE, "has no effect without rookeeper.historyRetention");
        }
    } else if config.purge.interval.is_none() {
        let text = "sets no limit without autopurge.purgeInterval; the server removes no files";
        settings.warn(&RETENTION, text);
    }
}

fn parse_duration_ms(text: &str) -> Option<i64> {
    match text.trim() {
        "" | "0" => Some(0),
        text => parse_duration(text)?.as_millis().try_into().ok(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(lines: &str) -> Result<ServerConfig, String> {
        crate::fixtures::config(1, &format!("dataDir=/data\nclientPort=2181\n{lines}"), "")
    }

    #[test]
    fn retention_needs_a_unit_of_fixed_length() {
        for text in ["7d", "1w", "168h", "7 days", "6d 24h", "P7D", "7d\t"] {
            let config = read(&format!("rookeeper.historyRetention={text}")).expect(text);
            assert_eq!(config.history.retention_ms, Some(7 * 86_400_000), "{text}");
        }
        for rest in ["=7", "=-1d", "=1mo", "=6M", "=99999999999999999999d", "Size=10", "Size=x"] {
            assert!(read(&format!("rookeeper.historyRetention{rest}")).is_err(), "{rest}");
        }
    }

    #[test]
    fn a_key_without_effect_gets_a_warning() {
        for (rest, count) in [("=7d", 1), ("Size=1g", 1), ("=7d\nautopurge.purgeInterval=1", 0)] {
            let config = read(&format!("rookeeper.historyRetention{rest}")).expect(rest);
            assert_eq!(config.notices.len(), count, "{rest}");
        }
    }
}
