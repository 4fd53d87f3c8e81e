//! The transaction log: `log.<first zxid>`, one after the other.
//!
//! ```text
//! file   = "ZKLG", int 2, long before | entry ... | zeros up to the preallocated size
//! entry  = long Adler32 of payload, int length of payload, payload, 'B'
//! ```
//! `before` is 0, but where a file begins with a new epoch: then it is the last transaction before, since nothing else tells how the
//! epoch before has ended. Java writes a database id there that is always 0, and does not look at it.
//!
//! The payload is a header, a transaction and mostly a digest ([`wire::LogEntry`]).

mod entries;
mod range;
mod reader;
mod truncate;
mod watermark;
mod writer;

pub(crate) use entries::EntryBatch;
pub use range::LogRange;
pub(crate) use range::read_range;
pub use reader::{LogEnd, LogEntryBytes, LogReader, LogStep};
pub(crate) use truncate::list_logs;
pub use truncate::truncate_log;
#[cfg(test)]
pub(crate) use watermark::fingerprint;
pub(crate) use watermark::{
    WATERMARK_FILE, Watermark, read_fingerprint, record_log_name, remove_watermark,
};
pub use writer::{LogOptions, LogWriter};

use base::Zxid;

/// `ZKLG`
pub(crate) const MAGIC: [u8; 4] = *b"ZKLG";
/// The only version there ever was.
pub(crate) const VERSION: [u8; 4] = 2i32.to_be_bytes();
/// Magic, version, and what came before.
pub(crate) const HEADER_LEN: u64 = 16;
/// Bytes of an entry before its payload.
pub(crate) const PREFIX_LEN: usize = 12;
/// Closes an entry; where it is missing, the write was cut short.
pub(crate) const END_OF_ENTRY: u8 = b'B';

/// So much is written between two syncs at most, in bytes.
pub(crate) const UNSYNCED_BYTES_MAX: usize = 4 << 20;

/// The first bytes of every log file.
pub(crate) fn header() -> [u8; 16] {
    header_after(Zxid::ZERO)
}

/// The same of one that begins with a new epoch, behind `last` (C-041).
pub(crate) fn header_after(last: Zxid) -> [u8; 16] {
    let mut bytes = [0; 16];
    bytes[..4].copy_from_slice(&MAGIC);
    bytes[4..8].copy_from_slice(&VERSION);
    bytes[8..].copy_from_slice(&last.0.to_be_bytes());
    bytes
}

/// Appends `payload` to `out` as an entry of the log. Done where the transaction is encoded, so
/// that a whole group reaches the disk as one run of bytes.
///
/// # Panics
/// If the payload is 2 GiB or more: its length could not be written.
pub fn frame_entry(payload: &[u8], out: &mut Vec<u8>) {
    let length = i32::try_from(payload.len()).expect("an entry is shorter than 2 GiB");
    out.reserve(payload.len() + PREFIX_LEN + 1);
    out.extend_from_slice(&checksum(payload).to_be_bytes());
    out.extend_from_slice(&length.to_be_bytes());
    out.extend_from_slice(payload);
    out.push(END_OF_ENTRY);
}

/// The transaction's id; `None` when the payload is too short to have one.
fn zxid_of(payload: &[u8]) -> Option<Zxid> {
    // Behind the session's id (8 bytes) and the cxid (4).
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
