//! A whole state that a leader sends lies beside the files that are there, until the server takes part in the leader's epoch. Then
//! it takes their place in one moment: before, the server has its old history and its old epoch, afterwards the new ones, and no
//! crash leaves the history of one with the number of the other.
//!
//! ```text
//! taken.N.snapshot.X, taken.N.log.Y     the state, and what was logged behind it; N tells it from others
//! taken.epoch                           "EPOCH N X Y WORD L S", with - for a file that there is not: from now on it counts
//! ```
//! The word says whether the files that were there are removed, or kept as `replaced.*`. L and S are the newest log and the newest
//! snapshot of those. If there are newer ones when it is read, a server of Java's has run on them meanwhile, which knows nothing of all
//! this and has told others what it holds: then its files count, and nothing else does.
//!
//! While `taken.epoch` is there, putting the files in place can be done again and again, and is done before anything else is read.
//! Java's servers look at none of these names.

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use base::Zxid;

use crate::directory::Layout;
use crate::disk::{Access, Disk, DiskFile};
use crate::epochs::{EpochFile, write_atomically};
use crate::error::Error;
use crate::file_name::FileName;
use crate::log::header;
use crate::snapshot::{
    SnapshotFile, SnapshotOptions, SnapshotSource, Unthrottled, write_snapshot_with_prefix,
};

/// What the names of files begin with that lie aside.
pub(crate) const STAGED_PREFIX: &str = "taken.";

/// Whether it is a file of a state that lies aside.
pub(crate) fn is_staged(path: &Path) -> bool {
    path.file_name()
        .and_then(|name| name.to_str())
        .is_some_and(|name| name.starts_with(STAGED_PREFIX))
}

/// The same, of one state.
fn staged_prefix(number: u64) -> String {
    format!("{STAGED_PREFIX}{number}.")
}

const JOURNAL: &str = "taken.epoch";
const JOURNAL_TMP: &str = "taken.epoch.tmp";

/// What the names of files begin with that are kept although a leader's state has taken their place.
pub(crate) const REPLACED_PREFIX: &str = "replaced.";

/// What becomes of the files whose place a state takes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum OldFiles {
    /// They are removed.
    #[default]
    Removed,
    /// They are damaged, or hold what nobody else has, and are kept for somebody to look at.
    Kept,
}

/// Whether a server that has come up to `own` would lose the only copy of something with the state `taken`: it has come further, or has
/// run alone, where no epoch ever begins.
#[must_use]
pub fn has_unique_txns(own: Zxid, received: Zxid) -> bool {
    own > received || own.epoch().0 == 0 && own > Zxid::ZERO
}

impl OldFiles {
    const fn as_str(self) -> &'static str {
        match self {
            OldFiles::Removed => "removed",
            OldFiles::Kept => "kept",
        }
    }

    fn parse(word: &str) -> Option<OldFiles> {
        [OldFiles::Removed, OldFiles::Kept].into_iter().find(|old| old.as_str() == word)
    }

    /// `names` are all that the directory has.
    pub(crate) fn dispose(
        self,
        disk: &dyn Disk,
        dir: &Path,
        name: &str,
        names: &[String],
    ) -> Result<(), Error> {
        let path = dir.join(name);
        if self == OldFiles::Removed {
            return remove_if_exists(disk, &path);
        }
        let (mut kept, mut number) = (format!("{REPLACED_PREFIX}{name}"), 1);
        // What was kept before stays.
        while names.contains(&kept) {
            number += 1;
            kept = format!("{REPLACED_PREFIX}{number}.{name}");
        }
        match disk.rename(&path, &dir.join(kept)) {
            Err(e) if e.kind() == io::ErrorKind::NotFound => Ok(()),
            kept => kept.map_err(Error::io("rename", &path)),
        }
    }
}

/// A state that lies aside, and the log that continues it.
#[derive(Debug)]
pub struct StagedSnapshot {
    disk: Arc<dyn Disk>,
    layout: Layout,
    number: u64,
    snapshot: FileName,
    log: Option<StagedLog>,
}

/// States that were taken, by what tells their order, until the log continues one of them.
#[derive(Debug)]
pub struct StagingArea<K>(BTreeMap<K, StagedSnapshot>);

impl<K> Default for StagingArea<K> {
    fn default() -> StagingArea<K> {
        StagingArea(BTreeMap::new())
    }
}

impl<K: Ord> StagingArea<K> {
    /// A state was taken.
    pub fn add(&mut self, key: K, staged: StagedSnapshot) {
        self.0.insert(key, staged);
    }

    /// The log continues this one. Nobody will want an older one; a newer one may be there already, if the disk was slow.
    ///
    /// # Errors
    /// When the disk refuses to remove what is not wanted.
    pub fn select(&mut self, key: &K) -> Result<Option<StagedSnapshot>, Error> {
        let chosen = self.0.remove(key);
        let mut older = self.0.extract_if(..key, |_, _| true);
        older.try_for_each(|(_, staged)| staged.discard())?;
        Ok(chosen)
    }

    /// Nobody wants this one any more.
    ///
    /// # Errors
    /// When the disk refuses.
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
    /// Writes the state beside the files that are there, durably. No other has its number.
    ///
    /// # Errors
    /// When the disk refuses. The other files are untouched.
    pub(crate) fn write(
        disk: Arc<dyn Disk>,
        layout: &Layout,
        number: u64,
        state: &mut dyn SnapshotSource,
        options: SnapshotOptions,
    ) -> Result<StagedSnapshot, Error> {
        let SnapshotFile { zxid, compression, .. } = write_snapshot_with_prefix(
            &*disk,
            &layout.snap_dir,
            &staged_prefix(number),
            state,
            options,
            &mut Unthrottled,
        )?;
        let snapshot = FileName::Snapshot(zxid, compression);
        Ok(StagedSnapshot { disk, layout: layout.clone(), number, snapshot, log: None })
    }

    /// Adds framed entries to its log, of which the first is `first`.
    ///
    /// # Errors
    /// When the disk refuses.
    pub fn append(&mut self, first: Zxid, frames: &[u8]) -> Result<(), Error> {
        let log = match &mut self.log {
            Some(log) => log,
            none => none.insert(StagedLog::create(&*self.disk, &self.layout, self.number, first)?),
        };
        log.write(frames)
    }

    /// Makes what was appended durable.
    ///
    /// # Errors
    /// When the disk refuses.
    pub fn sync(&mut self) -> Result<(), Error> {
        let Some(log) = &self.log else { return Ok(()) };
        log.file.sync_data().map_err(Error::io("sync", &log.path))
    }

    /// Removes it: nobody wants it any more.
    ///
    /// # Errors
    /// When the disk refuses.
    pub fn discard(self) -> Result<(), Error> {
        let layout = self.layout;
        let snapshot =
            layout.snap_dir.join(format!("{}{}", staged_prefix(self.number), self.snapshot));
        for path in std::iter::once(snapshot).chain(self.log.map(|log| log.path)) {
            // A recovery meanwhile has tidied up, perhaps.
            remove_if_exists(&*self.disk, &path)?;
        }
        Ok(())
    }

    /// Puts it in the place of all snapshots and logs, in one moment with `currentEpoch`. There must be no writer of the log.
    ///
    /// # Errors
    /// When the disk refuses. The next start finds the old files and the old epoch, or the new ones.
    pub fn install(mut self, epoch: i64, old: OldFiles) -> Result<(), Error> {
        self.sync()?;
        for dir in self.layout.dirs() {
            self.disk.sync_dir(dir).map_err(Error::io("sync", dir))?;
        }
        let log = self.log.as_ref().map(|log| FileName::Log(log.first));
        let log = log.map_or_else(|| "-".to_owned(), |name| name.to_string());
        let dir = &self.layout.snap_dir;
        let [last_log, last_snapshot] = newest_files(&*self.disk, &self.layout)?;
        let text = format!(
            "{epoch} {} {} {log} {} {} {}",
            self.number,
            self.snapshot,
            old.as_str(),
            last_log.map_or_else(|| "-".to_owned(), |name| name.to_string()),
            last_snapshot.map_or_else(|| "-".to_owned(), |name| name.to_string()),
        );
        write_atomically(&*self.disk, &dir.join(JOURNAL_TMP), &dir.join(JOURNAL), &text)?;
        finish_install(&*self.disk, &self.layout)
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
        log.write(&header())?;
        Ok(log)
    }

    fn write(&mut self, bytes: &[u8]) -> Result<(), Error> {
        let written = self.file.write_at(bytes, self.position);
        written.map_err(Error::io("write", &self.path))?;
        self.position += bytes.len() as u64;
        Ok(())
    }
}

/// Which files the journal puts in place.
struct Journal {
    epoch: i64,
    number: u64,
    snapshot: FileName,
    log: Option<FileName>,
    old: OldFiles,
    /// The newest log and the newest snapshot of those whose place it takes.
    newest_replaced: Option<[Option<FileName>; 2]>,
}

/// The newest log and the newest snapshot that are there.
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
        let mut bytes = [0; 256];
        let read = file.read_at(&mut bytes, 0).map_err(Error::io("read", path))?;
        let text = std::str::from_utf8(&bytes[..read]).unwrap_or_default();
        let unreadable = || Error::Directory {
            path: path.to_owned(),
            what: format!("it does not say what was taken: {text:?}"),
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
        let before = match words.next() {
            Some(log) => Some([name(log)?, name(words.next()?)?]),
            // Written before they were.
            None => None,
        };
        Some(Journal { epoch, number, snapshot, log, old, newest_replaced: before })
    }

    /// Whether somebody who knows nothing of it has written since.
    fn is_superseded(&self, disk: &dyn Disk, layout: &Layout) -> Result<bool, Error> {
        let Some(before) = self.newest_replaced else { return Ok(false) };
        let places = [(&layout.log_dir, self.log), (&layout.snap_dir, Some(self.snapshot))];
        for ((found, before), (dir, own)) in
            newest_files(disk, layout)?.into_iter().zip(before).zip(places)
        {
            let is_newer = found.map(FileName::zxid) > before.map(FileName::zxid);
            if is_newer && (found != own || own.is_some_and(|own| self.is_staged(disk, dir, own))) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Whether one of its files is not in its place yet.
    fn is_staged(&self, disk: &dyn Disk, dir: &Path, own: FileName) -> bool {
        let staged = format!("{}{own}", staged_prefix(self.number));
        disk.open(&dir.join(staged), Access::Read).is_ok()
    }

    /// Whether its log is in place and its snapshot is not.
    fn is_half_done(&self, disk: &dyn Disk, layout: &Layout) -> bool {
        self.log.is_some_and(|log| !self.is_staged(disk, &layout.log_dir, log))
            && self.is_staged(disk, &layout.snap_dir, self.snapshot)
    }

    /// Puts the new file in the place of all of its kind.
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
            // It is in its place already, or nothing may be put away.
            let place = dir.join(new.to_string());
            disk.open(&place, Access::Read).map_err(Error::io("open", &place))?;
        }
        for name in &names {
            // One that is there under its name is the new one, unless that still lies aside.
            let is_old = |found| is_kind(found) && (staged.is_some() || Some(found) != new);
            if FileName::parse(name).is_some_and(is_old) {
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

/// Puts a state in place that counts already, if there is one.
pub(crate) fn finish_install(disk: &dyn Disk, layout: &Layout) -> Result<(), Error> {
    let path = layout.snap_dir.join(JOURNAL);
    let Some(journal) = Journal::read(disk, &path)? else { return Ok(()) };
    if journal.is_superseded(disk, layout)? {
        if journal.is_half_done(disk, layout) {
            return Err(Error::Directory {
                path,
                what: "another server has run on files of which some were replaced already"
                    .to_owned(),
                remedy: "remove dataDir's content, so that the server gets its data from the ensemble",
            });
        }
        disk.remove(&path).map_err(Error::io("remove", &path))?;
        return disk.sync_dir(&layout.snap_dir).map_err(Error::io("sync", &layout.snap_dir));
    }
    // Whoever wrote it may have been killed before its name was durable, and nothing may go that it does not replace.
    disk.sync_dir(&layout.snap_dir).map_err(Error::io("sync", &layout.snap_dir))?;
    layout.remove_watermarks(disk)?;
    let is_log = |name: FileName| matches!(name, FileName::Log(_));
    journal.replace(disk, &layout.log_dir, is_log, journal.log)?;
    journal.replace(disk, &layout.snap_dir, |name| !is_log(name), Some(journal.snapshot))?;
    EpochFile::Current.write(disk, layout, journal.epoch)?;
    layout.record_newest_log(disk);
    disk.remove(&path).map_err(Error::io("remove", &path))?;
    disk.sync_dir(&layout.snap_dir).map_err(Error::io("sync", &layout.snap_dir))
}

/// Removes a file that somebody who tidies up may have removed meanwhile.
pub(crate) fn remove_if_exists(disk: &dyn Disk, path: &Path) -> Result<(), Error> {
    match disk.remove(path) {
        Err(e) if e.kind() == io::ErrorKind::NotFound => Ok(()),
        removed => removed.map_err(Error::io("remove", path)),
    }
}

pub(crate) fn names(disk: &dyn Disk, dir: &Path) -> Result<Vec<String>, Error> {
    let entries = disk.list(dir).map_err(Error::io("list", dir))?;
    Ok(entries.into_iter().filter(|entry| entry.is_file).map(|entry| entry.name).collect())
}
