//! Staging and atomic installation of a snapshot received from a leader (SNAP).
//!
//! The snapshot is staged next to the server's own files until the server joins the leader's epoch.
//! A journal file then installs it atomically: a crash leaves either the old history with the old
//! epoch, or the new history with the new epoch.
//!
//! ```text
//! taken.N.snapshot.X, taken.N.log.Y   staged snapshot number N, and the log that follows it
//! taken.epoch                         the journal: "EPOCH N X Y WORD L S Z"; - for no file
//! ```
//! Writing the journal is the commit point. WORD says whether the old files are removed, or kept as
//! `replaced.*`. L and S are the newest old log and snapshot. If recovery finds newer ones, a Java
//! server has run on the old files since and has reported their content to its peers. The old files
//! then win, and the staged ones are dropped. Z is the last staged zxid, for the watermark. A last
//! word, which earlier releases ignore, says more about the old files: `history`, `routine-N` or
//! `lost-ZXID`.
//!
//! While `taken.epoch` exists, installation is idempotent, and recovery completes it before it
//! reads anything else. Java ignores all of these names.

use std::collections::BTreeMap;
use std::io;
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use base::Zxid;

use crate::disk::{Access, Disk, DiskFile};
use crate::epochs::{EpochFile, write_atomically};
use crate::error::Error;
use crate::exclusive::Exclusive;
use crate::file_name::FileName;
use crate::layout::Layout;
use crate::log::{NewestSnapshot, Watermark, assert_appendable, header_after};
use crate::old_files::{OldFiles, mark_loss, remove_if_exists};
use crate::placement::Placement;
use crate::snapshot::{
    SnapshotFile, SnapshotOptions, SnapshotSource, Unthrottled, write_snapshot_with_prefix,
};

/// The name prefix of staged files.
pub(crate) const STAGED_PREFIX: &str = "taken.";

/// True if the file belongs to a staged snapshot.
pub(crate) fn is_staged(path: &Path) -> bool {
    path.file_name()
        .and_then(|name| name.to_str())
        .is_some_and(|name| name.starts_with(STAGED_PREFIX))
}

/// The name prefix of the files of staged snapshot `number`.
fn staged_prefix(number: u64) -> String {
    format!("{STAGED_PREFIX}{number}.")
}

pub(crate) const JOURNAL: &str = "taken.epoch";
const JOURNAL_TMP: &str = "taken.epoch.tmp";
const JOURNAL_BYTES_MAX: usize = 256;

/// A snapshot that is received but not yet installed, and the log that follows it.
#[derive(Debug)]
pub struct StagedSnapshot {
    disk: Arc<dyn Disk>,
    layout: Layout,
    number: u64,
    snapshot: FileName,
    log: Option<StagedLog>,
    /// The last transaction in the snapshot or in its log.
    last: Zxid,
    target: InstallTarget,
}

/// The shared state of a server's directories, which an installation claims and updates.
#[derive(Debug)]
pub(crate) struct InstallTarget {
    pub(crate) logs: Exclusive,
    pub(crate) snapshots: Exclusive,
    pub(crate) newest_snapshot: NewestSnapshot,
    pub(crate) placement: Arc<Placement>,
}

/// Staged snapshots, ordered by key, until the log continues one of them.
#[derive(Debug)]
pub struct StagingArea<K>(BTreeMap<K, StagedSnapshot>);

impl<K> Default for StagingArea<K> {
    fn default() -> StagingArea<K> {
        StagingArea(BTreeMap::new())
    }
}

impl<K: Ord> StagingArea<K> {
    /// Adds a staged snapshot.
    ///
    /// # Panics
    /// Panics if the key is in use.
    pub fn add(&mut self, key: K, staged: StagedSnapshot) {
        assert!(self.0.insert(key, staged).is_none(), "two snapshots staged under one key");
    }

    /// Takes out the snapshot that the log continues, and discards all older ones. Newer ones stay:
    /// with a slow disk, the next may already have arrived.
    ///
    /// # Errors
    /// Returns an error if an older snapshot cannot be removed.
    pub fn select(&mut self, key: &K) -> Result<Option<StagedSnapshot>, Error> {
        let chosen = self.0.remove(key);
        for (_, older) in self.0.extract_if(..key, |_, _| true) {
            older.discard()?;
        }
        Ok(chosen)
    }

    /// Discards the staged snapshot with this key, if there is one.
    ///
    /// # Errors
    /// Returns an error if the disk fails.
    pub fn discard(&mut self, key: &K) -> Result<(), Error> {
        self.0.remove(key).map_or(Ok(()), StagedSnapshot::discard)
    }
}

#[derive(Debug)]
struct StagedLog {
    first: Zxid,
    file: Box<dyn DiskFile>,
    path: PathBuf,
    position: u64,
}

impl StagedSnapshot {
    /// Writes the snapshot durably next to the existing files. `number` must be unique.
    ///
    /// # Errors
    /// Returns an error if the disk fails. The existing files are untouched.
    pub(crate) fn write(
        disk: Arc<dyn Disk>,
        layout: Layout,
        target: InstallTarget,
        number: u64,
        source: &mut dyn SnapshotSource,
        options: SnapshotOptions,
    ) -> Result<StagedSnapshot, Error> {
        let SnapshotFile { zxid, compression, .. } = write_snapshot_with_prefix(
            &*disk,
            &layout.snap_dir,
            &staged_prefix(number),
            source,
            options,
            &mut Unthrottled,
        )?;

        Ok(StagedSnapshot {
            disk,
            layout,
            number,
            snapshot: FileName::Snapshot(zxid, compression),
            log: None,
            last: zxid,
            target,
        })
    }

    /// The zxid of the snapshot, without its log.
    #[must_use]
    pub fn zxid(&self) -> Zxid {
        self.snapshot.zxid()
    }

    /// Appends framed entries to the staged log. `zxids` are those of the first and the last.
    ///
    /// # Errors
    /// Returns an error if the disk fails.
    ///
    /// # Panics
    /// Panics if the zxids do not rise, or if the last entry is incomplete.
    pub fn append(&mut self, zxids: RangeInclusive<Zxid>, frames: &[u8]) -> Result<(), Error> {
        let first = *zxids.start();
        assert_appendable(self.last, first, frames);
        self.last = *zxids.end();

        let log = match &mut self.log {
            Some(log) => log,
            none => none.insert(StagedLog::create(&*self.disk, &self.layout, self.number, first)?),
        };
        log.write(frames)
    }

    /// Makes the appended entries durable.
    ///
    /// # Errors
    /// Returns an error if the disk fails.
    pub fn sync(&mut self) -> Result<(), Error> {
        let Some(log) = &self.log else { return Ok(()) };
        log.file.sync_data().map_err(Error::io("sync", &log.path))
    }

    /// Removes the staged files.
    ///
    /// # Errors
    /// Returns an error if the disk fails.
    pub fn discard(self) -> Result<(), Error> {
        let layout = self.layout;
        let snapshot =
            layout.snap_dir.join(format!("{}{}", staged_prefix(self.number), self.snapshot));
        for path in std::iter::once(snapshot).chain(self.log.map(|log| log.path)) {
            // A recovery may have removed the file already.
            remove_if_exists(&*self.disk, &path)?;
        }
        Ok(())
    }

    /// Replaces all snapshots and logs with the staged files and sets `currentEpoch`, atomically.
    ///
    /// # Errors
    /// Returns an error if the disk fails. The next start finds either the old files and epoch, or
    /// the new ones.
    ///
    /// # Panics
    /// Panics if a log file is open or a snapshot is being written.
    pub fn install(mut self, epoch: i64, old: OldFiles) -> Result<(), Error> {
        let InstallTarget { logs, snapshots, .. } = &self.target;
        let _logs = logs.claim("snapshot installed while a log file is open");
        let _snapshots = snapshots.claim("snapshot installed while another is being written");

        // The journal gives up the old files, so the staged ones must be durable before it is.
        self.sync()?;
        for dir in self.layout.dirs() {
            self.disk.sync_dir(dir).map_err(Error::io("sync", dir))?;
        }

        self.write_journal(epoch, old)?;
        finish_install(&*self.disk, &self.layout)?;

        self.target.placement.record_installed();
        self.target.newest_snapshot.set(Some(self.snapshot.zxid()));
        Ok(())
    }

    /// Commits the installation. A start completes it if the server crashes after this.
    fn write_journal(&self, epoch: i64, old: OldFiles) -> Result<(), Error> {
        let [last_log, last_snapshot] = newest_files(&*self.disk, &self.layout)?;

        let word =
            |name: Option<FileName>| name.map_or_else(|| "-".to_owned(), |name| name.to_string());
        let text = format!(
            "{epoch} {} {} {} {} {} {} {}{}",
            self.number,
            self.snapshot,
            word(self.log.as_ref().map(|log| FileName::Log(log.first))),
            old.as_str(),
            word(last_log),
            word(last_snapshot),
            self.last.0,
            old.detail().map(|detail| format!(" {detail}")).unwrap_or_default(),
        );
        assert!(text.len() <= JOURNAL_BYTES_MAX, "journal too long to be read back: {text}");

        let dir = &self.layout.snap_dir;
        write_atomically(&*self.disk, &dir.join(JOURNAL_TMP), &dir.join(JOURNAL), &text)
    }
}

impl StagedLog {
    fn create(
        disk: &dyn Disk,
        layout: &Layout,
        number: u64,
        first: Zxid,
    ) -> Result<StagedLog, Error> {
        let path =
            layout.log_dir.join(format!("{}{}", staged_prefix(number), FileName::Log(first)));
        let file = disk.create(&path).map_err(Error::io("create", &path))?;
        let mut log = StagedLog { first, file, path, position: 0 };
        log.write(&header_after(Zxid::NONE))?;
        Ok(log)
    }

    fn write(&mut self, bytes: &[u8]) -> Result<(), Error> {
        self.file.write_at(bytes, self.position).map_err(Error::io("write", &self.path))?;
        self.position += bytes.len() as u64;
        Ok(())
    }
}

/// The content of `taken.epoch`: which staged files to install.
struct Journal {
    epoch: i64,
    number: u64,
    snapshot: FileName,
    log: Option<FileName>,
    old: OldFiles,
    /// The newest log and the newest snapshot among the files to replace.
    newest_replaced: Option<[Option<FileName>; 2]>,
    /// The last staged transaction. Optional in the file.
    last: Option<Zxid>,
}

/// Returns the newest log and the newest snapshot in the directories.
fn newest_files(disk: &dyn Disk, layout: &Layout) -> Result<[Option<FileName>; 2], Error> {
    let newest_in = |dir: &Path, is_log: bool| -> Result<Option<FileName>, Error> {
        let found = names(disk, dir)?.into_iter().filter_map(|name| FileName::parse(&name));
        let of_kind = found.filter(|name| matches!(name, FileName::Log(_)) == is_log);
        Ok(of_kind.max_by_key(|name| name.zxid()))
    };
    Ok([newest_in(&layout.log_dir, true)?, newest_in(&layout.snap_dir, false)?])
}

impl Journal {
    fn read(disk: &dyn Disk, path: &Path) -> Result<Option<Journal>, Error> {
        let file = match disk.open(path, Access::Read) {
            Err(e) if e.kind() == io::ErrorKind::NotFound => return Ok(None),
            opened => opened.map_err(Error::io("open", path))?,
        };

        let mut bytes = [0; JOURNAL_BYTES_MAX];
        let read = file.read_at(&mut bytes, 0).map_err(Error::io("read", path))?;
        let text = std::str::from_utf8(&bytes[..read]).unwrap_or_default();

        let unreadable = || Error::Directory {
            path: path.to_owned(),
            what: format!("malformed staged snapshot record: {text:?}"),
            remedy: "remove dataDir's content, so that the server gets its data from the ensemble",
        };
        Journal::parse(text).ok_or_else(unreadable).map(Some)
    }

    fn parse(text: &str) -> Option<Journal> {
        let name = |word: &str| match word {
            "-" => Some(None),
            name => FileName::parse(name).map(Some),
        };

        let mut words = text.split(' ');
        let epoch = words.next()?.parse().ok()?;
        let number = words.next()?.parse().ok()?;
        let snapshot = FileName::parse(words.next()?)?;
        let log = name(words.next()?)?;
        let old = OldFiles::parse(words.next()?)?;

        let newest_replaced = match words.next() {
            Some(log) => Some([name(log)?, name(words.next()?)?]),
            // Older versions did not write these two fields.
            None => None,
        };
        let last = words.next().map(str::parse).transpose().ok()?.map(Zxid);
        let old = words.next().and_then(OldFiles::parse_detail).unwrap_or(old);

        Some(Journal { epoch, number, snapshot, log, old, newest_replaced, last })
    }

    /// True if a server that ignores the journal (Java) has written a newer log or snapshot since.
    fn is_superseded(&self, disk: &dyn Disk, layout: &Layout) -> Result<bool, Error> {
        let Some(before) = self.newest_replaced else { return Ok(false) };
        let newest = newest_files(disk, layout)?;
        let places = [(&layout.log_dir, self.log), (&layout.snap_dir, Some(self.snapshot))];

        for ((found, before), (dir, own)) in newest.into_iter().zip(before).zip(places) {
            // A newer file comes from this installation only if it has the name of the staged file,
            // and that is no longer staged.
            let is_newer = found.map(FileName::zxid) > before.map(FileName::zxid);
            if is_newer && (found != own || own.is_some_and(|own| self.is_staged(disk, dir, own))) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// True if the file `own` still has its staged name.
    fn is_staged(&self, disk: &dyn Disk, dir: &Path, own: FileName) -> bool {
        let staged = format!("{}{own}", staged_prefix(self.number));
        disk.open(&dir.join(staged), Access::Read).is_ok()
    }

    /// True if the staged log is installed and the staged snapshot is not.
    fn is_half_done(&self, disk: &dyn Disk, layout: &Layout) -> bool {
        self.log.is_some_and(|log| !self.is_staged(disk, &layout.log_dir, log))
            && self.is_staged(disk, &layout.snap_dir, self.snapshot)
    }

    /// Replaces all files of one kind, logs or snapshots, with the staged file.
    fn replace(
        &self,
        disk: &dyn Disk,
        dir: &Path,
        is_kind: impl Fn(FileName) -> bool,
        new: Option<FileName>,
    ) -> Result<(), Error> {
        let names = names(disk, dir)?;
        let staged = new.map(|new| format!("{}{new}", staged_prefix(self.number)));
        let staged = staged.filter(|staged| names.contains(staged));
        if let (None, Some(new)) = (&staged, new) {
            // The new file is not staged, so it must be installed already. Verify that before
            // removing old files.
            let place = dir.join(new.to_string());
            disk.open(&place, Access::Read).map_err(Error::io("open", &place))?;
        }

        for name in &names {
            // A file with the new name is the new file, unless the new file is still staged.
            let is_old = |found| is_kind(found) && (staged.is_some() || Some(found) != new);
            let is_old_history = self.old != OldFiles::History
                && FileName::parse_history(name).is_some_and(&is_kind);
            if is_old_history || FileName::parse(name).is_some_and(is_old) {
                self.old.dispose(disk, dir, name, &names)?;
            }
        }

        if let (Some(staged), Some(new)) = (staged, new) {
            let staged = dir.join(staged);
            let renamed = disk.rename(&staged, &dir.join(new.to_string()));
            renamed.map_err(Error::io("rename", &staged))?;
        }
        disk.sync_dir(dir).map_err(Error::io("sync", dir))
    }
}

/// Completes the installation that the journal describes, if there is a journal.
pub(crate) fn finish_install(disk: &dyn Disk, layout: &Layout) -> Result<(), Error> {
    let path = layout.snap_dir.join(JOURNAL);
    let Some(journal) = Journal::read(disk, &path)? else { return Ok(()) };

    if journal.is_superseded(disk, layout)? {
        // The other server has reported the old files' content to its peers, so they must stay.
        if journal.is_half_done(disk, layout) {
            return Err(Error::Directory {
                path,
                what: "another server has run on files of which some were replaced already"
                    .to_owned(),
                remedy: "remove dataDir's content, so that the server gets its data from the ensemble",
            });
        }
        return remove_journal(disk, layout, &path);
    }

    // The journal's writer may have been killed before it fsynced the directory. No old file may be
    // removed until the journal is durable.
    disk.sync_dir(&layout.snap_dir).map_err(Error::io("sync", &layout.snap_dir))?;

    // The watermarks describe the old log.
    layout.remove_watermarks(disk)?;
    let is_log = |name: FileName| matches!(name, FileName::Log(_));
    journal.replace(disk, &layout.log_dir, is_log, journal.log)?;
    journal.replace(disk, &layout.snap_dir, |name| !is_log(name), Some(journal.snapshot))?;
    if let Some((log, last)) = journal.log.zip(journal.last) {
        Watermark::at_zxid(log.zxid(), last).save(disk, &layout.log_dir)?;
    }
    if let OldFiles::LostAfter(after) = journal.old {
        mark_loss(disk, &layout.snap_dir, after)?;
    }

    EpochFile::Current.write(disk, layout, journal.epoch)?;
    layout.record_newest_log(disk);

    // The journal goes last, so that a start repeats all steps after a crash in any of them.
    remove_journal(disk, layout, &path)
}

fn remove_journal(disk: &dyn Disk, layout: &Layout, path: &Path) -> Result<(), Error> {
    disk.remove(path).map_err(Error::io("remove", path))?;
    disk.sync_dir(&layout.snap_dir).map_err(Error::io("sync", &layout.snap_dir))
}

pub(crate) fn names(disk: &dyn Disk, dir: &Path) -> Result<Vec<String>, Error> {
    let entries = disk.list(dir).map_err(Error::io("list", dir))?;
    Ok(entries.into_iter().filter(|entry| entry.is_file).map(|entry| entry.name).collect())
}
