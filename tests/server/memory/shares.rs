//! Clients that ask for far more than their connection's share, and keep reading. None may be
//! disconnected, and the server must stay within its memory limit.

use std::thread;
use std::time::Duration;

use harness::client::{Session, encoded, watch_body};
use harness::slow_disk::{STALL_FILE, with_fsync_delay};
use harness::standalone::{folder, settings, start};
use harness::{Server, assert_soon};
use tempfile::TempDir;
use wire::{CreateMode, OpCode, SetDataRequest};

const LIMIT_MIB: u64 = 256;
const LARGE: usize = 1_000_000;
const PATH: &str = "/value";

fn start_with_value(folder: &TempDir, bytes: usize) -> Server {
    let settings = settings(folder).line(format!("rookeeper.memoryLimit={LIMIT_MIB}m"));
    let server = start(&with_fsync_delay(settings, 0));
    open(&server).create(PATH, &vec![0; bytes], CreateMode::Persistent).unwrap();
    server
}

fn open(server: &Server) -> Session {
    Session::open(server.addr(), 30_000).unwrap()
}

fn queue_set(session: &mut Session, path: &str, bytes: usize) {
    let request = SetDataRequest { path: path.into(), data: Some(&vec![1; bytes]), version: -1 };
    session.queue(OpCode::SetData, &encoded(&request));
}

fn queue_gets(session: &mut Session, count: usize) {
    for _ in 0..count {
        session.queue(OpCode::GetData, &watch_body(PATH, false));
    }
}

/// Sends the queued requests, and returns how many of the replies have the large value.
fn count_large_replies(session: &mut Session, replies: usize) -> usize {
    session.connection.flush().unwrap();
    let is_large = |_: &usize| session.reply().unwrap().into_body().unwrap().len() > LARGE;
    (0..replies).filter(is_large).count()
}

fn assert_no_eviction(server: &Server) {
    let log = server.log();
    assert!(!log.contains("closing slow client") && !log.contains("memory low"), "{log}");
    server.check_peak(LIMIT_MIB).unwrap();
}

#[test]
fn large_reads_between_writes_are_served_just_after_a_restart() {
    let folder = folder();
    let mut server = start_with_value(&folder, LARGE);
    server.restart().unwrap();

    let mut session = open(&server);
    queue_set(&mut session, "/", 0);
    queue_gets(&mut session, 300);
    queue_set(&mut session, PATH, 0);
    assert_eq!(count_large_replies(&mut session, 302), 300);
    assert_no_eviction(&server);
}

#[test]
fn reads_of_the_sessions_own_large_write_are_served_before_its_next_one() {
    let folder = folder();
    let server = start_with_value(&folder, 0);

    let mut session = open(&server);
    queue_set(&mut session, PATH, LARGE);
    queue_gets(&mut session, 300);
    queue_set(&mut session, PATH, 0);
    assert_eq!(count_large_replies(&mut session, 302), 300);
    assert_no_eviction(&server);
}

#[test]
fn reads_that_another_clients_pending_write_enlarges_are_served() {
    check_enlarged_reads(0);
}

/// The write forces the server to answer all reads at once.
#[test]
fn enlarged_reads_before_a_write_are_served() {
    check_enlarged_reads(1);
}

fn check_enlarged_reads(later_writes: usize) {
    let folder = folder();
    let server = start_with_value(&folder, 0);
    let (mut writer, mut reader) = (open(&server), open(&server));
    let await_outstanding = |count| {
        assert_soon("requests wait", || server.metric("zk_outstanding_requests").unwrap() >= count);
    };

    // The reads arrive while the tree still has the empty value.
    let stall = server.settings().folder.join(STALL_FILE);
    std::fs::write(&stall, "").unwrap();
    queue_set(&mut writer, PATH, LARGE);
    writer.connection.flush().unwrap();
    await_outstanding(1);

    queue_set(&mut reader, "/", 0);
    queue_gets(&mut reader, 300);
    (0..later_writes).for_each(|_| queue_set(&mut reader, "/", 0));
    reader.connection.flush().unwrap();
    await_outstanding(300);
    std::fs::remove_file(stall).unwrap();

    assert_eq!(count_large_replies(&mut reader, 301 + later_writes), 300);
    assert_no_eviction(&server);
}

/// Like kazoo, this client reads nothing while it sends.
#[test]
fn large_writes_are_read_behind_unread_replies_with_one_value() {
    let folder = folder();
    let server = start_with_value(&folder, LARGE);

    let mut session = open(&server);
    queue_gets(&mut session, 40);
    (0..40).for_each(|_| queue_set(&mut session, PATH, LARGE));
    session.connection.flush().unwrap();

    // The writes have replaced the value, and must not show in these replies.
    for _ in 0..40 {
        let body = session.reply().unwrap().into_body().unwrap();
        assert!(body[4..][..LARGE].iter().all(|byte| *byte == 0));
    }
    assert_eq!(count_large_replies(&mut session, 40), 0);
    assert_no_eviction(&server);
}

/// Each reply keeps a value that the tree has dropped.
#[test]
fn replies_with_overwritten_values_stay_within_the_limit() {
    let folder = folder();
    let server = start_with_value(&folder, LARGE);
    let (mut writer, mut reader) = (open(&server), open(&server));

    for _ in 0..300 {
        queue_gets(&mut reader, 1);
        reader.connection.flush().unwrap();
        queue_set(&mut writer, PATH, LARGE);
        assert_eq!(count_large_replies(&mut writer, 1), 0);
    }
    assert_eq!(count_large_replies(&mut reader, 300), 300);
    assert_no_eviction(&server);
}

/// The kernel hides slow reading, so only the client's input shows that it is alive.
#[test]
fn a_client_at_its_share_keeps_its_session_while_it_sends() {
    const TIMEOUT_MS: i32 = 4000;
    const HEARTBEATS: usize = 20;
    let folder = folder();
    let server = start_with_value(&folder, LARGE);

    let open_at_share = |path| {
        let mut session = Session::open(server.addr(), TIMEOUT_MS).unwrap();
        session.create(path, b"", CreateMode::Ephemeral).unwrap();
        queue_gets(&mut session, 200);
        session.connection.flush().unwrap();
        session
    };
    let _frozen = open_at_share("/frozen");
    let mut alive = open_at_share("/alive");

    for _ in 0..HEARTBEATS {
        thread::sleep(Duration::from_millis(500));
        queue_gets(&mut alive, 1);
        alive.connection.flush().unwrap();
    }

    let mut observer = open(&server);
    assert!(observer.exists("/alive", false).unwrap().is_some(), "{}", server.log());
    assert_eq!(count_large_replies(&mut alive, 200 + HEARTBEATS), 200 + HEARTBEATS);
    assert_soon("the frozen client's session expires", || {
        observer.exists("/frozen", false).unwrap().is_none()
    });
}

#[test]
fn many_clients_with_large_reads_between_writes_are_all_served() {
    let folder = folder();
    let server = start_with_value(&folder, LARGE);

    let read = |mut session: Session| {
        for _ in 0..5 {
            queue_set(&mut session, "/", 0);
            queue_gets(&mut session, 10);
        }
        assert_eq!(count_large_replies(&mut session, 55), 50);
    };
    thread::scope(|scope| {
        for session in (0..16).map(|_| open(&server)) {
            scope.spawn(move || read(session));
        }
    });
    assert_no_eviction(&server);
}

#[test]
fn clients_that_pause_within_their_shares_are_served_afterward() {
    let folder = folder();
    let server = start_with_value(&folder, LARGE);

    let mut sessions = Vec::from_iter((0..8).map(|_| open(&server)));
    for session in &mut sessions {
        queue_gets(session, 40);
        session.connection.flush().unwrap();
    }

    // As in a garbage collection. The shares and each client's last reply overdraw the pool.
    thread::sleep(Duration::from_secs(2));
    for session in &mut sessions {
        assert_eq!(count_large_replies(session, 40), 40);
    }
    assert_no_eviction(&server);
}
