//! The durability watermark: a small file next to the log that records how much of it is durable.
//!
//! Java's log does not record where the last fsync ended, so a corrupt entry cannot be told from a
//! torn write that was never acknowledged. The watermark makes that possible, and Java ignores the
//! file (C-029):
//!
//! ```text
//! file = two slots of 4096 bytes
//! slot = "RKSY", int 1, long sequence number, long first zxid of the log, long bytes,
//!        long last zxid, int fingerprint, int CRC-32,
//!        optionally (long inode, long creation time, int CRC-32 of all before) or 20 zeros,
//!        optionally (long commit point, int CRC-32 of the first 44 bytes and this long), zeros
//! ```
//! The fingerprint is the CRC-32 of the log's first bytes after its header. It distinguishes the
//! log from one of the same name that another server wrote.
//!
//! Inode and creation time are those of the watermark file itself, so they show when it is a copy.
//! Version 0.1.0 neither reads nor writes them, and its writes invalidate their checksum.
//!
//! The commit point is a transaction that a member knows to be committed. It may lag, because it
//! costs no fsync of its own. Releases up to 0.4.0 ignore it, and their writes invalidate it.
//!
//! With a separate `dataLogDir`, a second watermark file in the snapshot directory records only the
//! name of the newest log ([`record_log_name`]).
//!
//! # Invariants
//! - The data that a watermark covers was durable before the watermark was written. A watermark may
//!   be stale, but never wrong.
//! - The slot that was fsynced last is never overwritten, so it survives a torn write of the other.
//!   The slot with the higher sequence number wins.
//! - No log holds an entry before a durable watermark names that log.
//! - Truncation and installation leave a watermark, unless a snapshot holds all transactions.

use std::io;
use std::path::{Path, PathBuf};

use base::Zxid;

use super::{HEADER_LEN, list_logs};
use crate::disk::{Access, Disk, DiskFile, FileIdentity};
use crate::error::Error;

/// The file name. Java only looks for `log.*` and `snapshot.*`.
pub(crate) const WATERMARK_FILE: &str = "rookeeper.synced";

/// "RKSY" and version 1.
const MAGIC: [u8; 8] = *b"RKSY\0\0\0\x01";

/// The distance between the slots: one disk block, so that a write to one cannot damage the other.
const SLOT_BYTES: usize = 4096;

/// The bytes of a slot that hold the watermark, including its checksum.
const RECORD_BYTES: usize = 48;

/// The used bytes of a slot that also holds the file's identity.
const IDENTIFIED_BYTES: usize = RECORD_BYTES + 20;

/// The used bytes of a slot that also holds a commit point.
const COMMITTED_BYTES: usize = IDENTIFIED_BYTES + 12;

/// The bytes of the first entry that identify a log: checksum, length, session, cxid and zxid.
const FINGERPRINT_BYTES: usize = 32;

/// The fingerprint of a log that starts with `entries`, or 0 if it has no entry yet.
pub(crate) fn fingerprint(entries: &[u8]) -> u32 {
    let first =
        entries.get(..FINGERPRINT_BYTES).filter(|first| first.iter().any(|byte| *byte != 0));
    first.map_or(0, crc32fast::hash)
}

/// Reads the fingerprint of a log file.
pub(crate) fn read_fingerprint(log: &dyn DiskFile) -> io::Result<u32> {
    let mut bytes = [0; FINGERPRINT_BYTES];
    let read = log.read_at(&mut bytes, HEADER_LEN)?;
    Ok(fingerprint(&bytes[..read]))
}

/// The recorded end of the durable log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Watermark {
    /// The first zxid of the newest log file.
    pub(crate) log: Zxid,
    /// The durable length of that file, in bytes.
    pub(crate) bytes: u64,
    /// The last durable transaction, in that file or an earlier one.
    pub(crate) last: Zxid,
    /// The fingerprint of that file.
    pub(crate) fingerprint: u32,
}

impl Watermark {
    /// A watermark that records only the last durable transaction. It has no fingerprint, so it
    /// makes no claim about the bytes of `log`.
    pub(crate) const fn at_zxid(log: Zxid, last: Zxid) -> Watermark {
        Watermark { log, bytes: 0, last, fingerprint: 0 }
    }

    /// True for the record of [`record_log_name`].
    pub(crate) fn is_name_only(&self) -> bool {
        *self == Watermark::at_zxid(self.log, Zxid::ZERO)
    }

    /// Reads the watermark in `dir`. Returns `None` if it is missing or unreadable.
    ///
    /// # Errors
    /// Returns an error if the disk fails.
    pub(crate) fn read(disk: &dyn Disk, dir: &Path) -> Result<Option<Watermark>, Error> {
        Ok(Watermark::read_with_origin(disk, dir)?.map(|(watermark, _)| watermark))
    }

    /// Like [`Watermark::read`], and also returns true if the file is known to be a copy of the one
    /// to which the watermark was written.
    pub(crate) fn read_with_origin(
        disk: &dyn Disk,
        dir: &Path,
    ) -> Result<Option<(Watermark, bool)>, Error> {
        Ok(read_slot(disk, dir)?.map(|(slot, identity)| {
            let identities = identity.zip(slot.written_to);
            (slot.watermark, identities.is_some_and(|(now, then)| now.differs_from(then)))
        }))
    }

    /// True if the watermark describes the log at `path`, and not a log of the same name that
    /// another server wrote.
    ///
    /// # Errors
    /// Returns an error if the disk fails.
    pub(crate) fn matches_log(&self, disk: &dyn Disk, path: &Path) -> Result<bool, Error> {
        let fingerprint = disk.open(path, Access::Read).and_then(|file| read_fingerprint(&*file));
        let fingerprint = fingerprint.map_err(Error::io("read", path))?;
        Ok(self.fingerprint != 0 && self.fingerprint == fingerprint)
    }

    /// Writes the watermark in `dir`, durably.
    ///
    /// # Errors
    /// Returns an error if the disk fails.
    pub(crate) fn save(self, disk: &dyn Disk, dir: &Path) -> Result<(), Error> {
        let mut file = WatermarkFile::open(disk, dir)?;
        file.write(self)?;
        file.sync()?;
        disk.sync_dir(dir).map_err(Error::io("sync", dir))
    }

    /// Encodes a slot. `number` is one more than the sequence number of the other slot.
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
        let watermark = Watermark { log: zxid(1)?, bytes: word(2)?, last: zxid(3)?, fingerprint };
        is_valid.then_some((word(0)?, watermark))
    }
}

/// Appends the identity of the watermark file to an encoded slot.
fn with_identity(record: [u8; RECORD_BYTES], file: FileIdentity) -> [u8; IDENTIFIED_BYTES] {
    let mut slot = [0; IDENTIFIED_BYTES];
    slot[..RECORD_BYTES].copy_from_slice(&record);
    slot[RECORD_BYTES..][..8].copy_from_slice(&file.inode.to_be_bytes());
    slot[RECORD_BYTES + 8..][..8].copy_from_slice(&file.birth_ns.to_be_bytes());

    let sum = identity_checksum(&slot);
    slot[IDENTIFIED_BYTES - 4..].copy_from_slice(&sum);
    slot
}

/// Leaves out the record's own checksum, with which every record would have the same CRC.
fn identity_checksum(slot: &[u8; IDENTIFIED_BYTES]) -> [u8; 4] {
    let mut sum = crc32fast::Hasher::new();
    sum.update(&slot[..RECORD_BYTES - 4]);
    sum.update(&slot[RECORD_BYTES..IDENTIFIED_BYTES - 4]);
    sum.finalize().to_be_bytes()
}

fn identity_in(slot: &[u8]) -> Option<FileIdentity> {
    let slot = slot.first_chunk().filter(|slot| slot.ends_with(&identity_checksum(slot)))?;
    let word = |at: usize| slot[RECORD_BYTES + at..].first_chunk().copied().map(u64::from_be_bytes);
    Some(FileIdentity { inode: word(0)?, birth_ns: word(8)? })
}

/// The bytes that add a commit point to the slot with this record.
fn encode_commit_point(record: &[u8], committed: Zxid) -> [u8; 12] {
    let mut bytes = [0; 12];
    bytes[..8].copy_from_slice(&committed.0.to_be_bytes());

    let mut sum = crc32fast::Hasher::new();
    sum.update(&record[..RECORD_BYTES - 4]);
    sum.update(&bytes[..8]);
    bytes[8..].copy_from_slice(&sum.finalize().to_be_bytes());
    bytes
}

fn commit_point_in(slot: &[u8]) -> Option<Zxid> {
    let bytes = slot.get(IDENTIFIED_BYTES..COMMITTED_BYTES)?;
    let committed = Zxid(i64::from_be_bytes(*bytes.first_chunk()?));
    (encode_commit_point(slot, committed) == bytes).then_some(committed)
}

/// The commit point in the watermark file of `dir`, or 0 if there is none.
pub(crate) fn read_commit_point(disk: &dyn Disk, dir: &Path) -> Result<Zxid, Error> {
    Ok(read_slot(disk, dir)?.map_or(Zxid::ZERO, |(slot, _)| slot.committed))
}

/// The newest slot in `dir`, and the present identity of its file.
fn read_slot(disk: &dyn Disk, dir: &Path) -> Result<Option<(Slot, Option<FileIdentity>)>, Error> {
    let path = dir.join(WATERMARK_FILE);
    let file = match disk.open(&path, Access::Read) {
        Err(e) if e.kind() == io::ErrorKind::NotFound => return Ok(None),
        // Another user's file. The watermark is optional, and the next write replaces the file.
        Err(e) if e.kind() == io::ErrorKind::PermissionDenied => return Ok(None),
        opened => opened.map_err(Error::io("open", &path))?,
    };
    Ok(newest(&*file, &path)?.map(|slot| (slot, file.identity())))
}

/// A valid slot.
struct Slot {
    number: u64,
    watermark: Watermark,
    written_to: Option<FileIdentity>,
    committed: Zxid,
}

/// Returns the valid slot with the higher sequence number.
fn newest(file: &dyn DiskFile, path: &Path) -> Result<Option<Slot>, Error> {
    let mut bytes = vec![0; 2 * SLOT_BYTES];
    let read = file.read_at(&mut bytes, 0).map_err(Error::io("read", path))?;

    let slots = bytes[..read].chunks(SLOT_BYTES).filter_map(|slot| {
        let (number, watermark) = Watermark::from_slot(slot)?;
        let committed = commit_point_in(slot).unwrap_or(Zxid::ZERO);
        Some(Slot { number, watermark, written_to: identity_in(slot), committed })
    });
    Ok(slots.max_by_key(|slot| slot.number))
}

/// The open watermark file of a log writer.
#[derive(Debug)]
pub(super) struct WatermarkFile {
    file: Box<dyn DiskFile>,
    path: PathBuf,
    identity: Option<FileIdentity>,
    /// The sequence number of the last durable slot. Writes go to the other slot, with the next
    /// number, until they are fsynced.
    durable_seq: u64,
    watermark: Watermark,
    /// The commit point for the next write.
    committed: Zxid,
    is_commit_point_written: bool,
    is_synced: bool,
}

impl WatermarkFile {
    /// Opens or creates the watermark file in `dir`. A new name is durable once the directory is
    /// fsynced.
    pub(super) fn open(disk: &dyn Disk, dir: &Path) -> Result<WatermarkFile, Error> {
        let path = dir.join(WATERMARK_FILE);
        let file = match disk.open(&path, Access::Write) {
            Err(e) if e.kind() == io::ErrorKind::NotFound => disk.create(&path),
            // Another user's copy.
            Err(e) if e.kind() == io::ErrorKind::PermissionDenied => {
                disk.remove(&path).and_then(|()| disk.create(&path))
            }
            opened => opened,
        };
        let file = file.map_err(Error::io("open", &path))?;

        let nothing = Watermark::at_zxid(Zxid::ZERO, Zxid::ZERO);
        let (durable_seq, watermark, committed) = newest(&*file, &path)?
            .map_or((0, nothing, Zxid::ZERO), |slot| (slot.number, slot.watermark, slot.committed));

        // A killed process may not have fsynced the newer slot, and the next write overwrites the
        // other one.
        file.sync_data().map_err(Error::io("sync", &path))?;

        let identity = file.identity();
        Ok(WatermarkFile {
            file,
            path,
            identity,
            durable_seq,
            watermark,
            committed,
            is_commit_point_written: true,
            is_synced: true,
        })
    }

    /// Durably records the end of an existing log file, which is appended to next.
    pub(super) fn continue_log(&mut self, end: Watermark) -> Result<(), Error> {
        self.write(end)?;
        self.sync()
    }

    /// Durably records a new log file. Its header and name must be durable, and `entries` are
    /// appended next.
    pub(super) fn begin_log(&mut self, log: Zxid, entries: &[u8]) -> Result<(), Error> {
        let fingerprint = fingerprint(entries);
        self.write(Watermark { log, bytes: HEADER_LEN, fingerprint, ..self.watermark })?;
        self.sync()
    }

    /// Records that the log is durable up to `bytes` and `last`. Does not fsync the watermark.
    pub(super) fn advance(&mut self, bytes: u64, last: Zxid) -> Result<(), Error> {
        let before = self.watermark.bytes;
        assert!(bytes >= before, "watermark moved back from {before} to {bytes} bytes");
        self.write(Watermark { bytes, last, ..self.watermark })
    }

    /// Raises the commit point. It is written with the next watermark.
    pub(super) fn record_committed(&mut self, zxid: Zxid) {
        if zxid > self.committed {
            self.committed = zxid;
            self.is_commit_point_written = false;
        }
    }

    /// Writes the commit point if it has risen, and fsyncs the watermark if that has changed.
    pub(super) fn sync_if_dirty(&mut self) -> Result<(), Error> {
        if !self.is_commit_point_written {
            self.write_slot()?;
        }
        if self.is_synced { Ok(()) } else { self.sync() }
    }

    pub(super) fn is_synced(&self) -> bool {
        self.is_synced
    }

    /// The length of the log file that the watermark covers, if the watermark is durable.
    pub(super) fn durable_bytes(&self) -> Option<u64> {
        self.is_synced.then_some(self.watermark.bytes)
    }

    fn write(&mut self, watermark: Watermark) -> Result<(), Error> {
        self.watermark = watermark;
        self.is_synced = false;
        self.write_slot()
    }

    fn write_slot(&mut self) -> Result<(), Error> {
        // A truncation may have removed the commit point, and its zxid can then be used again.
        self.committed = self.committed.min(self.watermark.last);
        self.is_commit_point_written = true;

        // All writes until the next fsync go to one slot, so a torn one spares the durable slot.
        let number = self.durable_seq + 1;
        let record = self.watermark.to_slot(number);
        let mut slot = [0; COMMITTED_BYTES];
        slot[..RECORD_BYTES].copy_from_slice(&record);
        if let Some(identity) = self.identity {
            slot[..IDENTIFIED_BYTES].copy_from_slice(&with_identity(record, identity));
        }
        slot[IDENTIFIED_BYTES..].copy_from_slice(&encode_commit_point(&record, self.committed));

        let offset = number % 2 * SLOT_BYTES as u64;
        self.file.write_at(&slot, offset).map_err(Error::io("write", &self.path))
    }

    fn sync(&mut self) -> Result<(), Error> {
        // Without a write, the switch of slots would let the next write hit the newest watermark.
        debug_assert!(!self.is_synced, "watermark fsynced without a write");
        self.file.sync_data().map_err(Error::io("sync", &self.path))?;

        self.durable_seq += 1;
        self.is_synced = true;
        Ok(())
    }
}

/// Records the name of the newest log in the watermark file of `dir`, the snapshot directory, or
/// removes that file if there is no log. Without it, an unmounted log disk would look like an empty
/// log. The record has no fingerprint, so it never matches a log file.
///
/// # Errors
/// Returns an error if the disk fails.
pub(crate) fn record_log_name(
    disk: &dyn Disk,
    dir: &Path,
    newest: Option<Zxid>,
) -> Result<(), Error> {
    let Some(log) = newest else { return remove_watermark(disk, dir) };
    let named = Watermark::at_zxid(log, Zxid::ZERO);
    if Watermark::read(disk, dir)? == Some(named) { Ok(()) } else { named.save(disk, dir) }
}

/// Lowers the watermark to `upto`, durably. Call this before the log after `upto` is removed.
pub(crate) fn lower_watermark(disk: &dyn Disk, dir: &Path, upto: Zxid) -> Result<(), Error> {
    let newest = list_logs(disk, dir)?.into_iter().rfind(|first| *first <= upto);
    match (Watermark::read(disk, dir)?, newest) {
        (Some(old), Some(log)) if upto.counter() > 0 => {
            Watermark::at_zxid(log, old.last.min(upto)).save(disk, dir)
        }
        // A snapshot holds everything if no log remains, or if `upto` is the start of an epoch.
        _ => remove_watermark(disk, dir),
    }
}

/// Removes the watermark file, durably. Call this before any change that would make it false.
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

    #[test]
    fn the_commit_point_outlasts_later_watermarks_but_no_truncation() {
        let (disk, dir) = (crate::FakeDisk::new(), Path::new("/data"));
        disk.create_dir(dir).unwrap();
        ONE.save(&disk, dir).unwrap();

        let mut file = WatermarkFile::open(&disk, dir).unwrap();
        file.record_committed(Zxid(2));
        file.sync_if_dirty().unwrap();
        assert_eq!(file.durable_seq, 1, "the commit point has cost an fsync");

        for (last, expected) in [(5, 2), (1, 1), (5, 1)] {
            Watermark { last: Zxid(last), ..ONE }.save(&disk, dir).unwrap();
            assert_eq!(read_commit_point(&disk, dir).unwrap(), Zxid(expected));
        }
    }

    #[test]
    fn identity_holds_only_for_the_record_that_was_written_with_it() {
        let file = FileIdentity { inode: 5, birth_ns: 6 };
        let mut slot = with_identity(ONE.to_slot(7), file);
        assert_eq!((Watermark::from_slot(&slot), identity_in(&slot)), (Some((7, ONE)), Some(file)));
        // As version 0.1.0 overwrites it.
        slot[..RECORD_BYTES].copy_from_slice(&ONE.to_slot(9));
        assert_eq!((Watermark::from_slot(&slot), identity_in(&slot)), (Some((9, ONE)), None));
    }
}
