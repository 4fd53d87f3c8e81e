//! The names of logs and snapshots, and of Rookeeper's own files beside them.

use std::fmt;

use base::Zxid;

/// The lock file. Java ignores it, because its name matches neither `log.*` nor `snapshot.*`.
pub const LOCK_FILE: &str = "rookeeper.lock";

/// The file with the id of the member's ensemble.
pub const ENSEMBLE_FILE: &str = "rookeeper.ensemble";

/// The file with the secret of the server's ensemble.
pub const SECRET_FILE: &str = "rookeeper.secret";

/// The file whose presence marks a member as quarantined.
pub const QUARANTINE_FILE: &str = "rookeeper.quarantine";

/// The marker of an unfinished `rookeeper restore`, beside the snapshots.
pub const RESTORING_FILE: &str = "rookeeper.restoring";

/// The marker of a member's data on which a standalone server has written.
pub(crate) const STANDALONE_FILE: &str = "rookeeper.standalone";

/// The record of the clients that have written, beside the snapshots.
pub const WRITERS_FILE: &str = "rookeeper.writers";

/// The compression of a snapshot, as given by the suffix of its name.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Compression {
    /// Uncompressed.
    #[default]
    None,
    /// One gzip stream (`.gz`).
    Gzip,
    /// The framing of snappy-java (`.snappy`).
    Snappy,
}

impl Compression {
    const ALL: [Compression; 3] = [Compression::None, Compression::Gzip, Compression::Snappy];

    const fn suffix(self) -> &'static str {
        match self {
            Compression::None => "",
            Compression::Gzip => ".gz",
            Compression::Snappy => ".snappy",
        }
    }
}

/// The exact name of a log or snapshot, with the zxid in lowercase hex without padding.
///
/// Only exact names count (C-014). Java treats `log.5.bak` as `log.5` and so replays an operator's
/// copy. Rookeeper ignores such a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum FileName {
    /// `log.<zxid of the first entry>`
    Log(Zxid),
    /// `snapshot.<last zxid contained>[.gz|.snappy]`
    Snapshot(Zxid, Compression),
}

/// The name prefix of a snapshot while it is being written. It is a prefix because Java treats
/// every name that starts with `snapshot.` as a snapshot.
pub(crate) const UNFINISHED_PREFIX: &str = "unfinished.";

/// The name prefix of the snapshots and logs that only history reads.
pub(crate) const HISTORY_PREFIX: &str = "history.";

impl FileName {
    /// Parses a name. Returns `None` unless it is exactly one that a server writes.
    #[must_use]
    pub fn parse(name: &str) -> Option<FileName> {
        let parsed = Self::parse_lenient(name)?;
        (parsed.to_string() == name).then_some(parsed)
    }

    /// Parses a name with [`HISTORY_PREFIX`].
    pub(crate) fn parse_history(name: &str) -> Option<FileName> {
        Self::parse(name.strip_prefix(HISTORY_PREFIX)?)
    }

    fn parse_lenient(name: &str) -> Option<FileName> {
        let hex = |digits| i64::from_str_radix(digits, 16).ok().map(Zxid);
        if let Some(digits) = name.strip_prefix("log.") {
            return hex(digits).map(FileName::Log);
        }

        let rest = name.strip_prefix("snapshot.")?;
        let (digits, suffix) = rest.split_at(rest.find('.').unwrap_or(rest.len()));
        let compression = Compression::ALL.into_iter().find(|c| c.suffix() == suffix)?;
        Some(FileName::Snapshot(hex(digits)?, compression))
    }

    /// The zxid in the name.
    #[must_use]
    pub fn zxid(self) -> Zxid {
        match self {
            FileName::Log(zxid) | FileName::Snapshot(zxid, _) => zxid,
        }
    }

    /// The name while the file is being written.
    #[must_use]
    pub(crate) fn unfinished_name(self) -> String {
        format!("{UNFINISHED_PREFIX}{self}")
    }
}

impl fmt::Display for FileName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            FileName::Log(zxid) => write!(f, "log.{:x}", zxid.0),
            FileName::Snapshot(zxid, compression) => {
                write!(f, "snapshot.{:x}{}", zxid.0, compression.suffix())
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_exact_names() {
        let check = |name, expect| assert_eq!(FileName::parse(name), Some(expect), "{name}");
        check("log.1", FileName::Log(Zxid(1)));
        check("log.10000000a", FileName::Log(Zxid(0x1_0000_000a)));
        check("snapshot.0", FileName::Snapshot(Zxid(0), Compression::None));
        check("snapshot.ff.gz", FileName::Snapshot(Zxid(255), Compression::Gzip));
        check("snapshot.ff.snappy", FileName::Snapshot(Zxid(255), Compression::Snappy));
    }

    #[test]
    fn rejects_inexact_names() {
        for name in [
            "log.5.bak",
            "log.05",
            "log.A",
            "log.",
            "log.-1",
            "log.+1",
            "log.5 ",
            "Log.5",
            "log.g",
            "log.ffffffffffffffff",
            "snapshot.5.tmp",
            "snapshot.5.gz.gz",
            "snapshot.",
            "snapshot",
            "snapshot.5.GZ",
            "unfinished.snapshot.5",
            "currentEpoch",
            "",
        ] {
            assert_eq!(FileName::parse(name), None, "{name}");
        }
    }
}
