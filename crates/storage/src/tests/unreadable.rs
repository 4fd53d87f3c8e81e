//! Which operations of this crate fail beside a snapshot that the user may not read.

use std::sync::Arc;

use base::Zxid;

use super::{at, create, flip, layout, log, snapshot, txn};
use crate::disk::fake::FakeDisk;
use crate::{
    BackupFiles, BackupQuery, BackupStart, Case, DataDirectory, DirectoryOptions, Error,
    HistoryFiles, HistoryRetention, RecoveryOptions, purge, purge_keeping,
};

/// Transactions 1 to 3, `snapshot.2`, and an unreadable `snapshot.0`.
fn disk() -> FakeDisk {
    let disk = FakeDisk::new();
    disk.put(&at("snapshot.0"), &snapshot(0));
    disk.put(&at("snapshot.2"), &snapshot(2));
    disk.put(&at("log.1"), &log((1..=3).map(create)));
    disk.set_unreadable(&at("snapshot.0"));
    disk
}

fn open(disk: FakeDisk) -> DataDirectory {
    let options = DirectoryOptions {
        data_dir: "/data".into(),
        data_log_dir: "/data".into(),
        autocreate: true,
    };
    DataDirectory::open_on(Arc::new(disk), &options).unwrap()
}

fn start(directory: &DataDirectory) -> Result<Zxid, Error> {
    Ok(directory.recover(&RecoveryOptions::default(), &mut |_| {})?.tree.last_zxid())
}

fn assert_names_the_file<T>(result: Result<T, Error>) {
    let error = result.err().unwrap();
    assert!(matches!(&error, Error::Io { path, .. } if *path == at("snapshot.0")), "{error}");
}

#[test]
fn a_start_needs_it_only_if_the_newer_one_is_damaged() {
    let disk = disk();
    let directory = open(disk.clone());
    assert_eq!(start(&directory).unwrap(), Zxid(3));
    assert!(directory.snapshot_bytes().unwrap() > 0);

    disk.put(&at("snapshot.2"), &flip(snapshot(2), 100));
    assert_names_the_file(start(&directory));
}

#[test]
fn a_start_warns_of_it() {
    let recovered = open(disk()).recover(&RecoveryOptions::default(), &mut |_| {}).unwrap();
    let warnings: Vec<_> = recovered.warnings().map(|it| (it.case, it.file.clone())).collect();
    assert_eq!(warnings, [(Case::SnapshotUnreadable, at("snapshot.0"))]);
}

#[test]
fn the_newest_is_skipped_only_if_the_log_passes_through_it() {
    for (newest, is_covered) in [("snapshot.3", true), ("snapshot.9", false)] {
        let disk = disk();
        disk.put(&at("log.100000001"), &log([create(1 << 32 | 1)]));
        disk.put(&at(newest), &snapshot(3));
        disk.set_unreadable(&at(newest));

        let directory = open(disk);
        assert_eq!(start(&directory).is_ok(), is_covered, "{newest}");
        assert!(directory.snapshot_bytes().unwrap() > 0);
    }
}

#[test]
fn one_at_the_start_of_an_epoch_is_needed_if_the_next_digest_differs() {
    let disk = disk();
    let next = txn(1 << 32 | 1, wire::Txn::CreateSession(4000), Some(7));
    disk.put(&at("log.100000001"), &log([next]));
    disk.put(&at("snapshot.100000000"), &snapshot(9));
    disk.set_unreadable(&at("snapshot.100000000"));

    assert!(start(&open(disk)).is_err());
}

#[test]
fn truncation_needs_it_only_below_the_newer_one() {
    let directory = open(disk());
    assert_names_the_file(directory.truncate(Zxid(1)));
    assert_names_the_file(directory.undo_standalone_writes(Zxid(1), Zxid(3)));
    assert_eq!(start(&directory).unwrap(), Zxid(3));

    assert!(directory.undo_standalone_writes(Zxid(2), Zxid(3)).unwrap());
    assert_eq!(start(&directory).unwrap(), Zxid(2));
}

#[test]
fn a_purge_removes_it_no_earlier_than_a_readable_one() {
    let disk = disk();
    assert_names_the_file(purge(&disk, &layout(), 2, &mut |_| {}));

    let forever = Some(HistoryRetention { since_ms: i64::MIN, bytes_max: u64::MAX });
    assert!(purge_keeping(&disk, &layout(), 1, forever, &mut |_| {}).unwrap().is_empty());

    assert_eq!(purge(&disk, &layout(), 1, &mut |_| {}).unwrap(), [at("snapshot.0")]);
}

#[test]
fn a_purge_retains_an_older_one_in_its_place() {
    let disk = disk();
    disk.put(&at("snapshot.3"), &snapshot(3));
    disk.set_unreadable(&at("snapshot.3"));

    assert_eq!(purge(&disk, &layout(), 1, &mut |_| {}).unwrap(), [at("snapshot.0")]);
}

#[test]
fn history_needs_it_but_a_plain_backup_does_not() {
    let disk = disk();
    let select = |start| {
        BackupFiles::select(&disk, &layout(), BackupQuery { start, session: None }, &mut |_| {})
    };

    assert_eq!(select(BackupStart::Newest).unwrap().range.last, Zxid(3));
    assert_names_the_file(select(BackupStart::Oldest));
    assert_names_the_file(HistoryFiles::list(&disk, &layout()));
}
