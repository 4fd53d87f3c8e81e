//! Reads a range of log entries from disk, to synchronize a learner with DIFF.

use std::path::Path;

use base::Zxid;

use super::{LogReader, LogStep, list_logs};
use crate::disk::Disk;
use crate::error::Error;
use crate::file_name::FileName;

/// Log entries with their zxids, in order.
pub type LogRange = Vec<(Zxid, Vec<u8>)>;

/// Reads the entries after `since` up to `upto`. Both must be in the log. Returns `None` if the log
/// does not reach back that far, has a gap, or if the entries exceed `bytes_max`. The writer may
/// append concurrently.
///
/// If an epoch ends within a file, the caller must know that its end is complete. If it ends with a
/// file, the header of the next file must confirm that.
pub(crate) fn read_range(
    disk: &dyn Disk,
    dir: &Path,
    since: Zxid,
    upto: Zxid,
    bytes_max: u64,
) -> Result<Option<LogRange>, Error> {
    let names = list_logs(disk, dir)?;
    let first = names.partition_point(|zxid| *zxid <= since).saturating_sub(1);
    let (mut last, mut bytes, mut found) = (None, 0, LogRange::new());
    for name in names[first..].iter().take_while(|name| **name <= upto) {
        let mut reader = LogReader::open(disk, &dir.join(FileName::Log(*name).to_string()))?;
        if last.is_some_and(|last: Zxid| *name != last.next() && reader.prev_zxid() != last) {
            return Ok(None);
        }
        while last < Some(upto)
            && let LogStep::Entry(entry) = reader.step()?
        {
            let Some(zxid) = entry.zxid() else { return Ok(None) };
            let Some(before) = last else {
                if zxid > since {
                    return Ok(None);
                }
                last = Some(zxid).filter(|zxid| *zxid == since);
                continue;
            };
            bytes += entry.payload.len() as u64;
            if !zxid.follows(before) || bytes > bytes_max {
                return Ok(None);
            }
            found.push((zxid, entry.payload.to_vec()));
            last = Some(zxid);
        }
    }
    Ok((last == Some(upto)).then_some(found))
}
