//! Saves the end of the log before it is given up, as `truncated.log.FIRST-LAST` (C-228).
//!
//! The file is an ordinary log, which no start reads. The name has both zxids, so a truncation that
//! is repeated after a crash never replaces the whole tail with a part of it.

use std::path::{Path, PathBuf};

use base::Zxid;

use super::{LogReader, LogStep, frame_entry, header_after, list_logs, needed_logs};
use crate::disk::Disk;
use crate::error::Error;
use crate::file_name::{FileName, UNFINISHED_PREFIX};

const TAIL_PREFIX: &str = "truncated.log.";

/// The number of bytes that are collected for one write.
const WRITE_BYTES: usize = 1 << 20;

/// The last zxid in a saved tail, if `name` is that of one.
pub(crate) fn parse_tail_name(name: &str) -> Option<Zxid> {
    let (_, last) = name.strip_prefix(TAIL_PREFIX)?.split_once('-')?;
    i64::from_str_radix(last, 16).ok().map(Zxid)
}

/// Copies the entries after `after` to a file of their own, durably. Returns its path, or `None` if
/// there are no such entries.
pub(crate) fn save_tail(
    disk: &dyn Disk,
    dir: &Path,
    after: Zxid,
) -> Result<Option<PathBuf>, Error> {
    let unfinished = dir.join(format!("{UNFINISHED_PREFIX}{}", FileName::Log(after.next())));
    let copied = copy_entries(disk, dir, after, &unfinished);
    let Ok(Some((first, last))) = copied else {
        // The disk may be full, and the log needs the space. A start removes what remains.
        let _ = disk.remove(&unfinished);
        return copied.map(|_| None);
    };

    let path = dir.join(format!("{TAIL_PREFIX}{:x}-{:x}", first.0, last.0));
    disk.rename(&unfinished, &path).map_err(Error::io("rename", &unfinished))?;
    disk.sync_dir(dir).map_err(Error::io("sync", dir))?;
    Ok(Some(path))
}

/// Writes the entries after `after` to `target`, and returns their first and last zxid.
fn copy_entries(
    disk: &dyn Disk,
    dir: &Path,
    after: Zxid,
    target: &Path,
) -> Result<Option<(Zxid, Zxid)>, Error> {
    let file = disk.create(target).map_err(Error::io("create", target))?;
    let mut buffer = header_after(after).to_vec();
    let mut position = 0;
    let mut flush = |buffer: &mut Vec<u8>| -> Result<(), Error> {
        file.write_at(buffer, position).map_err(Error::io("write", target))?;
        position += buffer.len() as u64;
        buffer.clear();
        Ok(())
    };

    let mut zxids: Option<(Zxid, Zxid)> = None;
    for name in needed_logs(&list_logs(disk, dir)?, after) {
        let mut reader = LogReader::open(disk, &dir.join(FileName::Log(*name).to_string()))?;
        reader.skip_through(after);
        while let LogStep::Entry(entry) = reader.step()? {
            let Some(zxid) = entry.zxid().filter(|zxid| *zxid > after) else { continue };
            zxids = Some((zxids.map_or(zxid, |(first, _)| first), zxid));
            frame_entry(entry.payload, &mut buffer);
            if buffer.len() >= WRITE_BYTES {
                flush(&mut buffer)?;
            }
        }
    }

    flush(&mut buffer)?;
    file.sync_data().map_err(Error::io("sync", target))?;
    Ok(zxids)
}
