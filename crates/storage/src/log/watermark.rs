//! Up to where the log is durable, in a small file beside it.
//!
//! Java's log does not tell where its last sync ended, so nobody can say whether a damaged entry was ever
//! acknowledged. This file does, and Java does not look at it (C-029):
//!
//! ```text
//! file = two slots of 4096 bytes
//! slot = "RKSY", int 1, long number, long first zxid of the log, long bytes, long last zxid, int opening, int CRC-32, zeros
//! ```
//! Where logs have a directory of their own (`dataLogDir`), a mark beside the snapshots names the newest of them and says nothing else
//! ([`name_log`]).
//!
//! The opening is the CRC-32 of the log's first bytes behind its header: a log of the same name that somebody else wrote has
//! another.
//!
//! # Invariants
//! - What a mark says was durable before the mark was written. It may be old, never wrong.
//! - What was synced last is not written over: of a write that is cut short the other slot is left, and the higher
//!   number counts.
//! - No log holds an entry before a durable mark names that log.

use std::io;
use std::path::{Path, PathBuf};

use base::Zxid;

use super::HEADER_LEN;
use crate::disk::{Access, Disk, DiskFile};
use crate::error::Error;

/// The file's name. Java looks for `log.` and `snapshot.` only.
pub(crate) const WATERMARK_FILE: &str = "rookeeper.synced";

/// "RKSY", and the only version there is.
const MAGIC: [u8; 8] = *b"RKSY\0\0\0\x01";

/// As far apart as disks and file systems write at once.
const SLOT_BYTES: usize = 4096;

/// Bytes of a slot that tell something, its checksum included.
const RECORD_BYTES: usize = 48;

/// How many bytes of its first entry tell a log from another: checksum, length, session, cxid and zxid.
const FINGERPRINT_BYTES: usize = 32;

/// What tells a log from others that begins with these entries; 0 if there is nothing yet.
pub(crate) fn fingerprint(entries: &[u8]) -> u32 {
    let first =
        entries.get(..FINGERPRINT_BYTES).filter(|first| first.iter().any(|byte| *byte != 0));
    first.map_or(0, crc32fast::hash)
}

/// The same of a log's file.
pub(crate) fn read_fingerprint(log: &dyn DiskFile) -> io::Result<u32> {
    let mut bytes = [0; FINGERPRINT_BYTES];
    let read = log.read_at(&mut bytes, HEADER_LEN)?;
    Ok(fingerprint(&bytes[..read]))
}

/// What is known to be durable.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Watermark {
    /// The newest log, by its first zxid.
    pub(crate) log: Zxid,
    /// So many bytes of it.
    pub(crate) bytes: u64,
    /// The last transaction in them, or in an earlier log.
    pub(crate) last: Zxid,
    /// What the log begins with.
    pub(crate) fingerprint: u32,
}

impl Watermark {
    /// What the mark in `dir` says; `None` if there is none, or none that can be read.
    ///
    /// # Errors
    /// When the disk fails.
    pub(crate) fn read(disk: &dyn Disk, dir: &Path) -> Result<Option<Watermark>, Error> {
        let path = dir.join(WATERMARK_FILE);
        match disk.open(&path, Access::Read) {
            Err(e) if e.kind() == io::ErrorKind::NotFound => Ok(None),
            // Another user's file. Java needs none, and the next write replaces it.
            Err(e) if e.kind() == io::ErrorKind::PermissionDenied => Ok(None),
            Err(e) => Err(Error::io("open", &path)(e)),
            Ok(file) => Ok(newest(&*file, &path)?.map(|(_, synced)| synced)),
        }
    }

    /// Whether this is the log at `path`, and not one that somebody else wrote under its name.
    ///
    /// # Errors
    /// When the disk fails.
    pub(crate) fn matches_log(&self, disk: &dyn Disk, path: &Path) -> Result<bool, Error> {
        let fingerprint = disk.open(path, Access::Read).and_then(|file| read_fingerprint(&*file));
        let fingerprint = fingerprint.map_err(Error::io("read", path))?;
        Ok(self.fingerprint != 0 && self.fingerprint == fingerprint)
    }

    /// Writes it down in `dir`, durably.
    ///
    /// # Errors
    /// When the disk fails.
    pub(crate) fn save(self, disk: &dyn Disk, dir: &Path) -> Result<(), Error> {
        let mut mark = WatermarkFile::open(disk, dir)?;
        mark.write(self)?;
        mark.sync()?;
        disk.sync_dir(dir).map_err(Error::io("sync", dir))
    }

    /// The slot that says so, `number` being one more than the other slot's.
    pub(crate) fn to_slot(self, number: u64) -> [u8; RECORD_BYTES] {
        let mut slot = [0; RECORD_BYTES];
        let words = [number, self.log.0.cast_unsigned(), self.bytes, self.last.0.cast_unsigned()];
        slot[..8].copy_from_slice(&MAGIC);
        for (place, word) in slot[8..].chunks_exact_mut(8).zip(words) {
            place.copy_from_slice(&word.to_be_bytes());
        }
        slot[40..44].copy_from_slice(&self.fingerprint.to_be_bytes());
        let sum = crc32fast::hash(&slot[..RECORD_BYTES - 4]);
        slot[RECORD_BYTES - 4..].copy_from_slice(&sum.to_be_bytes());
        slot
    }

    fn from_slot(slot: &[u8]) -> Option<(u64, Watermark)> {
        let (record, sum) = slot.get(..RECORD_BYTES)?.split_last_chunk()?;
        let is_valid = record.starts_with(&MAGIC) && crc32fast::hash(record).to_be_bytes() == *sum;
        let word = |place: usize| {
            let bytes = record.get(8 + 8 * place..)?.first_chunk()?;
            Some(u64::from_be_bytes(*bytes))
        };
        let zxid = |place| word(place).map(|word| Zxid(word.cast_signed()));
        let fingerprint = u32::from_be_bytes(*record.last_chunk()?);
        let synced = Watermark { log: zxid(1)?, bytes: word(2)?, last: zxid(3)?, fingerprint };
        is_valid.then_some((word(0)?, synced))
    }
}

/// The newer of the slots, and its number.
fn newest(file: &dyn DiskFile, path: &Path) -> Result<Option<(u64, Watermark)>, Error> {
    let mut bytes = vec![0; 2 * SLOT_BYTES];
    let read = file.read_at(&mut bytes, 0).map_err(Error::io("read", path))?;
    let slots = bytes[..read].chunks(SLOT_BYTES).filter_map(Watermark::from_slot);
    Ok(slots.max_by_key(|(number, _)| *number))
}

/// The mark, as the writer of the log keeps it.
#[derive(Debug)]
pub(super) struct WatermarkFile {
    file: Box<dyn DiskFile>,
    path: PathBuf,
    /// The number of the last mark that is durable; the next has one more, in the other slot, until it is durable too.
    durable_seq: u64,
    watermark: Watermark,
    is_synced: bool,
}

impl WatermarkFile {
    /// Opens the mark in `dir`, or makes it. Its name lasts once the directory is synced.
    pub(super) fn open(disk: &dyn Disk, dir: &Path) -> Result<WatermarkFile, Error> {
        let path = dir.join(WATERMARK_FILE);
        let file = match disk.open(&path, Access::Write) {
            Err(e) if e.kind() == io::ErrorKind::NotFound => disk.create(&path),
            // A copy that somebody else made.
            Err(e) if e.kind() == io::ErrorKind::PermissionDenied => {
                disk.remove(&path).and_then(|()| disk.create(&path))
            }
            opened => opened,
        };
        let file = file.map_err(Error::io("open", &path))?;
        let nothing = Watermark { log: Zxid::ZERO, bytes: 0, last: Zxid::ZERO, fingerprint: 0 };
        let (durable, synced) = newest(&*file, &path)?.unwrap_or((0, nothing));
        // A process that was killed may have left it unsynced, and the other slot is written over next.
        file.sync_data().map_err(Error::io("sync", &path))?;
        Ok(WatermarkFile { file, path, durable_seq: durable, watermark: synced, is_synced: true })
    }

    /// A log has begun: its header and its name are durable, and `entries` come next. The mark is durable when
    /// this returns.
    pub(super) fn begin_log(&mut self, log: Zxid, entries: &[u8]) -> Result<(), Error> {
        let fingerprint = fingerprint(entries);
        self.write(Watermark { log, bytes: HEADER_LEN, fingerprint, ..self.watermark })?;
        self.sync()
    }

    /// The log is durable up to here.
    pub(super) fn advance(&mut self, bytes: u64, last: Zxid) -> Result<(), Error> {
        self.write(Watermark { bytes, last, ..self.watermark })
    }

    /// Makes the mark durable, if it is not.
    pub(super) fn sync_if_dirty(&mut self) -> Result<(), Error> {
        if self.is_synced { Ok(()) } else { self.sync() }
    }

    pub(super) fn is_synced(&self) -> bool {
        self.is_synced
    }

    fn write(&mut self, synced: Watermark) -> Result<(), Error> {
        (self.watermark, self.is_synced) = (synced, false);
        let number = self.durable_seq + 1;
        let written = self.file.write_at(&synced.to_slot(number), number % 2 * SLOT_BYTES as u64);
        written.map_err(Error::io("write", &self.path))
    }

    fn sync(&mut self) -> Result<(), Error> {
        let synced = self.file.sync_data();
        synced.map_err(Error::io("sync", &self.path))?;
        (self.durable_seq, self.is_synced) = (self.durable_seq + 1, true);
        Ok(())
    }
}

/// Has the mark in `dir`, which is not where the logs are, name the newest of them, or none: without it a disk that is not mounted would
/// look like a log that has nothing to add. Should the mark ever lie beside that log, it tells nothing of it.
///
/// # Errors
/// When the disk fails.
pub(crate) fn record_log_name(
    disk: &dyn Disk,
    dir: &Path,
    newest: Option<Zxid>,
) -> Result<(), Error> {
    let Some(log) = newest else { return remove_watermark(disk, dir) };
    let named = Watermark { log, bytes: 0, last: Zxid::ZERO, fingerprint: 0 };
    if Watermark::read(disk, dir)? == Some(named) { Ok(()) } else { named.save(disk, dir) }
}

/// Takes the mark away, durably, before what it says is no longer so.
pub(crate) fn remove_watermark(disk: &dyn Disk, dir: &Path) -> Result<(), Error> {
    let path = dir.join(WATERMARK_FILE);
    match disk.remove(&path) {
        Err(e) if e.kind() == io::ErrorKind::NotFound => Ok(()),
        removed => {
            removed.map_err(Error::io("remove", &path))?;
            disk.sync_dir(dir).map_err(Error::io("sync", dir))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ONE: Watermark = Watermark { log: Zxid(1), bytes: 100, last: Zxid(2), fingerprint: 7 };

    #[test]
    fn slot_round_trips_and_rejects_corruption() {
        let slot = ONE.to_slot(7);
        assert_eq!(Watermark::from_slot(&slot), Some((7, ONE)));
        for at in 0..RECORD_BYTES {
            let mut damaged = slot;
            damaged[at] ^= 1;
            assert_eq!(Watermark::from_slot(&damaged), None, "byte {at}");
            assert_eq!(Watermark::from_slot(&slot[..at]), None);
        }
    }
}
