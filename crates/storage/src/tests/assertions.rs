//! A caller that breaks the order of writes is stopped before it damages the files.

use base::Zxid;

use super::crash::open;
use super::{create, only, tree_at};
use crate::disk::fake::FakeDisk;
use crate::{DataDirectory, EpochFile, FrozenTree, LogWriter, OldFiles, StagedSnapshot};

/// A directory with transaction 1 in an open log file, and a snapshot of transaction 2 staged.
fn setup() -> (DataDirectory, LogWriter, StagedSnapshot) {
    let directory = open(&FakeDisk::new()).unwrap();
    let mut log = directory.log_writer(Default::default());
    log.append(only(1), &create(1)).unwrap();
    let staged =
        directory.stage_snapshot(1, &mut FrozenTree::new(&mut tree_at(2)), Default::default());
    (directory, log, staged.unwrap())
}

#[test]
#[should_panic(expected = "zxid 0x1 appended after 0x1")]
fn zxids_must_rise_across_a_roll() {
    let (_, mut log, _) = setup();
    log.roll().unwrap();
    let _ = log.append(only(1), &create(1));
}

#[test]
#[should_panic(expected = "zxid 0x2 appended after 0x2")]
fn staged_log_must_start_after_its_snapshot() {
    let _ = setup().2.append(only(2), &create(2));
}

#[test]
#[should_panic(expected = "truncated while a log file is open")]
fn truncation_needs_a_closed_log() {
    let (directory, _log, _) = setup();
    let _ = directory.truncate(Zxid::ZERO);
}

#[test]
#[should_panic(expected = "installed while a log file is open")]
fn installation_needs_a_closed_log() {
    let (_, _log, staged) = setup();
    let _ = staged.install(1, OldFiles::Removed);
}

#[test]
#[should_panic(expected = "acceptedEpoch lowered from 2 to 1")]
fn accepted_epoch_must_not_fall() {
    let (directory, ..) = setup();
    directory.save_epoch(EpochFile::Accepted, 2).unwrap();
    let _ = directory.save_epoch(EpochFile::Accepted, 1);
}
