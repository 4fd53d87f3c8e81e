//! A `Read` adapter for sequential access to a `DiskFile`.

use std::io::{self, Read};

use super::DiskFile;

/// Reads a file sequentially from its start.
#[derive(Debug)]
pub(crate) struct FileSource {
    file: Box<dyn DiskFile>,
    position: u64,
}

impl FileSource {
    pub(crate) fn new(file: Box<dyn DiskFile>) -> FileSource {
        FileSource { file, position: 0 }
    }
}

impl Read for FileSource {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        let read_len = self.file.read_at(into, self.position)?;
        self.position += read_len as u64;
        Ok(read_len)
    }
}
