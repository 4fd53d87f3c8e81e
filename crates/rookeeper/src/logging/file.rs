//! A log file with size-based rotation.

use std::fs::{self, File};
use std::io::{self, Write};
use std::path::{Path, PathBuf};

use platform::file::{DATA_FILE_MODE, write_options};

/// The size at which the file is rotated.
const BYTES_MAX: u64 = 64 << 20;

/// The number of rotated files to keep. `name.1` is the newest.
const ROTATED_FILES_MAX: usize = 9;

pub(crate) struct LogFile {
    path: PathBuf,
    file: File,
    bytes: u64,
    bytes_max: u64,
}

impl LogFile {
    pub(crate) fn open(path: &Path) -> io::Result<LogFile> {
        LogFile::with_limit(path, BYTES_MAX)
    }

    fn with_limit(path: &Path, bytes_max: u64) -> io::Result<LogFile> {
        // The lines name znodes and clients, and may be those of the audit log.
        let file = write_options(DATA_FILE_MODE).create(true).append(true).open(path)?;
        let bytes = file.metadata()?.len();
        Ok(LogFile { path: path.to_owned(), file, bytes, bytes_max })
    }

    fn name(&self, number: usize) -> PathBuf {
        match number {
            0 => self.path.clone(),
            _ => PathBuf::from(format!("{}.{number}", self.path.display())),
        }
    }

    fn rotate(&mut self) -> io::Result<()> {
        // After a rotation that could not open the new file, only the open is repeated. Shifting
        // again for each line would soon overwrite all older files.
        if self.path.is_file() {
            for number in (0..ROTATED_FILES_MAX).rev() {
                // The older files may not exist yet.
                let _ = fs::rename(self.name(number), self.name(number + 1));
            }
        }
        *self = LogFile::with_limit(&self.path, self.bytes_max)?;
        Ok(())
    }
}

impl Write for LogFile {
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        if self.bytes > 0 && self.bytes + line.len() as u64 > self.bytes_max {
            // If rotation fails, keep appending to the current file.
            let _ = self.rotate();
        }
        let written = self.file.write(line)?;
        self.bytes += written as u64;
        Ok(written)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.file.flush()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_failed_rotation_does_not_shift_the_older_files_again() {
        let folder = tempfile::tempdir().unwrap();
        let (path, older) = (folder.path().join("log"), folder.path().join("log.1"));
        let mut log = LogFile::with_limit(&path, 10).unwrap();
        log.write_all(b"line 000\n").unwrap();
        // The state after a rotation whose open has failed.
        fs::rename(&path, &older).unwrap();
        log.write_all(b"line 001\n").unwrap();
        assert_eq!(fs::read_to_string(older).unwrap(), "line 000\n");
        assert_eq!(fs::read_to_string(path).unwrap(), "line 001\n");
    }

    #[test]
    fn rotation_drops_the_oldest_file() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("log");
        let mut log = LogFile::with_limit(&path, 10).unwrap();
        for number in 0..30 {
            writeln!(log, "line {number:03}").unwrap();
        }
        drop(log);
        LogFile::with_limit(&path, 100).unwrap().write_all(b"more\n").unwrap();
        let read = |path: &Path| fs::read_to_string(path).unwrap();
        assert_eq!(read(&path), "line 029\nmore\n");
        assert_eq!(read(&folder.path().join("log.9")), "line 020\n");
        assert_eq!(fs::read_dir(folder.path()).unwrap().count(), ROTATED_FILES_MAX + 1);
    }
}
