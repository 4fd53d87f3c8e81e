//! Full or failing disks. The server must log the error and exit, lose no acknowledged write, and
//! be able to restart.

use std::time::{Duration, Instant};

use harness::client::{Session, create_body};
use harness::small_disk::SmallDisk;
use harness::standalone::{TIMEOUT, folder, settings, start};
use harness::strace::traced;
use harness::{Kind, Server, Settings, assert_soon};
use wire::{CreateMode, OpCode, ReplyHeader, RequestHeader};

/// The exit code after a disk failure (C-012).
const DISK_FAILED: Option<i32> = Some(10);

/// Creates znodes one at a time until a create fails. Returns the number acknowledged.
fn create_until_gone(session: &mut Session, data: &[u8]) -> usize {
    (0..2000)
        .find(|n| session.create(&format!("/n{n}"), data, CreateMode::Persistent).is_err())
        .expect("the disk never failed")
}

/// Checks that all acknowledged znodes are intact, and that no unrequested ones exist.
fn check(server: &Server, acknowledged: usize, data: &[u8]) {
    let mut session = Session::open(server.addr(), 30_000).unwrap();
    for n in 0..acknowledged {
        let found = session.get_data(&format!("/n{n}"), false).unwrap().0;
        assert!(found.as_deref() == Some(data), "/n{n} is not what was written");
    }
    let there = session.children("/", false).unwrap().len() - 1;
    // The create that was in flight may or may not have committed.
    assert!((acknowledged..=acknowledged + 1).contains(&there), "{there} of {acknowledged}");
    session.create("/goes-on", b"", CreateMode::Persistent).unwrap();
}

#[test]
fn fault_29_3701_a_full_disk_stops_the_server_and_room_starts_it_again() {
    let folder = folder();
    let disk = SmallDisk::mount(&folder.path().join("small"), 30).unwrap();
    disk.fill(3 << 20).unwrap();
    let settings = settings(&folder).data_dir(disk.path().join("data"));
    let mut server = start(&settings);
    let data = vec![7; 100_000];
    let acknowledged = {
        let mut session = Session::open(server.addr(), 30_000).unwrap();
        create_until_gone(&mut session, &data)
    };
    assert!(acknowledged >= 10, "{acknowledged}");
    assert_eq!(server.wait(TIMEOUT).unwrap().code(), DISK_FAILED);
    let log = server.log();
    let file = disk.path().join("data/version-2/log.1");
    for words in [file.to_str().unwrap(), "No space left", "free space"] {
        assert!(log.contains(words), "{words:?} is missing:\n{log}");
    }
    disk.free_space().unwrap();
    server.restart().unwrap();
    check(&server, acknowledged, &data);
}

/// Makes each thread's `call` fail with `error` from the `nth` call on. `others` are extra strace
/// arguments, such as a path filter.
fn failing(settings: &Settings, call: &str, error: &str, nth: u32, others: &[&str]) -> Settings {
    let fault = format!("--inject={call}:error={error}:when={nth}+");
    let trace = format!("--trace={call}");
    let arguments = [&["-qq", "-o", "/dev/null", &trace, &fault], others].concat();
    traced(settings.clone(), &arguments)
}

/// strace counts calls per thread, here only those on the log. A new log is fsynced once before the
/// first batch. Then there is one batch for the session and one for each create.
#[test]
fn fault_29_2247_a_failed_write_or_sync_is_never_acknowledged() {
    for (call, error, words) in [
        ("fdatasync", "EIO", "Input/output error"),
        ("fdatasync", "ENOSPC", "No space left"),
        ("pwrite64", "EIO", "Input/output error"),
        ("ftruncate", "ENOSPC", "No space left"),
    ] {
        println!("case: {call} fails with {error}");
        let folder = folder();
        let settings = settings(&folder);
        // Create the database first, so that only the log's calls are counted.
        start(&settings).terminate().unwrap();
        let nth = match call {
            "ftruncate" => 2,
            _ => 6,
        };
        let log = folder.path().canonicalize().unwrap().join("data/version-2/log.1");
        let on_log = format!("--trace-path={}", log.display());
        let failing = failing(&settings, call, error, nth, &[&on_log]);
        let mut server = Server::start(Kind::rookeeper(), &failing).unwrap();
        let data = vec![7; 20_000];
        let mut session = Session::open(server.addr(), 30_000).unwrap();
        let acknowledged = create_until_gone(&mut session, &data);
        if call == "fdatasync" {
            assert_eq!(acknowledged, 3, "header, session and three creates were synced");
        }
        assert_eq!(server.wait(TIMEOUT).unwrap().code(), DISK_FAILED, "{}", server.log());
        let log = server.log();
        assert!(log.contains(words) && log.contains("version-2/log."), "{call}: {log}");

        drop(server);
        check(&start(&settings), acknowledged, &data);
    }
}

/// A snapshot only speeds up the next start. The log still has every transaction.
#[test]
fn a_snapshot_that_cannot_be_written_does_not_end_the_server() {
    let folder = folder();
    let settings = settings(&folder).property("zookeeper.snapCount=10");
    start(&settings).terminate().unwrap();
    let server =
        Server::start(Kind::rookeeper(), &failing(&settings, "rename", "EIO", 1, &[])).unwrap();
    let mut session = Session::open(server.addr(), 30_000).unwrap();
    for n in 0..30 {
        session.create(&format!("/n{n}"), b"x", CreateMode::Persistent).unwrap();
    }
    assert_soon("a failed snapshot is counted", || {
        server.metric("zk_snapshot_error_count").unwrap() > 0
    });
    session.create("/n30", b"x", CreateMode::Persistent).unwrap();
    assert!(server.log().contains("Input/output error"), "{}", server.log());
    drop(server);
    check(&start(&settings), 31, b"x");
}

/// Backpressure stops the server from reading a client's pings while the disk stalls. The session
/// must not expire because of that.
#[test]
fn stalled_disk_expires_no_session() {
    let folder = folder();
    let settings = settings(&folder).line("tickTime=500");
    start(&settings).terminate().unwrap();
    let log = folder.path().canonicalize().unwrap().join("data/version-2/log.1");
    // The fourth fsync stalls: it follows those of the header, the session and one create.
    let stall = "--inject=fdatasync:delay_exit=8000000:when=4";
    let on_log = format!("--trace-path={}", log.display());
    let stall = ["-qq", "-o", "/dev/null", "--trace=fdatasync", stall, &on_log];
    let server = Server::start(Kind::rookeeper(), &traced(settings, &stall)).unwrap();
    let mut session = Session::open(server.addr(), 1500).unwrap();
    session.create("/mine", b"", CreateMode::Ephemeral).unwrap();
    let requests = 2000;
    for n in 0..requests {
        session
            .queue(OpCode::Create, &create_body(&format!("/n{n}"), None, CreateMode::Persistent));
    }
    let ping = RequestHeader { xid: ReplyHeader::PING_XID, op: OpCode::Ping.code() };

    // Only a client that keeps pinging is alive. The first reply ends the stall.
    let begun = Instant::now();
    let mut pings = 0;
    session.connection.set_timeout(Duration::from_millis(100)).unwrap();
    loop {
        pings += 1;
        session.connection.queue(ping, &[]);
        session.connection.flush().unwrap();
        if let Ok(frame) = session.connection.next_frame() {
            assert!(frame.is_some(), "the session expired");
            break;
        }
        assert!(begun.elapsed() < Duration::from_secs(60), "the stall does not end");
    }
    assert!(begun.elapsed() > Duration::from_secs(5), "the disk did not stall");

    session.connection.set_timeout(TIMEOUT).unwrap();
    for _ in 1..requests + pings {
        assert!(session.connection.next_frame().unwrap().is_some(), "the session expired");
    }
    assert!(session.exists("/mine", false).unwrap().is_some(), "the session expired");
}
