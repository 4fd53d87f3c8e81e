//! Reads and verifies the entries of one log file, and classifies how the file ends.

use std::io;
use std::path::{Path, PathBuf};

use base::Zxid;

use super::{END_OF_ENTRY, HEADER_LEN, MAGIC, PREFIX_LEN, VERSION, checksum, zxid_of};
use crate::disk::{Access, Disk, DiskFile};
use crate::error::Error;
use crate::finding::{Case, Finding};

/// The size of one read, in bytes.
const WINDOW_BYTES: u64 = 1 << 20;

/// An entry that extends past the end of the file is a torn write up to this length. Above it, the
/// length field is corrupt: no request is nearly that long.
const PLAUSIBLE_LENGTH_MAX: u64 = 64 << 20;

/// How much of the padding after the last entry is scanned for data. This covers a batch; scanning
/// all padding would be slow.
const TAIL_SCAN_BYTES: u64 = 4 << 20;

/// A complete entry with a verified checksum.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LogEntryBytes<'a> {
    /// Where the entry starts in its file, in bytes.
    pub offset: u64,
    /// Header, transaction, digest ([`wire::LogEntry`]).
    pub payload: &'a [u8],
    /// The payload's checksum.
    pub sum: u64,
}

impl LogEntryBytes<'_> {
    /// The transaction's zxid, or `None` if the payload is too short.
    #[must_use]
    pub fn zxid(&self) -> Option<Zxid> {
        zxid_of(self.payload)
    }
}

/// Why a file has no more entries. Java treats each of these as the end of the file and continues
/// with the next file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LogEnd {
    /// The file ends right after an entry.
    Boundary,
    /// The length is 0: preallocated space starts here.
    Padding,
    /// The file ends within an entry.
    Truncated,
    /// The entry's end marker is missing, so the write was torn.
    NoEndMarker,
}

/// The next item in a log file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LogStep<'a> {
    /// An entry.
    Entry(LogEntryBytes<'a>),
    /// The end of the entries.
    End {
        /// Where the next entry would have started, in bytes.
        offset: u64,
        /// Why there is none.
        end: LogEnd,
    },
}

/// Reads one log file sequentially. Holds at most one window and one entry in memory.
///
/// Only the file's length limits the length of an entry, so every written entry can be read. Java's
/// reader rejects entries above `jute.maxbuffer` that its own writer wrote (ZOOKEEPER-4306).
#[derive(Debug)]
pub struct LogReader {
    file: Box<dyn DiskFile>,
    path: PathBuf,
    len: u64,
    window: Vec<u8>,
    window_at: u64,
    next: u64,
    last: Option<Zxid>,
    prev_zxid: Zxid,
    has_blank_start: bool,
}

impl LogReader {
    /// Opens a log file and checks its header.
    ///
    /// # Errors
    /// Returns [`Error::Refused`] with the matching [`Case`] if the header is invalid, or
    /// [`Error::Io`] if the file cannot be read.
    pub fn open(disk: &dyn Disk, path: &Path) -> Result<LogReader, Error> {
        let file = disk.open(path, Access::Read).map_err(Error::io("open", path))?;
        LogReader::from_file(file, path)
    }

    /// Like [`open`](Self::open), for a file that is already open.
    pub(crate) fn from_file(file: Box<dyn DiskFile>, path: &Path) -> Result<LogReader, Error> {
        let len = file.length().map_err(Error::io("read", path))?;
        let mut reader = LogReader {
            file,
            path: path.to_owned(),
            len,
            window: Vec::new(),
            window_at: 0,
            next: 0,
            last: None,
            prev_zxid: Zxid::ZERO,
            has_blank_start: false,
        };

        reader.check_header()?;
        Ok(reader)
    }

    /// The path of the file.
    #[must_use]
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Returns the open file, which stays readable after a purge.
    pub(crate) fn into_file(self) -> Box<dyn DiskFile> {
        self.file
    }

    /// The last transaction before this file, if the header records it, or else 0. Only a file that
    /// starts a new epoch records it.
    #[must_use]
    pub fn prev_zxid(&self) -> Zxid {
        self.prev_zxid
    }

    /// The file's length in bytes.
    #[must_use]
    pub fn file_bytes(&self) -> u64 {
        self.len
    }

    /// Returns the next entry, or why there is none. Calls after the end return the same end.
    ///
    /// # Errors
    /// Returns [`Error::Refused`] if an entry is corrupt, or [`Error::Io`] if the file cannot be
    /// read.
    pub fn step(&mut self) -> Result<LogStep<'_>, Error> {
        let offset = self.next;
        let length = match self.claimed_length(offset)? {
            Ok(length) => length,
            Err(end) => return Ok(LogStep::End { offset, end }),
        };
        let entry_len = PREFIX_LEN as u64 + length + 1;
        if entry_len > self.len - offset {
            return self.entry_past_eof(length, offset);
        }

        self.load(offset, entry_len)?;
        let bytes = self.loaded(offset, entry_len);
        let (&end_marker, bytes) = bytes.split_last().unwrap_or((&0, &[]));
        if end_marker != END_OF_ENTRY {
            return Ok(LogStep::End { offset, end: LogEnd::NoEndMarker });
        }

        let written = &bytes[..8];
        let payload = &bytes[PREFIX_LEN..];
        let sum = checksum(payload);
        if written != sum.to_be_bytes() {
            let zeros = written.iter().take_while(|byte| **byte == 0).count();
            self.has_blank_start = written[zeros..] == sum.to_be_bytes()[zeros..];
            let what = format!("an entry of {length} bytes fails its checksum");
            return Err(self.finding(Case::LogChecksum, offset, what));
        }

        self.last = zxid_of(payload).or(self.last);
        self.next = offset + entry_len;
        let payload = &self.loaded(offset, entry_len)[PREFIX_LEN..][..bytes_len(length)];
        Ok(LogStep::Entry(LogEntryBytes { offset, payload, sum }))
    }

    /// True if an entry has failed only because its stored checksum begins with zeros. A copy has
    /// such an entry if one of its reads ended there, just before the entry was written.
    pub(crate) fn has_blank_start(&self) -> bool {
        self.has_blank_start
    }

    /// Continues at the offset of an entry.
    pub(crate) fn seek(&mut self, offset: u64) {
        self.next = offset.min(self.len);
    }

    /// Skips the entries up to and including `zxid`. Also stops where no complete entry follows;
    /// [`step`](Self::step) then reports why.
    pub(crate) fn skip_through(&mut self, zxid: Zxid) {
        let is_skipped = |entry: LogEntryBytes<'_>| entry.zxid().is_some_and(|own| own <= zxid);

        loop {
            let next = self.next;
            let last = self.last;
            if !matches!(self.step(), Ok(LogStep::Entry(entry)) if is_skipped(entry)) {
                // The caller's next step must read this entry again.
                self.next = next;
                self.last = last;
                return;
            }
        }
    }

    /// Returns the offset of the first nonzero byte after the end that [`step`](Self::step) found,
    /// or `None` if there is none within the length of a batch. Such bytes come from a torn write.
    ///
    /// # Errors
    /// Returns [`Error::Io`] if the file cannot be read.
    pub fn find_data_after_end(&mut self) -> Result<Option<u64>, Error> {
        let upto = self.len.min(self.next + TAIL_SCAN_BYTES);
        self.first_data(self.next, upto)
    }

    /// The offset of the first nonzero byte in `offset..upto`, which must be within the file.
    fn first_data(&mut self, mut offset: u64, upto: u64) -> Result<Option<u64>, Error> {
        while offset < upto {
            let chunk_len = (upto - offset).min(WINDOW_BYTES);
            self.load(offset, chunk_len)?;
            if let Some(at) = first_nonzero(self.loaded(offset, chunk_len)) {
                return Ok(Some(offset + at as u64));
            }
            offset += chunk_len;
        }
        Ok(None)
    }

    fn check_header(&mut self) -> Result<(), Error> {
        if self.len < HEADER_LEN {
            let what = format!("the file has {} of {HEADER_LEN} header bytes", self.len);
            return Err(self.finding(Case::LogHeaderShort, 0, what));
        }

        self.load(0, HEADER_LEN)?;
        let header = self.loaded(0, HEADER_LEN);
        let has_magic = header[..4] == MAGIC;
        let has_version = header[4..8] == VERSION;
        let before = header.last_chunk().map_or(0, |bytes| i64::from_be_bytes(*bytes));

        if !has_magic {
            return Err(self.bad_magic_error()?);
        }
        if !has_version {
            let what = "the version is not 2".to_owned();
            return Err(self.finding(Case::LogVersion, 4, what));
        }

        self.next = HEADER_LEN;
        self.prev_zxid = Zxid(before);
        Ok(())
    }

    fn bad_magic_error(&mut self) -> Result<Error, Error> {
        Ok(match self.first_data(0, self.len)? {
            None => self.finding(Case::LogBlank, 0, "every byte is zero".to_owned()),
            Some(at) => {
                let what = "the file does not start with ZKLG".to_owned();
                self.finding(Case::LogMagic, at.min(HEADER_LEN), what)
            }
        })
    }

    /// The length field of the entry at `offset`, or the kind of end found there instead.
    fn claimed_length(&mut self, offset: u64) -> Result<Result<u64, LogEnd>, Error> {
        let rest = self.len - offset;
        if rest < PREFIX_LEN as u64 {
            return Ok(Err(self.end_before_length(offset)?));
        }

        self.load(offset, PREFIX_LEN as u64)?;
        let field = self.loaded(offset, PREFIX_LEN as u64).last_chunk();
        let claimed = i32::from_be_bytes(field.copied().unwrap_or_default());
        match u64::try_from(claimed) {
            Ok(0) => Ok(Err(LogEnd::Padding)),
            Ok(length) => Ok(Ok(length)),
            Err(_) => {
                let what = format!("an entry claims a length of {claimed}");
                Err(self.finding(Case::LogLength, offset, what))
            }
        }
    }

    fn end_before_length(&mut self, offset: u64) -> Result<LogEnd, Error> {
        Ok(match self.first_data(offset, self.len)? {
            Some(_) => LogEnd::Truncated,
            None if offset == self.len => LogEnd::Boundary,
            None => LogEnd::Padding,
        })
    }

    fn entry_past_eof(&self, length: u64, offset: u64) -> Result<LogStep<'_>, Error> {
        if length > PLAUSIBLE_LENGTH_MAX {
            let what = format!("an entry claims {length} bytes, far more than the file has");
            return Err(self.finding(Case::LogLength, offset, what));
        }
        Ok(LogStep::End { offset, end: LogEnd::Truncated })
    }

    /// Loads `bytes` bytes at `offset` into the window. The range must be within the file.
    fn load(&mut self, offset: u64, bytes: u64) -> Result<(), Error> {
        debug_assert!(offset + bytes <= self.len, "log read beyond the end of the file");

        let end = self.window_at + self.window.len() as u64;
        if offset >= self.window_at && offset + bytes <= end {
            return Ok(());
        }

        let wanted = bytes.max(WINDOW_BYTES).min(self.len - offset);
        self.window.resize(bytes_len(wanted), 0);
        self.window_at = offset;

        let mut filled = 0;
        let mut read = Ok(());
        while read.is_ok() && filled < self.window.len() {
            match self.file.read_at(&mut self.window[filled..], offset + filled as u64) {
                Ok(0) => read = Err(io::ErrorKind::UnexpectedEof.into()),
                Ok(n) => filled += n,
                Err(e) => read = Err(e),
            }
        }

        // Drop the unread part, so that a later call does not take it for file content.
        self.window.truncate(filled);
        read.map_err(Error::io("read", &self.path))
    }

    fn loaded(&self, offset: u64, bytes: u64) -> &[u8] {
        let start = bytes_len(offset - self.window_at);
        &self.window[start..start + bytes_len(bytes)]
    }

    fn finding(&self, case: Case, offset: u64, detail: String) -> Error {
        Finding { case, file: self.path.clone(), offset: Some(offset), zxid: self.last, detail }
            .into()
    }
}

/// Padding is long and usually all zero, so it is compared in blocks, with one `memcmp` each.
fn first_nonzero(bytes: &[u8]) -> Option<usize> {
    const ZEROS: [u8; 4096] = [0; 4096];
    let mut blocks = bytes.chunks(ZEROS.len()).enumerate();
    let (number, block) = blocks.find(|(_, block)| *block != &ZEROS[..block.len()])?;
    let within = block.iter().position(|byte| *byte != 0)?;
    Some(number * ZEROS.len() + within)
}

/// Converts a length that is known to fit in memory.
fn bytes_len(bytes: u64) -> usize {
    usize::try_from(bytes).unwrap_or(usize::MAX)
}
