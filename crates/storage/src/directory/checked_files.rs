//! `rookeeper.ensemble`, which names the ensemble that a member's data belongs to (C-150), and
//! `rookeeper.secret` (C-252). The text of each is the core's, followed by a checksum line: a
//! flipped bit must not yield another id or key. Java ignores both files.

use std::io;
use std::path::PathBuf;

use super::DataDirectory;
use crate::disk::{Access, Disk};
use crate::epochs::write_atomically;
use crate::error::Error;
use crate::file_name::{ENSEMBLE_FILE, FileName, SECRET_FILE};
use crate::layout::Layout;
use crate::old_files::remove_if_exists;
use crate::staging::names;

/// More than the longest text that a server writes, in bytes.
const TEXT_BYTES_MAX: usize = 8192;

const CHECKSUM_KEY: &str = "checksum=";

fn with_checksum(text: &str) -> String {
    format!("{text}{CHECKSUM_KEY}{:08x}\n", crc32fast::hash(text.as_bytes()))
}

impl Layout {
    /// Like [`DataDirectory::read_ensemble_file`], for directories that a server may be using.
    ///
    /// # Errors
    /// If the disk fails.
    pub fn read_ensemble_file(&self, disk: &dyn Disk) -> Result<Option<String>, Error> {
        self.read_checked(disk, ENSEMBLE_FILE, "ensemble id")
    }

    fn read_checked(
        &self,
        disk: &dyn Disk,
        name: &str,
        what: &str,
    ) -> Result<Option<String>, Error> {
        let path = self.snap_dir.join(name);
        let file = match disk.open(&path, Access::Read) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            opened => opened.map_err(Error::io("open", &path))?,
        };

        let mut bytes = vec![0; TEXT_BYTES_MAX];
        let read = file.read_at(&mut bytes, 0).map_err(Error::io("read", &path))?;
        let whole = String::from_utf8_lossy(&bytes[..read]);

        let text = whole.rsplit_once(CHECKSUM_KEY).map(|(text, _)| text);
        let text = text.filter(|text| with_checksum(text) == whole);
        if text.is_none() {
            tracing::warn!(file = %path.display(), "{what} damaged; it counts as none");
        }
        Ok(text.map(str::to_owned))
    }
}

impl DataDirectory {
    /// The path of the file with the ensemble's id.
    #[must_use]
    pub fn ensemble_path(&self) -> PathBuf {
        self.layout.snap_dir.join(ENSEMBLE_FILE)
    }

    /// The text of the file with the ensemble's id, if there is an intact one.
    ///
    /// # Errors
    /// If the disk fails.
    pub fn read_ensemble_file(&self) -> Result<Option<String>, Error> {
        self.layout.read_ensemble_file(&*self.disk)
    }

    /// Replaces or removes the file with the ensemble's id, atomically and durably.
    ///
    /// # Errors
    /// If the disk fails.
    pub fn save_ensemble_file(&self, text: Option<&str>) -> Result<(), Error> {
        self.save_checked(ENSEMBLE_FILE, text)
    }

    /// The text of the file with the secret, if there is an intact one.
    ///
    /// # Errors
    /// If the disk fails.
    pub fn read_secret_file(&self) -> Result<Option<String>, Error> {
        self.layout.read_checked(&*self.disk, SECRET_FILE, "secret")
    }

    /// Replaces the file with the secret, atomically and durably.
    ///
    /// # Errors
    /// If the disk fails.
    pub fn save_secret_file(&self, text: &str) -> Result<(), Error> {
        self.save_checked(SECRET_FILE, Some(text))
    }

    fn save_checked(&self, name: &str, text: Option<&str>) -> Result<(), Error> {
        self.recreate_if_moved()?;

        // The log waits meanwhile, because one thread writes both.
        let disk = self.progress.observe(self.disk.clone());
        let dir = &self.layout.snap_dir;
        let path = dir.join(name);
        let Some(text) = text else {
            remove_if_exists(&*disk, &path)?;
            return disk.sync_dir(dir).map_err(Error::io("sync", dir));
        };

        let unfinished = dir.join(format!("{name}.tmp"));
        write_atomically(&*disk, &unfinished, &path, &with_checksum(text))
    }

    /// True if this file beside the snapshots is gone, and the data is still there.
    #[must_use]
    pub fn has_lost_file(&self, name: &str) -> bool {
        let opened = self.disk.open(&self.layout.snap_dir.join(name), Access::Read);
        opened.is_err_and(|error| error.kind() == io::ErrorKind::NotFound)
            && self.placement.check().is_ok()
            && matches!(self.has_data_files(), Ok(true))
    }

    /// True if there is a snapshot or a log, intact or not.
    ///
    /// # Errors
    /// If the disk fails.
    pub fn has_data_files(&self) -> Result<bool, Error> {
        for dir in self.layout.dirs() {
            if names(&*self.disk, dir)?.iter().any(|name| FileName::parse(name).is_some()) {
                return Ok(true);
            }
        }
        Ok(false)
    }
}
