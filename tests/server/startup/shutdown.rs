//! Shutdown on a signal, and the following restart.

use harness::client::{Session, create_body};
use harness::slow_disk::with_fsync_delay;
use harness::standalone::{folder, settings, start};
use harness::{Kind, Server, Settings, strace};
use rustix::process::Signal;
use wire::{CreateMode, OpCode};

/// Number of requests in flight when the signal arrives.
const IN_FLIGHT: usize = 500;

#[test]
fn sigterm_exits_with_143_and_keeps_acknowledged_writes() {
    check_shutdown_on_signal(Signal::TERM, 143);
}

#[test]
fn sigint_exits_with_130_and_keeps_acknowledged_writes() {
    check_shutdown_on_signal(Signal::INT, 130);
}

#[test]
fn sighup_exits_with_129_and_keeps_acknowledged_writes() {
    check_shutdown_on_signal(Signal::HUP, 129);
}

/// The exit codes match those of a JVM (C-007).
fn check_shutdown_on_signal(signal: Signal, code: i32) {
    let folder = folder();
    let mut server = start(&with_signal_disposition(&settings(&folder), "--default-signal"));
    let mut session = Session::open(server.addr(), 30_000).unwrap();
    session.create("/mine", b"", CreateMode::Ephemeral).unwrap();
    for n in 0..IN_FLIGHT {
        let body = create_body(&format!("/n{n}"), Some(b"x"), CreateMode::Persistent);
        session.queue(OpCode::Create, &body);
    }
    session.connection.flush().unwrap();
    session.reply().unwrap().into_body().unwrap();
    server.signal(signal).unwrap();
    let mut answered = 1;
    while let Some(frame) = session.connection.next_frame().unwrap() {
        assert_eq!(frame.header.err, 0);
        session.last_zxid = frame.header.zxid;
        answered += 1;
    }
    assert_eq!(server.wait(harness::standalone::TIMEOUT).unwrap().code(), Some(code));
    let log = server.log();
    assert!(!log.contains("ERROR") && !log.contains("panicked"), "{log}");

    server.restart().unwrap();
    let mut session = session.reconnect(server.addr()).unwrap();
    let names = session.children("/", false).unwrap();
    assert!(names.len() >= answered + 2, "{} of {answered} znodes exist", names.len());
    assert!((0..answered).all(|n| names.contains(&format!("n{n}"))));
    assert!(session.exists("/mine", false).unwrap().is_some(), "the session survives");
}

/// Sets the signal dispositions explicitly, because the server would inherit any that the test
/// runner ignores.
fn with_signal_disposition(settings: &Settings, how: &str) -> Settings {
    let wrapper = ["env", &format!("{how}=INT,TERM,HUP")].map(String::from).into();
    Settings { wrapper, ..settings.clone() }
}

/// Models `nohup`: closing the terminal must not stop the server.
#[test]
fn a_signal_that_was_ignored_at_its_start_does_not_end_it() {
    let folder = folder();
    let mut server = start(&with_signal_disposition(&settings(&folder), "--ignore-signal"));
    server.signal(Signal::HUP).unwrap();
    server.signal(Signal::INT).unwrap();
    assert_eq!(server.four_letter("ruok").unwrap(), "imok");
    server.kill9().unwrap();
}

/// The log's disk may be full or its reader may be gone. Neither may stop the server.
#[test]
fn server_survives_unwritable_stderr() {
    let folder = folder();
    let full_stderr = ["sh", "-c", "exec \"$@\" 2>/dev/full", "sh"].map(String::from).into();
    let mut server = start(&Settings { wrapper: full_stderr, ..settings(&folder) });
    assert_eq!(server.four_letter("ruok").unwrap(), "imok");
    assert_eq!(server.terminate().unwrap().code(), Some(143));
}

#[test]
fn an_idle_server_ends_at_once_and_leaves_the_directory_free() {
    let folder = folder();
    let mut server = start(&settings(&folder));
    assert_eq!(server.terminate().unwrap().code(), Some(143));
    let second = start(&settings(&folder));
    assert_eq!(second.four_letter("ruok").unwrap(), "imok");
}

/// The start logs some lines after the port has begun to answer. A slow log prolongs that time.
#[test]
fn a_server_that_has_answered_stops_cleanly() {
    let folder = folder();
    let log = format!("--trace-path={}", folder.path().join("server.log").display());
    let slow_log = ["-qq", "-o/dev/null", &log, "--inject=write:delay_exit=300000"];
    let mut server = start(&strace::traced(settings(&folder), &slow_log));
    assert_eq!(server.terminate().unwrap().code(), Some(143));
    assert!(server.log().contains("shutting down"), "{}", server.log());
}

#[test]
fn restart_preserves_state() {
    let folder = folder();
    let mut server = start(&settings(&folder));
    let mut session = Session::open(server.addr(), 30_000).unwrap();
    session.create("/q", b"", CreateMode::Persistent).unwrap();
    let first = session.create("/q/n-", b"", CreateMode::EphemeralSequential).unwrap();
    session.set_data("/q", b"two").unwrap();
    let zxid = session.last_zxid;
    server.terminate().unwrap();
    server.restart().unwrap();

    let mut session = session.reconnect(server.addr()).unwrap();
    let second = session.create("/q/n-", b"", CreateMode::EphemeralSequential).unwrap();
    assert_eq!((first.as_str(), second.as_str()), ("/q/n-0000000000", "/q/n-0000000001"));
    assert_eq!(session.last_zxid, zxid.next());
    let (data, stat) = session.get_data("/q", false).unwrap();
    assert_eq!((data.as_deref(), stat.version), (Some(&b"two"[..]), 1));
    let owner = session.exists(&first, false).unwrap().unwrap().ephemeral_owner;
    assert_eq!(owner, session.id.0);
    let other = Session::open(server.addr(), 30_000).unwrap();
    assert_ne!(other.id, session.id);
}

/// The log has everything that the snapshot would, so shutdown does not wait for a large tree to be
/// written.
#[test]
fn shutdown_aborts_a_snapshot_in_progress() {
    let folder = folder();
    let settings = settings(&folder);
    let mut server = start(&settings);
    let mut session = Session::open(server.addr(), 30_000).unwrap();
    for n in 0..20 {
        session.create(&format!("/large{n}"), &[7; 800_000], CreateMode::Persistent).unwrap();
    }
    // A stop does wait for the snapshot of a start (C-008), so get that one out of the way.
    server.restart().unwrap();
    server.terminate().unwrap();

    let slow = with_fsync_delay(settings.clone().property("zookeeper.snapCount=4"), 200_000);
    let mut server = Server::start(Kind::rookeeper(), &slow).unwrap();
    let mut session = Session::open(server.addr(), 30_000).unwrap();
    let files = server.files();
    let names = || {
        let entries = std::fs::read_dir(&files).unwrap();
        entries.map(|entry| entry.unwrap().file_name().into_string().unwrap()).collect::<Vec<_>>()
    };
    let is_begun = || names().iter().any(|name| name.starts_with("unfinished."));
    let mut written = 0;
    while !is_begun() {
        session.create(&format!("/small{written}"), b"", CreateMode::Persistent).unwrap();
        written += 1;
        assert!(written < 10, "no snapshot started");
    }
    let before = names();
    server.terminate().unwrap();
    assert!(server.log().contains("snapshot canceled by shutdown"), "{}", server.log());
    assert!(names().iter().all(|name| before.contains(name)) && !is_begun(), "{:?}", names());

    let server = start(&settings);
    let mut session = Session::open(server.addr(), 30_000).unwrap();
    assert_eq!(session.children("/", false).unwrap().len(), 21 + written);
}
