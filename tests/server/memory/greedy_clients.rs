//! Clients that demand several times the server's memory (C-042). The server must stay within its
//! limit, keep serving healthy clients, and release the memory afterwards.

use std::io::Write;
use std::net::TcpStream;

use harness::bad_clients::raise_file_limit;
use harness::client::{Session, create_body, encoded, watch_body};
use harness::ensemble::Ensemble;
use harness::standalone::{folder, settings, start};
use harness::{Server, Settings, assert_soon, ours};
use rustix::process::Signal;
use tempfile::TempDir;
use wire::{CreateMode, ErrorCode, MultiHeader, OpCode, SetDataRequest, WriteRequest};

use crate::server::limits::bad_clients::with_healthy_client;

const LIMIT_BYTES: u64 = 256 << 20;

fn within_limit(mut settings: Settings) -> Settings {
    let line = format!("ulimit -m {}; exec \"$@\"", LIMIT_BYTES >> 10);
    settings.wrapper = ["sh", "-c", &line, "sh"].map(String::from).into();
    settings
}

/// Starts a server with a memory limit and one large znode.
fn limited(folder: &TempDir) -> Server {
    let server = start(&within_limit(settings(folder)));
    open(&server).create("/large", &large(), CreateMode::Persistent).unwrap();
    server
}

fn large() -> Vec<u8> {
    vec![7; 900_000]
}

fn open(server: &Server) -> Session {
    Session::open(server.addr(), 30_000).unwrap()
}

/// Asserts that memory is released and that the peak stayed below the limit, at which the OOM
/// killer would act.
fn assert_memory_released(server: &Server) {
    // The resident pages of the executable do not count. In a test build they are most of the rest.
    assert_soon("memory is released", || {
        let used = proc_value(&format!("{}/status", server.pid()), "RssAnon");
        let used_kib: u64 = used.trim_end_matches(" kB").parse().unwrap();
        used_kib * 1024 < LIMIT_BYTES / 8
    });

    let peak = server.usage().unwrap().peak_bytes;
    println!("peak of {} MiB, limit {}", peak >> 20, LIMIT_BYTES >> 20);
    assert!(peak < LIMIT_BYTES, "{peak} bytes");
}

#[test]
fn clients_that_exceed_memory_budgets_are_disconnected() {
    raise_file_limit(0).unwrap();
    let folder = folder();
    let server = limited(&folder);
    let almost = [&1_000_000_u32.to_be_bytes()[..], &vec![0; 999_999]].concat();
    // Clients that the server disconnects get an error while sending.
    let flood = |count, ask: &dyn Fn(usize, &mut Session)| -> Vec<Session> {
        let each = |number| {
            let mut session = open(&server);
            ask(number, &mut session);
            let _ = session.connection.flush();
            session
        };
        (0..count).map(each).collect()
    };
    with_healthy_client(&server, || {
        let bad_clients: Vec<_> =
            (0..400).map(|_| TcpStream::connect(server.addr()).unwrap()).collect();
        bad_clients.iter().for_each(|mut bad_client| drop(bad_client.write_all(&almost)));
        let partial_senders = flood(300, &|_, session| session.connection.queue_bytes(&almost));
        let watchers = flood(8, &|number, session| {
            for path in (0..600).map(|it| format!("/{number}/{it}/{}", "x".repeat(100_000))) {
                session.queue(OpCode::Exists, &watch_body(&path, true));
            }
        });
        let slow_readers = flood(100, &|_, session| {
            for _ in 0..50 {
                session.queue(OpCode::GetData, &watch_body("/large", false));
            }
        });
        for words in [
            "connect request too large",
            "large request stalled",
            "too many watches",
            "closing slow client",
        ] {
            assert_soon(words, || server.log().contains(words));
        }
        drop((bad_clients, partial_senders, watchers, slow_readers));
    });
    assert_memory_released(&server);
}

#[test]
fn full_memory_rejects_creates_and_allows_deletes() {
    let folder = folder();
    let server = limited(&folder);
    with_healthy_client(&server, || {
        let (mut writer, data) = (open(&server), vec![7; 100_000]);
        let mut create = |number| {
            let body = create_body(&format!("/{number}"), Some(&data), CreateMode::Persistent);
            ErrorCode::from_code(writer.call(OpCode::Create, &body).unwrap().header.err)
        };
        let (created, refused): (Vec<_>, Vec<_>) =
            (0..4000).map(|it| (it, create(it))).partition(|it| it.1.is_none());
        assert!(
            created.len() > 500 && refused.len() > 1000,
            "{} znodes were created",
            created.len()
        );
        assert!(refused.iter().all(|(_, error)| *error == Some(ErrorCode::OperationTimeout)));
        assert_eq!(create(0), Some(ErrorCode::NodeExists));
        let mut operator = open(&server);
        assert!(operator.exists(&format!("/{}", refused[0].0), false).unwrap().is_none());
        created.iter().for_each(|(number, _)| operator.delete(&format!("/{number}")).unwrap());
        assert_soon("creates succeed again", || create(0).is_none());
    });
    assert_memory_released(&server);
    // Memory that the allocator releases may end the shortage briefly.
    let counts =
        ["memory low", "memory recovered"].map(|words| server.log().matches(words).count());
    assert!((1..10).contains(&counts[0]) && counts[0] == counts[1], "{}", server.log());
}

#[test]
fn the_old_values_of_a_snapshot_cause_no_refusals() {
    let folder = folder();
    let settings = settings(&folder).line("rookeeper.memoryLimit=96m").line("snapCount=400");
    let server = start(&harness::slow_disk::with_fsync_delay(settings, 5000));
    let (mut session, data, count) = (open(&server), vec![7; 112_000], 541);
    for number in 0..count {
        session.create(&format!("/{number}"), &data, CreateMode::Persistent).unwrap();
    }
    let snapshots = || server.log().matches("snapshot written").count();
    let (before, mut number) = (snapshots(), 0);
    while snapshots() < before + 2 {
        number = (number + 199) % count;
        session.set_data(&format!("/{number}"), &data).unwrap();
    }
    assert!(!server.log().contains("memory low"), "{}", server.log());
}

/// A few leftover bytes of a large request or reply must not keep the whole buffer allocated.
#[test]
fn large_buffers_are_released() {
    let folder = folder();
    let server = limited(&folder);
    let part = MultiHeader { op: OpCode::GetData.code(), done: false, err: -1 };
    let part = [encoded(&part), watch_body("/large", false)].concat();
    let too_much = [part.repeat(80), encoded(&MultiHeader::END)].concat();
    let mut sessions: Vec<Session> = (0..306).map(|_| open(&server)).collect();
    let (slow_readers, partial_senders) = sessions.split_at_mut(6);
    for session in slow_readers {
        for _ in 0..6 {
            session.queue(OpCode::MultiRead, &too_much);
            session.queue(OpCode::GetData, &watch_body("/large", false));
        }
        session.connection.flush().unwrap();
    }
    for session in partial_senders {
        session.queue(OpCode::Ping, &large());
        session.connection.queue_bytes(&[0]);
        session.connection.flush().unwrap();
        session.reply().unwrap();
    }
    assert_memory_released(&server);
}

#[test]
fn large_bursts_are_delayed_not_disconnected() {
    let folder = folder();
    let server = limited(&folder);
    let set = encoded(&SetDataRequest { path: "/large".into(), data: Some(&large()), version: -1 });
    std::thread::scope(|scope| {
        for mut writer in (0..100).map(|_| open(&server)).collect::<Vec<_>>() {
            let set = &set;
            scope.spawn(move || writer.call(OpCode::SetData, set).unwrap().into_body().unwrap());
        }
    });
    let mut reader = open(&server);
    reader.queue(OpCode::SetData, &set);
    for _ in 0..100 {
        reader.queue(OpCode::GetData, &watch_body("/large", false));
    }
    reader.connection.flush().unwrap();
    (0..=100).for_each(|_| assert_eq!(reader.reply().unwrap().header.err, 0));
}

#[test]
fn peer_buffers_stay_within_the_memory_limit() {
    let settings = |folder: &std::path::Path| within_limit(Settings::new(folder));
    let mut ensemble = Ensemble::of(&ours(3)).settings(settings).start().unwrap();
    let leader = ensemble.leader().unwrap();
    let (mut writer, paused) = (open(&ensemble[leader]), ensemble.next(leader));
    writer.create("/large", b"", CreateMode::Persistent).unwrap();
    ensemble[paused].signal(Signal::STOP).unwrap();
    for _ in 0..300 {
        writer.set_data("/large", &large()).unwrap();
    }
    ensemble[paused].signal(Signal::CONT).unwrap();
    assert_eq!(ensemble.read(paused).unwrap()["/large"].stat.version, 300);
    ensemble.servers.values().for_each(assert_memory_released);
}

/// C-115
#[test]
fn a_long_user_name_does_not_multiply_in_the_audit_log() {
    let folder = folder();
    let path = folder.path().join("audit.log");
    let settings = settings(&folder).line("audit.enable=true").line("rookeeper.memoryLimit=128m");
    let server = start(&settings.line(format!("rookeeper.audit.file={}", path.display())));
    let mut session = open(&server);
    session.auth_digest(&format!("{}:password", ",".repeat(60_000))).unwrap();
    let set = SetDataRequest { path: "/".into(), data: None, version: -1 };
    session.write(&WriteRequest::Multi(vec![WriteRequest::SetData(set); 200])).unwrap();
    assert_soon("all lines are written", || path.metadata().unwrap().len() > 200 * 360_000);
    server.check_peak(48).unwrap();
}

/// The value of a line such as `THP_enabled: 1` in a file of `/proc`.
fn proc_value(file: &str, key: &str) -> String {
    let text = std::fs::read_to_string(format!("/proc/{file}")).unwrap();
    let value = text.lines().find_map(|line| line.strip_prefix(key)?.strip_prefix(':'));
    value.unwrap_or_else(|| panic!("{file} has no {key}")).trim().to_owned()
}

/// Debian and RHEL give huge pages to every process that does not opt out. Here jemalloc asks for
/// them before `main`, which has the same effect on a machine that gives them only on request.
#[test]
fn a_server_uses_no_huge_pages_unless_its_options_name_them() {
    let start_with = |options: &str| {
        let folder = folder();
        let mut settings = settings(&folder);
        settings.env.push(("_RJEM_MALLOC_CONF".into(), options.into()));
        (start(&settings), folder)
    };

    let (server, _folder) = start_with("metadata_thp:always");
    assert_eq!(proc_value(&format!("{}/status", server.pid()), "THP_enabled"), "0");
    assert_eq!(proc_value(&format!("{}/smaps_rollup", server.pid()), "AnonHugePages"), "0 kB");

    let usual = proc_value("self/status", "THP_enabled");
    let (server, _folder) = start_with("narenas:1,thp:default");
    assert_eq!(proc_value(&format!("{}/status", server.pid()), "THP_enabled"), usual);
}

#[test]
fn a_job_keeps_the_usual_huge_pages() {
    let job = "rookeeper lock /a -- awk '/^THP_enabled/ { printf $2 }' /proc/self/status";
    assert_eq!(harness::Workspace::new().stdout(job), proc_value("self/status", "THP_enabled"));
}
