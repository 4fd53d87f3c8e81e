//! Missing or damaged snapshots. The server must never fall back to an empty tree.

use std::fs;

use harness::fixtures::{Node, Snapshot, create, log};
use harness::{Kind, Release, Server, StartFailure, Workspace, assert_soon};
use wire::{CreateMode, StatPersisted};

use crate::server::known_faults::{Fixture, open};

/// Builds a data directory with three snapshots after the initial one, and their logs.
fn with_snapshots() -> Fixture {
    let fixture = Fixture::new().property("zookeeper.snapCount=10");
    let mut server = fixture.start();
    let mut session = open(&server);
    let snapshots = || {
        let names = fs::read_dir(fixture.file("")).unwrap().flatten();
        names.filter(|entry| entry.file_name().to_string_lossy().starts_with("snapshot.")).count()
    };
    let mut n = 0;
    while snapshots() < 4 {
        session.create(&format!("/n{n}"), b"x", CreateMode::Persistent).unwrap();
        n += 1;
    }
    server.terminate().unwrap();
    fs::remove_file(server.log_path()).unwrap();
    fixture
}

fn names(server: &Server) -> Vec<String> {
    open(server).children("/", false).unwrap()
}

fn snapshots(fixture: &Fixture) -> Vec<std::path::PathBuf> {
    let mut found: Vec<_> = fs::read_dir(fixture.file(""))
        .unwrap()
        .flatten()
        .map(|entry| entry.path())
        .filter(|path| path.file_name().unwrap().to_string_lossy().starts_with("snapshot."))
        .collect();
    let zxid = |path: &std::path::PathBuf| {
        i64::from_str_radix(path.extension().unwrap().to_str().unwrap(), 16).unwrap()
    };
    found.sort_by_key(zxid);
    found
}

#[track_caller]
fn assert_start_fails(fixture: &Fixture, label: &str) {
    let StartFailure { code, log } = fixture.start_failure();
    assert_eq!(code, Some(1), "{log}");
    assert!(log.contains(label), "{label} is missing:\n{log}");
}

/// ZOOKEEPER-2325, ZOOKEEPER-3644: logs without a snapshot are not replayed onto an empty tree,
/// unless the operator allows it.
#[test]
fn fault_30_2325_a_log_without_any_snapshot_stops_the_start() {
    let fixture = Fixture::new();
    fixture.put("log.1", &log(&[create(1, "/n1"), create(2, "/n2")]));
    assert_start_fails(&fixture, "log-without-snapshot");
    let trusting = fixture.property("zookeeper.snapshot.trust.empty=true");
    assert_eq!(names(&trusting.start()), ["n1", "n2", "zookeeper"]);
}

#[test]
fn fault_30_2325_snapshots_that_are_all_damaged_stop_the_start() {
    let fixture = with_snapshots();
    for path in snapshots(&fixture) {
        let mut bytes = fs::read(&path).unwrap();
        let middle = bytes.len() / 2;
        bytes[middle] ^= 0xff;
        fs::write(&path, bytes).unwrap();
    }
    assert_start_fails(&fixture, "no-valid-snapshot");
    for path in snapshots(&fixture) {
        fs::write(&path, b"").unwrap();
    }
    assert_start_fails(&fixture, "no-valid-snapshot");
}

/// A snapshot truncated by a crash is skipped only because the log covers it.
#[test]
fn fault_30_a_newest_snapshot_cut_short_is_made_up_for_by_the_log() {
    let fixture = with_snapshots();
    let whole = names(&fixture.start());
    let newest = snapshots(&fixture).pop().unwrap();
    let bytes = fs::read(&newest).unwrap();
    fs::write(&newest, &bytes[..bytes.len() - 20]).unwrap();
    let server = fixture.start();
    assert_eq!(names(&server), whole);
    let server_log = server.log();
    assert!(
        server_log.contains(&newest.display().to_string()) && server_log.contains("WARN"),
        "{server_log}"
    );
}

/// If the log does not cover a damaged snapshot, skipping it would silently lose committed writes
/// (C-016).
#[test]
fn fault_30_a_newest_snapshot_that_the_log_does_not_reach_stops_the_start() {
    let fixture = Fixture::new().initialized();
    fixture.put("log.1", &log(&[create(1, "/n1")]));
    fixture.put("snapshot.9", b"ZKSN and no more");
    assert_start_fails(&fixture, "snapshot-beyond-log");
}

/// ZOOKEEPER-3231: a purge never removes the last valid snapshot, even if newer ones are damaged.
#[test]
fn fault_30_3231_a_purge_keeps_what_a_start_needs() {
    let fixture = with_snapshots();
    let whole = names(&fixture.start());
    for path in snapshots(&fixture).iter().rev().take(2) {
        fs::write(path, b"damaged").unwrap();
    }
    let data_dir = &fixture.settings.data_dir;
    let layout = storage::Layout::new(data_dir, data_dir);
    storage::purge(&storage::RealDisk, &layout, 1, &mut |_| {}).unwrap();
    assert_eq!(names(&fixture.start()), whole);
}

/// The stacks are small here, so that a recursion would overflow them at a moderate depth.
#[test]
fn a_very_deep_tree_is_loaded_saved_and_printed() {
    const DEPTH: usize = 2500;
    let mut snapshot = Snapshot::fresh();
    let stat = StatPersisted::default();
    let node = |depth| Node { path: "/a".repeat(depth), data: None, acl: -1, stat };
    snapshot.nodes.extend((1..=DEPTH).map(node));

    let mut fixture = Fixture::new();
    fixture.settings.env.push(("RUST_MIN_STACK".into(), (512 << 10).to_string()));
    fixture.put("snapshot.0", &snapshot.encode());
    let deepest = "/a".repeat(DEPTH + 1);
    fixture.put("log.1", &log(&[create(1, &deepest)]));

    let mut server = fixture.start();
    let script = format!("ulimit -s 1024; rookeeper tree /a --server {} | tail -1", server.addr());
    assert_eq!(Workspace::without_server().stdout(&script), format!("{DEPTH} znodes\n"));

    let saved = fixture.file("snapshot.1");
    assert_soon("the start has written a snapshot", || saved.exists());
    server.restart_as(Kind::Java(Release::V3_10)).unwrap();
    assert!(open(&server).exists(&deepest, false).unwrap().is_some());

    let script = format!("ulimit -s 1024; rookeeper snapshot -json {}", saved.display());
    let json = Workspace::without_server().stdout(&script);
    assert_eq!(json.matches(r#""name":"a""#).count(), DEPTH + 1);
}
