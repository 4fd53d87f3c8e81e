//! The log format, its writer and its reader.

use std::path::Path;
use std::sync::Arc;

use base::Zxid;
use proptest::prelude::*;

use super::{DIR, at, create, only};
use crate::disk::fake::FakeDisk;
use crate::log::{LogCursor, read_range};
use crate::{Disk, LogEnd, LogOptions, LogReader, LogStep, LogWriter, frame_entry, truncate_log};

fn writer(disk: &FakeDisk, preallocate_bytes: u64) -> LogWriter {
    disk.create_dir(Path::new(DIR)).unwrap();
    let options = LogOptions { preallocate_bytes, force_sync: true };
    LogWriter::new(Arc::new(disk.clone()), Path::new(DIR), options)
}

/// All payloads of a file, and how it ends.
fn read(disk: &FakeDisk, name: &str) -> (Vec<Vec<u8>>, LogEnd) {
    let mut reader = LogReader::open(disk, &at(name)).unwrap();
    let mut payloads = Vec::new();
    loop {
        match reader.step().unwrap() {
            LogStep::Entry(entry) => payloads.push(entry.payload.to_vec()),
            LogStep::End { end, .. } => return (payloads, end),
        }
    }
}

fn zxids(disk: &FakeDisk, name: &str) -> Vec<i64> {
    let (payloads, _) = read(disk, name);
    let zxid = |payload: &Vec<u8>| i64::from_be_bytes(*payload[12..].first_chunk().unwrap());
    payloads.iter().map(zxid).collect()
}

#[test]
fn file_name_and_header_match_java() {
    let disk = FakeDisk::new();
    let mut log = writer(&disk, 0);
    log.append(only(0xa), &create(0xa)).unwrap();
    log.roll().unwrap();
    log.append(only(0xb), &create(0xb)).unwrap();
    log.sync().unwrap();
    assert_eq!(disk.paths(), [at("log.a"), at("log.b"), at("rookeeper.synced")]);
    let bytes = disk.content(&at("log.a")).unwrap();
    assert_eq!(bytes[..16], *b"ZKLG\0\0\0\x02\0\0\0\0\0\0\0\0");
    assert_eq!(bytes[16..], create(0xa));
    assert_eq!(read(&disk, "log.b").1, LogEnd::Boundary);
}

#[test]
fn preallocation_matches_java() {
    let disk = FakeDisk::new();
    let mut log = writer(&disk, 65_536);
    let length = || disk.content(&at("log.1")).unwrap().len();
    log.append(only(1), &create(1)).unwrap();
    assert_eq!(length(), 16 + 65_536);
    let mut zxid = 1;
    while usize::try_from(log.file_bytes()).unwrap() + 4096 + create(1).len() < 16 + 65_536 {
        zxid += 1;
        log.append(only(zxid), &create(zxid)).unwrap();
        assert_eq!(length(), 16 + 65_536);
    }
    log.append(only(zxid + 1), &create(zxid + 1)).unwrap();
    assert_eq!(length(), 16 + 2 * 65_536);
    assert_eq!(read(&disk, "log.1").1, LogEnd::Padding);
    assert_eq!(zxids(&disk, "log.1"), (1..=zxid + 1).collect::<Vec<_>>());
}

#[test]
fn an_entry_larger_than_a_step_fits() {
    let disk = FakeDisk::new();
    let mut log = writer(&disk, 4096);
    let mut large = Vec::new();
    frame_entry(&vec![7; 100_000], &mut large);
    log.append(only(1), &large).unwrap();
    assert_eq!(read(&disk, "log.1"), (vec![vec![7; 100_000]], LogEnd::Padding));
}

#[test]
fn no_fsync_without_force_sync() {
    let disk = FakeDisk::new();
    disk.create_dir(Path::new(DIR)).unwrap();
    let options = LogOptions { preallocate_bytes: 0, force_sync: false };
    let mut log = LogWriter::new(Arc::new(disk.clone()), Path::new(DIR), options);
    log.append(only(1), &create(1)).unwrap();
    let calls = disk.calls();
    log.sync().unwrap();
    assert_eq!(disk.calls(), calls);
}

#[test]
fn truncation_keeps_entries_up_to_the_zxid() {
    for upto in 0..=8 {
        let disk = FakeDisk::new();
        let mut log = writer(&disk, 8192);
        for (first, last) in [(1, 3), (4, 5), (6, 7)] {
            let entries: Vec<u8> = (first..=last).flat_map(create).collect();
            log.append(Zxid(first)..=Zxid(last), &entries).unwrap();
            log.roll().unwrap();
        }
        drop(log);
        truncate_log(&disk, Path::new(DIR), Zxid(upto)).unwrap();
        let left: Vec<i64> = ["log.1", "log.4", "log.6"]
            .iter()
            .filter(|name| disk.content(&at(name)).is_some())
            .flat_map(|name| zxids(&disk, name))
            .collect();
        assert_eq!(left, (1..=upto.min(7)).collect::<Vec<_>>());
        let is_log = |path: &&std::path::PathBuf| !path.ends_with("rookeeper.synced");
        // No stale bytes remain after the truncation point (ZOOKEEPER-1489).
        if let Some(newest) = disk.paths().iter().rfind(is_log).filter(|_| upto < 7) {
            let name = newest.file_name().unwrap().to_str().unwrap();
            assert_eq!(read(&disk, name).1, LogEnd::Boundary);
        }
    }
}

fn seed() -> proptest::test_runner::RngSeed {
    let seed = std::env::var("ROOKEEPER_SEED").map_or(1, |text| text.parse().expect("a number"));
    proptest::test_runner::RngSeed::Fixed(seed)
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: seed(), failure_persistence: None, ..ProptestConfig::with_cases(base::sample_or(10, 200)) })]

    #[test]
    fn what_is_appended_in_groups_is_read_in_order(
        groups in prop::collection::vec(prop::collection::vec(prop::collection::vec(any::<u8>(), 1..3000), 1..5), 1..20),
        step in prop::sample::select(vec![0u64, 512, 8192, 65_536]),
    ) {
        let disk = FakeDisk::new();
        let mut log = writer(&disk, step);
        for (zxid, group) in (1..).zip(&groups) {
            let mut framed = Vec::new();
            group.iter().for_each(|payload| frame_entry(payload, &mut framed));
            log.append(only(zxid), &framed).unwrap();
        }
        log.sync().unwrap();
        disk.power_cut(None);
        let written: Vec<Vec<u8>> = groups.concat();
        prop_assert_eq!(read(&disk, "log.1").0, written);
    }

    #[test]
    fn no_bytes_make_the_reader_panic_or_loop(mut bytes in prop::collection::vec(any::<u8>(), 0..400)) {
        let disk = FakeDisk::new();
        bytes.splice(0..0, crate::log::header());
        disk.put(&at("log.1"), &bytes);
        let mut reader = LogReader::open(&disk, &at("log.1")).unwrap();
        let mut steps = 0;
        while let Ok(LogStep::Entry(_)) = reader.step() {
            steps += 1;
            prop_assert!(steps <= bytes.len() / 14);
        }
        prop_assert!(reader.find_data_after_end().is_ok());
    }
}

/// The zxids from the cursor on, which moves past them.
fn zxids_upto(disk: &FakeDisk, cursor: &mut LogCursor, upto: i64) -> Option<Vec<i64>> {
    let mut found = Vec::new();
    let visit = &mut |zxid: Zxid, _: &[u8]| {
        found.push(zxid.0);
        true
    };
    *cursor = read_range(disk, Path::new(DIR), *cursor, Zxid(upto), visit).unwrap()?;
    Some(found)
}

#[test]
fn cursor_follows_a_growing_log_whose_old_files_are_purged() {
    let disk = FakeDisk::new();
    let (mut log, mut cursor) = (writer(&disk, 65_536), LogCursor::after(Zxid(2)));
    for zxid in 3..9 {
        log.append(only(zxid), &create(zxid)).unwrap();
        assert_eq!(zxids_upto(&disk, &mut cursor, zxid), Some(vec![zxid]));
        if zxid == 5 {
            log.roll().unwrap();
            disk.remove(&at("log.3")).unwrap();
        }
    }
}

/// The log has three files, and the last one ends in padding.
#[test]
fn log_range_is_returned_only_without_gaps() {
    let disk = FakeDisk::new();
    let mut log = writer(&disk, 65_536);
    let next = 1 << 32;
    for zxid in [3, 4, 5, 6, 7, 8, next + 1] {
        log.append(only(zxid), &create(zxid)).unwrap();
        if zxid == 4 || zxid == 6 {
            log.roll().unwrap();
        }
    }
    let since = |since, upto| zxids_upto(&disk, &mut LogCursor::after(Zxid(since)), upto);
    assert_eq!(since(3, 7), Some(vec![4, 5, 6, 7]));
    assert_eq!(since(6, 8), Some(vec![7, 8]));
    // A file of epoch 0 has the same header as Java's.
    assert_eq!(since(7, next + 1), None);
    // Before the start of the log, and then zxids that were never logged.
    for (last, upto) in [(1, 6), (9, 10), (6, 9), (9, next + 1)] {
        assert_eq!(since(last, upto), None, "{last} {upto}");
    }
    disk.remove(&at("log.5")).unwrap();
    assert_eq!(since(3, 7), None);
}

#[test]
fn lost_end_of_an_epoch_is_a_gap() {
    let disk = FakeDisk::new();
    let mut log = writer(&disk, 65_536);
    let next = 1 << 32 | 1;
    for zxid in [3, 4, next] {
        log.append(only(zxid), &create(zxid)).unwrap();
        log.roll().unwrap();
    }
    let found = || zxids_upto(&disk, &mut LogCursor::after(Zxid(3)), next);
    assert_eq!(found().map(|found| found.len()), Some(2));
    disk.remove(&at("log.4")).unwrap();
    assert_eq!(found(), None);
    disk.remove(&at("log.3")).unwrap();
    assert_eq!(found(), None);
}

/// A Java learner goes on in the same file after a snapshot, whatever it has missed.
#[test]
fn only_an_own_file_shows_that_an_epoch_ends_within_it() {
    let disk = FakeDisk::new();
    let mut log = writer(&disk, 65_536);
    let first = 1 << 32 | 1;
    let next = 2 << 32 | 1;
    for zxid in [first, next] {
        log.append(only(zxid), &create(zxid)).unwrap();
    }
    log.roll().unwrap();
    let found = || zxids_upto(&disk, &mut LogCursor::after(Zxid(first)), next);
    assert_eq!(found().map(|found| found.len()), Some(1));

    let mut bytes = disk.content(&at("log.100000001")).unwrap();
    bytes[..16].copy_from_slice(&crate::log::header());
    disk.put(&at("log.100000001"), &bytes);
    assert_eq!(found(), None);
}
