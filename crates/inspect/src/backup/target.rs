//! The directories that a restore fills.
//!
//! They are locked and marked before the archive is read, and the marker is removed last. However
//! the restore is interrupted, no server starts on them, and the next restore takes them (C-140).

use std::path::{Path, PathBuf};
use std::{fs, io};

use crate::Result;
use storage::{
    DataDirectory, DirectoryOptions, Disk, ENSEMBLE_FILE, EpochFile, FileName, FrozenTree,
    LOCK_FILE, Layout, RESTORING_FILE, RealDisk, SECRET_FILE, SnapshotOptions, Unthrottled,
    WRITERS_FILE,
};
use tree::Tree;

/// The entries of a directory, or none if it is missing.
fn list(dir: &Path) -> Result<Vec<PathBuf>> {
    let entries = fs::read_dir(dir).and_then(|it| it.map(|entry| Ok(entry?.path())).collect());
    match entries {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Vec::new()),
        entries => entries.map_err(|error| format!("cannot read {}: {error}", dir.display())),
    }
}

/// True for a log, a snapshot or a data directory. Outside `version-2`, one of these shows that the
/// operator has named the wrong level of an installation.
fn is_data(path: &Path) -> bool {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    FileName::parse(&name).is_some() || path.join("version-2").exists()
}

/// True for the files in `version-2` that say nothing about the data.
fn is_side_file(path: &Path) -> bool {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    [LOCK_FILE, SECRET_FILE, WRITERS_FILE].contains(&name.trim_end_matches(".tmp"))
}

/// True for what [`Target::write`] creates. A server that ignores the marker leaves other files.
fn is_restored(path: &Path) -> bool {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    let name = name.trim_start_matches("unfinished.").trim_end_matches(".tmp");
    match FileName::parse(name) {
        Some(FileName::Snapshot(zxid, _)) => zxid.counter() == 0 && zxid.epoch().0 > 0,
        Some(FileName::Log(_)) => false,
        None => ["acceptedEpoch", "currentEpoch", ENSEMBLE_FILE].contains(&name),
    }
}

/// Fails if a directory has data, or `version-2` has unknown files, and names the first. Returns
/// true if an earlier restore is unfinished.
fn check_empty(dirs: &DirectoryOptions) -> Result<bool> {
    let layout = Layout::new(&dirs.data_dir, &dirs.data_log_dir);
    let marker = layout.snap_dir.join(RESTORING_FILE);
    let is_unfinished = marker.exists();

    let own = [&layout.snap_dir, &layout.log_dir];
    let leads_to_own = |path: &Path| own.iter().any(|dir| dir.starts_with(path));
    for dir in own.into_iter().chain([&dirs.data_dir, &dirs.data_log_dir]) {
        let is_leftover = |it: &Path| is_unfinished && *dir == layout.snap_dir && is_restored(it);
        let is_allowed = |it: &PathBuf| match own.contains(&dir) {
            true => is_side_file(it) || *it == marker || is_leftover(it),
            false => !is_data(it) || leads_to_own(it),
        };
        if let Some(found) = list(dir)?.into_iter().filter(|path| !is_allowed(path)).min() {
            return Err(format!(
                "{} is not empty: it has {}; stop the server and move the old data elsewhere",
                dir.display(),
                found.file_name().unwrap_or_default().display()
            ));
        }
    }
    Ok(is_unfinished)
}

/// Empty directories that this restore has locked and marked.
pub(super) struct Target {
    directory: DataDirectory,
    dirs: DirectoryOptions,
}

impl Target {
    /// Runs `fill` on the directories. After an error, removes what was created.
    pub(super) fn with(
        dirs: &DirectoryOptions,
        fill: impl FnOnce(&Target) -> Result<String>,
    ) -> Result<String> {
        check_empty(dirs)?;
        let layout = Layout::new(&dirs.data_dir, &dirs.data_log_dir);
        let all = layout.snap_dir.ancestors().chain(layout.log_dir.ancestors());
        let mut missing: Vec<&Path> = all.filter(|dir| !dir.exists()).collect();
        let filled = Target::lock(dirs, &layout).and_then(|target| target.fill(fill));
        if filled.is_err() {
            missing.sort_unstable_by(|a, b| b.cmp(a));
            // The first error is the one to report.
            missing.into_iter().for_each(|dir| drop(fs::remove_dir(dir)));
        }
        filled
    }

    fn lock(dirs: &DirectoryOptions, layout: &Layout) -> Result<Target> {
        // A running Java server is recognized by its directories, so they must exist first.
        for dir in [&layout.snap_dir, &layout.log_dir] {
            let created = RealDisk.create_dir(dir);
            created.map_err(|error| format!("cannot create {}: {error}", dir.display()))?;
        }
        let directory = DataDirectory::open(dirs).map_err(|error| error.to_string())?;
        Ok(Target { directory, dirs: dirs.clone() })
    }

    fn fill(&self, fill: impl FnOnce(&Target) -> Result<String>) -> Result<String> {
        // A server may have run before the lock was taken.
        let was_unfinished = check_empty(&self.dirs)?;
        let marked = self.directory.begin_restore().map_err(|error| error.to_string());
        let filled = marked.and_then(|()| fill(self));

        if filled.is_err() && !was_unfinished {
            // The files of a server that has started meanwhile stay.
            let is_taken = check_empty(&self.dirs).is_err();
            if is_taken || self.clear().is_ok() {
                // The first error is the one to report.
                let _ = self.directory.end_restore();
            }
        }

        let report = filled?;
        self.directory.end_restore().map_err(|error| error.to_string())?;
        Ok(report)
    }

    /// Removes what a restore has written, except the marker.
    fn clear(&self) -> Result<()> {
        // Fails if another directory has taken the place of the locked one.
        self.directory.check_in_place().map_err(|error| error.to_string())?;
        let mut written =
            list(&self.directory.layout().snap_dir)?.into_iter().filter(|it| is_restored(it));
        written.try_for_each(|path| {
            let removed = fs::remove_file(&path);
            removed.map_err(|error| format!("cannot remove {}: {error}", path.display()))
        })
    }

    /// Writes the epoch files, the ensemble's identity and the snapshot, durably.
    pub(super) fn write(
        &self,
        tree: &mut Tree,
        ensemble: Option<&str>,
        options: SnapshotOptions,
    ) -> Result<()> {
        // Reading the archive may have taken long, and Apache ZooKeeper takes no lock.
        check_empty(&self.dirs)?;
        self.clear()?;

        let epoch = i64::from(tree.last_zxid().epoch());
        // The snapshot comes last, for servers that ignore the marker: a member with only epoch
        // files does not vote (C-044).
        let written = [EpochFile::Accepted, EpochFile::Current]
            .into_iter()
            .try_for_each(|file| self.directory.save_epoch(file, epoch))
            .and_then(|()| self.directory.save_ensemble_file(ensemble))
            .and_then(|()| {
                self.directory.write_snapshot(&mut FrozenTree::new(tree), options, &mut Unthrottled)
            })
            // The restored data may lead beside empty members.
            .and_then(|_| self.directory.create_initialize_marker());
        written.map_err(|error| error.to_string())
    }
}
