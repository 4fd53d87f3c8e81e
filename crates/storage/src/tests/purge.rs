//! Which files a purge removes, and which it keeps.

use super::{at, create, flip, layout, log, snapshot};
use crate::disk::fake::FakeDisk;
use crate::purge;

/// A disk with snapshots and logs of the given zxids. A purge does not read the logs.
fn disk(snapshots: &[i64], logs: &[i64]) -> FakeDisk {
    let disk = FakeDisk::new();
    for zxid in snapshots {
        disk.put(&at(&format!("snapshot.{zxid:x}")), &snapshot(*zxid));
    }
    for first in logs {
        disk.put(&at(&format!("log.{first:x}")), &log([create(*first)]));
    }
    disk
}

fn removed(disk: &FakeDisk, retain: usize) -> Vec<String> {
    let paths = purge(disk, &layout(), retain, &mut |_| {}).unwrap();
    let name = |path: &std::path::PathBuf| path.file_name().unwrap().to_str().unwrap().to_owned();
    paths.iter().map(name).collect()
}

#[test]
fn removes_files_that_retained_snapshots_do_not_need() {
    let disk = disk(&[0, 5, 9, 20, 30], &[1, 6, 8, 10, 21, 31]);
    disk.put(&at("log.2.bak"), b"");
    disk.put(&at("currentEpoch"), b"0");
    // Snapshot 9 is the oldest of the three retained. It falls into log.8, which stays.
    assert_eq!(removed(&disk, 3), ["log.1", "log.6", "snapshot.0", "snapshot.5"]);
    assert!(disk.content(&at("log.2.bak")).is_some());
    assert!(removed(&disk, 3).is_empty());
}

#[test]
fn truncated_snapshots_do_not_count() {
    let disk = disk(&[0, 5, 9], &[1, 6, 10]);
    disk.put(&at("snapshot.14"), b"ZKSN");
    assert_eq!(removed(&disk, 2), ["snapshot.0"]);
}

/// ZOOKEEPER-2325: a purge removed the last valid snapshot.
#[test]
fn removes_nothing_if_no_retained_snapshot_is_valid() {
    let disk = disk(&[0], &[1, 6]);
    disk.put(&at("snapshot.5"), &flip(snapshot(5), 100));
    let before = disk.paths();
    assert!(purge(&disk, &layout(), 1, &mut |_| {}).is_err());
    assert_eq!(disk.paths(), before);
}

#[test]
fn removes_nothing_without_a_snapshot() {
    assert!(removed(&disk(&[], &[1, 6]), 3).is_empty());
}
