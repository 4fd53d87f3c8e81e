//! Ten thousand misbehaving connections, and more clients than file descriptors. Healthy clients
//! must still be served, and all resources must be released.

use std::fs;
use std::net::{SocketAddr, TcpStream};
use std::sync::atomic::{AtomicBool, Ordering};

use harness::bad_clients::{connect_bad_client, raise_file_limit};
use harness::client::{Session, encoded, watch_body};
use harness::standalone::{folder, settings, start};
use harness::{Server, assert_soon};
use wire::{CreateMode, MultiHeader, OpCode};

fn files(server: &Server) -> usize {
    server.open_files().unwrap()
}

/// Returns the server's RSS in KiB.
fn resident_kb(server: &Server) -> u64 {
    server.usage().unwrap().rss_bytes >> 10
}

/// Opens a session and sets 200 watches.
fn watch_everything(server: SocketAddr, number: usize) -> Session {
    let mut session = Session::open(server, 30_000).unwrap();
    for path in 0..200 {
        session.queue(OpCode::Exists, &watch_body(&format!("/{number}/{path}"), true));
    }
    session.connection.flush().unwrap();
    session
}

/// Sets the stop flag on drop, even if the test panics.
struct StopGuard<'a>(&'a AtomicBool);

impl Drop for StopGuard<'_> {
    fn drop(&mut self) {
        self.0.store(true, Ordering::Relaxed);
    }
}

/// Runs `disturb` while a healthy client writes, reads and holds a watch, and asserts that this
/// client is unaffected.
pub(crate) fn with_healthy_client(server: &Server, disturb: impl FnOnce()) {
    let mut client = Session::open(server.addr(), 30_000).unwrap();
    let values = [("/n", vec![1]), ("/long", vec![2; 500_000])];
    for (path, value) in &values {
        client.create(path, value, CreateMode::Persistent).unwrap();
    }
    client.exists("/awaited", true).unwrap();
    let stop = AtomicBool::new(false);
    std::thread::scope(|scope| {
        let serving = scope.spawn(|| {
            let mut served = 0;
            while !stop.load(Ordering::Relaxed) {
                let (path, value) = &values[usize::from(served % 64 == 63)];
                client.set_data(path, value).unwrap();
                assert!(client.get_data(path, false).unwrap().0.as_ref() == Some(value));
                served += 1;
            }
            served
        });
        let guard = StopGuard(&stop);
        disturb();
        drop(guard);
        let served = serving.join().unwrap();
        assert!(served > 100, "{served}");
    });
    client.create("/awaited", b"", CreateMode::Persistent).unwrap();
    assert_eq!(client.events.len(), 1, "the client keeps its watch");
    assert!(!server.log().contains("panicked"));
}

#[test]
fn bad_clients_do_not_affect_a_healthy_client() {
    const BAD_CLIENTS: usize = 10_000;
    assert_eq!(
        raise_file_limit(BAD_CLIENTS).unwrap(),
        BAD_CLIENTS,
        "raise the limit of open files (ulimit -Hn)"
    );
    let folder = folder();
    let server = start(&settings(&folder).property("zookeeper.nio.sessionlessCnxnTimeout=3000"));
    with_healthy_client(&server, || {
        let (files_before, kb_before) = (files(&server), resident_kb(&server));
        let bad_clients: Vec<TcpStream> = (0..BAD_CLIENTS)
            .map(|number| connect_bad_client(server.addr(), number).unwrap())
            .collect();
        let sessions: Vec<Session> =
            (0..500).map(|number| watch_everything(server.addr(), number)).collect();
        (0..2000).for_each(|_| drop(Session::open(server.addr(), 4000).unwrap()));
        let grown = resident_kb(&server).saturating_sub(kb_before);
        assert!(grown < 128 << 10, "{grown} kB");
        assert_soon("handshakes time out", || files(&server) < files_before + 600);
        drop((bad_clients, sessions));
        assert_soon("file descriptors are released", || files(&server) <= files_before);
    });
}

/// The server reserves file descriptors, so it can write logs and snapshots however many clients
/// connect (C-030).
#[test]
fn clients_cannot_take_the_last_file() {
    let folder = folder();
    let mut settings = settings(&folder).line("snapCount=20");
    settings.wrapper = ["sh", "-c", "ulimit -n 200; exec \"$@\"", "sh"].map(String::from).into();
    let server = start(&settings);
    let mut client = Session::open(server.addr(), 30_000).unwrap();
    let crowd: Vec<TcpStream> =
        (0..400).map(|_| TcpStream::connect(server.addr()).unwrap()).collect();
    assert_soon("the limit is reached", || server.log().contains("open files"));
    for number in 0..200 {
        client.create(&format!("/n{number}"), b"", CreateMode::Persistent).unwrap();
    }
    let logs = fs::read_dir(server.files()).unwrap().count();
    assert!(logs > 5, "the log rolled too rarely: {logs} files");
    assert_eq!(server.log().matches("open files").count(), 1, "{}", server.log());
    drop(crowd);
    assert_soon("connections are accepted again", || Session::open(server.addr(), 30_000).is_ok());
}

/// Each client sends a small request with a huge reply, and never reads it.
#[test]
fn slow_readers_are_disconnected_before_memory_fills() {
    let folder = folder();
    let server = start(&settings(&folder));
    let mut client = Session::open(server.addr(), 30_000).unwrap();
    client.create("/large", &vec![7; 900_000], CreateMode::Persistent).unwrap();
    let part = MultiHeader { op: OpCode::GetData.code(), done: false, err: -1 };
    let part = [encoded(&part), watch_body("/large", false)].concat();
    let all = [part.repeat(60), encoded(&MultiHeader::END)].concat();

    // The first nine fit into their shares, and ten more into the limit of slow clients.
    let slow_readers: Vec<Session> = (0..22)
        .map(|_| {
            let mut session = Session::open(server.addr(), 30_000).unwrap();
            session.queue(OpCode::MultiRead, &all);
            session.connection.flush().unwrap();
            session
        })
        .collect();
    assert_soon("slow clients are closed", || server.log().contains("closing slow client"));
    assert_eq!(client.get_data("/large", false).unwrap().0.map(|data| data.len()), Some(900_000));
    drop(slow_readers);
}

/// A connection that keeps adding identities is closed before it affects other clients (C-036).
#[test]
fn identities_per_connection_are_limited() {
    let folder = folder();
    let server = start(&settings(&folder));
    let mut session = Session::open(server.addr(), 30_000).unwrap();
    let users = (0..1000).take_while(|user| session.auth_digest(&format!("u{user}:p")).is_ok());
    let users = users.count();
    assert!((10..100).contains(&users), "{users}");
}
