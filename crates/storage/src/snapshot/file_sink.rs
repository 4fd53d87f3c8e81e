//! Writes a snapshot file in fsynced chunks, so that the log waits for at most one of them.

use std::io::{self, Write};

use super::throttle::Throttle;
use crate::disk::DiskFile;

/// Within a chunk, writeback starts after this many bytes, so that disk I/O overlaps serialization.
const WRITEBACK_BYTES: u64 = 512 << 10;

/// Writes a file sequentially, with an fsync after each chunk. The throttle sets the chunk size.
pub(crate) struct FileSink<'p> {
    file: Box<dyn DiskFile>,
    position: u64,
    /// The offset at which the current chunk ends.
    chunk_end: u64,
    /// The offset up to which writeback was started.
    writeback_upto: u64,
    throttle: &'p mut dyn Throttle,
}

impl<'p> FileSink<'p> {
    pub(crate) fn new(file: Box<dyn DiskFile>, throttle: &'p mut dyn Throttle) -> FileSink<'p> {
        let chunk_end = throttle.next_chunk(0);
        FileSink { file, position: 0, chunk_end, writeback_upto: 0, throttle }
    }

    /// The number of bytes written.
    pub(crate) fn position(&self) -> u64 {
        self.position
    }

    /// Makes all written bytes durable.
    pub(crate) fn sync(&self) -> io::Result<()> {
        self.file.sync_data()
    }
}

impl Write for FileSink<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.file.write_at(bytes, self.position)?;
        self.position += bytes.len() as u64;

        if self.position >= self.chunk_end {
            self.sync()?;
            self.chunk_end = self.position + self.throttle.next_chunk(self.position);
            self.writeback_upto = self.position;
        } else if self.position - self.writeback_upto >= WRITEBACK_BYTES {
            self.file.begin_writeback();
            self.writeback_upto = self.position;
        }
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
