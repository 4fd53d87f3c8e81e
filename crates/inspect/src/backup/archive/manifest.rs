//! The manifest of an archive, and the notation of its zxids and times.

use base::Zxid;
use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use super::Members;
use crate::Result;

/// The version of the archive format. It changes only if an older reader would restore wrongly.
pub const FORMAT: u32 = 1;

/// The content of `manifest.json`. Readers ignore unknown keys.
#[derive(Debug, Serialize, Deserialize)]
pub struct Manifest {
    /// The [`FORMAT`] of the writer.
    pub format: u32,
    /// When the backup began.
    pub created_ms: i64,
    /// The program and its version.
    pub created_by: String,
    /// The data directory, or the AdminServer's URL.
    pub source: String,
    /// Missing in archives of version 0.1.0, as `members` is.
    pub host: Option<String>,
    /// The members of the source's ensemble, if they are known.
    pub members: Option<Members>,
    /// The text of the source's `rookeeper.ensemble`, if it has one.
    pub ensemble: Option<String>,
    /// The source's epoch. A restore starts a higher one.
    pub epoch: u32,
    /// The earliest zxid that can be restored.
    pub first_zxid: HexZxid,
    /// The last transaction in the archive.
    pub last_zxid: HexZxid,
    /// Later transactions may not have been committed. `None` if nothing is known.
    pub committed_zxid: Option<HexZxid>,
    /// The start of the period that the archive covers, if it is known.
    pub first_time_ms: Option<i64>,
    /// The time of the last transaction, if it is known.
    pub last_time_ms: Option<i64>,
}

/// A zxid as a string, because many JSON readers round large numbers.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
#[serde(into = "String", try_from = "String")]
pub struct HexZxid(pub Zxid);

impl From<HexZxid> for String {
    fn from(zxid: HexZxid) -> String {
        zxid.0.to_string()
    }
}

impl TryFrom<String> for HexZxid {
    type Error = String;

    fn try_from(text: String) -> Result<HexZxid> {
        parse_zxid(&text).map(HexZxid)
    }
}

impl Manifest {
    /// Parses `manifest.json`, and refuses another format than [`FORMAT`].
    pub fn parse(json: &[u8]) -> Result<Manifest> {
        #[derive(Deserialize)]
        struct Versioned {
            format: u32,
        }

        let damaged = |error| format!("the archive is damaged: invalid manifest: {error}");
        let Versioned { format } = serde_json::from_slice(json).map_err(damaged)?;
        if format != FORMAT {
            return Err(format!(
                "the archive has format {format}, and this version reads format {FORMAT}"
            ));
        }

        serde_json::from_slice(json).map_err(damaged)
    }

    /// The points that can be restored, for messages.
    pub fn coverage(&self) -> String {
        let first = self.first_zxid.0;
        let last = self.last_zxid.0;
        let zxids = match first < last {
            true => format!("zxids {first} to {last}"),
            false => format!("zxid {last}"),
        };
        match self.first_time_ms.map(show_time) {
            Some(from) => format!("{zxids}, from {from} to {}", show_time(self.end_time_ms())),
            None => zxids,
        }
    }

    /// The latest time that can be restored. The last state lasted until the backup began.
    pub fn end_time_ms(&self) -> i64 {
        self.last_time_ms.map_or(self.created_ms, |last| last.max(self.created_ms))
    }

    /// What an operator should know about the state at `zxid`.
    pub fn caveats(&self, zxid: Zxid) -> Vec<String> {
        let uncommitted = match self.committed_zxid {
            Some(HexZxid(committed)) if committed >= zxid => None,
            Some(HexZxid(committed)) => Some(format!(
                "note: transactions up to {committed} were committed; later ones may never have been"
            )),
            None => Some(
                "warning: the backup was not synced with the ensemble; it lacks acknowledged writes \
                 if the member lagged, and may end with transactions that were never committed"
                    .to_owned(),
            ),
        };

        let fuzzy = (self.first_zxid.0 > zxid).then(|| {
            format!(
                "warning: the snapshot is fuzzy; it holds all writes up to {zxid}, and parts of \
                 those up to {}",
                self.first_zxid.0
            )
        });
        uncommitted.into_iter().chain(fuzzy).collect()
    }
}

/// Parses a zxid: hexadecimal after `0x`, or else decimal.
///
/// # Errors
/// Returns an error if the text is no such number, or is negative.
pub fn parse_zxid(text: &str) -> Result<Zxid> {
    let number = match text.strip_prefix("0x") {
        Some(digits) => i64::from_str_radix(digits, 16),
        None => text.parse(),
    };
    let zxid = number.ok().filter(|number| *number >= 0).map(Zxid);
    zxid.ok_or_else(|| "expected a zxid, such as 0x30000002a".to_owned())
}

/// Parses an RFC 3339 time into milliseconds since 1970. The offset is required, so that members
/// in different time zones restore the same state.
///
/// # Errors
/// Returns an error if the text is no such time.
pub fn parse_time(text: &str) -> Result<i64> {
    let time = crate::history::parse_fixed_time(text);
    time.ok_or_else(|| "expected a time with an offset, such as 2026-03-01T14:30:00Z".to_owned())
}

/// Formats a time as RFC 3339, in UTC.
pub fn show_time(ms: i64) -> String {
    Timestamp::from_millisecond(ms).map_or_else(|_| format!("{ms} ms"), |time| time.to_string())
}
