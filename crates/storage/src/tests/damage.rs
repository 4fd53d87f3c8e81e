//! Silent corruption: flipped bits, zeroed or random blocks, and truncated files. Recovery either
//! returns all data, or refuses and names the file.

use std::path::PathBuf;

use base::{Prng, Zxid, sample_or};

use super::crash::{open, start};
use super::{at, create, only, tree_at};
use crate::disk::Disk;
use crate::disk::fake::FakeDisk;
use crate::{Case, Error, FrozenTree, LogOptions, RecoveryOptions, SnapshotOptions, Unthrottled};

/// Reads a number from the environment, with a default.
fn env_number(variable: &str, default_value: u64) -> u64 {
    std::env::var(variable).map_or(default_value, |text| text.parse().expect("a number"))
}

/// The number of transactions in the directory, all durable.
const TXNS: i64 = 240;

/// The files of a server with [`TXNS`] transactions, 60 per log file, and a snapshot after the
/// first 60.
fn files() -> Vec<(PathBuf, Vec<u8>)> {
    let disk = FakeDisk::new();
    let directory = open(&disk).unwrap();
    directory.recover(&RecoveryOptions::default(), &mut |_| {}).unwrap();
    let mut log = directory.log_writer(LogOptions { preallocate_bytes: 8192, force_sync: true });
    for zxid in 1..=TXNS {
        log.append(only(zxid), &create(zxid)).unwrap();
        log.sync().unwrap();
        if zxid % 60 == 0 {
            log.roll().unwrap();
        }
        if zxid == 60 {
            let (mut tree, options) = (tree_at(zxid), SnapshotOptions::default());
            directory
                .write_snapshot(&mut FrozenTree::new(&mut tree), options, &mut Unthrottled)
                .unwrap();
        }
    }
    log.sync_watermark().unwrap();
    let paths = disk.paths().into_iter();
    paths.map(|path| (path.clone(), disk.content(&path).unwrap())).collect()
}

fn random_index(prng: &mut Prng, length: usize) -> usize {
    usize::try_from(prng.below(length as u64)).unwrap()
}

/// Corrupts a file at random, and returns a description of the change.
fn damage(content: &mut Vec<u8>, prng: &mut Prng) -> String {
    let at = random_index(prng, content.len());
    let start = at / 512 * 512;
    let end = content.len().min(start + (512 << prng.below(4)));
    match prng.below(5) {
        0 | 1 => {
            content[at] ^= 1 << prng.below(8);
            format!("bit flip at {at}")
        }
        2 => {
            content[start..end].fill(0);
            format!("zeros from {start} to {end}")
        }
        3 => {
            content[start..end].fill_with(|| prng.bits().to_le_bytes()[0]);
            format!("random bytes from {start} to {end}")
        }
        _ => {
            content.truncate(at);
            format!("truncated at {at}")
        }
    }
}

#[test]
fn corruption_is_reported_or_loses_nothing() {
    let files = files();
    let whole = (Zxid(TXNS), tree_at(TXNS).digest());
    let damageable: Vec<&PathBuf> =
        files.iter().filter(|(_, content)| !content.is_empty()).map(|(path, _)| path).collect();
    let (mut prng, mut refused) = (Prng::new(env_number("ROOKEEPER_SEED", 5)), 0);
    let cases = env_number("ROOKEEPER_CASES", sample_or(100, 2000));
    for case in 0..cases {
        let disk = FakeDisk::new();
        let damaged = damageable[random_index(&mut prng, damageable.len())];
        let mut what = String::new();
        for (path, content) in &files {
            let mut content = content.clone();
            if path == damaged {
                what =
                    format!("case {case}: {}, {}", path.display(), damage(&mut content, &mut prng));
            }
            disk.put(path, &content);
        }
        match start(&disk) {
            Ok(recovered) => {
                assert_eq!((recovered.tree.last_zxid(), recovered.tree.digest()), whole, "{what}");
            }
            Err(Error::Refused(finding)) => {
                refused += 1;
                assert!(files.iter().any(|(path, _)| *path == finding.file), "{what}: {finding}");
                assert!(finding.zxid.is_some() || finding.offset.is_some(), "{what}: {finding}");
            }
            Err(other) => panic!("{what}: {other}"),
        }
    }
    // About a tenth is refused. Most corruption hits padding, or data that the newest snapshot
    // covers.
    assert!(refused > cases / 50, "{refused} of {cases} refused");
}

/// Zeroes the entries of a log file, as a write that the disk lost leaves them.
pub(super) fn lose_entries(disk: &FakeDisk, name: &str) {
    let mut content = disk.content(&at(name)).unwrap();
    content[16..].fill(0);
    disk.put(&at(name), &content);
}

pub(super) fn assert_loss_is_reported(disk: &FakeDisk) {
    match start(disk) {
        Err(Error::Refused(finding)) => assert_eq!(finding.case, Case::SyncedLost),
        other => panic!("started at {:?}", other.map(|recovered| recovered.tree.last_zxid())),
    }
}

fn intact_disk() -> FakeDisk {
    let disk = FakeDisk::new();
    files().iter().for_each(|(path, content)| disk.put(path, content));
    disk
}

#[test]
fn lost_entries_are_reported_after_a_truncation() {
    for is_lost_first in [true, false] {
        let disk = intact_disk();
        if is_lost_first {
            lose_entries(&disk, "log.79");
        }
        open(&disk).unwrap().truncate(Zxid(130)).unwrap();
        lose_entries(&disk, "log.79");
        assert_loss_is_reported(&disk);
    }
}

#[test]
fn watermark_names_no_log_that_a_truncation_has_removed() {
    let disk = intact_disk();
    disk.remove(&at("log.1")).unwrap();
    open(&disk).unwrap().truncate(Zxid(60)).unwrap();
    assert_eq!(disk.content(&at("rookeeper.synced")), None);
    assert_eq!(start(&disk).unwrap().tree.last_zxid(), Zxid(60));
}

#[test]
fn lost_entries_are_reported_after_recovery_removed_an_empty_log() {
    let disk = intact_disk();
    disk.put(&at("log.f1"), b"");
    assert_eq!(start(&disk).unwrap().tree.last_zxid(), Zxid(TXNS));
    lose_entries(&disk, "log.b5");
    assert_loss_is_reported(&disk);
}
