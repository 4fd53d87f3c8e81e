//! Truncation of the log (TRUNC), and the listing of log files.

use std::path::{Path, PathBuf};

use base::{Zxid, mutant};

use super::watermark::lower_watermark;
use super::{HEADER_LEN, LogReader, LogStep};
use crate::disk::{Access, Disk};
use crate::error::Error;
use crate::file_name::FileName;

/// Removes every entry after `upto`, and returns the removed files.
///
/// Files are removed newest first, so a crash leaves a prefix of the history without gaps, and
/// repeating the call completes it. Drop the log writer before this call, and create a new one
/// after it.
///
/// # Errors
/// Returns an error if a file cannot be read, removed or truncated. The server must then stop:
/// reporting a partial truncation as complete makes servers diverge (ZOOKEEPER-3701).
pub fn truncate_log(disk: &dyn Disk, dir: &Path, upto: Zxid) -> Result<Vec<PathBuf>, Error> {
    // The watermark goes first, or a start after a crash would report the removed entries as lost.
    lower_watermark(disk, dir, upto)?;

    let mut names = list_logs(disk, dir)?;
    let later = names.split_off(names.partition_point(|zxid| *zxid <= upto));
    let mut removed = Vec::new();
    for zxid in later.into_iter().rev() {
        let path = dir.join(FileName::Log(zxid).to_string());
        disk.remove(&path).map_err(Error::io("remove", &path))?;
        disk.sync_dir(dir).map_err(Error::io("sync", dir))?;
        removed.push(path);
    }

    if let Some(zxid) = names.last() {
        truncate_file(disk, &dir.join(FileName::Log(*zxid).to_string()), upto)?;
    }
    Ok(removed)
}

/// The first zxids of all log files, ascending.
pub(crate) fn list_logs(disk: &dyn Disk, dir: &Path) -> Result<Vec<Zxid>, Error> {
    let entries = disk.list(dir).map_err(Error::io("list", dir))?;
    let mut names: Vec<Zxid> = entries
        .iter()
        .filter(|entry| entry.is_file)
        .filter_map(|entry| match FileName::parse(&entry.name)? {
            FileName::Log(zxid) => Some(zxid),
            FileName::Snapshot(..) => None,
        })
        .collect();
    names.sort_unstable();
    Ok(names)
}

fn truncate_file(disk: &dyn Disk, path: &Path, upto: Zxid) -> Result<(), Error> {
    let mut reader = LogReader::open(disk, path)?;
    let length = loop {
        match reader.step()? {
            LogStep::Entry(entry) if entry.zxid().is_some_and(|zxid| zxid > upto) => {
                break entry.offset;
            }
            LogStep::Entry(_) => {}
            LogStep::End { offset, .. } => break offset,
        }
    };
    assert!(length >= HEADER_LEN, "truncation to {length} bytes would cut the log's header");

    mutant!(TruncationKeepsEntries, return Ok(()));
    let file = disk.open(path, Access::Write).map_err(Error::io("open", path))?;
    file.set_len(length).map_err(Error::io("truncate", path))?;
    file.sync_data().map_err(Error::io("sync", path))
}
