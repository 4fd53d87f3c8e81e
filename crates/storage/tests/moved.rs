//! Files that are moved, removed or replaced under a running server (C-141).

#![cfg(target_os = "linux")]
#![allow(clippy::unwrap_used, reason = "test helpers fail by panicking")]

use std::process::Command;

use base::Zxid;
use storage::{
    DataDirectory, DirectoryOptions, EpochFile, Error, FileCheck, FrozenTree, LogOptions,
    LogWriter, SnapshotOptions, Unthrottled, frame_entry,
};
use tempfile::TempDir;

fn open(folder: &TempDir, logs: &str) -> DataDirectory {
    let [data_dir, data_log_dir] = ["data", logs].map(|name| folder.path().join(name));
    DataDirectory::open(&DirectoryOptions { data_dir, data_log_dir, autocreate: true }).unwrap()
}

fn write(log: &mut LogWriter, zxid: i64) -> Result<(), Error> {
    let (mut payload, mut entry) = ([0; 32], Vec::new());
    payload[12..20].copy_from_slice(&zxid.to_be_bytes());
    frame_entry(&payload, &mut entry);
    log.append(Zxid(zxid)..=Zxid(zxid), &entry)?;
    log.sync()
}

fn run(folder: &TempDir, script: &str) {
    let status = Command::new("sh").args(["-ec", script]).current_dir(folder).status();
    assert!(status.unwrap().success(), "{script}");
}

#[test]
fn a_write_succeeds_only_if_the_next_start_would_read_it() {
    for (logs, script, is_in_place) in [
        ("data", "mv data/version-2 old", false),
        ("data", "mv data old", false),
        ("data", "rm -r data/version-2", false),
        ("data", "mv data/version-2/log.1 old; cp old data/version-2/log.1", false),
        ("data", "mv data old; cp -a old data", false),
        ("logs", "mv logs/version-2 old", false),
        ("logs", "mv data/version-2 old; mkdir data/version-2", false),
        ("data", "mv data old; ln -s old data", true),
        ("data", "mv data old; mv old data", true),
        ("logs", "cp -al logs linked; rm data/version-2/rookeeper.lock", true),
    ] {
        for force_sync in [true, false] {
            let folder = tempfile::tempdir().unwrap();
            let directory = open(&folder, logs);
            let mut log = directory.log_writer(LogOptions { preallocate_bytes: 0, force_sync });
            write(&mut log, 1).unwrap();
            run(&folder, script);
            let error = write(&mut log, 2).err().map(|error| error.to_string());
            assert_eq!(error.is_none(), is_in_place, "{script}: {error:?}");
            assert!(error.is_none_or(|error| error.contains("was moved")), "{script}");
        }
    }
}

/// A job that deletes or compresses logs by age takes the open log of an idle server too.
#[test]
fn a_removed_log_is_written_again() {
    for script in ["rm data/version-2/log.1", "mv data/version-2/log.1 old"] {
        for force_sync in [true, false] {
            let folder = tempfile::tempdir().unwrap();
            let directory = open(&folder, "data");
            let mut log = directory.log_writer(LogOptions { preallocate_bytes: 4096, force_sync });
            write(&mut log, 1).unwrap();
            assert!(!log.take_rewritten());
            run(&folder, script);
            (2..=3).for_each(|zxid| write(&mut log, zxid).unwrap());
            assert!(log.take_rewritten() && !log.take_rewritten());
            let start = storage::LogCursor::after(Zxid(1));
            assert!(directory.read_log_range(start, Zxid(3), &mut |_, _| true).unwrap().is_some());
        }
    }
}

#[test]
fn a_directory_that_has_replaced_the_servers_is_not_changed() {
    let folder = tempfile::tempdir().unwrap();
    let directory = open(&folder, "data");
    run(&folder, "mv data/version-2 old; mkdir data/version-2");
    assert!(write(&mut directory.log_writer(LogOptions::default()), 1).is_err());
    assert!(directory.save_epoch(EpochFile::Accepted, 1).is_err());
    let (mut tree, options) = (tree::Tree::new(Default::default()), SnapshotOptions::default());
    let mut source = FrozenTree::new(&mut tree);
    assert!(directory.write_snapshot(&mut source, options, &mut Unthrottled).is_err());
    assert!(directory.stage_snapshot(1, &mut source, options).is_err());
    run(&folder, "rmdir data/version-2");
}

#[test]
fn missing_files_are_repaired_only_among_the_servers_own() {
    for (script, expected, is_writable) in [
        ("touch data/version-2/notes", "complete", true),
        ("rm */version-2/snapshot.0", "missing", true),
        ("gzip */version-2/log.1", "missing", true),
        ("rm */version-2/log.1 */version-2/snapshot.0", "replaced", true),
        ("rm */version-2/log.1; touch data/version-2/snapshot.9", "replaced", false),
        ("mv data/version-2 old", "replaced", false),
    ] {
        for logs in ["data", "logs"] {
            let folder = tempfile::tempdir().unwrap();
            let directory = open(&folder, logs);
            directory.recover(&Default::default(), &mut |_| {}).unwrap();
            directory.adopt_files();
            let mut log =
                directory.log_writer(LogOptions { preallocate_bytes: 0, force_sync: true });
            write(&mut log, 1).unwrap();
            run(&folder, script);
            let found = match directory.check_files(Zxid(1)) {
                FileCheck::Complete => "complete",
                FileCheck::Missing(_) => "missing",
                FileCheck::Replaced(_) => "replaced",
            };
            assert_eq!((found, write(&mut log, 2).is_ok()), (expected, is_writable), "{script}");
        }
    }
}

#[test]
fn a_directory_that_is_created_again_takes_no_write_before_a_snapshot() {
    for logs in ["data", "logs"] {
        let folder = tempfile::tempdir().unwrap();
        let directory = open(&folder, logs);
        let mut log = directory.log_writer(LogOptions::default());
        write(&mut log, 1).unwrap();
        run(&folder, "mv data/version-2 old");
        directory.save_epoch(EpochFile::Accepted, 1).unwrap();
        let mut tree = tree::Tree::new(Default::default());
        let staged =
            directory.stage_snapshot(1, &mut FrozenTree::new(&mut tree), Default::default());
        assert!(
            write(&mut log, 2).is_err() && directory.save_epoch(EpochFile::Current, 1).is_err()
        );
        staged.unwrap().install(1, storage::OldFiles::Kept).unwrap();
        write(&mut directory.log_writer(LogOptions::default()), 1).unwrap();
    }
}
