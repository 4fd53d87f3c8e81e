//! A leader's snapshot replaces the server's own data atomically.

use base::{Prng, Zxid};
use wire::Txn;

use super::crash::{open, start};
use super::damage::{assert_loss_is_reported, lose_entries};
use super::{at, create, created, log, snapshot, tree_at, txn};
use crate::disk::fake::{FakeDisk, Fault};
use crate::{
    EpochFile, Error, FrozenTree, LogOptions, OldFiles, RecoveryOptions, SnapshotOptions,
    StagingArea, receive_snapshot, send_snapshot,
};

/// The first transaction of the next epoch.
const NEXT: i64 = 1 << 32 | 1;

/// A server with six transactions, of which the ensemble knows two.
fn diverged_disk() -> FakeDisk {
    let disk = FakeDisk::new();
    disk.put(&at("snapshot.0"), &snapshot(0));
    disk.put(&at("log.1"), &log((1..=4).map(create)));
    disk.put(&at("snapshot.4"), &snapshot(4));
    disk.put(&at("log.5"), &log((5..=6).map(create)));
    disk
}

fn next() -> Vec<u8> {
    txn(NEXT, Txn::Create(created("/next")), None)
}

/// Stages the leader's snapshot, logs one transaction after it, and joins epoch 1.
fn install(disk: &FakeDisk, old: OldFiles) -> Result<(), Error> {
    let directory = open(disk)?;
    let mut tree = tree_at(2);
    let mut staged =
        directory.stage_snapshot(7, &mut FrozenTree::new(&mut tree), SnapshotOptions::default())?;
    staged.append(Zxid(NEXT)..=Zxid(NEXT), &next())?;
    staged.sync()?;
    staged.install(1, old)
}

#[test]
fn fault_07_2872_a_crash_leaves_the_old_history_or_the_new_one_with_its_epoch() {
    let (mut call, mut outcomes) = (0, [0, 0]);
    loop {
        let mut is_done = false;
        for (fault, seed) in [(Fault::Stop, 0), (Fault::Stop, 1), (Fault::Io, 2), (Fault::Torn, 3)]
        {
            let disk = diverged_disk();
            disk.fail(call, fault);
            is_done = install(&disk, OldFiles::Removed).is_ok();
            match seed {
                0 => disk.kill(),
                seed => disk.power_cut((seed > 1).then_some(&mut Prng::new(call * 7 + seed))),
            }
            let recovered = start(&disk).unwrap_or_else(|e| panic!("call {call} {fault:?}: {e}"));
            let found = (recovered.tree.last_zxid().0, recovered.epochs.current);
            let is_new = found == (NEXT, Some(1));
            assert!(is_new || !is_done && found == (6, None), "call {call} {fault:?}: {found:?}");
            assert_eq!(recovered.tree.node("/n6").is_none(), is_new);
            outcomes[usize::from(is_new)] += 1;
            // No leftover file changes the result of a second start.
            let again = start(&disk).unwrap();
            assert_eq!(again.tree.digest(), recovered.tree.digest());
        }
        if is_done {
            break;
        }
        call += 1;
    }
    assert!(call > 20 && outcomes.iter().all(|count| *count > 10), "{call}: {outcomes:?}");
}

/// A Java server ran on the files that were about to be replaced, and has reported their content to
/// its peers.
#[test]
fn staged_snapshot_is_dropped_after_another_server_writes() {
    let mut tried = 0;
    for call in 0.. {
        let disk = diverged_disk();
        disk.fail(call, Fault::Stop);
        let is_done = install(&disk, OldFiles::Removed).is_ok();
        disk.kill();
        let is_there = |name: &str| disk.content(&at(name)).is_some();
        if is_there("taken.epoch") && is_there("snapshot.4") && is_there("log.5") {
            disk.put(&at("log.7"), &log([create(7)]));
            assert_eq!(start(&disk).unwrap().tree.last_zxid(), Zxid(7), "call {call}");
            assert_eq!(start(&disk).unwrap().tree.last_zxid(), Zxid(7), "call {call}, again");
            tried += 1;
        }
        if is_done {
            break;
        }
    }
    assert!(tried > 0);
}

#[test]
fn log_continues_after_an_installed_snapshot() {
    let disk = diverged_disk();
    install(&disk, OldFiles::Removed).unwrap();
    let directory = open(&disk).unwrap();
    directory.recover(&RecoveryOptions::default(), &mut |_| {}).unwrap();
    let mut log = directory.log_writer(LogOptions::default());
    let entry = txn(NEXT + 1, Txn::Create(created("/more")), None);
    log.append(Zxid(NEXT + 1)..=Zxid(NEXT + 1), &entry).unwrap();
    log.sync().unwrap();
    disk.power_cut(None);
    let recovered = start(&disk).unwrap();
    assert_eq!(recovered.tree.last_zxid(), Zxid(NEXT + 1));
    assert!(recovered.tree.node("/n2").is_some() && recovered.tree.node("/n3").is_none());
}

#[test]
fn truncation_removes_later_snapshots() {
    let disk = diverged_disk();
    open(&disk).unwrap().truncate(Zxid(3)).unwrap();
    assert_eq!(start(&disk).unwrap().tree.last_zxid(), Zxid(3));
    disk.put(&at("snapshot.0"), b"damaged");
    assert!(open(&disk).unwrap().truncate(Zxid(2)).is_err(), "no snapshot would remain");
}

/// After any fault during the write, the file holds either the old or the new epoch.
#[test]
fn epoch_file_is_written_atomically() {
    for (fault, seed) in [(Fault::Io, 0), (Fault::Torn, 1), (Fault::Stop, 2), (Fault::Stop, 3)] {
        let mut call = 0;
        loop {
            let disk = diverged_disk();
            let directory = open(&disk).unwrap();
            directory.save_epoch(EpochFile::Accepted, 9).unwrap();
            disk.fail(call, fault);
            let is_done = directory.save_epoch(EpochFile::Accepted, 10).is_ok();
            disk.power_cut((seed > 0).then_some(&mut Prng::new(call * 4 + seed)));
            let found = start(&disk).unwrap().epochs.accepted;
            assert!(
                found == Some(10) || !is_done && found == Some(9),
                "{fault:?} {call}: {found:?}"
            );
            if is_done {
                break;
            }
            call += 1;
        }
        assert!(call >= 4, "an atomic write takes at least four calls");
    }
}

#[test]
fn snapshot_transfer_round_trips() {
    let mut sent = Vec::new();
    send_snapshot(&mut FrozenTree::new(&mut tree_at(9)), &mut sent).unwrap();
    let end = sent.len();
    sent.extend(b"next packets");
    let (tree, rest) = receive_snapshot(&sent[..], Zxid(9), tree::Options::default()).unwrap();
    assert_eq!((tree.digest(), tree.last_zxid()), (tree_at(9).digest(), Zxid(9)));
    assert_eq!(rest, b"next packets");
    for at in [0, 7, end / 2, end - 1] {
        assert!(receive_snapshot(&sent[..at], Zxid(9), tree::Options::default()).is_err(), "{at}");
    }
}

#[test]
fn corrupt_files_are_kept_and_refused_until_a_snapshot_is_installed() {
    let mut call = 0;
    loop {
        let disk = diverged_disk();
        let damaged = &log((5..=6).map(create))[..90];
        disk.put(&at("log.5"), damaged);
        disk.put(&at("log.7"), &log([create(7)]));
        disk.put(&at("replaced.log.5"), b"kept earlier");
        let Err(Error::Refused(finding)) = start(&disk) else {
            panic!("a damaged log must be refused")
        };
        assert!(finding.case.is_loss(), "{finding}");
        disk.fail(call, Fault::Stop);
        let is_done = install(&disk, OldFiles::Kept).is_ok();
        disk.power_cut(None);
        match start(&disk) {
            Ok(recovered) => {
                assert_eq!(recovered.tree.last_zxid(), Zxid(NEXT));
                assert_eq!(disk.content(&at("replaced.log.5")).unwrap(), b"kept earlier");
                assert_eq!(disk.content(&at("replaced.2.log.5")).unwrap(), damaged);
            }
            Err(Error::Refused(finding)) if !is_done => assert!(finding.case.is_loss()),
            Err(other) => panic!("call {call}: {other}"),
        }
        if is_done {
            break;
        }
        call += 1;
    }
}

#[test]
fn a_copy_is_marked_together_with_the_installation() {
    for (old, mark) in [
        (OldFiles::LostAfter(Zxid(2)), "replaced.unserved-after.2"),
        (OldFiles::Routine(1), "replaced.routine-1.snapshot.4"),
    ] {
        for call in 0.. {
            let disk = diverged_disk();
            disk.fail(call, Fault::Stop);
            let is_done = install(&disk, old).is_ok();
            disk.power_cut(None);

            let is_installed = start(&disk).unwrap().tree.last_zxid() == Zxid(NEXT);
            assert_eq!(disk.content(&at(mark)).is_some(), is_installed, "{old:?}, call {call}");
            if is_done {
                break;
            }
        }
    }
}

#[test]
fn only_routine_copies_between_the_oldest_and_the_newest_are_purged() {
    let disk = diverged_disk();
    for name in ["log.1", "2.log.1", "routine-2.log.1", "routine-9.log.1", "routine-10.log.1"] {
        disk.put(&at(&format!("replaced.{name}")), b"old");
    }

    let directory = open(&disk).unwrap();
    let mut removed = Vec::new();
    directory.purge_replaced(&mut |path| removed.push(path.to_owned())).unwrap();
    assert_eq!(removed, [at("replaced.routine-9.log.1")]);
    assert_eq!(directory.next_routine_copy().unwrap(), OldFiles::Routine(11));
    assert_eq!(directory.find_replaced().unwrap().unwrap().lost_after, None);
}

/// A server may reload its files while it receives a snapshot from the next leader.
#[test]
fn staged_snapshot_survives_a_reload() {
    let disk = diverged_disk();
    let directory = open(&disk).unwrap();
    let mut tree = tree_at(2);
    let staged = directory
        .stage_snapshot(1, &mut FrozenTree::new(&mut tree), SnapshotOptions::default())
        .unwrap();
    let again = RecoveryOptions { is_running: true, ..RecoveryOptions::default() };
    directory.recover(&again, &mut |_| {}).unwrap();
    staged.install(1, OldFiles::Removed).unwrap();
    assert_eq!(start(&disk).unwrap().tree.last_zxid(), Zxid(2));
}

/// The disk stalled. Meanwhile the member gave up the first snapshot and received another.
#[test]
fn selecting_a_staged_snapshot_keeps_newer_ones() {
    let disk = diverged_disk();
    let directory = open(&disk).unwrap();
    let stage = |number| {
        let mut tree = tree_at(2);
        directory
            .stage_snapshot(number, &mut FrozenTree::new(&mut tree), SnapshotOptions::default())
            .unwrap()
    };
    let mut staging = StagingArea::default();
    (1..=3).for_each(|number| staging.add(number, stage(number)));
    staging.select(&2).unwrap().unwrap().discard().unwrap();
    assert!(staging.select(&1).unwrap().is_none(), "older snapshots are discarded");
    staging.select(&3).unwrap().unwrap().install(1, OldFiles::Removed).unwrap();
    assert_eq!(start(&disk).unwrap().tree.last_zxid(), Zxid(2));
}

#[test]
fn lost_entries_are_reported_after_an_installation() {
    let mut tried = 0;
    for call in 0.. {
        let disk = diverged_disk();
        disk.fail(call, Fault::Stop);
        let is_done = install(&disk, OldFiles::Removed).is_ok();
        disk.kill();
        let is_there = |name: &&str| disk.content(&at(name)).is_some();
        let staged = Some("taken.7.log.100000001").filter(|_| is_there(&"taken.epoch"));
        if let Some(log) = staged.into_iter().chain(["log.100000001"]).find(is_there) {
            lose_entries(&disk, log);
            assert_loss_is_reported(&disk);
            tried += 1;
        }
        if is_done {
            break;
        }
    }
    assert!(tried > 10, "{tried}");
}

/// C-213
#[test]
fn files_for_history_survive_a_crash_and_go_with_a_purge() {
    let install = |disk: &FakeDisk, zxid, old| {
        let (mut tree, options) = (tree_at(zxid), SnapshotOptions::default());
        open(disk)?.stage_snapshot(7, &mut FrozenTree::new(&mut tree), options)?.install(1, old)
    };
    let count = |disk: &FakeDisk| {
        let layout = super::layout();
        let files = crate::HistoryFiles::list(disk, &layout).unwrap();
        (files.snapshots.len(), files.logs.len())
    };
    for call in 0.. {
        let disk = diverged_disk();
        disk.fail(call, Fault::Stop);
        let is_done = install(&disk, 9, OldFiles::History).is_ok();
        disk.power_cut(Some(&mut Prng::new(call)));
        let found = (start(&disk).unwrap().tree.last_zxid().0, count(&disk));
        assert!(found == (9, (3, 2)) || !is_done && found == (6, (2, 2)), "{call}: {found:?}");
        if is_done {
            assert!(disk.content(&at("log.1")).is_none());
            open(&disk).unwrap().purge(3).unwrap();
            assert_eq!(count(&disk), (1, 1));
            install(&disk, 12, OldFiles::Kept).unwrap();
            assert_eq!(count(&disk), (1, 0));
            break;
        }
    }
}
