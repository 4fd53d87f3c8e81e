//! The transaction log: a sequence of files named `log.<first zxid>`.
//!
//! ```text
//! file   = "ZKLG", int 2, long prev_zxid | entry ... | zeros up to the preallocated size
//! entry  = long Adler32 of payload, int length of payload, payload, 'B'
//! ```
//! If the file starts a new epoch, `prev_zxid` is the last transaction before it, because nothing
//! else records where the previous epoch ended. Otherwise it is -1, or 0 in epoch 0. Java uses the
//! field for a database id that is always 0, and never reads it. So any other value also shows that
//! no snapshot has left a gap within the file, as it can in Java's.
//!
//! The payload is a header, a transaction and usually a digest ([`wire::LogEntry`]).

mod entries;
mod needed;
mod range;
mod reader;
mod tail;
mod truncate;
mod watermark;
mod writer;

pub(crate) use entries::EntryBatch;
pub use needed::NEEDED_LOGS_MAX;
pub(crate) use needed::{NewestSnapshot, find_end, needed_logs};
pub use range::LogCursor;
pub(crate) use range::read_range;
pub use reader::{LogEnd, LogEntryBytes, LogReader, LogStep};
pub(crate) use tail::{parse_tail_name, save_tail};
pub(crate) use truncate::list_logs;
pub use truncate::truncate_log;
#[cfg(test)]
pub(crate) use watermark::fingerprint;
pub(crate) use watermark::{
    WATERMARK_FILE, Watermark, lower_watermark, read_commit_point, read_fingerprint,
    record_log_name, remove_watermark,
};
pub use writer::{LogOptions, LogWriter};

use base::Zxid;

/// `ZKLG`
pub(crate) const MAGIC: [u8; 4] = *b"ZKLG";
/// The only version of the format.
pub(crate) const VERSION: [u8; 4] = 2i32.to_be_bytes();
/// The length of the header: magic, version and previous zxid.
pub(crate) const HEADER_LEN: u64 = 16;
/// Bytes of an entry before its payload.
pub(crate) const PREFIX_LEN: usize = 12;
/// The end marker of an entry. A missing marker means a torn write.
pub(crate) const END_OF_ENTRY: u8 = b'B';

/// What [`frame_entry`] adds to a payload.
pub const FRAME_BYTES: usize = PREFIX_LEN + 1;

/// The maximum number of bytes written between two fsyncs.
pub const UNSYNCED_BYTES_MAX: usize = 4 << 20;

/// The header of a log file as Java writes it.
#[cfg(test)]
pub(crate) fn header() -> [u8; 16] {
    header_after(Zxid::ZERO)
}

/// The header of a log file with `last` as its `prev_zxid` (C-041).
pub(crate) fn header_after(last: Zxid) -> [u8; 16] {
    let mut bytes = [0; 16];
    bytes[..4].copy_from_slice(&MAGIC);
    bytes[4..8].copy_from_slice(&VERSION);
    bytes[8..].copy_from_slice(&last.0.to_be_bytes());
    bytes
}

/// Appends `payload` to `out` as a log entry. Entries are framed where the transaction is encoded,
/// so that a whole batch reaches the disk as one buffer.
///
/// # Panics
/// Panics if the payload is 2 GiB or longer, because its length cannot be encoded.
pub fn frame_entry(payload: &[u8], out: &mut Vec<u8>) {
    let length = i32::try_from(payload.len()).expect("an entry is shorter than 2 GiB");
    out.reserve(payload.len() + FRAME_BYTES);
    out.extend_from_slice(&checksum(payload).to_be_bytes());
    out.extend_from_slice(&length.to_be_bytes());
    out.extend_from_slice(payload);
    out.push(END_OF_ENTRY);
}

/// Asserts that a batch of framed entries that starts at `first` may be appended after `previous`.
#[track_caller]
pub(crate) fn assert_appendable(previous: Zxid, first: Zxid, entries: &[u8]) {
    assert_eq!(entries.last(), Some(&END_OF_ENTRY), "batch {first} ends within an entry");
    assert!(order(previous) < order(first), "zxid {first} appended after {previous}");
}

/// The position of a zxid in a log. Unsigned, because a peer may name any 32-bit epoch.
fn order(zxid: Zxid) -> u64 {
    zxid.0.cast_unsigned()
}

/// The zxid in a payload, or `None` if the payload is too short.
fn zxid_of(payload: &[u8]) -> Option<Zxid> {
    // After the session id (8 bytes) and the cxid (4).
    let bytes = payload.get(12..)?.first_chunk::<8>()?;
    Some(Zxid(i64::from_be_bytes(*bytes)))
}

/// Adler32 as Java stores it: in the low half of a long.
pub(crate) fn checksum(payload: &[u8]) -> u64 {
    u64::from(simd_adler32::adler32(&payload))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn entry_is_checksum_length_payload_and_end_marker() {
        let mut out = Vec::new();
        frame_entry(b"Wikipedia", &mut out);
        assert_eq!(out, b"\0\0\0\0\x11\xe6\x03\x98\0\0\0\x09WikipediaB");
    }
}
