//! A new database, its first transactions, and the next start.

use base::{SessionId, Zxid};
use storage::{
    DataDirectory, DirectoryOptions, Error, LogOptions, Origin, RecoveryOptions, frame_entry,
};
use wire::{CreateTxn, LogEntry, OpCode, Txn, TxnHeader};

fn options(dir: &std::path::Path) -> DirectoryOptions {
    DirectoryOptions { data_dir: dir.to_owned(), data_log_dir: dir.to_owned(), autocreate: true }
}

fn create(zxid: i64, path: &str) -> Vec<u8> {
    let entry = LogEntry {
        header: TxnHeader {
            session: SessionId(7),
            cxid: 1,
            zxid: Zxid(zxid),
            time_ms: 1_000,
            op: OpCode::Create.code(),
        },
        txn: Txn::Create(CreateTxn {
            path: path.into(),
            data: Some(b"x"),
            acl: None,
            ephemeral: false,
            parent_cversion: 1,
        }),
        digest: None,
    };
    let mut payload = Vec::new();
    entry.write(&mut payload);
    let mut framed = Vec::new();
    frame_entry(&payload, &mut framed);
    framed
}

#[test]
fn synced_txns_survive_a_restart() {
    let dir = tempfile::tempdir().unwrap();
    {
        let directory = DataDirectory::open(&options(dir.path())).unwrap();
        let first = directory.recover(&RecoveryOptions::default(), &mut |_| {}).unwrap();
        assert_eq!(first.origin, Origin::FirstStart);
        let mut log = directory.log_writer(LogOptions::default());
        let group = [create(1, "/a"), create(2, "/a/b")].concat();
        log.append(Zxid(1)..=Zxid(2), &group).unwrap();
        log.sync().unwrap();
        assert_eq!(std::fs::metadata(log.path().unwrap()).unwrap().len(), 67_108_880);
    }
    let directory = DataDirectory::open(&options(dir.path())).unwrap();
    let again = directory.recover(&RecoveryOptions::default(), &mut |_| {}).unwrap();
    assert_eq!(again.origin, Origin::Snapshot(Zxid(0)));
    assert_eq!((again.tree.last_zxid(), again.replayed_txns), (Zxid(2), 2));
    assert_eq!(again.tree.node("/a/b").unwrap().data(), Some(&b"x"[..]));
    assert_eq!(again.warnings().count(), 0, "{:?}", again.findings);
}

/// After one start with `snapshot.trust.empty`, later starts do not need it.
#[test]
fn trust_empty_is_needed_only_once() {
    let dir = tempfile::tempdir().unwrap();
    let start = |trust_empty| {
        let directory = DataDirectory::open(&options(dir.path())).unwrap();
        let options = RecoveryOptions { trust_empty, ..RecoveryOptions::default() };
        let recovered = directory.recover(&options, &mut |_| {});
        recovered.map(|recovered| (directory, recovered.tree.last_zxid()))
    };
    let (directory, _) = start(false).unwrap();
    let mut log = directory.log_writer(LogOptions::default());
    log.append(Zxid(1)..=Zxid(1), &create(1, "/a")).unwrap();
    log.sync().unwrap();
    drop((directory, log));
    std::fs::remove_file(dir.path().join("version-2/snapshot.0")).unwrap();
    assert!(start(false).is_err());
    assert_eq!(start(true).unwrap().1, Zxid(1));
    assert_eq!(start(false).unwrap().1, Zxid(1));
}

/// The operator moved the log to a disk that is not mounted.
#[cfg(unix)]
#[test]
fn dangling_log_symlink_is_reported() {
    let dir = tempfile::tempdir().unwrap();
    std::fs::create_dir(dir.path().join("version-2")).unwrap();
    std::os::unix::fs::symlink("/nowhere/log.1", dir.path().join("version-2/log.1")).unwrap();
    let opened = DataDirectory::open(&options(dir.path())).and_then(|directory| {
        directory
            .recover(&RecoveryOptions::default(), &mut |_| {})
            .map(|recovered| recovered.origin)
    });
    assert!(opened.unwrap_err().to_string().contains("log.1 is a dangling symlink"));
}

#[test]
fn second_open_of_a_directory_fails() {
    let dir = tempfile::tempdir().unwrap();
    let _directory = DataDirectory::open(&options(dir.path())).unwrap();
    let second = DataDirectory::open(&options(dir.path()));
    assert!(matches!(second, Err(Error::InUse { .. })), "{second:?}");
}
