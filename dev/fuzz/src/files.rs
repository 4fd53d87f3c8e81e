//! Fuzz targets for files on disk: transaction logs and snapshots.

use std::path::Path;

use base::Zxid;
use sim::create_txn;
use storage::{
    Compression, Error, FakeDisk, FrozenTree, Layout, RecoveryOptions, SnapshotFile,
    SnapshotOptions, Unthrottled, frame_entry, load_snapshot, recover, write_snapshot,
};
use tree::Tree;
use wire::{Frames, Limits, LogEntry};

use crate::requests::{framed, transactions};

const SNAPSHOT: &str = "/data/version-2/snapshot.2";

fn layout() -> Layout {
    Layout::new(Path::new("/data"), Path::new("/data"))
}

/// Recovers a log that follows an empty snapshot. Recovery either refuses it or succeeds, and then
/// succeeds again with the same digest.
///
/// Random bytes do not pass a checksum. Input that starts like a frame is therefore treated as a
/// sequence of transactions, which get valid checksums.
pub(crate) fn log(bytes: &[u8]) {
    let disk = FakeDisk::new();
    disk.put(
        Path::new("/data/version-2/snapshot.0"),
        &snapshot_of(&mut Tree::new(tree::Options::default()), Compression::None),
    );
    let file = if bytes.starts_with(&[0]) { checksummed_log(bytes) } else { bytes.to_vec() };
    disk.put(&layout().log(Zxid(1)), &file);
    let start = || recover(&disk, &layout(), &RecoveryOptions::default(), &mut |_| {});
    match start() {
        Ok(recovered) => {
            let mut restarted =
                start().unwrap_or_else(|e| panic!("the second recovery failed: {e}"));
            assert_eq!(restarted.tree.digest(), recovered.tree.digest());
            snapshot_of(&mut restarted.tree, Compression::None);
        }
        Err(Error::Refused(finding)) => assert!(finding.file.starts_with("/data")),
        Err(other) => panic!("{other}"),
    }
}

pub(crate) fn logs() -> Vec<Vec<u8>> {
    let frames = |payloads: &[Vec<u8>]| payloads.iter().flat_map(|it| framed(it)).collect();
    let few: Vec<u8> = frames(&payloads());
    vec![
        checksummed_log(&few),
        [checksummed_log(&few), vec![0; 100]].concat(),
        few,
        frames(&transactions()),
    ]
}

/// Builds a log from these frames, with consecutive zxids and valid checksums.
fn checksummed_log(bytes: &[u8]) -> Vec<u8> {
    let mut log = b"ZKLG\0\0\0\x02\0\0\0\0\0\0\0\0".to_vec();
    let mut frames = Frames::new(bytes, Limits::default());
    for zxid in 1_i64.. {
        let Ok(Some(payload)) = frames.next_frame() else { break };
        let mut payload = payload.to_vec();
        // The zxid follows the session id and the cxid.
        if let Some(zxid_field) = payload.get_mut(12..20) {
            zxid_field.copy_from_slice(&zxid.to_be_bytes());
        }
        frame_entry(&payload, &mut log);
    }
    log
}

/// Loads a single snapshot file.
pub(crate) fn snapshot(bytes: &[u8]) {
    let disk = FakeDisk::new();
    let path = Path::new(SNAPSHOT);
    disk.put(path, bytes);
    // A real file's name would give the compression.
    let compression = match bytes {
        [0x1f, 0x8b, ..] => Compression::Gzip,
        [0x82, b'S', ..] => Compression::Snappy,
        _ => Compression::None,
    };
    let file = SnapshotFile {
        path: path.to_owned(),
        zxid: Zxid(2),
        compression,
        bytes: bytes.len() as u64,
    };
    // Corrupt input must produce an error, not a panic.
    let _ = load_snapshot(&disk, &file, tree::Options::default(), &mut |_| {});
}

pub(crate) fn snapshots() -> Vec<Vec<u8>> {
    let mut tree = Tree::new(tree::Options::default());
    let mut transactions = transactions();
    // Drop closeSession, so that the session and its ephemerals are in the snapshot.
    transactions.pop();
    for payload in transactions {
        let entry = LogEntry::decode(&payload, Limits::default());
        if let Ok(entry) = entry {
            tree.replay(&entry);
        }
    }
    let all = [Compression::None, Compression::Gzip, Compression::Snappy];
    all.map(|compression| snapshot_of(&mut tree, compression)).to_vec()
}

fn snapshot_of(tree: &mut Tree, compression: Compression) -> Vec<u8> {
    let disk = FakeDisk::new();
    let (dir, options) =
        (Path::new("/"), SnapshotOptions { compression, ..SnapshotOptions::default() });
    let written = write_snapshot(&disk, dir, &mut FrozenTree::new(tree), options, &mut Unthrottled);
    let written = written.ok().and_then(|file| disk.content(&file.path));
    written.unwrap_or_default()
}

/// Two create transactions.
fn payloads() -> Vec<Vec<u8>> {
    vec![create_txn(Zxid(1), "/a"), create_txn(Zxid(2), "/a/b")]
}
