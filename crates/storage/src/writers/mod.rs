//! `rookeeper.writers`: the addresses and identities of the connections that have written through
//! one server (C-212). A transaction names only its session, so `rookeeper history` looks here.
//!
//! The file has a line for a connection's first write, and one for its end, which supersedes it.
//!
//! # Invariants
//! - Recovery never reads the file. It may be missing, damaged, or copied from another member.
//! - Each line is complete in itself and has a checksum, so damage loses only the lines that it hits.

mod file;
mod line;
mod selection;

use std::collections::BTreeMap;
use std::io::{self, Read};
use std::net::SocketAddr;

use base::{SessionId, Zxid};

pub use self::file::WritersFile;
use crate::disk::{Access, Disk, FileSource};
use crate::error::Error;
use crate::file_name::WRITERS_FILE;
use crate::layout::Layout;

/// The size limit of the file.
pub const WRITERS_BYTES_MAX: usize = 16 << 20;

/// The writes that one connection has sent with one set of identities.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Writer {
    /// The connection's session.
    pub session: SessionId,
    /// The id of the member that served it; 0 for a standalone server.
    pub member: i64,
    /// The client's address.
    pub address: SocketAddr,
    /// Each identity as `scheme:name`. The client chooses this text, so escape it for output.
    pub identities: Vec<String>,
    /// The member's last applied transaction before the first write.
    pub after: Zxid,
    /// The xid of the first write.
    pub first_xid: i32,
    /// `None` while more writes may follow.
    pub end: Option<WriterEnd>,
}

/// Where the writes of a [`Writer`] end.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct WriterEnd {
    /// The member's last applied transaction at that time.
    pub zxid: Zxid,
    /// The xid of the last write; `None` if the server crashed.
    pub last_xid: Option<i32>,
    /// Whether writes may have been in flight, which get later zxids.
    pub has_pending: bool,
}

/// What the two lines of a writer share. It orders the writers of a session by their start.
type Key = (SessionId, Zxid, i32, i64);

impl Writer {
    fn key(&self) -> Key {
        (self.session, self.after, self.first_xid, self.member)
    }

    /// True if the writer has sent this transaction of its session, which comes after its start.
    /// The xid alone cannot tell, because some clients count from 1 on each connection.
    fn has_sent(&self, zxid: Zxid, cxid: i32) -> bool {
        // Xids wrap around.
        let distance = |xid: i32| xid.wrapping_sub(self.first_xid).cast_unsigned();
        let last = self.end.and_then(|end| end.last_xid);
        let covers_xid = distance(cxid) <= last.map_or(i32::MAX.cast_unsigned(), distance);

        let covers_zxid = self.end.is_none_or(|end| end.has_pending || zxid <= end.zxid);
        covers_xid && covers_zxid
    }
}

/// The client behind a transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Attribution<'a> {
    /// The connection.
    pub writer: &'a Writer,
    /// False if this is only the session's last known client: the session has expired, or had moved
    /// to a member whose record is missing.
    pub is_exact: bool,
}

/// Why bytes cannot be read as a record of writers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum WritersError {
    /// The header is missing.
    #[error("{WRITERS_FILE} is damaged: it has no header")]
    NoHeader,
    /// The header has this unknown version.
    #[error("{WRITERS_FILE} has version {0}, which needs a later release")]
    Version(u32),
}

/// The joined records of any number of members.
#[derive(Clone, Debug, Default)]
pub struct Writers(BTreeMap<Key, Writer>);

impl Writers {
    /// Adds the content of one member's file, without its damaged lines.
    ///
    /// # Errors
    /// Returns an error if the bytes are neither empty nor of this version of the format.
    pub fn add(&mut self, bytes: &[u8]) -> Result<(), WritersError> {
        let mut lines = bytes.split_inclusive(|byte| *byte == b'\n');
        if let Some(header) = lines.next() {
            line::check_header(header)?;
        }

        // A copied directory has an older line of the same writer, so the line that tells more
        // about the end wins.
        let detail = |writer: &Writer| writer.end.map(|end| end.last_xid.is_some());
        for writer in lines.filter_map(line::parse) {
            if self.0.get(&writer.key()).is_none_or(|known| detail(known) < detail(&writer)) {
                self.0.insert(writer.key(), writer);
            }
        }
        Ok(())
    }

    /// Finds the client of the transaction with this header.
    #[must_use]
    pub fn find(&self, session: SessionId, zxid: Zxid, cxid: i32) -> Option<Attribution<'_>> {
        let from = |zxid| (session, zxid, i32::MIN, i64::MIN);
        let mut earlier =
            self.0.range(from(Zxid(i64::MIN))..from(zxid)).rev().map(|(_, writer)| writer);

        let exact = earlier.clone().find(|writer| writer.has_sent(zxid, cxid));
        Some(Attribution { writer: exact.or_else(|| earlier.next())?, is_exact: exact.is_some() })
    }

    /// Encodes the writers of some sessions, for [`Writers::add`].
    #[must_use]
    pub fn to_bytes(&self, keep: impl Fn(SessionId) -> bool) -> Vec<u8> {
        let mut text = line::HEADER.to_owned();
        text.extend(self.0.values().filter(|writer| keep(writer.session)).map(line::format));
        text.into_bytes()
    }
}

/// Reads the file, also while a server runs. The result is empty if there is none.
///
/// # Errors
/// Returns an error if the file cannot be read.
pub fn read_writers(disk: &dyn Disk, layout: &Layout) -> Result<Vec<u8>, Error> {
    let path = layout.snap_dir.join(WRITERS_FILE);
    let mut bytes = Vec::new();
    let file = match disk.open(&path, Access::Read) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(bytes),
        opened => opened.map_err(Error::io("open", &path))?,
    };

    let mut input = FileSource::new(file).take(WRITERS_BYTES_MAX as u64);
    input.read_to_end(&mut bytes).map_err(Error::io("read", &path))?;
    Ok(bytes)
}
