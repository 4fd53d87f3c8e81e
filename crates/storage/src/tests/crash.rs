//! Crash consistency: injects a fault into each disk call in turn, cuts the power, and recovers.

use std::path::Path;
use std::sync::Arc;

use base::{Prng, Zxid, sample_or};

use super::{create, layout, only, tree_at};
use crate::disk::Disk;
use crate::disk::fake::{FakeDisk, Fault};
use crate::{
    DataDirectory, DirectoryOptions, EpochFile, Error, FrozenTree, LogOptions, Recovered,
    RecoveryOptions, SnapshotOptions, Unthrottled, truncate_log,
};

const FAULTS: [Fault; 4] = [Fault::Io, Fault::Full, Fault::Torn, Fault::Stop];

/// The progress of a run.
#[derive(Clone, Copy, Debug, Default)]
struct Reached {
    /// The last transaction whose fsync returned. It may have been acknowledged.
    synced: i64,
    /// The last transaction passed to the log.
    appended: i64,
}

/// Runs a server: recovers, writes `groups` batches, and takes a snapshot and purges after every
/// third. Stops at the first error, as a server does. Returns the disk calls of the purges.
fn run_server(disk: &FakeDisk, groups: i64, reached: &mut Reached) -> Result<Vec<u64>, Error> {
    let directory = open(disk)?;
    let recovered = directory.recover(&RecoveryOptions::default(), &mut |_| {})?;
    let mut last = recovered.tree.last_zxid().0;
    let mut log = directory.log_writer(LogOptions { preallocate_bytes: 8192, force_sync: true });
    let mut purge_calls = Vec::new();
    for group in 1..=groups {
        let size = 1 + group % 3;
        let entries: Vec<u8> = (1..=size).flat_map(|n| create(last + n)).collect();
        reached.appended = last + size;
        log.append(Zxid(last + 1)..=Zxid(last + size), &entries)?;
        log.sync()?;
        last += size;
        reached.synced = last;
        if group % 3 == 0 {
            log.roll()?;
            directory.write_snapshot(
                &mut FrozenTree::new(&mut tree_at(last)),
                SnapshotOptions::default(),
                &mut Unthrottled,
            )?;

            let first_call = disk.calls();
            directory.purge(1)?;
            purge_calls.extend(first_call..disk.calls());
        }
    }
    Ok(purge_calls)
}

pub(super) fn open(disk: &FakeDisk) -> Result<DataDirectory, Error> {
    let options = DirectoryOptions {
        data_dir: "/data".into(),
        data_log_dir: "/data".into(),
        autocreate: true,
    };
    DataDirectory::open_on(Arc::new(disk.clone()), &options)
}

pub(super) fn start(disk: &FakeDisk) -> Result<Recovered, Error> {
    open(disk)?.recover(&RecoveryOptions::default(), &mut |_| {})
}

/// Asserts that recovery succeeds with a prefix of the appended transactions that includes all
/// fsynced ones.
fn check(disk: &FakeDisk, reached: Reached, what: &str) {
    let recovered = start(disk).unwrap_or_else(|e| panic!("{what}: {e}"));
    let last = recovered.tree.last_zxid().0;
    let possible = reached.synced..=reached.appended;
    assert!(possible.contains(&last), "{what}: {last} not in {possible:?}");
    assert_eq!(recovered.tree.digest(), tree_at(last).digest(), "{what}");
}

fn calls_of(groups: i64, from: &FakeDisk) -> u64 {
    let before = from.calls();
    run_server(from, groups, &mut Reached::default()).unwrap();
    from.calls() - before
}

#[test]
fn any_single_fault_preserves_synced_txns() {
    let calls = calls_of(7, &FakeDisk::new());
    assert!(calls > 100);

    // A purge need not be able to read a snapshot that it removes.
    let purge_calls = run_server(&FakeDisk::new(), 7, &mut Reached::default()).unwrap();
    for call in (0..calls).step_by(sample_or(7, 1)) {
        for fault in FAULTS {
            for seed in 0..sample_or(1, 4) {
                let disk = FakeDisk::new();
                let mut reached = Reached::default();
                disk.fail(call, fault);
                let result = run_server(&disk, 7, &mut reached);
                let is_in_purge = purge_calls.contains(&call);
                assert!(result.is_err() || is_in_purge, "call {call} {fault:?} was not reported");
                let mut prng = Prng::new(call * 31 + seed);
                disk.power_cut((seed > 0).then_some(&mut prng));
                let what = format!("call {call} {fault:?} seed {seed}");
                check(&disk, reached, &what);
                run_server(&disk, 4, &mut reached).unwrap();
                check(&disk, reached, &what);
            }
        }
    }
}

#[test]
fn second_fault_during_recovery_preserves_synced_txns() {
    let calls = calls_of(4, &FakeDisk::new());
    for first in (0..calls).step_by(sample_or(7, 1)) {
        let mut second = 0;
        loop {
            let disk = FakeDisk::new();
            let mut reached = Reached::default();
            disk.fail(first, Fault::Stop);
            assert!(run_server(&disk, 4, &mut reached).is_err());
            disk.power_cut(None);
            disk.fail(second, Fault::Stop);
            let again = run_server(&disk, 1, &mut reached);
            match second % 3 {
                0 => disk.power_cut(None),
                1 => disk.power_cut(Some(&mut Prng::new(first * 1000 + second))),
                _ => disk.kill(),
            }
            check(&disk, reached, &format!("calls {first} and {second}"));
            if again.is_ok() {
                break;
            }
            second += 1;
        }
    }
}

/// Saves `epoch` as accepted, then as current. `saved` holds the epochs that the member may have
/// reported to its peers.
fn enter_epoch(disk: &FakeDisk, epoch: i64, saved: &mut [i64; 2]) -> Result<(), Error> {
    let directory = open(disk)?;
    let found = directory.recover(&RecoveryOptions::default(), &mut |_| {})?.epochs;
    let found = [found.accepted, found.current].map(Option::unwrap_or_default);
    assert!(saved[0] <= found[0] && saved[1] <= found[1], "recovered {found:?}, saved {saved:?}");
    assert!(found[1] <= found[0] && found[0] < epoch, "recovered {found:?}, next {epoch}");
    // The member votes with the recovered epochs.
    *saved = found;
    for (file, saved) in [EpochFile::Accepted, EpochFile::Current].into_iter().zip(saved) {
        directory.save_epoch(file, epoch)?;
        *saved = epoch;
    }
    Ok(())
}

#[test]
fn epochs_never_regress_under_two_faults() {
    // Go from one digit to two, so that a torn write also parses as a number.
    let begin = || {
        let (disk, mut saved) = (FakeDisk::new(), [0; 2]);
        enter_epoch(&disk, 9, &mut saved).unwrap();
        (disk, saved)
    };
    let (disk, mut saved) = begin();
    let before = disk.calls();
    enter_epoch(&disk, 10, &mut saved).unwrap();
    let calls = disk.calls() - before;
    let pairs = (0..calls).flat_map(|first| (0..calls).map(move |it| (first, it)));
    for (first, second) in pairs.step_by(sample_or(29, 1)) {
        for (fault, is_killed) in FAULTS.into_iter().flat_map(|it| [(it, true), (it, false)]) {
            let (disk, mut saved) = begin();
            disk.fail(first, fault);
            let _ = enter_epoch(&disk, 10, &mut saved);
            match is_killed {
                true => disk.kill(),
                false => disk.power_cut(Some(&mut Prng::new(second))),
            }
            disk.fail(second, Fault::Stop);
            let _ = enter_epoch(&disk, 11, &mut saved);
            disk.power_cut(None);
            enter_epoch(&disk, 12, &mut saved).unwrap();
        }
    }
}

/// A killed process may leave writes that were not fsynced. The next process reads them and builds
/// on them.
#[test]
fn recovery_makes_an_unsynced_tail_durable() {
    let disk = FakeDisk::new();
    let write = |from: i64, synced: bool| {
        let directory = open(&disk).unwrap();
        let recovered = directory.recover(&RecoveryOptions::default(), &mut |_| {}).unwrap();
        assert_eq!(recovered.tree.last_zxid(), Zxid(from - 1));
        let mut log = directory.log_writer(LogOptions::default());
        log.append(only(from), &create(from)).unwrap();
        if synced {
            log.sync().unwrap();
        }
        disk.kill();
    };
    write(1, false);
    write(2, true);
    disk.power_cut(None);
    check(&disk, Reached { synced: 2, appended: 2 }, "killed, then a power cut");
}

/// Java starts a new log file before the previous one is fsynced. So does Rookeeper with
/// `forceSync=no`.
#[test]
fn recovery_makes_every_replayed_log_durable() {
    let disk = FakeDisk::new();
    let directory = open(&disk).unwrap();
    directory.recover(&RecoveryOptions::default(), &mut |_| {}).unwrap();
    let mut log = directory.log_writer(LogOptions { force_sync: false, ..LogOptions::default() });
    for zxid in 1..=3 {
        log.append(only(zxid), &create(zxid)).unwrap();
        log.roll().unwrap();
    }
    disk.kill();
    let mut reached = Reached { synced: 3, appended: 3 };
    run_server(&disk, 1, &mut reached).unwrap();
    disk.power_cut(None);
    check(&disk, reached, "unsynced files, then a power cut");
}

/// For example, another user's copy that was not fsynced.
#[test]
fn recovery_makes_a_read_only_log_durable() {
    let disk = FakeDisk::new();
    disk.put(&super::at("snapshot.0"), &super::snapshot(0));
    let (path, bytes) = (super::at("log.1"), super::log([create(1)]));
    disk.create(&path).unwrap().write_at(&bytes, 0).unwrap();
    disk.set_read_only(&path);
    let mut reached = Reached { synced: 1, appended: 1 };
    run_server(&disk, 1, &mut reached).unwrap();
    disk.power_cut(None);
    check(&disk, reached, "a read-only log, then a power cut");
}

/// After a failed fsync the kernel marks the pages clean. The next process reads data that the disk
/// lacks, and no fsync persists it.
#[test]
fn recovery_rewrites_the_tail_after_a_failed_fsync() {
    let disk = FakeDisk::new();
    let directory = open(&disk).unwrap();
    directory.recover(&RecoveryOptions::default(), &mut |_| {}).unwrap();
    let mut log = directory.log_writer(LogOptions::default());
    log.append(only(1), &create(1)).unwrap();
    disk.fail(0, Fault::Io);
    assert!(log.sync().is_err());
    disk.kill();
    let mut reached = Reached { synced: 0, appended: 1 };
    run_server(&disk, 1, &mut reached).unwrap();
    disk.power_cut(None);
    check(&disk, reached, "a failed sync, then a power cut");
}

/// ZOOKEEPER-2247, ZOOKEEPER-3701: Java kept running with a partly written log.
#[test]
fn failed_log_rejects_further_writes() {
    for fault in [Fault::Io, Fault::Full, Fault::Torn] {
        let disk = FakeDisk::new();
        disk.put(Path::new("/data/version-2/x"), b"");
        let dir = layout().log_dir;
        let mut log = crate::LogWriter::new(Arc::new(disk.clone()), &dir, LogOptions::default());
        log.append(only(1), &create(1)).unwrap();
        log.sync().unwrap();
        log.append(only(2), &create(2)).unwrap();
        disk.fail(0, fault);
        assert!(matches!(log.sync(), Err(Error::Io { .. })));
        // The disk works again, but its content is unknown.
        assert!(matches!(log.append(only(3), &create(3)), Err(Error::LogFailed { .. })));
        assert!(matches!(log.sync(), Err(Error::LogFailed { .. })));
        assert!(matches!(log.roll(), Err(Error::LogFailed { .. })));
    }
}

/// Three logs of two transactions each, after `snapshot.0`.
fn three_logs() -> FakeDisk {
    let disk = FakeDisk::new();
    disk.put(&super::at("snapshot.0"), &super::snapshot(0));
    for first in [1, 3, 5] {
        let bytes = super::log([create(first), create(first + 1)]);
        disk.put(&super::at(&format!("log.{first}")), &bytes);
    }
    disk
}

#[test]
fn interrupted_truncation_leaves_no_gap_and_can_be_repeated() {
    for upto in 1..6 {
        let mut stopped = true;
        for call in 0.. {
            if !stopped {
                break;
            }
            for cut_power in [true, false] {
                let disk = three_logs();
                disk.fail(call, Fault::Stop);
                stopped = truncate_log(&disk, &layout().log_dir, Zxid(upto)).is_err();
                match cut_power {
                    true => disk.power_cut(None),
                    false => disk.kill(),
                }
                let reached = Reached { synced: upto, appended: 6 };
                check(&disk, reached, &format!("upto {upto}, call {call}"));
                truncate_log(&disk, &layout().log_dir, Zxid(upto)).unwrap();
                let last = start(&disk).unwrap().tree.last_zxid();
                assert_eq!(last, Zxid(upto));
            }
        }
    }
}
