//! The version that clients and dashboards read.

use std::sync::OnceLock;

use jiff::Timestamp;

/// The release of Apache ZooKeeper whose behavior is reproduced.
pub const ZOOKEEPER_VERSION: &str = "3.9.7";

static VERSION: OnceLock<String> = OnceLock::new();

/// Sets the commit that the binary was built from, and its time in seconds since the Unix epoch.
///
/// The binary calls this first in `main`. The values come from its build script, so that no library
/// is rebuilt when they change.
///
/// # Panics
/// Panics if the version has already been set or read.
pub fn set_build(commit: &str, seconds: i64) {
    let is_first = VERSION.set(format_version(commit, seconds)).is_ok();
    assert!(is_first, "the build must be named before the version is read");
}

/// Returns `3.9.7-rookeeper.<version>-<commit>, built on yyyy-MM-dd HH:mm UTC`.
///
/// Clients parse the digits before the first `-` as the ZooKeeper version (C-001).
#[must_use]
pub fn full_version() -> &'static str {
    VERSION.get_or_init(|| format_version("unknown", 0))
}

fn format_version(commit: &str, seconds: i64) -> String {
    let own = env!("CARGO_PKG_VERSION");
    let date = Timestamp::from_second(seconds).unwrap_or_default().strftime("%Y-%m-%d %H:%M");
    let warning = if base::HAS_MUTANTS { ".mutants" } else { "" };
    format!("{ZOOKEEPER_VERSION}-rookeeper.{own}-{commit}{warning}, built on {date} UTC")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn version_has_the_format_that_clients_parse() {
        let full = format_version("f674c75a1b2c", 1_770_841_080);
        let (version, built) = full.split_once(", built on ").unwrap();
        let (zookeeper, rest) = version.split_once('-').unwrap();
        assert_eq!(zookeeper, ZOOKEEPER_VERSION);
        let (own, commit) = rest.strip_prefix("rookeeper.").unwrap().rsplit_once('-').unwrap();
        assert_eq!(own, env!("CARGO_PKG_VERSION"));
        assert_eq!(commit, if base::HAS_MUTANTS { "f674c75a1b2c.mutants" } else { "f674c75a1b2c" });
        assert_eq!(built, "2026-02-11 20:18 UTC");
    }

    /// kazoo's `server_version` and the Telegraf and Datadog checks parse the version this way.
    #[test]
    fn leading_digits_are_the_zookeeper_version() {
        let digits = |c: char| c.is_ascii_digit() || c == '.';
        let end = full_version().find(|c| !digits(c)).unwrap();
        assert_eq!(&full_version()[..end], "3.9.7");
        let word = full_version().split([' ', ',']).next().unwrap();
        assert!(word.chars().all(|c| c.is_ascii_alphanumeric() || ".-_".contains(c)), "{word}");
    }
}
