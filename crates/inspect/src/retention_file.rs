//! `dataDir/rookeeper.retention`: the server's history retention, for a purge that has no
//! `zoo.cfg`.
//!
//! It has the period in milliseconds and the size limit in bytes, with a space between them.

use std::fs;
use std::io::{self, ErrorKind};
use std::path::Path;

use storage::HistoryRetention;

const NAME: &str = "rookeeper.retention";

/// Records the retention, or removes the record if there is no period.
///
/// # Errors
/// Returns an error if `data_dir` cannot be written.
pub fn write(data_dir: &Path, period_ms: Option<i64>, bytes_max: u64) -> io::Result<()> {
    let path = data_dir.join(NAME);
    match period_ms {
        Some(ms) => platform::file::replace(&path, 0o640, format!("{ms} {bytes_max}\n").as_bytes()),
        None if path.exists() => fs::remove_file(path),
        None => Ok(()),
    }
}

/// How an operator purges in spite of the retention.
pub fn override_advice(data_dir: &Path) -> String {
    format!("remove {} to purge regardless", data_dir.join(NAME).display())
}

/// The retention of the period that ends now.
#[must_use]
pub fn from_now(period_ms: i64, bytes_max: u64) -> HistoryRetention {
    let since_ms = jiff::Timestamp::now().as_millisecond().saturating_sub(period_ms);
    HistoryRetention { since_ms, bytes_max }
}

/// What a purge must keep now.
pub fn read(data_dir: &Path) -> Result<Option<HistoryRetention>, String> {
    let path = data_dir.join(NAME);
    let parse = |text: String| {
        let (ms, bytes) = text.trim().split_once(' ')?;
        Some(from_now(ms.parse().ok()?, bytes.parse().ok()?))
    };
    let advice = override_advice(data_dir);
    match fs::read_to_string(&path).and_then(|it| parse(it).ok_or(ErrorKind::InvalidData.into())) {
        Ok(retention) => Ok(Some(retention)),
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        Err(error) => Err(format!("cannot read the history retention: {error}; {advice}")),
    }
}
