//! Tests each case of the recovery decision table on a directory built for it.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use base::{SessionId, Zxid, sample_or};
use wire::{Acl, CreateTtlTxn, CreateTxn, OpCode, Perms, Txn};

use super::{at, create, created, cut, flip, layout, log, only, padded, snapshot, tree_at, txn};
use crate::disk::Disk;
use crate::disk::fake::{FakeDisk, Fault};
use crate::log::{Watermark, checksum, fingerprint, frame_entry, header};
use crate::{
    Case, DataDirectory, DirectoryOptions, Error, Finding, Layout, LogOptions, LogWriter,
    Recovered, RecoveryOptions, Verdict, recover,
};

struct Fixture {
    files: Vec<(&'static str, Vec<u8>)>,
    /// The `dataLogDir`.
    log_dir: &'static str,
    options: RecoveryOptions,
    /// The expected last zxid after recovery.
    last: i64,
    is_copy: bool,
    unreadable: Option<&'static str>,
}

fn files<const N: usize>(last: i64, files: [(&'static str, Vec<u8>); N]) -> Fixture {
    let options = RecoveryOptions::default();
    Fixture {
        files: files.into(),
        log_dir: "/data",
        options,
        last,
        is_copy: false,
        unreadable: None,
    }
}

/// `snapshot.0`, and one log.
fn one_log(last: i64, bytes: Vec<u8>) -> Fixture {
    files(last, [("snapshot.0", snapshot(0)), ("log.1", bytes)])
}

/// `snapshot.0`, `log.1`, and one more file.
fn two_logs(last: i64, first: Vec<u8>, second: (&'static str, Vec<u8>)) -> Fixture {
    files(last, [("snapshot.0", snapshot(0)), ("log.1", first), second])
}

impl Fixture {
    fn with(mut self, change: impl FnOnce(&mut RecoveryOptions)) -> Fixture {
        change(&mut self.options);
        self
    }

    fn and(mut self, name: &'static str, bytes: Vec<u8>) -> Fixture {
        self.files.push((name, bytes));
        self
    }

    fn unreadable(self, name: &'static str) -> Fixture {
        Fixture { unreadable: Some(name), ..self }
    }

    fn layout(&self) -> Layout {
        Layout::new(Path::new("/data"), Path::new(self.log_dir))
    }

    fn start(&self, disk: &FakeDisk) -> Result<Recovered, Error> {
        recover(disk, &self.layout(), &self.options, &mut |_| {})
    }

    fn disk(&self) -> FakeDisk {
        let disk = FakeDisk::new();
        for dir in self.layout().dirs() {
            disk.create_dir(dir).unwrap();
        }
        for (name, bytes) in &self.files {
            let put = if self.is_copy { FakeDisk::put_copy } else { FakeDisk::put };
            put(&disk, &at(name), bytes);
        }
        if let Some(name) = self.unreadable {
            disk.set_unreadable(&at(name));
        }
        disk
    }
}

/// A power cut has emptied the two newest logs.
fn unsynced_logs() -> Fixture {
    let logs = two_logs(2, log([create(1), create(2)]), ("log.3", Vec::new()));
    logs.and("log.7", vec![0; 9000]).with(|o| o.force_sync = false)
}

#[test]
fn a_lost_header_is_accepted_only_at_the_end_of_an_unsynced_log() {
    let named = Watermark::at_zxid(Zxid(3), Zxid(2)).to_slot(1).to_vec();
    for fixture in [
        unsynced_logs().with(|o| o.force_sync = true),
        unsynced_logs().and("rookeeper.synced", named),
        unsynced_logs().and("log.9", log([create(9)])),
    ] {
        let refused = fixture.start(&fixture.disk()).err();
        assert!(matches!(refused, Some(Error::Refused(f)) if f.case == Case::LogHeaderLost));
    }
}

#[test]
fn an_unsynced_log_may_have_lost_its_end_before_an_empty_one() {
    for newest in [Vec::new(), log([])] {
        let fixture =
            two_logs(1, log([create(1)]), ("log.7", newest)).with(|o| o.force_sync = false);
        let recovered = fixture.start(&fixture.disk()).unwrap();
        assert_eq!(recovered.tree.last_zxid(), Zxid(1));
        assert_eq!(recovered.warnings().map(|f| f.case).collect::<Vec<_>>(), [Case::UnsyncedLost]);
    }
}

fn fixture(case: Case) -> Fixture {
    let whole = || padded(log([create(1), create(2)]));
    match case {
        Case::FirstStart => files(0, []),
        Case::FirstStartMarked => {
            files(0, [("/data/initialize", Vec::new())]).with(|o| o.db_autocreate = false)
        }
        Case::FirstStartAgain => {
            files(0, [("snapshot.0", cut(snapshot(0), 9)), ("log.1", log([]))])
        }
        Case::Unformatted => files(0, []).with(|o| o.db_autocreate = false),
        Case::RestoreUnfinished => files(0, [(crate::RESTORING_FILE, Vec::new())]),
        Case::SnapshotOnly => files(2, [("snapshot.2", snapshot(2)), ("log.1", whole())]),
        Case::SnapshotAndLog => one_log(2, whole()),
        Case::SnapshotCutShort => with_snapshots(cut(snapshot(2), 9)),
        Case::SnapshotDamaged => with_snapshots(flip(snapshot(2), 100)),
        Case::SnapshotUnreadable => with_snapshots(snapshot(2)).unreadable("snapshot.2"),
        Case::SnapshotBeyondLog => {
            let gone = ("snapshot.3", flip(snapshot(3), 100));
            two_logs(0, whole(), gone)
        }
        // ZOOKEEPER-2325, ZOOKEEPER-3231, ZOOKEEPER-3644: recovery must not start with an empty
        // tree.
        Case::NoValidSnapshot => files(0, [("snapshot.2", Vec::new()), ("snapshot.0", Vec::new())]),
        Case::LogWithoutSnapshot => files(0, [("log.1", whole())]),
        Case::TrustedEmpty => files(2, [("log.1", whole())]).with(|o| o.trust_empty = true),
        // ZOOKEEPER-1621 (scenario 31b): Java does not start.
        Case::LogHeaderShort => two_logs(2, whole(), ("log.3", header()[..15].to_vec())),
        Case::LogBlank => two_logs(2, whole(), ("log.3", vec![0; 9000])),
        Case::LogHeaderLost => files(
            0,
            [("snapshot.0", snapshot(0)), ("log.1", Vec::new()), ("log.3", log([create(3)]))],
        ),
        Case::LogMagic => two_logs(0, whole(), ("log.3", b"not a log, but sixteen bytes".into())),
        Case::LogVersion => two_logs(0, whole(), ("log.3", flip(log([]), 7))),
        Case::TornTail => one_log(2, padded(cut(log([create(1), create(2), create(3)]), 20))),
        Case::DataBehindEnd => one_log(2, [whole(), create(4)].concat()),
        Case::SyncedLost => one_log(0, whole()).and("rookeeper.synced", watermark(60, 3)),
        Case::LiveCopy => {
            let copied = one_log(2, whole()).and("rookeeper.synced", copied_watermark(3));
            Fixture { is_copy: true, ..copied }
        }
        Case::UnsyncedLost => unsynced_logs(),
        Case::UnsyncedMember => unsynced_logs().with(|o| o.is_member = true),
        Case::LogAbsent => {
            let beside =
                files(0, [("snapshot.0", snapshot(0)), ("rookeeper.synced", watermark(16, 0))]);
            Fixture { log_dir: "/logs", ..beside }
        }
        // Scenario 32: a torn tail is skipped, but corruption is not.
        Case::LogChecksum => one_log(0, flip(whole(), 16 + 40)),
        Case::LogLength => one_log(0, flip_sign(whole(), 16 + 8)),
        Case::LogUndecodable => one_log(0, log([create(1), unknown_type(2)])),
        // Scenario 31: a missing file in the middle.
        Case::LogGap => two_logs(0, whole(), ("log.4", log([create(4)]))),
        // Scenario 31: Java logs an error and continues.
        Case::LogBackwards => two_logs(0, whole(), ("log.3", log([create(3), create(2)]))),
        Case::LogConflict => {
            let other = txn(3, Txn::Create(created("/other")), None);
            two_logs(0, whole(), ("log.3", log([create(3), other])))
        }
        Case::LogRepeated => {
            let failed = txn(2, Txn::Error(-5), None);
            one_log(3, log([create(1), create(2), failed, create(3), create(3)]))
        }
        Case::AclLost => files(2, [("snapshot.2", without_acl(snapshot(2)))]),
        Case::TtlOff => one_log(1, log([txn(1, Txn::CreateTtl(ttl_txn("/ttl")), None)])),
        Case::LogDigest => one_log(1, log([txn(1, Txn::Create(created("/n1")), Some(1))])),
        Case::SnapshotDigest => files(2, [("snapshot.2", with_digest(snapshot(2), 77))]),
        // Scenario 31b: Java replays `log.1.bak` as if it were `log.1`.
        Case::ForeignName => two_logs(2, whole(), ("log.1.bak", log([create(9)]))),
        Case::Unfinished => two_logs(2, whole(), ("unfinished.snapshot.2", snapshot(2))),
        Case::Replaced => two_logs(2, whole(), ("replaced.log.1", b"?".into())),
        Case::OnlyEpochs => files(0, [("currentEpoch", b"2".into())]).with(|o| o.is_member = true),
        Case::EpochLost => fixture(Case::EpochUnreadable).with(|o| o.is_member = true),
        Case::EpochUnreadable => two_logs(2, whole(), ("acceptedEpoch", b"one".into())),
        Case::EpochOrder => two_logs(2, whole(), ("currentEpoch", b"-1\n".into())),
    }
}

fn ttl_txn(path: &str) -> CreateTtlTxn<'_> {
    let (data, acl) = (None, Some(vec![Acl::world(Perms::ALL)]));
    CreateTtlTxn { path: path.into(), data, acl, parent_cversion: 1, ttl_ms: 60_000 }
}

/// An older snapshot, the given newest one, and logs that cover both.
fn with_snapshots(newest: Vec<u8>) -> Fixture {
    two_logs(3, padded(log([create(1), create(2)])), ("snapshot.2", newest))
        .and("log.3", log([create(3)]))
}

/// A watermark for `log.1` with the given durable length and last zxid.
fn watermark(bytes: usize, last: i64) -> Vec<u8> {
    let opening = fingerprint(&create(1));
    let synced =
        Watermark { log: Zxid(1), bytes: bytes as u64, last: Zxid(last), fingerprint: opening };
    synced.to_slot(1).to_vec()
}

/// The content of a watermark file at `last` that was written on another disk.
fn copied_watermark(last: i64) -> Vec<u8> {
    let disk = FakeDisk::new();
    Watermark::at_zxid(Zxid(1), Zxid(last)).save(&disk, &layout().log_dir).unwrap();
    disk.content(&at("rookeeper.synced")).unwrap()
}

fn flip_sign(mut bytes: Vec<u8>, at: usize) -> Vec<u8> {
    bytes[at] ^= 0x80;
    bytes
}

fn unknown_type(zxid: i64) -> Vec<u8> {
    let framed = txn(zxid, Txn::Error(-1), None);
    let mut payload = framed[12..framed.len() - 1].to_vec();
    payload[31] = 99;
    let mut again = Vec::new();
    frame_entry(&payload, &mut again);
    again
}

/// Changes the id of the snapshot's only ACL, and drops the trailers.
fn without_acl(bytes: Vec<u8>) -> Vec<u8> {
    // Skip the header, the session count and the ACL count. Then cut the trailers and the seal of
    // the nodes.
    let number = 16 + 4 + 4 + 7;
    let mut bytes = cut(bytes, 21 + 13 + 20 + 13);
    assert_eq!(bytes[number], 1);
    bytes[number] = 2;
    let sum = checksum(&bytes);
    bytes.extend_from_slice(&sum.to_be_bytes());
    bytes.extend_from_slice(b"\0\0\0\x01/");
    bytes
}

/// Replaces the snapshot's digest, and recomputes the seal.
fn with_digest(bytes: Vec<u8>, digest: u64) -> Vec<u8> {
    let mut bytes = cut(bytes, 21 + 13 + 8);
    bytes.extend_from_slice(&digest.to_be_bytes());
    let sum = checksum(&bytes);
    bytes.extend_from_slice(&sum.to_be_bytes());
    bytes.extend_from_slice(b"\0\0\0\x01/");
    bytes
}

fn start(disk: &FakeDisk, options: &RecoveryOptions) -> Result<Recovered, Error> {
    recover(disk, &layout(), options, &mut |_| {})
}

fn image(disk: &FakeDisk) -> Vec<(PathBuf, Option<Vec<u8>>)> {
    let with_content = |path: PathBuf| {
        let content = disk.content(&path);
        (path, content)
    };
    disk.paths().into_iter().map(with_content).collect()
}

#[test]
fn every_case_has_its_documented_verdict() {
    for case in Case::ALL {
        let fixture = fixture(*case);
        let disk = fixture.disk();
        let before = image(&disk);
        match (case.verdict(), fixture.start(&disk)) {
            (Verdict::Refuse, Err(Error::Refused(finding))) => {
                assert_eq!(finding.case, *case, "{finding}");
                assert!(image(&disk) == before, "{case:?} changed files");
            }
            (Verdict::Start | Verdict::Warn, Ok(recovered)) => {
                let met: Vec<Case> = recovered.findings.iter().map(|f| f.case).collect();
                assert!(met.contains(case), "{case:?} not among {met:?}");
                assert_eq!(recovered.tree.last_zxid(), Zxid(fixture.last), "{case:?}");
                let reported = recovered.warnings().any(|note| note.case == *case);
                assert_eq!(reported, case.verdict() == Verdict::Warn);
            }
            (_, Ok(_)) => panic!("{case:?}: started"),
            (_, Err(e)) => panic!("{case:?}: {e}"),
        }
    }
}

#[test]
fn recovery_is_idempotent() {
    for case in Case::ALL {
        let fixture = fixture(*case);
        let disk = fixture.disk();
        let Ok(first) = fixture.start(&disk) else {
            continue;
        };
        disk.power_cut(None);
        let second = fixture.start(&disk).unwrap();
        assert_eq!(first.tree.last_zxid(), second.tree.last_zxid(), "{case:?}");
        assert_eq!(first.tree.digest(), second.tree.digest(), "{case:?}");
    }
}

#[test]
fn initialize_keeps_accepted_epoch_and_resets_current_epoch() {
    let fixture = fixture(Case::OnlyEpochs)
        .and("acceptedEpoch", b"3".into())
        .and("/data/initialize", Vec::new());
    let disk = fixture.disk();
    for _ in 0..2 {
        let epochs = fixture.start(&disk).unwrap().epochs;
        assert_eq!((epochs.accepted, epochs.current), (Some(3), Some(0)));
        disk.power_cut(None);
    }
}

#[test]
fn labels_are_unique_and_refusals_name_file_and_remedy() {
    let mut labels: Vec<&str> = Case::ALL.iter().map(|case| case.label()).collect();
    labels.sort_unstable();
    labels.dedup();
    assert_eq!(labels.len(), Case::ALL.len());
    let refused = start(&fixture(Case::LogChecksum).disk(), &RecoveryOptions::default());
    let reported = refused.map(|_| ()).unwrap_err().to_string();
    for part in ["/data/version-2/log.1", "offset 16", "zxid 0x0", "restore", "[log-checksum]"] {
        assert!(reported.replace('\\', "/").contains(part), "{reported}");
    }
}

/// Scenario 32 with a watermark: apparent corruption after the watermark is a torn write. Recovery
/// truncates it, so that later starts do not see it.
#[test]
fn watermark_distinguishes_corruption_from_a_torn_write() {
    let end_of_first = 16 + create(1).len();
    for damaged in [end_of_first + 40, end_of_first + 8] {
        let bytes = flip_sign(padded(log([create(1), create(2)])), damaged);
        let with_watermark = |bytes_synced, last| {
            one_log(0, bytes.clone()).and("rookeeper.synced", watermark(bytes_synced, last)).disk()
        };
        let disk = with_watermark(end_of_first, 1);
        let recovered = start(&disk, &RecoveryOptions::default()).unwrap();
        assert_eq!(recovered.tree.last_zxid(), Zxid(1));
        assert_eq!(recovered.warnings().map(|f| f.case).collect::<Vec<_>>(), [Case::TornTail]);
        assert_eq!(disk.content(&at("log.1")).unwrap(), log([create(1)]));

        let disk = with_watermark(end_of_first + create(2).len(), 2);
        let Err(Error::Refused(finding)) = start(&disk, &RecoveryOptions::default()) else {
            panic!("the damage was not detected");
        };
        assert_eq!((finding.offset, finding.zxid), (Some(end_of_first as u64), Some(Zxid(1))));
    }
}

/// A watermark does not apply to a log of the same name that a Java server wrote later.
#[test]
fn watermark_applies_only_to_its_own_log() {
    let theirs = flip(padded(log([create(1), create(2), create(3)])), 16 + create(1).len() + 40);
    let another = Watermark { log: Zxid(1), bytes: 16, last: Zxid(0), fingerprint: 7 };
    let disk = one_log(0, theirs).and("rookeeper.synced", another.to_slot(1).to_vec()).disk();
    let before = image(&disk);
    let refused = start(&disk, &RecoveryOptions::default()).err();
    assert!(matches!(refused, Some(Error::Refused(f)) if f.case == Case::LogChecksum));
    assert_eq!(image(&disk), before);
}

/// A durable entry has lost its end marker. Recovery refuses instead of truncating the log,
/// although a snapshot covers the entry.
#[test]
fn durable_entries_are_never_truncated() {
    let whole = log([create(1), create(2), create(3)]);
    let end_marker_at = (16 + create(1).len()) + create(2).len() - 1;
    let disk = one_log(0, flip(whole.clone(), end_marker_at))
        .and("snapshot.3", snapshot(3))
        .and("rookeeper.synced", watermark(whole.len(), 3))
        .disk();
    let refused = start(&disk, &RecoveryOptions::default()).err();
    assert!(matches!(refused, Some(Error::Refused(f)) if f.case == Case::SyncedLost));
}

/// After a read error in the newest snapshot, recovery continues if the log covers it. Otherwise it
/// reports the I/O error, because a retry may succeed.
#[test]
fn unreadable_snapshot_is_skipped() {
    let (mut without, mut failed) = (0, 0);
    for logs in [log([create(1), create(2), create(3)]), log([create(1)])] {
        for call in 0..40 {
            let disk = one_log(3, logs.clone()).and("snapshot.2", snapshot(2)).disk();
            disk.fail(call, Fault::Io);
            match start(&disk, &RecoveryOptions::default()) {
                Ok(recovered) => {
                    assert!(recovered.tree.last_zxid() >= Zxid(2), "call {call}");
                    let skipped = |note: &Finding| note.case == Case::SnapshotUnreadable;
                    without += usize::from(recovered.warnings().any(skipped));
                }
                Err(Error::Io { .. }) => failed += 1,
                Err(other) => panic!("call {call}: {other}"),
            }
        }
    }
    assert!(without > 0 && failed > 0, "{without} and {failed}");
}

/// An I/O error in the middle of a long log must not be taken for its end.
#[test]
fn read_error_is_not_end_of_log() {
    let data = vec![1; 100_000];
    let create = |zxid: i64| {
        txn(
            zxid,
            Txn::Create(CreateTxn { data: Some(&data), ..created(&format!("/n{zxid}")) }),
            None,
        )
    };
    let fixture = one_log(30, padded(log((1..=30).map(create))));
    let disk = fixture.disk();
    start(&disk, &fixture.options).unwrap();
    for call in 0..disk.calls() {
        let disk = fixture.disk();
        disk.fail(call, Fault::Io);
        match start(&disk, &fixture.options) {
            Ok(recovered) => assert_eq!(recovered.tree.last_zxid(), Zxid(30), "call {call}"),
            Err(Error::Io { .. }) => {}
            Err(other) => panic!("call {call}: {other}"),
        }
    }
}

/// The `dataLogDir` disk is not mounted. Starting without it would silently lose acknowledged
/// writes.
#[test]
fn unmounted_log_disk_is_detected() {
    let disk = FakeDisk::new();
    let options = DirectoryOptions {
        data_dir: "/data".into(),
        data_log_dir: "/logs".into(),
        autocreate: true,
    };
    let directory = DataDirectory::open_on(Arc::new(disk.clone()), &options).unwrap();
    let recover = || directory.recover(&RecoveryOptions::default(), &mut |_| {});
    recover().unwrap();
    for zxid in 1..=2 {
        let mut writer = directory.log_writer(LogOptions::default());
        writer.append(only(zxid), &create(zxid)).unwrap();
        writer.sync().unwrap();
        assert_eq!(recover().unwrap().tree.last_zxid(), Zxid(zxid));
    }
    let logs = disk.list(&directory.layout().log_dir).unwrap();
    for entry in logs {
        disk.remove(&directory.layout().log_dir.join(entry.name)).unwrap();
    }
    let refused = recover().map(|_| ()).unwrap_err().to_string();
    for part in ["/logs/version-2/log.2", "mount", "[log-absent]"] {
        assert!(refused.replace('\\', "/").contains(part), "{refused}");
    }
    disk.remove(&at("rookeeper.synced")).unwrap();
    assert_eq!(recover().unwrap().tree.last_zxid(), Zxid(0));
}

/// The `initialize` marker creates a new database, whatever the old watermark says.
#[test]
fn initialize_ignores_an_old_watermark() {
    let old = watermark(1000, 5000);
    let fixture = files(0, [("rookeeper.synced", old), ("/data/initialize", Vec::new())]);
    let disk = fixture.disk();
    for _ in 0..2 {
        let recovered = start(&disk, &RecoveryOptions::default()).unwrap();
        assert_eq!(recovered.tree.last_zxid(), Zxid(0));
    }
}

#[test]
fn a_new_epoch_may_begin_anywhere_but_only_with_its_first_transaction() {
    let epoch = |n: i64, counter: i64| (n << 32) | counter;
    let begin = |next: i64| {
        let disk = one_log(0, log([create(1), create(next)])).disk();
        start(&disk, &RecoveryOptions::default()).map(|recovered| recovered.tree.last_zxid())
    };
    assert_eq!(begin(epoch(1, 1)).unwrap(), Zxid(epoch(1, 1)));
    assert_eq!(begin(epoch(7, 1)).unwrap(), Zxid(epoch(7, 1)));
    assert!(begin(epoch(1, 2)).is_err() && begin(epoch(1, 0)).is_err() && begin(3).is_err());
}

/// The zxid counter restarts with each epoch, so only the next file's header reveals a lost end of
/// the previous epoch.
#[test]
fn lost_end_of_an_epoch_is_detected() {
    let disk = one_log(0, log([])).disk();
    let next = 1 << 32 | 1;
    let mut writer =
        LogWriter::new(Arc::new(disk.clone()), Path::new(super::DIR), LogOptions::default());
    writer.append(Zxid(1)..=Zxid(2), &[create(1), create(2)].concat()).unwrap();
    writer.roll().unwrap();
    writer.append(only(next), &create(next)).unwrap();
    writer.sync().unwrap();
    assert_eq!(start(&disk, &RecoveryOptions::default()).unwrap().tree.last_zxid(), Zxid(next));
    for end in [create(1).len(), 0] {
        disk.put(&at("log.1"), &padded(log([create(1)])[..16 + end].to_vec()));
        let refused =
            start(&disk, &RecoveryOptions::default()).map(|_| ()).unwrap_err().to_string();
        assert!(refused.contains("follows 0x2") && refused.contains("[log-gap]"), "{refused}");
    }
}

#[test]
fn file_name_reveals_lost_transactions() {
    for empty in [Vec::new(), log([]), vec![0; 100]] {
        let disk = two_logs(0, log([create(1)]), ("log.5", empty)).disk();
        let refused = start(&disk, &RecoveryOptions::default()).map(|_| ());
        assert!(
            matches!(&refused, Err(Error::Refused(f)) if f.case == Case::LogGap),
            "{refused:?}"
        );
    }
}

/// The session then expires through a transaction. If one member deleted its ephemerals locally,
/// the others would still have them.
#[test]
fn unknown_owner_of_an_ephemeral_is_restored() {
    let ephemeral = CreateTxn { ephemeral: true, ..created("/e") };
    let disk = one_log(1, log([txn(1, Txn::Create(ephemeral), None)])).disk();
    let recovered = start(&disk, &RecoveryOptions::default()).unwrap();
    assert!(recovered.tree.node("/e").is_some() && recovered.tree.has_session(SessionId(1)));
}

/// Java logs these for a createTTL with a non-TTL flag and a negative TTL, and for a failed multi
/// with an undecodable part. Neither may stop the server (scenario 33b).
#[test]
fn malformed_transactions_do_not_stop_recovery() {
    let ttl = Txn::CreateTtl(wire::CreateTtlTxn {
        path: "/ttl".into(),
        data: None,
        acl: None,
        parent_cversion: 1,
        ttl_ms: -7,
    });
    let multi = Txn::Multi(vec![
        wire::SubTxn { op: OpCode::Create.code(), data: Some(b"no record") },
        wire::SubTxn { op: OpCode::Error.code(), data: Some(&[0xff, 0xff, 0xff, 0xfe]) },
    ]);
    let entries = [txn(1, ttl, None), txn(2, multi, None), create(3)];
    let recovered = start(&one_log(3, log(entries)).disk(), &RecoveryOptions::default()).unwrap();
    assert_eq!(recovered.tree.last_zxid(), Zxid(3));
    assert!(recovered.tree.node("/n3").is_some());
}

/// Closing a session with very many ephemerals logs one transaction far larger than
/// `jute.maxbuffer` (ZOOKEEPER-4306).
#[test]
fn entries_of_any_length_can_be_read() {
    let paths: Vec<String> = (0..200_000).map(|n| format!("/ephemeral-{n:010}")).collect();
    let close = Txn::CloseSession(Some(wire::CloseSessionTxn {
        paths: paths.iter().map(|path| path.as_str().into()).collect(),
    }));
    let bytes = log([create(1), txn(2, close, None), create(3)]);
    assert!(bytes.len() > 4 << 20);
    let recovered = start(&one_log(3, bytes).disk(), &RecoveryOptions::default()).unwrap();
    assert_eq!(recovered.tree.last_zxid(), Zxid(3));
}

#[test]
fn truncated_log_recovers_a_prefix_of_the_history() {
    let entries = [create(1), create(2), create(3)];
    let bytes = log(entries.clone());
    let ends: Vec<usize> = (1..=3).map(|n| 16 + entries[..n].concat().len()).collect();
    for length in 0..=bytes.len() {
        for padding in [0, 300] {
            let mut cut = bytes[..length].to_vec();
            cut.resize(length + padding, 0);
            if padding > 0 && (1..8).contains(&length) {
                // A sector is written atomically, so a partial header followed by zeros is
                // corruption.
                continue;
            }
            let expected = ends.iter().filter(|end| **end <= length).count();
            let recovered = start(&one_log(0, cut).disk(), &RecoveryOptions::default()).unwrap();
            let last = recovered.tree.last_zxid().0;
            assert_eq!(usize::try_from(last), Ok(expected), "truncated at {length} + {padding}");
        }
    }
}

#[test]
fn a_bit_flipped_anywhere_never_adds_or_changes_a_transaction() {
    let bytes = log([create(1), create(2), create(3)]);
    let digests: Vec<u64> = (0..=3).map(|last| tree_at(last).digest()).collect();
    for bit in (0..bytes.len() * 8).step_by(sample_or(7, 1)) {
        let mut flipped = bytes.clone();
        flipped[bit / 8] ^= 1 << (bit % 8);
        if let Ok(recovered) = start(&one_log(0, flipped).disk(), &RecoveryOptions::default()) {
            let digest = recovered.tree.digest();
            let last = usize::try_from(recovered.tree.last_zxid().0).unwrap();
            assert_eq!(digest, digests[last], "bit {bit}");
        }
    }
}

/// A fuzzy snapshot from Java can hold part of the transaction after its digest's. A later digest
/// in the log decides.
#[test]
fn later_matching_digest_clears_a_snapshot_mismatch() {
    let is_reported = |digest: Option<u64>| {
        let third = txn(3, Txn::Create(created("/n3")), digest);
        let files = files(
            3,
            [("snapshot.2", with_digest(snapshot(2), 77)), ("log.3", padded(log([third])))],
        );
        let recovered = start(&files.disk(), &RecoveryOptions::default()).unwrap();
        recovered.findings.iter().any(|finding| finding.case == Case::SnapshotDigest)
    };
    assert!(!is_reported(Some(tree_at(3).digest())));
    assert!(is_reported(None));
    assert!(is_reported(Some(78)));
}
