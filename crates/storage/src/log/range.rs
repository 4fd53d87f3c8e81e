//! Reads a range of log entries from disk, to synchronize a learner.

use std::path::Path;

use base::Zxid;

use super::{LogReader, LogStep, list_logs};
use crate::disk::Disk;
use crate::error::Error;
use crate::file_name::FileName;

/// The place in the log after a transaction. It keeps no file open.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LogCursor {
    last: Zxid,
    /// The name of that transaction's file and its offset there, once it has been found.
    found_at: Option<(Zxid, u64)>,
}

impl LogCursor {
    /// The place after `last`, which the first read searches for.
    #[must_use]
    pub fn after(last: Zxid) -> LogCursor {
        LogCursor { last, found_at: None }
    }
}

/// Visits the entries from `cursor` up to `upto`, and returns the cursor after them. Returns `None`
/// if the log does not reach back that far, has a gap, or if `visit` returns false. The writer may
/// append concurrently.
///
/// The zxids show no gap at the end of an epoch, and a Java learner leaves one there when it gets a
/// snapshot. So the file in which the next epoch begins must have a header of Rookeeper's.
pub(crate) fn read_range(
    disk: &dyn Disk,
    dir: &Path,
    mut cursor: LogCursor,
    upto: Zxid,
    visit: &mut dyn FnMut(Zxid, &[u8]) -> bool,
) -> Result<Option<LogCursor>, Error> {
    let names = list_logs(disk, dir)?;
    let first = names.partition_point(|zxid| *zxid <= cursor.last).saturating_sub(1);

    for &name in names[first..].iter().take_while(|name| **name <= upto) {
        let mut reader = LogReader::open(disk, &dir.join(FileName::Log(name).to_string()))?;
        if let Some((_, offset)) = cursor.found_at.filter(|(file, _)| *file == name) {
            reader.seek(offset);
        }

        let is_written_by_rookeeper = reader.prev_zxid() != Zxid::ZERO;
        // True if the next entry of this file is known to follow the cursor.
        let mut is_linked = name == cursor.last.next()
            || cursor.last != Zxid::ZERO && reader.prev_zxid() == cursor.last;

        while let LogStep::Entry(entry) = reader.step()? {
            let Some(zxid) = entry.zxid() else { return Ok(None) };
            if !is_linked && zxid < cursor.last {
                continue;
            }

            let is_accepted = if is_linked {
                let follows = zxid == cursor.last.next()
                    || is_written_by_rookeeper && zxid.follows(cursor.last);
                follows && zxid <= upto && visit(zxid, entry.payload)
            } else {
                // A log that skips the cursor's transaction does not continue the same history.
                zxid == cursor.last
            };
            if !is_accepted {
                return Ok(None);
            }

            cursor = LogCursor { last: zxid, found_at: Some((name, entry.offset)) };
            is_linked = true;

            if zxid == upto {
                return Ok(Some(cursor));
            }
        }
    }
    Ok(None)
}
