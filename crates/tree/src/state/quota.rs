//! Quotas: nodes under `/zookeeper/quota` that hold the limits and the usage of a subtree.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::String;
use core::fmt;
use core::ops::Bound;

use wire::{ErrorCode, WriteRequest};

/// The root of the quota nodes.
pub(crate) const ROOT: &str = "/zookeeper/quota";
/// Name of the node that holds the limits of a path.
pub(crate) const LIMITS: &str = "zookeeper_limits";
/// Name of the node that holds the usage of a path.
pub(crate) const STATS: &str = "zookeeper_stats";

/// A node count and a data size, as either usage or limits. -1 means no limit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Limits {
    /// The number of nodes, including the root of the subtree.
    pub count: i64,
    /// Bytes of data.
    pub bytes: i64,
    /// The hard limit on nodes. Unused for usage.
    pub count_hard: i64,
    /// The hard limit on bytes. Unused for usage.
    pub bytes_hard: i64,
}

/// True if the request creates a stats node, which triggers a recount of the subtree.
pub(crate) fn triggers_recount(request: &WriteRequest<'_>) -> bool {
    let Some(create) = request.as_create() else { return false };
    let Some((parent, name)) = create.path.rsplit_once('/') else { return false };
    name == STATS && limited_path(parent).is_some()
}

/// Refuses a limits or stats node on which Java before 3.9.7 fails, at each write or at its start.
#[inline]
pub(crate) fn validate(path: &str, data: Option<&[u8]>) -> Result<(), ErrorCode> {
    let below = path.strip_prefix(ROOT).filter(|rest| rest.starts_with('/'));
    below.map_or(Ok(()), |below| validate_below_root(below, data))
}

#[cold]
fn validate_below_root(below: &str, data: Option<&[u8]>) -> Result<(), ErrorCode> {
    let Some((limited, LIMITS | STATS)) = below.rsplit_once('/') else {
        return Ok(());
    };

    let is_valid = !limited.is_empty() && data.is_some_and(is_parsable_by_java);
    if is_valid { Ok(()) } else { Err(ErrorCode::BadArguments) }
}

/// True for a list of `key=number` pairs. Java's `split` drops trailing empty parts.
fn is_parsable_by_java(data: &[u8]) -> bool {
    let is_pair = |pair: &str| {
        let mut parts = pair.trim_end_matches('=').split('=');
        parts.next().is_some_and(|key| !key.is_empty())
            && parts.next().is_some_and(|value| value.is_empty() || value.parse::<i64>().is_ok())
    };

    let text = String::from_utf8_lossy(data);
    let text = text.trim_end_matches([',', ';']);
    !text.starts_with([',', ';'])
        && text.split([',', ';']).all(|part| part.is_empty() || is_pair(part))
}

impl Limits {
    /// A usage value, without hard limits.
    pub(crate) fn usage(count: i64, bytes: i64) -> Limits {
        Limits { count, bytes, count_hard: -1, bytes_hard: -1 }
    }

    /// Adds to the usage. Clients can write any number to a stats node, so the sum wraps, as in
    /// Java: an overflow must neither crash a server nor break log replay.
    pub(crate) fn plus(self, count: i64, bytes: i64) -> Limits {
        let count = self.count.wrapping_add(count);
        let bytes = self.bytes.wrapping_add(bytes);
        Limits { count, bytes, ..self }
    }

    /// Parses the text of a limits or stats node. Missing or invalid values mean no limit.
    ///
    /// An extra `=` precedes the hard limits, because older servers write and expect it
    /// (`StatsTrack`, C-018).
    pub(crate) fn parse(data: &[u8]) -> Limits {
        let mut limits = Limits::usage(-1, -1);
        let text = core::str::from_utf8(data).unwrap_or_default();
        for pair in text.split([',', ';']) {
            let mut parts = pair.split('=');
            let (Some(key), Some(value)) = (parts.next(), parts.next()) else {
                continue;
            };

            let value = value.trim().parse().unwrap_or(-1);
            match key.trim() {
                "count" => limits.count = value,
                "bytes" => limits.bytes = value,
                "countHardLimit" => limits.count_hard = value,
                "byteHardLimit" => limits.bytes_hard = value,
                _ => {}
            }
        }

        limits
    }

    /// The effective node limit, and whether it is hard. A hard limit overrides the soft one.
    pub(crate) fn count_limit(&self) -> Option<(i64, bool)> {
        effective_limit(self.count, self.count_hard)
    }

    /// The effective byte limit, and whether it is hard.
    pub(crate) fn bytes_limit(&self) -> Option<(i64, bool)> {
        effective_limit(self.bytes, self.bytes_hard)
    }
}

fn effective_limit(soft: i64, hard: i64) -> Option<(i64, bool)> {
    match (soft, hard) {
        (_, 0..) => Some((hard, true)),
        (0.., _) => Some((soft, false)),
        _ => None,
    }
}

impl fmt::Display for Limits {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "count={},bytes={}", self.count, self.bytes)?;
        if self.count_hard >= 0 || self.bytes_hard >= 0 {
            let bytes = self.bytes_hard;
            let count = self.count_hard;
            write!(f, "=;byteHardLimit={bytes};countHardLimit={count}")?;
        }
        Ok(())
    }
}

/// The paths that have limits.
#[derive(Debug, Default)]
pub(crate) struct LimitedPaths {
    paths: BTreeSet<String>,
    /// How many of the paths have each length. Comparing every ancestor of a deep path would take
    /// quadratic time, so only those of these lengths are looked up.
    lengths: BTreeMap<usize, usize>,
}

impl LimitedPaths {
    /// Adds a path with limits. Limits on the root are ignored, as in Java.
    pub(crate) fn insert(&mut self, path: &str) {
        if path.len() > 1 && self.paths.insert(path.into()) {
            *self.lengths.entry(path.len()).or_default() += 1;
        }
    }

    pub(crate) fn remove(&mut self, path: &str) {
        if self.paths.remove(path)
            && let Some(count) = self.lengths.get_mut(&path.len())
        {
            *count -= 1;
            if *count == 0 {
                self.lengths.remove(&path.len());
            }
        }
    }

    pub(crate) fn after<'s>(&'s self, path: &str) -> impl Iterator<Item = &'s str> + use<'s> {
        self.paths.range::<str, _>((Bound::Excluded(path), Bound::Unbounded)).map(String::as_str)
    }

    /// The deepest limited path at or above `path`.
    pub(crate) fn covering<'p>(&self, path: &'p str) -> Option<&'p str> {
        if self.paths.is_empty() || path.starts_with("/zookeeper/") {
            return None;
        }

        let lengths = self.lengths.range(..=path.len()).rev().map(|(length, _)| *length);
        let ends = lengths.filter(|end| matches!(path.as_bytes().get(*end), None | Some(b'/')));
        ends.map(|end| &path[..end]).find(|ancestor| self.paths.contains(*ancestor))
    }
}

/// The path that a limits or stats node under [`ROOT`] applies to. `parent` is that node's parent.
pub(crate) fn limited_path(parent: &str) -> Option<&str> {
    parent.strip_prefix(ROOT)
}

/// The stats node of `path`.
pub(crate) fn stats_path(path: &str) -> String {
    alloc::format!("{ROOT}{path}/{STATS}")
}

/// The limits node of `path`.
pub(crate) fn limits_path(path: &str) -> String {
    alloc::format!("{ROOT}{path}/{LIMITS}")
}

#[cfg(test)]
mod tests {
    use super::*;
    use alloc::string::ToString;

    #[test]
    fn text_format_matches_java() {
        let text = "count=-1,bytes=-1=;byteHardLimit=-1;countHardLimit=2";
        let limits = Limits::parse(text.as_bytes());
        assert_eq!((limits.count, limits.count_hard, limits.bytes_hard), (-1, 2, -1));
        assert_eq!(limits.to_string(), text);
        assert_eq!(Limits::usage(3, 5).to_string(), "count=3,bytes=5");
        assert_eq!(limits.count_limit(), Some((2, true)));
        assert_eq!(Limits::parse(b"count=4").count_limit(), Some((4, false)));
        assert_eq!(Limits::parse(b"nonsense").bytes_limit(), None);
    }

    #[test]
    fn malformed_quota_nodes_are_refused() {
        let check = |path: &str, text: &str| validate(path, Some(text.as_bytes())).is_ok();
        for text in ["", "count=1,", "count=-1,bytes=-1=;byteHardLimit=-1;;countHardLimit=2"] {
            assert!(check(&limits_path("/a"), text) && !check(&limits_path(""), text), "{text}");
        }
        for text in ["count=10k", "count", "count=", "=1", ",count=1", "count= 1", "count=1\n"] {
            assert!(!check(&stats_path("/a"), text) && check("/zookeeper/quota/a", text), "{text}");
        }
        assert!(validate(&limits_path("/a"), None).is_err());
    }

    #[test]
    fn the_deepest_limited_ancestor_counts() {
        let mut paths = LimitedPaths::default();
        ["/a", "/a/b", "/"].iter().for_each(|path| paths.insert(path));
        assert_eq!(paths.covering("/a/b/c"), Some("/a/b"));
        assert_eq!(paths.covering("/a/bc"), Some("/a"));
        assert_eq!(paths.covering("/a"), Some("/a"));
        assert_eq!(paths.covering("/b"), None);
        assert_eq!(paths.covering("/zookeeper/quota/a"), None);
        paths.insert("/c");
        ["/a/b", "/c", "/d"].iter().for_each(|path| paths.remove(path));
        assert_eq!((paths.covering("/a/b/c"), paths.covering("/c")), (Some("/a"), None));
    }
}
