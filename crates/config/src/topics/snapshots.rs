//! When snapshots are written and purged.

use std::time::Duration;

use storage::Compression;

use super::directories::DB_AUTOCREATE;
use super::prelude::*;

topic! { "Snapshots and purging";
    /// Take a snapshot after a random count between half of this and all of it; at least 2. If
    /// unset, the log must also have grown in proportion to the last snapshot.
    SNAP_COUNT: Int = property("snapCount").int("transactions", "100000, or more for a large tree")
        .min(2);
    /// Also take a snapshot after the log has grown by a random size between half of this and all
    /// of it; 0 or less disables that.
    SIZE_LIMIT: LongLimit = property("snapSizeLimitInKb").long_limit("KiB", 4_194_304);
    /// Compression of new snapshots. All formats are always readable.
    COMPRESSION: Raw = property("snapshot.compression.method").raw("gz, snappy", "none");
    /// Start from logs without a snapshot, as ZooKeeper 3.4 can leave them.
    TRUST_EMPTY: Flag = property("snapshot.trust.empty").flag(false);
    /// Write the last zxid at the end of a snapshot.
    SERIALIZE_LAST_ZXID: Flag = property("serializeLastProcessedZxid.enabled").flag(true);
    /// Interval between purges of old snapshots and logs; 0 disables purging. With `rookeeper
    /// server` and no operands, it is 24. The suffixes ms, s, m, h and d select a unit.
    PURGE_INTERVAL: Raw = file("autopurge.purgeInterval").raw("hours", "`0`");
    /// Snapshots that a purge keeps, with the logs that they need; at least 3.
    RETAIN_COUNT: Number = file("autopurge.snapRetainCount").number("snapshots", 3).min(3);
}

/// Snapshot and recovery settings.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Snapshots {
    /// `None` means 100,000, or more for a large tree.
    pub snap_count: Option<u32>,
    /// `None` means no limit.
    pub size_limit_kb: Option<u64>,
    pub compression: Compression,
    pub trust_empty: bool,
    pub serialize_last_processed_zxid: bool,
    pub db_autocreate: bool,
}

impl Snapshots {
    pub(crate) fn read(settings: &Settings) -> Self {
        let count = settings.unsigned(&SNAP_COUNT);
        let min = SNAP_COUNT.min;
        if count.is_some_and(|count| count < min) {
            settings.warn(&SNAP_COUNT, format!("the minimum, {min}, is used"));
        }

        Self {
            snap_count: count.map(|count| count.max(min)),
            size_limit_kb: settings.get(&SIZE_LIMIT),
            compression: compression(settings),
            trust_empty: settings.get(&TRUST_EMPTY),
            serialize_last_processed_zxid: settings.get(&SERIALIZE_LAST_ZXID),
            db_autocreate: settings.get(&DB_AUTOCREATE),
        }
    }
}

fn compression(settings: &Settings) -> Compression {
    match settings.value(&COMPRESSION).unwrap_or_default().to_ascii_lowercase().as_str() {
        "gz" => Compression::Gzip,
        "snappy" => Compression::Snappy,
        "" => Compression::None,
        _ => {
            let text = "snapshots are not compressed, as ZooKeeper does; write gz or snappy";
            settings.warn(&COMPRESSION, text);
            Compression::None
        }
    }
}

/// The removal of old snapshots and logs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Purge {
    pub snap_retain_count: u32,
    /// `None` disables purging.
    pub interval: Option<Duration>,
}

impl Purge {
    pub(crate) fn read(settings: &Settings) -> Result<Self, ConfigError> {
        let Typed { key, default, min, .. } = RETAIN_COUNT;
        let count = settings.unsigned(&key).unwrap_or(default);
        if count < min {
            settings.warn(&key, format!("{min} snapshots are kept, which is the minimum"));
        }

        let interval = settings.get(&PURGE_INTERVAL).map(|setting| {
            let remedy = "write a whole number of hours, or one with ms, s, m, h or d";
            parse_interval(&setting.value).ok_or_else(|| setting.invalid(remedy))
        });
        let interval = interval.transpose()?.filter(|it| !it.is_zero());
        Ok(Self { snap_retain_count: count.max(min), interval })
    }
}

/// A negative interval is zero.
fn parse_interval(text: &str) -> Option<Duration> {
    let number = text.trim_end_matches(|it: char| it.is_ascii_alphabetic());
    let unit_ms = match text.strip_prefix(number)?.to_ascii_lowercase().as_str() {
        "ms" => 1,
        "s" => 1000,
        "m" => 60_000,
        "h" | "" => 3_600_000,
        "d" => 86_400_000,
        _ => return None,
    };
    Some(Duration::from_millis(unit_ms) * number.parse::<i32>().ok()?.max(0).unsigned_abs())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_purge_interval_may_have_a_unit() {
        for text in ["24", "1D", "24h", "1440m", "86400s", "86400000MS"] {
            assert_eq!(parse_interval(text), Some(Duration::from_secs(86_400)), "{text}");
        }
        assert_eq!(parse_interval("-1"), Some(Duration::ZERO));
        assert_eq!(["", "h", "1w", "1.5h"].map(parse_interval), [None; 4]);
    }
}
