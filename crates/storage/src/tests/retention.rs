//! Which files `rookeeper.historyRetention` keeps (C-213).

use std::path::Path;

use super::{DIR, at, create, layout, log, snapshot};
use crate::disk::fake::FakeDisk;
use crate::{DiskSpace, HistoryRetention, frame_entry, valid_snapshots};

/// Snapshots 0, 10, ... 50. Each is followed by a log whose first zxid is also its time.
fn disk() -> FakeDisk {
    let disk = FakeDisk::new();
    for zxid in (0..=50).step_by(10) {
        let (framed, mut entry) = (create(zxid + 1), Vec::new());
        let mut payload = framed[12..framed.len() - 1].to_vec();
        payload[20..28].copy_from_slice(&(zxid + 1).to_be_bytes());
        frame_entry(&payload, &mut entry);
        disk.put(&at(&format!("snapshot.{zxid:x}")), &snapshot(zxid));
        disk.put(&at(&format!("log.{:x}", zxid + 1)), &log([entry]));
    }
    disk
}

fn oldest_kept(disk: &FakeDisk, since_ms: i64, bytes_max: u64, free_bytes: u64) -> i64 {
    let retained = valid_snapshots(disk, Path::new(DIR), 2).unwrap();
    let space = [Some(DiskSpace { free_bytes, total_bytes: 5_000_000 }); 2];
    let retention = HistoryRetention { since_ms, bytes_max };
    retention.oldest_kept(disk, &layout(), &retained, space).unwrap().unwrap().0
}

fn size(disk: &FakeDisk, name: &str) -> u64 {
    disk.content(&at(name)).unwrap().len() as u64
}

#[test]
fn history_starts_at_the_newest_valid_snapshot_before_the_period() {
    let disk = disk();
    let kept = |since_ms| oldest_kept(&disk, since_ms, u64::MAX, u64::MAX);
    assert_eq!([0, 11, 19, 25, 999].map(kept), [0, 10, 10, 20, 40]);
    disk.put(&at("snapshot.14"), b"ZKSN");
    disk.put(&at("log.b"), b"damaged");
    assert_eq!([19, 25, 999].map(kept), [0, 10, 40]);
}

#[test]
fn the_size_limit_removes_the_oldest_generations() {
    let disk = disk();
    let one = size(&disk, "snapshot.1e") + size(&disk, "log.15");
    assert_eq!([one, one - 1].map(|max| oldest_kept(&disk, 0, max, u64::MAX)), [30, 40]);
}

#[test]
fn history_gives_way_when_the_disk_is_short_of_space() {
    let disk = disk();
    let reserve = 1_000_000 + 2 * size(&disk, "snapshot.32");
    let kept = |free| oldest_kept(&disk, 0, u64::MAX, free);
    assert_eq!([reserve, reserve - 1, 0].map(kept), [0, 10, 40]);
}
