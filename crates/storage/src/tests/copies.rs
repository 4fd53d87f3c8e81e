//! Copies of a running server's files, in which the watermark is newer than the log (C-131).

use std::path::{Path, PathBuf};
use std::sync::Arc;

use super::{at, create, flip, only, tree_at};
use crate::disk::fake::FakeDisk;
use crate::{
    Case, DataDirectory, DirectoryOptions, Error, FrozenTree, LogOptions, RecoveryOptions,
    SnapshotOptions, Unthrottled,
};

type Image = Vec<(PathBuf, Vec<u8>)>;

fn open(disk: &FakeDisk, log_dir: &str) -> DataDirectory {
    let (data_dir, data_log_dir) = ("/data".into(), log_dir.into());
    let options = DirectoryOptions { data_dir, data_log_dir, autocreate: true };
    DataDirectory::open_on(Arc::new(disk.clone()), &options).unwrap()
}

/// Returns the last zxid and whether the start has warned of a copy, or the case that refuses it.
fn start(disk: &FakeDisk, log_dir: &str, is_member: bool) -> Result<(i64, bool), Case> {
    let options = RecoveryOptions { is_member, ..RecoveryOptions::default() };
    match open(disk, log_dir).recover(&options, &mut |_| {}) {
        Ok(recovered) => {
            let last = recovered.tree.last_zxid().0;
            assert_eq!(recovered.tree.digest(), tree_at(last).digest());
            Ok((last, recovered.warnings().any(|finding| finding.case == Case::LiveCopy)))
        }
        Err(Error::Refused(finding)) => Err(finding.case),
        Err(other) => panic!("{other}"),
    }
}

/// Runs a server that logs 1 to 8, with a new writer before 4 and 7 and a snapshot at 5. Returns its
/// files after each transaction.
fn run(disk: &FakeDisk, log_dir: &str) -> Vec<Image> {
    let directory = open(disk, log_dir);
    directory.recover(&RecoveryOptions::default(), &mut |_| {}).unwrap();
    let mut images = Vec::new();
    for zxids in [1..=3, 4..=6, 7..=8] {
        let mut log =
            directory.log_writer(LogOptions { preallocate_bytes: 8192, force_sync: true });
        for zxid in zxids {
            log.append(only(zxid), &create(zxid)).unwrap();
            log.sync().unwrap();
            if zxid == 5 {
                let (mut tree, options) = (tree_at(zxid), SnapshotOptions::default());
                let mut source = FrozenTree::new(&mut tree);
                directory.write_snapshot(&mut source, options, &mut Unthrottled).unwrap();
            }
            let with_content = |path: PathBuf| (path.clone(), disk.content(&path).unwrap());
            images.push(disk.paths().into_iter().map(with_content).collect());
        }
    }
    images
}

fn is_log(path: &Path) -> bool {
    path.file_name().unwrap().to_str().unwrap().starts_with("log.")
}

/// Copies the files that `is_first` selects from one image, and the rest from another.
fn copy(first: &Image, rest: &Image, is_first: impl Fn(&Path) -> bool) -> FakeDisk {
    let (disk, first) = (FakeDisk::new(), first.iter().filter(|(path, _)| is_first(path)));
    for (path, content) in first.chain(rest.iter().filter(|(path, _)| !is_first(path))) {
        disk.put_copy(path, content);
    }
    disk
}

#[test]
fn copy_starts_standalone_in_any_order_and_warns_once_if_it_is_short() {
    for log_dir in ["/data", "/logs"] {
        let images = run(&FakeDisk::new(), log_dir);
        for (logs, others) in (1..=8).flat_map(|logs| (1..=8).map(move |others| (logs, others))) {
            let image = |zxid: i64| &images[usize::try_from(zxid - 1).unwrap()];
            let disk = copy(image(logs), image(others), is_log);
            let last = if others >= 5 { logs.max(5) } else { logs };
            let what = format!("{log_dir}: logs at {logs}, other files at {others}");
            let (found, has_warned) = start(&disk, log_dir, false).expect(&what);
            assert_eq!(found, last, "{what}");
            assert!(has_warned || others <= last, "{what}");
            assert!(!has_warned || others > logs, "{what}");
            disk.power_cut(None);
            assert_eq!(start(&disk, log_dir, false), Ok((last, false)), "{what}");
        }
    }
}

#[test]
fn log_directory_may_be_copied_before_the_snapshots_but_not_left_out() {
    let images = run(&FakeDisk::new(), "/logs");
    let is_in_log_dir = |path: &Path| path.starts_with("/logs");
    assert_eq!(start(&copy(&images[5], &images[7], is_in_log_dir), "/logs", false), Ok((6, true)));
    let without = copy(&Image::new(), &images[7], is_in_log_dir);
    assert_eq!(start(&without, "/logs", false), Err(Case::LogAbsent));
}

#[test]
fn forgotten_log_directory_is_refused_but_a_copy_of_the_snapshots_starts() {
    let disk = FakeDisk::new();
    let images = run(&disk, "/logs");
    assert_eq!(start(&disk, "/data", false), Err(Case::LogAbsent));
    assert_eq!(start(&disk, "/logs", false), Ok((8, false)));

    let snapshots = copy(&Image::new(), &images[7], |path| path.starts_with("/logs"));
    assert_eq!(start(&snapshots, "/data", true), Err(Case::LogAbsent));
    assert_eq!(start(&snapshots, "/data", false), Ok((5, true)));
    assert_eq!(start(&snapshots, "/data", false), Ok((5, false)));

    for (path, content) in images[7].iter().filter(|(path, _)| is_log(path)) {
        disk.put_copy(&at(path.file_name().unwrap().to_str().unwrap()), content);
    }
    assert_eq!(start(&disk, "/data", false), Ok((8, false)), "the logs were moved");
}

#[test]
fn member_refuses_a_short_copy_until_it_is_accepted() {
    let images = run(&FakeDisk::new(), "/data");
    let disk = copy(&images[6], &images[7], is_log);
    assert_eq!(start(&disk, "/data", true), Err(Case::SyncedLost));
    open(&disk, "/data").accept_restored_files().unwrap();
    assert_eq!(start(&disk, "/data", true), Ok((7, false)));
}

#[test]
fn older_logs_beside_the_original_watermark_are_refused() {
    let disk = FakeDisk::new();
    let images = run(&disk, "/data");
    images[6]
        .iter()
        .filter(|(path, _)| is_log(path))
        .for_each(|(path, it)| disk.put_copy(path, it));
    assert_eq!(start(&disk, "/data", false), Err(Case::SyncedLost));
}

#[test]
fn damage_is_refused_in_a_copy_and_after_its_first_start() {
    let images = run(&FakeDisk::new(), "/data");
    let disk = copy(&images[7], &images[7], is_log);
    let whole = disk.content(&at("log.7")).unwrap();
    disk.put_copy(&at("log.7"), &flip(whole.clone(), 16 + 40));
    assert_eq!(start(&disk, "/data", false), Err(Case::LogChecksum));
    disk.put_copy(&at("log.7"), &whole);
    assert_eq!(start(&disk, "/data", false), Ok((8, false)));
    disk.put_copy(&at("log.7"), &whole[..16 + create(7).len()]);
    assert_eq!(start(&disk, "/data", false), Err(Case::SyncedLost));
}

#[test]
fn copy_may_have_read_the_start_of_an_entry_before_it_was_written() {
    let images = run(&FakeDisk::new(), "/data");
    for blank in 5..=12 {
        let disk = copy(&images[7], &images[7], is_log);
        let mut log = disk.content(&at("log.7")).unwrap();
        log[16 + create(7).len()..][..blank].fill(0);
        disk.put_copy(&at("log.7"), &log);
        assert!(start(&disk, "/data", true).is_err(), "{blank}");
        assert_eq!(start(&disk, "/data", false), Ok((7, true)), "{blank}");
        assert_eq!(start(&disk, "/data", false), Ok((7, false)), "{blank}");
    }
}
