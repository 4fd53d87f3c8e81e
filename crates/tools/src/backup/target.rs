//! The directories that a restore fills.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use storage::{
    DataDirectory, DirectoryOptions, EpochFile, FileName, FrozenTree, Layout, SnapshotOptions,
    Unthrottled,
};
use tree::Tree;

use super::Result;

/// The entries of a directory, or none if it is missing.
fn list(dir: &Path) -> Result<Vec<PathBuf>> {
    let entries = fs::read_dir(dir).and_then(|it| it.map(|entry| Ok(entry?.path())).collect());
    match entries {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Vec::new()),
        entries => entries.map_err(|error| format!("cannot read {}: {error}", dir.display())),
    }
}

/// True for what a newly provisioned server has beside its data.
fn is_provisioned(path: &Path) -> bool {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    ["myid", "lost+found", "initialize", "zookeeper_server.pid"].contains(&&*name)
        || name.ends_with(".cfg")
        || name.contains(".cfg.dynamic")
}

/// Fails if a directory has data or unknown files. The first is named.
pub(super) fn check_empty(dirs: &DirectoryOptions) -> Result<()> {
    let layout = Layout::new(&dirs.data_dir, &dirs.data_log_dir);
    let own = [&layout.snap_dir, &layout.log_dir];
    let leads_to_own = |path: &Path| own.iter().any(|dir| dir.starts_with(path));
    for dir in own.into_iter().chain([&dirs.data_dir, &dirs.data_log_dir]) {
        let is_allowed =
            |it: &PathBuf| !own.contains(&dir) && (is_provisioned(it) || leads_to_own(it));
        if let Some(found) = list(dir)?.into_iter().filter(|path| !is_allowed(path)).min() {
            return Err(format!(
                "{} is not empty: it has {}; stop the server and move the old data elsewhere",
                dir.display(),
                found.file_name().unwrap_or_default().display()
            ));
        }
    }
    Ok(())
}

/// Writes the epoch files and the snapshot, durably. After an error, removes what it has created.
pub(super) fn write(
    dirs: &DirectoryOptions,
    tree: &mut Tree,
    options: SnapshotOptions,
) -> Result<()> {
    // Reading the archive may have taken long.
    check_empty(dirs)?;
    let layout = Layout::new(&dirs.data_dir, &dirs.data_log_dir);
    let all = layout.snap_dir.ancestors().chain(layout.log_dir.ancestors());
    let mut missing: Vec<&Path> = all.filter(|dir| !dir.exists()).collect();
    let written = write_locked(dirs, tree, options);
    if written.is_err() {
        missing.sort_unstable_by(|a, b| b.cmp(a));
        // The first error is the one to report.
        missing.into_iter().for_each(|dir| drop(fs::remove_dir(dir)));
    }
    written
}

fn write_locked(dirs: &DirectoryOptions, tree: &mut Tree, options: SnapshotOptions) -> Result<()> {
    let directory = DataDirectory::open(&DirectoryOptions { autocreate: true, ..dirs.clone() });
    let directory = directory.map_err(|error| error.to_string())?;
    let snap_dir = &directory.layout().snap_dir;
    let is_data = |path: &PathBuf| {
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        FileName::parse(&name).is_some() || name.contains("Epoch")
    };
    if list(snap_dir)?.iter().any(is_data) {
        return Err(format!("{} was filled during the restore", snap_dir.display()));
    }
    let epoch = i64::from(tree.last_zxid().epoch());
    // The snapshot comes last: after a crash, a member with only epoch files does not vote (C-044).
    let written = [EpochFile::Accepted, EpochFile::Current]
        .into_iter()
        .try_for_each(|file| directory.save_epoch(file, epoch))
        .and_then(|()| {
            directory.write_snapshot(&mut FrozenTree::new(tree), options, &mut Unthrottled)
        });
    if let Err(error) = written {
        let created = list(snap_dir).unwrap_or_default().into_iter().filter(is_data);
        created.for_each(|path| drop(fs::remove_file(path)));
        return Err(error.to_string());
    }
    Ok(())
}
