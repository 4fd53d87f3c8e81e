//! What operators and their jobs do to the files of a host.

use std::cmp::Reverse;
use std::path::{Path, PathBuf};

use base::{Epoch, Zxid};
use storage::{
    Disk, EpochFile, Error, FakeDisk, FileName, FrozenTree, Recovered, RecoveryOptions,
    SnapshotOptions, Unthrottled,
};
use tree::Tree;

use super::open_directory;
use super::settings::tree_options;

/// How far `rookeeper restore` puts the new epoch above the backup's.
const EPOCH_GAP: u32 = 10_000;

/// The last component of a path.
#[must_use]
pub fn name_of(path: &Path) -> &str {
    path.file_name().and_then(|name| name.to_str()).unwrap_or_default()
}

/// Copies one file as `cp` does, unless it no longer exists.
pub fn copy_file(from: &FakeDisk, to: &FakeDisk, path: &Path) {
    if let Some(content) = from.content(path) {
        to.put_copy(path, &content);
    }
}

/// The files as a crash of the process would leave them.
#[must_use]
pub fn copy(disk: &FakeDisk) -> FakeDisk {
    let copy = FakeDisk::new();
    for path in disk.paths() {
        copy.put(&path, &disk.content(&path).unwrap_or_default());
    }
    copy
}

/// Removes all but the newest `retain` files named `log.*`, and likewise for `snapshot.*`, as a
/// cron job does. Returns the removed files.
pub fn clean_up(disk: &FakeDisk, retain: usize) -> Vec<PathBuf> {
    let mut removed = Vec::new();
    for prefix in ["log.", "snapshot."] {
        let mut paths = disk.paths();
        paths.retain(|path| name_of(path).starts_with(prefix));
        paths.sort_by_key(|path| Reverse(FileName::parse(name_of(path)).map(FileName::zxid)));
        removed.extend(paths.into_iter().skip(retain));
    }
    // An injected disk fault may strike the job instead of the server.
    removed.retain(|path| disk.remove(path).is_ok());
    removed
}

/// A new disk with the logs and snapshots that were first kept as `replaced.*`.
#[must_use]
pub fn replaced_files(disk: &FakeDisk) -> FakeDisk {
    let kept = FakeDisk::new();
    for path in disk.paths() {
        if let Some(name) = name_of(&path).strip_prefix("replaced.").and_then(FileName::parse) {
            kept.put(
                &path.with_file_name(name.to_string()),
                &disk.content(&path).unwrap_or_default(),
            );
        }
    }
    kept
}

/// Recovers as a standalone server does, which may change the files.
pub(crate) fn recover(disk: &FakeDisk) -> Result<Recovered, Error> {
    let options = RecoveryOptions { tree: tree_options(0), ..RecoveryOptions::default() };
    open_directory(disk)?.recover(&options, &mut |_| {})
}

/// The tree in these files, and the newest epoch that they have seen. Changes no file.
///
/// # Errors
/// Returns an error if recovery refuses the files.
pub fn read_tree(disk: &FakeDisk) -> Result<(Tree, Epoch), Error> {
    let recovered = recover(&copy(disk))?;
    let accepted = recovered.epochs.accepted.and_then(|epoch| u32::try_from(epoch).ok());
    let epoch = recovered.tree.last_zxid().epoch().max(Epoch(accepted.unwrap_or(0)));
    Ok((recovered.tree, epoch))
}

/// A new disk with the files that `rookeeper restore` makes of a backup of `source`.
///
/// # Errors
/// Returns an error if recovery refuses the source.
pub fn restore(source: &FakeDisk) -> Result<FakeDisk, Error> {
    let (mut tree, newest) = read_tree(source)?;
    let (epoch, disk) = (Epoch(newest.0 + EPOCH_GAP), FakeDisk::new());
    tree.restart_without_sessions(epoch.start_zxid());
    tree.set_config_node("", Zxid::ZERO, 0);
    let directory = open_directory(&disk)?;
    for file in [EpochFile::Accepted, EpochFile::Current] {
        directory.save_epoch(file, epoch.into())?;
    }
    let ensemble = open_directory(&copy(source))?.read_ensemble_file()?;
    directory.save_ensemble_file(ensemble.as_deref())?;
    let source = &mut FrozenTree::new(&mut tree);
    directory.write_snapshot(source, SnapshotOptions::default(), &mut Unthrottled)?;
    directory.create_initialize_marker()?;
    Ok(disk)
}
