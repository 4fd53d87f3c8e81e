//! Backups and restores of small directories, without a server.

use std::fs;
use std::io::{BufRead, BufReader, Write};
use std::net::TcpListener;
use std::path::{Path, PathBuf};
use std::time::{Duration, UNIX_EPOCH};

use super::archive::{Members, Synced, open_raw};
use crate::admin_port::{AdminUrl, Download};
use crate::{Result, Silent};
use base::{SessionId, Zxid, sample_or};
use storage::{
    BackupFiles, BackupQuery, BackupStart, DirectoryOptions, FrozenTree, Layout, RealDisk,
    Recovered, RecoveryOptions, RestorePoint, SnapshotOptions, Unthrottled, frame_entry,
    write_snapshot,
};
use tempfile::TempDir;
use tree::Tree;
use wire::{CreateTxn, LogEntry, Txn, TxnHeader};

use super::*;

const EPOCH_1: i64 = 1 << 32;
const EPOCH_2: i64 = 2 << 32;

/// A data directory with snapshots at 0 and after two transactions, and five logged ones. Each
/// creates `/n<number>` at `<number>` seconds. The fourth is ephemeral, and starts epoch 2.
struct Fixture(TempDir);

impl Fixture {
    fn new() -> Fixture {
        let fixture = Fixture(tempfile::tempdir().unwrap());
        let dir = fixture.path("data/version-2");
        fs::create_dir_all(&dir).unwrap();
        let mut tree = Tree::new(tree::Options::default());
        tree.set_config_node("server.1=zk1:2888:3888:participant;2181", Zxid(EPOCH_1), 0);
        let zxids = [EPOCH_1 + 1, EPOCH_1 + 2, EPOCH_1 + 3, EPOCH_2 + 1, EPOCH_2 + 2];
        let mut log = Vec::new();
        for (number, zxid) in (1..).zip(zxids) {
            if matches!(number, 1 | 3) {
                let (mut source, options) = (FrozenTree::new(&mut tree), Default::default());
                write_snapshot(&RealDisk, &dir, &mut source, options, &mut Unthrottled).unwrap();
            }
            if matches!(number, 1 | 4) {
                log = b"ZKLG\0\0\0\x02\0\0\0\0\0\0\0\0".to_vec();
            }
            let txn = Txn::Create(CreateTxn {
                path: wire::Text::Owned(format!("/n{number}")),
                data: None,
                acl: None,
                ephemeral: number == 4,
                parent_cversion: -1,
            });
            let (session, op, time_ms) = (SessionId(1), txn.op().code(), number * 1000);
            let header = TxnHeader { session, cxid: 1, zxid: Zxid(zxid), time_ms, op };
            let (entry, mut payload) = (LogEntry { header, txn, digest: None }, Vec::new());
            tree.replay(&entry);
            entry.write(&mut payload);
            frame_entry(&payload, &mut log);
            let name = format!("log.{:x}", (zxid >> 32 << 32) + 1);
            fs::write(dir.join(name), [&log[..], &[0; 100]].concat()).unwrap();
        }
        fixture
    }

    fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    fn dirs(&self, name: &str) -> DirectoryOptions {
        let dir = self.path(name);
        DirectoryOptions { data_dir: dir.clone(), data_log_dir: dir, autocreate: true }
    }

    fn back_up_from(&self, source: Source<'_>) -> Result<()> {
        self.back_up_synced(source, None)
    }

    /// The backup begins at 9 seconds.
    fn back_up_synced(&self, source: Source<'_>, synced: Option<Synced>) -> Result<()> {
        let output = Output::File { path: self.path("archive"), overwrite: true };
        let began = UNIX_EPOCH + Duration::from_secs(9);
        backup(
            &Backup { source, output, began, synced, is_background: false, version: "test" },
            &Silent,
        )
    }

    fn source(&self, start: BackupStart, is_log_dir_named: bool) -> Source<'_> {
        let dirs = self.dirs("data");
        Source::Directory(Directory { dirs, is_log_dir_named, members: None, start })
    }

    fn remove(&self, names: &[&str]) {
        let dir = self.path("data/version-2");
        names.iter().for_each(|name| fs::remove_file(dir.join(name)).unwrap());
    }

    fn back_up(&self, start: BackupStart) -> Result<()> {
        self.back_up_from(self.source(start, false))
    }

    fn restore(&self, name: &str, point: RestorePoint, epoch: Option<u32>) -> Result<()> {
        let (archive, dirs) = (Some(self.path("archive")), Some(self.dirs(name)));
        let snapshot = SnapshotOptions::default();
        let input = open_raw(archive.as_deref())?;
        let check_source = Box::new(|_: &_| Ok(()));
        let wanted = Restore { dirs, members: None, check_source, point, epoch, snapshot };
        restore(&wanted, input, &Silent).map(drop)
    }

    /// The numbers of the znodes that a restore to `point` brings back.
    fn restored(&self, point: RestorePoint) -> Result<Vec<u32>> {
        let result = self.restore("new", point, None);
        assert_eq!(self.path("new").exists(), result.is_ok());
        result?;
        let tree = recover(&self.path("new")).tree;
        fs::remove_dir_all(self.path("new")).unwrap();
        Ok((1..=5).filter(|number| tree.node(&format!("/n{number}")).is_some()).collect())
    }
}

fn recover(dir: &Path) -> Recovered {
    let (layout, options) = (Layout::new(dir, dir), RecoveryOptions::default());
    storage::recover(&RealDisk, &layout, &options, &mut |_| {}).unwrap()
}

/// C-113
#[test]
fn each_restore_writes_the_same_state_in_a_far_later_epoch() {
    let fixture = Fixture::new();
    fs::write(fixture.path("data/version-2/acceptedEpoch"), "7").unwrap();
    fixture.back_up(BackupStart::Newest).unwrap();
    assert_eq!(fixture.restored(RestorePoint::End).unwrap(), [1, 2, 3, 5]);
    let [a, b] = ["a", "b"].map(|name| {
        fixture.restore(name, RestorePoint::End, None).unwrap();
        fs::read(fixture.path(name).join("version-2/snapshot.271700000000")).unwrap()
    });
    assert_eq!(a, b);
    let epochs = recover(&fixture.path("a")).epochs;
    assert_eq!((epochs.accepted, epochs.current), (Some(10_007), Some(10_007)));
    for epoch in [7, u32::MAX] {
        let error = fixture.restore("c", RestorePoint::End, Some(epoch)).unwrap_err();
        assert!(error.contains("out of range"), "{error}");
    }
    fixture.restore("c", RestorePoint::End, Some(8)).unwrap();
    assert_eq!(recover(&fixture.path("c")).tree.last_zxid(), Zxid(8 << 32));
}

#[test]
fn a_restore_drops_the_member_list_of_the_backed_up_ensemble() {
    let fixture = Fixture::new();
    fixture.back_up(BackupStart::Newest).unwrap();
    fixture.restore("new", RestorePoint::End, None).unwrap();
    let tree = recover(&fixture.path("new")).tree;
    assert_eq!(tree.node("/zookeeper/config").unwrap().data(), Some(&b""[..]));
}

/// Every release must restore this archive. Never replace it.
#[test]
fn an_archive_of_format_1_is_restored() {
    let fixture = Fixture::new();
    fs::write(fixture.path("archive"), include_bytes!("fixtures/format-1.tar")).unwrap();
    fixture.restore("new", RestorePoint::End, None).unwrap();
    let tree = recover(&fixture.path("new")).tree;
    assert_eq!(tree.node("/greeting").unwrap().data(), Some(&b"hello"[..]));
}

#[test]
fn a_restore_stops_at_a_covered_zxid_or_time() {
    let fixture = Fixture::new();
    let at = |zxid| RestorePoint::Zxid(Zxid(zxid));
    fixture.back_up(BackupStart::Newest).unwrap();
    assert_eq!(fixture.restored(at(EPOCH_1 + 2)).unwrap(), [1, 2]);
    assert_eq!(fixture.restored(RestorePoint::Time(3999)).unwrap(), [1, 2, 3]);
    for ms in [5000, 5001, 9000] {
        assert_eq!(fixture.restored(RestorePoint::Time(ms)).unwrap(), [1, 2, 3, 5]);
    }
    let times = [1999, 9001].map(RestorePoint::Time);
    for point in times.into_iter().chain([at(EPOCH_1 + 1), at(EPOCH_2 + 3)]) {
        assert!(fixture.restored(point).unwrap_err().contains("does not cover"), "{point:?}");
    }
    assert!(fixture.restored(at(EPOCH_1 + 4)).unwrap_err().contains("no transaction"));
    fixture.back_up(BackupStart::Oldest).unwrap();
    assert_eq!(fixture.restored(at(EPOCH_1 + 1)).unwrap(), [1]);
    assert!(fixture.restored(RestorePoint::Time(999)).unwrap_err().contains("does not cover"));
}

#[test]
fn a_snapshot_without_a_log_covers_the_time_since_its_last_change() {
    let fixture = Fixture::new();
    fixture.remove(&["snapshot.0", "log.100000001", "log.200000001"]);
    fixture.back_up(BackupStart::Newest).unwrap();
    for (ms, is_covered) in [(1999, false), (2000, true), (9000, true), (9001, false)] {
        let restored = fixture.restored(RestorePoint::Time(ms)).ok();
        assert_eq!(restored, is_covered.then(|| vec![1, 2]), "{ms}");
    }
}

#[test]
fn a_missing_log_needs_the_operators_word() {
    let fixture = Fixture::new();
    fixture.remove(&["log.100000001", "log.200000001"]);
    let error = fixture.back_up(BackupStart::Newest).unwrap_err();
    assert!(error.contains("--data-log-dir") && !fixture.path("archive").exists(), "{error}");
    fixture.back_up_from(fixture.source(BackupStart::Newest, true)).unwrap();
    assert_eq!(fixture.restored(RestorePoint::End).unwrap(), [1, 2]);
}

/// C-142
#[test]
fn a_synced_server_is_foreign_only_if_its_session_is_missing_and_cannot_be_local() {
    let fixture = Fixture::new();
    let (own, other) = ("server.1=zk1:2888:3888", "server.1=zk9:2888:3888");
    for (session, members, is_foreign) in
        [(1, other, false), (2, own, false), (2, other, true), (2, "", true)]
    {
        let synced = Synced {
            server: "zk:2181".into(),
            zxid: Zxid(EPOCH_1 + 1),
            session: Some(SessionId(session)),
            members: Some(Members::parse(members)),
        };
        let source = fixture.source(BackupStart::Newest, false);
        let error = fixture.back_up_synced(source, Some(synced)).err();
        assert_eq!(error.is_some(), is_foreign, "{session} {members}: {error:?}");
        assert!(error.is_none_or(|it| it.contains("another installation") && it.contains(own)));
    }
}

#[test]
fn a_gzip_archive_is_restored_only_if_it_is_whole() {
    let fixture = Fixture::new();
    fixture.back_up(BackupStart::Newest).unwrap();
    let mut encoder = flate2::write::GzEncoder::new(Vec::new(), Default::default());
    encoder.write_all(&fs::read(fixture.path("archive")).unwrap()).unwrap();
    let intact = encoder.finish().unwrap();
    let restored = |bytes: &[u8]| {
        fs::write(fixture.path("archive"), bytes).unwrap();
        fixture.restored(RestorePoint::End)
    };
    assert_eq!(restored(&intact).unwrap(), [1, 2, 3, 5]);
    for at in [10, intact.len() / 2, intact.len() - 5, intact.len() - 1] {
        assert!(restored(&intact[..at]).unwrap_err().contains("damaged"), "length {at}");
        let mut flipped = intact.clone();
        flipped[at] ^= 0x10;
        assert!(restored(&flipped).unwrap_err().contains("damaged"), "byte {at}");
    }
}

/// C-140
#[test]
fn a_restore_replaces_only_what_an_unfinished_one_has_left() {
    let fixture = Fixture::new();
    fixture.back_up(BackupStart::Newest).unwrap();
    fixture.restore("new", RestorePoint::End, Some(50)).unwrap();
    let file = |name: &str| fixture.path("new/version-2").join(name);
    assert!(fixture.restore("new", RestorePoint::End, None).unwrap_err().contains("not empty"));
    fs::write(file(storage::RESTORING_FILE), "").unwrap();
    for name in ["log.3200000001", "snapshot.3200000001"] {
        fs::write(file(name), "").unwrap();
        assert!(fixture.restore("new", RestorePoint::End, None).unwrap_err().contains(name));
        fs::remove_file(file(name)).unwrap();
    }
    assert!(fixture.restore("new", RestorePoint::Zxid(Zxid(1)), None).is_err());
    assert!(file(storage::RESTORING_FILE).exists());
    fixture.restore("new", RestorePoint::End, Some(40)).unwrap();
    assert_eq!(recover(&fixture.path("new")).tree.last_zxid(), Zxid(40 << 32));
}

#[test]
fn every_damaged_byte_and_truncation_is_refused() {
    let fixture = Fixture::new();
    fixture.back_up(BackupStart::Newest).unwrap();
    let intact = fs::read(fixture.path("archive")).unwrap();
    let is_refused = |bytes: &[u8]| {
        fs::write(fixture.path("archive"), bytes).unwrap();
        fixture.restored(RestorePoint::End).is_err()
    };
    // The steps are prime, so that they reach every part of a tar block.
    for at in (0..intact.len()).step_by(sample_or(61, 7)) {
        let mut flipped = intact.clone();
        flipped[at] ^= 1;
        assert!(is_refused(&flipped), "byte {at}");
    }
    for length in (0..intact.len()).step_by(61).chain((0..intact.len()).step_by(512)) {
        assert!(is_refused(&intact[..length]), "length {length}");
    }
    assert!(is_refused(&intact.repeat(2)));
    assert!(!is_refused(&[&intact[..], &[0; 512]].concat()));
}

#[test]
fn only_a_directory_without_data_counts_as_empty() {
    let fixture = Fixture::new();
    fixture.back_up(BackupStart::Newest).unwrap();
    for (name, file, is_empty) in [
        ("a", "myid", true),
        ("b", "rookeeper.retention", true),
        ("c", "limits.conf", true),
        ("d", "version-2.old/log.1", true),
        ("e", "version-2/x", false),
        ("f", "snapshot.1", false),
        ("g", "data/version-2/log.1", false),
    ] {
        fs::create_dir_all(fixture.path(name).join(file).parent().unwrap()).unwrap();
        fs::write(fixture.path(name).join(file), "1").unwrap();
        assert_eq!(fixture.restore(name, RestorePoint::End, None).is_ok(), is_empty, "{file}");
        assert_eq!(fixture.path(name).join("version-2/currentEpoch").exists(), is_empty);
    }
}

#[test]
fn a_damaged_snapshot_is_skipped_only_if_the_log_covers_it() {
    let fixture = Fixture::new();
    fs::write(fixture.path("data/version-2/snapshot.100000002"), "damaged\0\0\0\x01/").unwrap();
    fixture.back_up(BackupStart::Newest).unwrap();
    assert_eq!(fixture.restored(RestorePoint::End).unwrap(), [1, 2, 3, 5]);
    fs::remove_file(fixture.path("archive")).unwrap();
    fs::remove_file(fixture.path("data/version-2/log.100000001")).unwrap();
    assert!(fixture.back_up(BackupStart::Newest).unwrap_err().contains("is damaged"));
    assert_eq!(fs::read_dir(fixture.path("")).unwrap().count(), 1);
}

#[test]
fn a_damaged_log_fails_the_backup() {
    let fixture = Fixture::new();
    let path = fixture.path("data/version-2/log.100000001");
    let mut log = fs::read(&path).unwrap();
    log[40] ^= 1;
    fs::write(path, log).unwrap();
    assert!(fixture.back_up(BackupStart::Newest).unwrap_err().contains("checksum"));
}

#[test]
fn selected_files_outlive_a_purge() {
    let fixture = Fixture::new();
    let layout = Layout::new(&fixture.path("data"), &fixture.path("data"));
    let query = BackupQuery { start: BackupStart::Newest, session: None };
    let selected = BackupFiles::select(&RealDisk, &layout, query, &mut |_| {
        drop(fs::remove_dir_all(fixture.path("data")));
    });
    let mut selected = selected.unwrap();
    assert_eq!((selected.range.last, selected.files.len()), (Zxid(EPOCH_2 + 2), 3));
    for file in &mut selected.files {
        assert_eq!(file.bytes(), std::io::copy(file, &mut std::io::sink()).unwrap());
    }
}

/// Backs up from a server that sends this response. Returns the result and the request.
fn download(fixture: &Fixture, response: Vec<u8>) -> (Result<()>, String) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap()).parse().unwrap();
    let server = std::thread::spawn(move || {
        let (mut socket, _) = listener.accept().unwrap();
        let lines = BufReader::new(&socket).lines().map(|line| line.unwrap());
        let request: Vec<String> = lines.take_while(|line| !line.is_empty()).collect();
        socket.write_all(&response).unwrap();
        request.join("\n")
    });
    let authorization = "digest root:sécret".to_owned();
    let download = Download { url, authorization, secure: &|socket| Ok(Box::new(socket)) };
    (fixture.back_up_from(Source::Server(download)), server.join().unwrap())
}

#[test]
fn a_download_is_archived_only_if_it_is_whole() {
    let fixture = Fixture::new();
    let snapshot = fs::read(fixture.path("data/version-2/snapshot.100000002")).unwrap();
    let head = "HTTP/1.1 200 OK\r\nlast_zxid: 0x100000002\r\nTransfer-Encoding: chunked\r\n\r\n";
    let mut response = head.as_bytes().to_vec();
    for chunk in snapshot.chunks(100).chain([&[][..]]) {
        response.extend([format!("{:x}\r\n", chunk.len()).as_bytes(), chunk, b"\r\n"].concat());
    }
    assert!(download(&fixture, response[..300].to_vec()).0.is_err());
    for (rest, cause) in [
        ("403 Forbidden\r\n\r\n{\"error\" : \"No\"}", "403 (No); pass --auth"),
        ("200 OK\r\ncontent-type: application/json\r\n\r\n{\"error\" : \"idle\"}", "200 (idle)"),
        ("302 Found\r\nlocation: /other\r\n\r\n", "status 302"),
        ("200 OK\r\nlast_zxid: 0x1\r\nsnapshot_size: 9\r\ncontent-length: 9\r\n\r\nZKS", "3 of 9"),
        ("200 OK\r\nlast_zxid: 0x1\r\ncontent-length: 9\r\n\r\nZKS", "ends early"),
        ("200", "no HTTP response"),
    ] {
        let error = download(&fixture, format!("HTTP/1.1 {rest}").into()).0.unwrap_err();
        assert!(error.contains(cause), "{error}");
    }
    assert_eq!(fs::read_dir(fixture.path("")).unwrap().count(), 1);
    let (result, request) = download(&fixture, response);
    assert_eq!(result, Ok(()));
    assert!(request.starts_with("GET /commands/snapshot?streaming=true HTTP/1.1\n"), "{request}");
    assert!(request.contains("\nAuthorization: digest root:sécret"), "{request}");
    assert_eq!(fixture.restored(RestorePoint::End).unwrap(), [1, 2]);
}

#[test]
fn urls_are_parsed_strictly() {
    let parse = |text: &str| text.parse::<AdminUrl>().map(|url| format!("{} {url}", url.host));
    assert_eq!(parse("https://[::1]:8443/").unwrap(), "::1 https://[::1]:8443/commands");
    assert_eq!(parse("http://zk/admin/snapshot").unwrap(), "zk http://zk/admin");
    for text in ["zk:8080", "ftp://zk", "http://", "http://a:b@zk", "http://zk:x", "http://zk/a b"]
    {
        assert!(parse(text).is_err(), "{text}");
    }
}
