use std::io::{self, Read};

use simd_adler32::Adler32;
use wire::Text;

/// Read at once, in bytes.
const BUFFER: usize = 256 << 10;

/// Reads a snapshot's fields from a stream, summing up what was read. Holds one buffer, or the
/// longest field with a buffer behind it: it grows only as bytes arrive.
pub(crate) struct FieldReader<R> {
    input: R,
    buffer: Vec<u8>,
    /// What of the buffer holds bytes of the stream.
    filled: usize,
    /// What of that has been read.
    read: usize,
    /// What of it is in the sum.
    summed: usize,
    sum: Adler32,
    /// Where the buffer starts in the stream.
    buffer_at: u64,
}

/// Why a snapshot cannot be read: the system, or the bytes.
pub(crate) enum ReadError {
    Io(io::Error),
    Damaged(String),
}

impl From<io::Error> for ReadError {
    fn from(source: io::Error) -> ReadError {
        match source.kind() {
            // What the unpackers say of bytes that were never packed.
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

    /// How many bytes of the uncompressed content have been read.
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

    /// A string; null is none.
    pub(crate) fn text(&mut self) -> Result<Option<Text<'_>>, ReadError> {
        Ok(self.buffer()?.map(wire::text))
    }

    /// A buffer; null is none.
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

    /// Bytes left in the stream, counted up to `most` and a buffer's length.
    pub(crate) fn remaining(&mut self, limit: usize) -> Result<usize, ReadError> {
        while self.filled - self.read < limit && self.fill()? {}
        Ok(self.filled - self.read)
    }

    /// What was read of the stream and is still unread.
    pub(crate) fn into_unread(mut self) -> Vec<u8> {
        self.buffer.truncate(self.filled);
        self.buffer.drain(..self.read);
        self.buffer
    }

    /// Reads on, behind what is still unread; false at the end of the stream.
    fn fill(&mut self) -> Result<bool, ReadError> {
        self.checksum();
        self.buffer.copy_within(self.read..self.filled, 0);
        self.buffer_at += self.read as u64;
        (self.filled, self.read, self.summed) = (self.filled - self.read, 0, 0);
        let room = self.filled..self.filled + BUFFER;
        // Zeros are written only where it grows.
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
