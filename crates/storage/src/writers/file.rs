//! Appends to `rookeeper.writers`, and rewrites it when it is full or logs have been purged.
//!
//! Appends are not fsynced, so they do not compete with the log. The file is never read into
//! memory whole. Any call may be repeated after an error.

use std::io;
use std::path::PathBuf;
use std::sync::Arc;

use base::Zxid;

use super::selection::Selection;
use super::{WRITERS_BYTES_MAX, Writer, WriterEnd, WritersError, line};
use crate::directory::DataDirectory;
use crate::disk::{Access, Disk, DiskFile, WithHistory};
use crate::error::Error;
use crate::file_name::WRITERS_FILE;
use crate::layout::Layout;
use crate::log::list_logs;
use crate::placement::Placement;

/// The unit of reads and writes, which is longer than any intact line.
const CHUNK_BYTES: usize = 32 << 10;

/// The last free bytes of a disk are left to the log and the snapshots.
const FREE_BYTES_MIN: u64 = 2 * WRITERS_BYTES_MAX as u64;

/// A running server's record of writers. It does not hold the directory's lock.
#[derive(Debug)]
pub struct WritersFile {
    disk: Arc<dyn Disk>,
    layout: Layout,
    placement: Arc<Placement>,
    path: PathBuf,
    pub(crate) bytes_max: usize,
    /// The file and the end of its last complete append.
    file: Option<(Box<dyn DiskFile>, u64)>,
    /// Until the first rewrite, the zxid at which the connections of the previous run have ended.
    started_at: Option<Zxid>,
    /// The first zxid of the oldest log when the file was last purged.
    oldest_log: Option<Zxid>,
}

impl WritersFile {
    /// Does no I/O. `recovered` is the last transaction in the server's files.
    #[must_use]
    pub fn new(directory: &DataDirectory, recovered: Zxid) -> WritersFile {
        WritersFile {
            disk: directory.disk.clone(),
            layout: directory.layout().clone(),
            placement: directory.placement.clone(),
            path: directory.layout().snap_dir.join(WRITERS_FILE),
            bytes_max: WRITERS_BYTES_MAX,
            file: None,
            started_at: Some(recovered),
            oldest_log: None,
        }
    }

    /// Appends the writers. Creates or repairs the file first, if necessary.
    ///
    /// # Errors
    /// Returns an error if the disk fails or is almost full, or the file is of a later release.
    pub fn append(&mut self, writers: &[Writer]) -> Result<(), Error> {
        for batch in writers.chunks(256) {
            self.check_disk()?;
            let text: String = batch.iter().map(line::format).collect();
            if !self.can_append(text.len()) {
                self.rewrite()?;
            }

            let (file, end) = self.file.as_mut().expect("a rewrite leaves the file open");
            file.write_at(text.as_bytes(), *end).map_err(Error::io("write", &self.path))?;
            *end += text.len() as u64;
        }
        Ok(())
    }

    /// True if the open file is at its path, ends with a complete append and has room for `bytes`.
    fn can_append(&self, bytes: usize) -> bool {
        let Some((file, end)) = &self.file else { return false };
        file.is_at(&self.path)
            && file.length().is_ok_and(|length| length == *end)
            && end + bytes as u64 <= self.bytes_max as u64
    }

    /// Drops the writers whose logs autopurge or an external job has removed, and records the
    /// connections of the previous run as closed. It is cheap if there is nothing to do.
    ///
    /// # Errors
    /// As for [`WritersFile::append`].
    pub fn purge(&mut self) -> Result<(), Error> {
        let exists = |path: &PathBuf| WithHistory(&*self.disk).open(path, Access::Read).is_ok();
        let has_oldest_log = self.oldest_log.is_some_and(|first| exists(&self.layout.log(first)));
        if has_oldest_log || !exists(&self.path) {
            return Ok(());
        }

        if self.file.is_none() || self.find_oldest_log()? != self.oldest_log {
            self.check_disk()?;
            self.rewrite()?;
        }
        Ok(())
    }

    fn find_oldest_log(&self) -> Result<Option<Zxid>, Error> {
        Ok(list_logs(&WithHistory(&*self.disk), &self.layout.log_dir)?.first().copied())
    }

    fn check_disk(&self) -> Result<(), Error> {
        let space = self.disk.space(&self.layout.snap_dir);
        if space.is_some_and(|space| space.free_bytes < FREE_BYTES_MIN) {
            return Err(self.refusal("its disk is almost full".to_owned(), "free some space"));
        }
        self.placement.check()
    }

    fn refusal(&self, what: String, remedy: &'static str) -> Error {
        Error::Directory { path: self.path.clone(), what, remedy }
    }

    fn open_existing(&self) -> Result<Option<Box<dyn DiskFile>>, Error> {
        let file = match self.disk.open(&self.path, Access::Read) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            opened => opened.map_err(Error::io("open", &self.path))?,
        };

        let mut start = [0; 32];
        file.read_at(&mut start, 0).map_err(Error::io("read", &self.path))?;
        match start.split(|byte| *byte == b'\n').next().map(line::check_header) {
            Some(Err(error @ WritersError::Version(_))) => {
                Err(self.refusal(error.to_string(), "remove it to start a new record"))
            }
            _ => Ok(Some(file)),
        }
    }

    fn rewrite(&mut self) -> Result<(), Error> {
        let existing = self.open_existing()?;
        let oldest_log = self.find_oldest_log()?;

        // Of a deleted file only the open connections return, because they may write again.
        let (old, floor) = match &existing {
            Some(file) => (Some(&**file), oldest_log.unwrap_or(Zxid::NONE)),
            None => (self.file.as_ref().map(|(file, _)| &**file), Zxid(i64::MAX)),
        };

        let unfinished = self.layout.snap_dir.join(format!("{WRITERS_FILE}.tmp"));
        let written = self.disk.create(&unfinished).and_then(|new| {
            new.write_at(line::HEADER.as_bytes(), 0)?;
            if let Some(old) = old {
                self.copy_lines(old, &*new, floor)?;
            }
            new.length().map(|end| (new, end))
        });

        let written = written.and_then(|new| {
            // Some file systems of Windows cannot replace an open file.
            if existing.is_some() {
                self.file = None;
            }
            drop(existing);
            self.disk.rename(&unfinished, &self.path).map(|()| new)
        });
        if written.is_err() {
            // The first error is the one to report.
            let _ = self.disk.remove(&unfinished);
        }

        self.file = Some(written.map_err(Error::io("rewrite", &self.path))?);
        self.started_at = None;
        self.oldest_log = oldest_log;
        Ok(())
    }

    /// Appends the selected writers of `old` to `new`, except those that have ended before `floor`.
    fn copy_lines(&self, old: &dyn DiskFile, new: &dyn DiskFile, floor: Zxid) -> io::Result<()> {
        let mut selection = Selection::new(self.bytes_max);
        for_each_writer(old, &mut |writer, bytes| {
            selection.count(&writer, bytes);
            Ok(())
        })?;

        let crash =
            self.started_at.map(|zxid| WriterEnd { zxid, last_xid: None, has_pending: false });
        let is_logged =
            |end: WriterEnd| end.zxid.0.saturating_add(end.has_pending.into()) >= floor.0;

        let mut text = String::new();
        for_each_writer(old, &mut |writer, bytes| {
            let end = writer.end.or(crash);
            // The selection is asked first, because it must see every line that it has counted.
            if selection.select(&writer, bytes) && end.is_none_or(is_logged) {
                text += &line::format(&Writer { end, ..writer });
            }
            if text.len() >= CHUNK_BYTES {
                new.write_at(std::mem::take(&mut text).as_bytes(), new.length()?)?;
                new.begin_writeback();
            }
            Ok(())
        })?;

        let end = new.length()?;
        new.write_at(text.as_bytes(), end)?;
        // Otherwise a power loss after the rename could lose the old lines too.
        new.sync_data()
    }
}

/// Calls `visit` with each intact line and its length.
fn for_each_writer(
    file: &dyn DiskFile,
    visit: &mut dyn FnMut(Writer, usize) -> io::Result<()>,
) -> io::Result<()> {
    let mut chunk = vec![0; CHUNK_BYTES];
    let mut offset = 0;
    while offset < WRITERS_BYTES_MAX {
        let read = file.read_at(&mut chunk, offset as u64)?;
        if read == 0 {
            break;
        }

        // A line that the chunk cuts off is read again with the next chunk.
        let end = chunk[..read].iter().rposition(|byte| *byte == b'\n').map_or(read, |at| at + 1);
        for bytes in chunk[..end].split_inclusive(|byte| *byte == b'\n') {
            if let Some(writer) = line::parse(bytes) {
                visit(writer, bytes.len())?;
            }
        }
        offset += end;
    }
    Ok(())
}
