//! Bounds the dirty pages of a backup, because an fsync of the server's log may wait for them all.

use std::fs::File;
use std::io::{self, Write};

/// The bytes between two fsyncs.
const DIRTY_BYTES_MAX: usize = 1 << 20;

/// A file that is fsynced as it grows.
pub(super) struct WriteBack<'f> {
    file: &'f File,
    /// The bytes since the last fsync; `None` if the file is not fsynced.
    dirty_bytes: Option<usize>,
}

impl<'f> WriteBack<'f> {
    /// Only passes the writes on if `is_enabled` is false, or if `file` is a pipe or a device.
    pub(super) fn new(file: &'f File, is_enabled: bool) -> Self {
        // On Windows, a pipe can pass for a regular file.
        let is_regular = || file.metadata().is_ok_and(|it| it.is_file());
        let is_synced = is_enabled && !platform::IS_WINDOWS && is_regular();
        Self { file, dirty_bytes: is_synced.then_some(0) }
    }
}

impl Write for WriteBack<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if self.dirty_bytes >= Some(DIRTY_BYTES_MAX) {
            self.file.sync_data()?;
            self.dirty_bytes = Some(0);
        }

        let written = self.file.write(bytes)?;
        self.dirty_bytes = self.dirty_bytes.map(|dirty| dirty + written);
        Ok(written)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.file.flush()
    }
}

#[cfg(all(test, unix))]
mod tests {
    use super::*;

    #[test]
    fn only_a_regular_file_is_fsynced_as_it_grows() {
        let regular = tempfile::tempfile().unwrap();
        let device = File::options().write(true).open("/dev/null").unwrap();

        for (file, dirty_bytes) in [(regular, Some(1)), (device, None)] {
            let mut out = WriteBack::new(&file, true);
            out.write_all(&vec![0; DIRTY_BYTES_MAX]).unwrap();
            out.write_all(b"x").unwrap();
            assert_eq!(out.dirty_bytes, dirty_bytes);
        }
    }
}
