//! Damaged logs: gaps, truncated files, stray backups and zeroed blocks.

use std::fs;

use base::{SessionId, Zxid};
use harness::fixtures::{LOG_HEADER, Snapshot, create, created, entry, log};
use storage::{DataDirectory, DirectoryOptions};
use wire::{CreateMode, Txn};

use crate::server::known_faults::{Fixture, open};

/// Asserts that the start fails, and that the message names `file` and contains `words`, such as a
/// zxid and the recovery label.
#[track_caller]
fn assert_start_fails(fixture: &Fixture, file: &str, words: &[&str]) {
    let refusal = fixture.start_failure();
    assert_eq!(refusal.code, Some(1), "{}", refusal.log);
    let file = fixture.file(file).display().to_string();
    for word in words.iter().chain([&file.as_str()]) {
        assert!(refusal.log.contains(word), "{word:?} is missing:\n{}", refusal.log);
    }
}

/// Starts the server. Returns the root's children except `zookeeper`, and the server's log.
fn started(fixture: &Fixture) -> (Vec<String>, String) {
    let server = fixture.start();
    let mut names = open(&server).children("/", false).unwrap();
    names.retain(|name| name != "zookeeper");
    (names, server.log())
}

/// ZOOKEEPER-1277, ZOOKEEPER-2789: the zxid counter carries into the epoch, and nothing is lost.
#[test]
fn fault_22_1277_the_counter_of_zxids_rolls_over() {
    let fixture = Fixture::new();
    fixture.put("snapshot.fffffffc", &Snapshot::fresh().encode());
    let mut server = fixture.start();
    let mut session = open(&server);
    let paths = ["/a", "/b", "/c", "/d"];
    let zxids = paths.map(|path| {
        session.create(path, b"", CreateMode::Persistent).unwrap();
        session.last_zxid.0
    });
    assert_eq!(zxids, [0xffff_fffe, 0xffff_ffff, 0x1_0000_0000, 0x1_0000_0001]);
    server.restart().unwrap();
    let mut session = session.reconnect(server.addr()).unwrap();
    assert_eq!(session.children("/", false).unwrap(), ["a", "b", "c", "d", "zookeeper"]);
    session.create("/e", b"", CreateMode::Persistent).unwrap();
    assert_eq!(session.last_zxid.0, 0x1_0000_0002);
}

/// ZOOKEEPER-1489: truncated entries must not reappear after new entries are written.
#[test]
fn fault_30_1489_nothing_stale_is_read_after_a_truncation() {
    let fixture = Fixture::new().initialized();
    let entries: Vec<Vec<u8>> = (1..=9).map(|n| create(n, &format!("/n{n}"))).collect();
    let mut bytes = log(&entries);
    bytes.resize(bytes.len() + 9000, 0);
    fixture.put("log.1", &bytes);
    fixture.put("log.a", &log(&[create(10, "/n10")]));
    let data_dir = fixture.settings.data_dir.clone();
    let options = DirectoryOptions { data_log_dir: data_dir.clone(), data_dir, autocreate: false };
    DataDirectory::open(&options).unwrap().truncate(Zxid(3)).unwrap();
    let mut server = fixture.start();
    let mut names = vec!["n1", "n2", "n3", "zookeeper"];
    for new in ["fresh-1", "fresh-2"] {
        let mut session = open(&server);
        assert_eq!(session.children("/", false).unwrap(), names);
        session.create(&format!("/{new}"), b"", CreateMode::Persistent).unwrap();
        session.close().unwrap();
        names.push(new);
        names.sort_unstable();
        server.restart().unwrap();
    }
}

/// Older Apache servers silently replayed across the gap, and 3.9 also refuses to start (C-016).
#[test]
fn fault_31_a_missing_log_file_stops_the_start_with_file_and_zxid() {
    let fixture = Fixture::new().initialized();
    fixture.put("log.1", &log(&[create(1, "/n1"), create(2, "/n2")]));
    fixture.put("log.5", &log(&[create(5, "/n5")]));
    assert_start_fails(&fixture, "log.5", &["0x2", "transactions are missing", "log-gap"]);
    fixture.put("log.3", &log(&[create(3, "/n3"), create(4, "/n4")]));
    assert_eq!(started(&fixture).0, ["n1", "n2", "n3", "n4", "n5"]);
}

/// The first log after the snapshot is missing, as the next log's name shows.
#[test]
fn fault_31_a_missing_first_log_stops_the_start_too() {
    let fixture = Fixture::new().initialized();
    fixture.put("log.3", &log(&[create(3, "/n3")]));
    assert_start_fails(&fixture, "log.3", &["0x0", "log-gap"]);
}

/// Java logs an error and continues with two histories mixed (C-016).
#[test]
fn fault_31_a_zxid_that_goes_backwards_stops_the_start() {
    let fixture = Fixture::new().initialized();
    fixture.put("log.1", &log(&[create(1, "/n1"), create(2, "/n2")]));
    fixture.put("log.3", &log(&[create(3, "/n3"), create(2, "/other")]));
    assert_start_fails(&fixture, "log.3", &["0x2", "0x3", "log-backwards"]);
}

#[test]
fn fault_31_two_transactions_of_one_zxid_stop_the_start() {
    let fixture = Fixture::new().initialized();
    let other = entry(2, SessionId(9), Txn::Create(created("/other")));
    fixture.put("log.1", &log(&[create(1, "/n1"), create(2, "/n2"), other]));
    assert_start_fails(&fixture, "log.1", &["0x2", "log-conflict"]);
}

/// Nothing in such a file was ever acknowledged. Java fails to start (C-015).
#[test]
fn fault_31b_1621_a_newest_log_cut_in_its_header_does_not_stop_the_start() {
    for bytes in [&[][..], &LOG_HEADER[..3], &LOG_HEADER[..15], &[0; 9000]] {
        let fixture = Fixture::new().initialized();
        fixture.put("log.1", &log(&[create(1, "/n1"), create(2, "/n2")]));
        fixture.put("log.3", bytes);
        let (names, server_log) = started(&fixture);
        assert_eq!(names, ["n1", "n2"]);
        let file = fixture.file("log.3").display().to_string();
        assert!(server_log.contains(&file) && server_log.contains("WARN"), "{server_log}");
        // The server accepts writes and survives another restart.
        let mut server = fixture.start();
        let mut session = open(&server);
        session.create("/n4", b"", CreateMode::Persistent).unwrap();
        server.restart().unwrap();
        assert!(open(&server).exists("/n4", false).unwrap().is_some());
    }
}

/// An older log without a header once held transactions, as the next log's name shows.
#[test]
fn fault_31b_1621_an_older_log_cut_in_its_header_stops_the_start() {
    let fixture = Fixture::new().initialized();
    fixture.put("log.1", &LOG_HEADER[..7]);
    fixture.put("log.3", &log(&[create(3, "/n3")]));
    assert_start_fails(&fixture, "log.1", &["log-header-lost"]);
}

/// Java reads `log.5.bak` as `log.5` (C-014).
#[test]
fn fault_31b_a_backup_of_a_log_is_no_log() {
    let fixture = Fixture::new().initialized();
    fixture.put("log.1", &log(&[create(1, "/n1"), create(2, "/n2")]));
    let names = ["log.3.bak", "log.3~", "log.03", "log.3.gz", "LOG.3", "log.", "snapshot.3.tmp"];
    for name in names {
        fixture.put(name, &log(&[create(3, "/stale")]));
    }
    let (nodes, server_log) = started(&fixture);
    assert_eq!(nodes, ["n1", "n2"]);
    for name in names {
        let file = fixture.file(name);
        assert!(
            server_log.contains(&format!("{}:", file.display())),
            "{name} is not named:\n{server_log}"
        );
        assert_eq!(fs::read(file).unwrap(), log(&[create(3, "/stale")]), "{name}");
    }
}

/// Java treats a zero length as the end of the file and continues with the next one, silently
/// losing the entries after a zeroed block.
#[test]
fn fault_32_a_zeroed_block_stops_the_start_or_is_logged() {
    let whole = log(&[create(1, "/n1"), create(2, "/n2"), create(3, "/n3"), create(4, "/n4")]);
    let second = LOG_HEADER.len() + create(1, "/n1").len();
    let third = second + create(2, "/n2").len();
    let mut zeroed = whole.clone();
    zeroed[second..third].fill(0);

    // If another log follows, the gap is detected.
    let fixture = Fixture::new().initialized();
    fixture.put("log.1", &zeroed);
    fixture.put("log.5", &log(&[create(5, "/n5")]));
    assert_start_fails(&fixture, "log.5", &["0x1", "log-gap"]);

    // In the newest log, the block looks like a torn write, but the server logs it.
    let fixture = Fixture::new().initialized();
    fixture.put("log.1", &zeroed);
    let (names, server_log) = started(&fixture);
    assert_eq!(names, ["n1"]);
    assert!(server_log.contains("data-behind-end"), "{server_log}");
}

#[test]
fn fault_32_a_damaged_entry_stops_the_start_with_its_offset() {
    let mut bytes = log(&[create(1, "/n1"), create(2, "/n2"), create(3, "/n3")]);
    let second = LOG_HEADER.len() + create(1, "/n1").len();
    bytes[second + 40] ^= 1;
    let fixture = Fixture::new().initialized();
    fixture.put("log.1", &bytes);
    assert_start_fails(&fixture, "log.1", &["0x1", &format!("at offset {second}"), "log-checksum"]);
}

/// A tail torn by a crash is not corruption: all acknowledged entries precede it.
#[test]
fn fault_32_a_torn_tail_is_ignored_and_logged() {
    let whole = log(&[create(1, "/n1"), create(2, "/n2"), create(3, "/n3")]);
    for cut in [1, 5, 30, create(3, "/n3").len() - 13] {
        let fixture = Fixture::new().initialized();
        let mut bytes = whole[..whole.len() - cut].to_vec();
        bytes.resize(bytes.len() + 5000, 0);
        fixture.put("log.1", &bytes);
        let (names, server_log) = started(&fixture);
        assert_eq!(names, ["n1", "n2"], "{cut}");
        assert!(server_log.contains("torn-tail"), "{server_log}");
    }
}
