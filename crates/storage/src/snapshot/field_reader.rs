//! A buffered reader for the fields of a snapshot, with a running checksum.

use std::io::{self, Read};

use simd_adler32::Adler32;
use wire::Text;

/// The size of one read, in bytes.
const BUFFER: usize = 256 << 10;

/// Reads a snapshot's fields from a stream and checksums them. It holds at most the longest field
/// plus one buffer, and grows only as bytes arrive, whatever length a field claims.
pub(crate) struct FieldReader<R> {
    input: R,
    buffer: Vec<u8>,
    /// The length of the valid data in `buffer`.
    filled: usize,
    /// The length of the consumed data in `buffer`.
    read: usize,
    /// The length of the checksummed data in `buffer`.
    summed: usize,
    sum: Adler32,
    /// The stream offset of the start of `buffer`.
    buffer_at: u64,
}

/// Why a snapshot cannot be read: an I/O error, or corrupt content.
pub(crate) enum ReadError {
    Io(io::Error),
    Damaged(String),
}

impl From<io::Error> for ReadError {
    fn from(source: io::Error) -> ReadError {
        match source.kind() {
            // The decompressors report corrupt input with these kinds.
            io::ErrorKind::InvalidData
            | io::ErrorKind::InvalidInput
            | io::ErrorKind::UnexpectedEof
            | io::ErrorKind::Other => ReadError::Damaged(source.to_string()),
            _ => ReadError::Io(source),
        }
    }
}

impl<R: Read> FieldReader<R> {
    pub(crate) fn new(input: R) -> FieldReader<R> {
        FieldReader {
            input,
            buffer: Vec::new(),
            filled: 0,
            read: 0,
            summed: 0,
            sum: Adler32::new(),
            buffer_at: 0,
        }
    }

    /// The number of uncompressed bytes consumed.
    pub(crate) fn offset(&self) -> u64 {
        self.buffer_at + self.read as u64
    }

    /// Adler32 of all bytes read so far.
    pub(crate) fn checksum(&mut self) -> u32 {
        self.sum.write(&self.buffer[self.summed..self.read]);
        self.summed = self.read;
        self.sum.finish()
    }

    pub(crate) fn int(&mut self) -> Result<i32, ReadError> {
        Ok(i32::from_be_bytes(self.array()?))
    }

    pub(crate) fn long(&mut self) -> Result<i64, ReadError> {
        Ok(i64::from_be_bytes(self.array()?))
    }

    pub(crate) fn array<const N: usize>(&mut self) -> Result<[u8; N], ReadError> {
        while self.filled - self.read < N {
            if !self.fill()? {
                return Err(unexpected_eof());
            }
        }

        let rest = &self.buffer[self.read..];
        let bytes = *rest.first_chunk().ok_or_else(unexpected_eof)?;
        self.read += N;
        Ok(bytes)
    }

    /// Reads a string. Null is `None`.
    pub(crate) fn text(&mut self) -> Result<Option<Text<'_>>, ReadError> {
        Ok(self.buffer()?.map(wire::text))
    }

    /// Reads a buffer. Null is `None`.
    pub(crate) fn buffer(&mut self) -> Result<Option<&[u8]>, ReadError> {
        let length = self.int()?;
        if length == -1 {
            return Ok(None);
        }
        let Ok(length) = usize::try_from(length) else {
            let claim = format!("a field claims a length of {length}");
            return Err(ReadError::Damaged(claim));
        };

        while self.filled - self.read < length {
            if !self.fill()? {
                return Err(unexpected_eof());
            }
        }

        let at = self.read;
        self.read += length;
        Ok(Some(&self.buffer[at..self.read]))
    }

    /// The number of bytes left in the stream. Counting stops once it reaches `limit`, which it may
    /// exceed by a buffer.
    pub(crate) fn remaining(&mut self, limit: usize) -> Result<usize, ReadError> {
        while self.filled - self.read < limit && self.fill()? {}
        Ok(self.filled - self.read)
    }

    /// The bytes that were read from the stream but not consumed.
    pub(crate) fn into_unread(mut self) -> Vec<u8> {
        self.buffer.truncate(self.filled);
        self.buffer.drain(..self.read);
        self.buffer
    }

    /// Appends more of the stream to the unconsumed bytes. Returns false at the end of the stream.
    fn fill(&mut self) -> Result<bool, ReadError> {
        // The consumed bytes are about to be dropped, so they must enter the checksum now.
        self.checksum();
        self.buffer.copy_within(self.read..self.filled, 0);
        self.buffer_at += self.read as u64;
        self.filled -= self.read;
        self.read = 0;
        self.summed = 0;

        let room = self.filled..self.filled + BUFFER;
        // Only a buffer that grows is zero-filled.
        self.buffer.resize(room.end.max(self.buffer.len()), 0);
        let read_len = self.input.read(&mut self.buffer[room])?;
        self.filled += read_len;
        Ok(read_len > 0)
    }
}

fn unexpected_eof() -> ReadError {
    ReadError::Damaged("the file ends too early".to_owned())
}

pub(super) fn damaged<T>(what: &str) -> Result<T, ReadError> {
    Err(ReadError::Damaged(what.to_owned()))
}
