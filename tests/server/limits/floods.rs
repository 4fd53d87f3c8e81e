//! Floods of connections, bytes and requests.

use std::io::Write;
use std::net::{Shutdown, TcpStream};
use std::time::Duration;

use harness::client::{Connection, Session, encoded, watch_body};
use harness::{Server, assert_soon};
use wire::{CreateMode, OpCode, SetDataRequest};

use crate::server::known_faults::{Fixture, open};

const MIB: usize = 1 << 20;

/// Returns the server's RSS in bytes.
fn resident(server: &Server) -> usize {
    usize::try_from(server.usage().unwrap().rss_bytes).unwrap()
}

fn descriptors(server: &Server) -> usize {
    server.open_files().unwrap()
}

/// ZOOKEEPER-2146: the server must not allocate memory for a frame's declared length.
#[test]
fn fault_34_2146_claimed_lengths_take_no_memory() {
    const CLIENTS: usize = 400;
    let fixture = Fixture::new();
    let server = fixture.start();
    let mut bystander = open(&server);
    let before = resident(&server);
    let claim = 0xf_ffffu32.to_be_bytes();
    let claiming: Vec<TcpStream> = (0..CLIENTS)
        .map(|_| {
            let mut stream = TcpStream::connect(server.addr()).unwrap();
            stream.write_all(&claim).unwrap();
            stream.write_all(b"x").unwrap();
            stream
        })
        .collect();
    bystander.ping().unwrap();
    let sessions: Vec<Session> = (0..CLIENTS / 4)
        .map(|_| {
            let mut session = open(&server);
            session.connection.queue_bytes(&claim);
            session.connection.flush().unwrap();
            session
        })
        .collect();
    bystander.ping().unwrap();
    let grown = resident(&server).saturating_sub(before);
    assert!(
        grown < 32 * MIB,
        "{grown} bytes for {} declared frames",
        claiming.len() + sessions.len()
    );
}

/// ZOOKEEPER-3242: the total connection limit is enforced without affecting established clients.
#[test]
fn fault_34_3242_a_flood_of_connections_is_turned_away() {
    let fixture = Fixture::new().line("maxCnxns=20");
    let server = fixture.start();
    let mut inside = open(&server);
    let flood: Vec<TcpStream> =
        (0..1000).filter_map(|_| TcpStream::connect(server.addr()).ok()).collect();
    assert_soon("excess connections are closed", || descriptors(&server) < 60);
    inside.create("/served", b"", CreateMode::Ephemeral).unwrap();
    drop(flood);
    assert_soon("connections are accepted again", || Session::open(server.addr(), 30_000).is_ok());
}

/// ZOOKEEPER-3243: a client that does not read its replies blocks only itself, and memory stays
/// bounded.
#[test]
fn fault_34_3243_replies_to_a_slow_reader_use_bounded_memory() {
    const ANSWER: usize = 500_000;

    // The connection's share follows from the limit, which would otherwise be the machine's memory.
    let fixture = Fixture::new().line("rookeeper.memoryLimit=256m");
    let server = fixture.start();
    let mut other = open(&server);
    other.create("/large", &vec![1; ANSWER], CreateMode::Persistent).unwrap();
    let before = resident(&server);
    let mut slow_reader = open(&server);
    // The replies would total 1 GB if they were all buffered.
    for _ in 0..2000 {
        slow_reader.queue(OpCode::GetData, &watch_body("/large", false));
    }
    slow_reader.connection.flush().unwrap();
    for _ in 0..100 {
        other.get_data("/large", false).unwrap();
    }
    let grown = resident(&server).saturating_sub(before);
    assert!(grown < 64 * MIB, "{grown} bytes");
    // The client gets every reply once it starts reading.
    for _ in 0..2000 {
        assert!(slow_reader.reply().unwrap().body.len() > ANSWER);
    }
}

/// ZOOKEEPER-3243: the writes in flight are bounded, and all of them complete eventually.
#[test]
fn fault_34_3243_a_flood_of_writes_uses_bounded_memory() {
    const CLIENTS: usize = 8;
    const WRITES: usize = 40;
    const BYTES: usize = 200_000;
    let fixture = Fixture::new();
    let server = fixture.start();
    let address = server.addr();
    let writing = |number: usize| {
        let mut session = Session::open(address, 30_000).unwrap();
        let path = format!("/n{number}");
        session.create(&path, b"", CreateMode::Persistent).unwrap();
        let data = vec![1; BYTES];
        let body = encoded(&SetDataRequest { path: path.into(), data: Some(&data), version: -1 });
        for _ in 0..WRITES {
            session.queue(OpCode::SetData, &body);
        }
        session.connection.flush().unwrap();
        (0..WRITES).for_each(|_| assert_eq!(session.reply().unwrap().header.err, 0));
    };
    let peak = std::thread::scope(|scope| {
        let threads: Vec<_> =
            (0..CLIENTS).map(|number| scope.spawn(move || writing(number))).collect();
        let mut peak = 0;
        while threads.iter().any(|thread| !thread.is_finished()) {
            peak = peak.max(resident(&server));
            std::thread::sleep(Duration::from_millis(1));
        }
        threads.into_iter().for_each(|thread| thread.join().unwrap());
        peak
    });
    assert!(peak < 256 * MIB, "{peak} bytes");
}

/// ZOOKEEPER-4736, ZOOKEEPER-3112: no way of ending a connection leaks a file descriptor.
#[test]
fn fault_34_4736_3112_no_descriptor_is_left_behind() {
    const ROUNDS: usize = 60;
    let fixture = Fixture::new().property("zookeeper.nio.sessionlessCnxnTimeout=200");
    let server = fixture.start();
    drop(open(&server));
    let mut steady = open(&server);
    assert_soon("the readiness probes have disconnected", || descriptors(&server) < 40);
    let before = descriptors(&server);
    let mut silent = Vec::new();
    for _ in 0..ROUNDS {
        open(&server).close().unwrap();
        drop(open(&server));
        drop(TcpStream::connect(server.addr()).unwrap());
        silent.push(TcpStream::connect(server.addr()).unwrap());
        let half = TcpStream::connect(server.addr()).unwrap();
        (&half).write_all(b"\0\0\0\x2d\0").unwrap();
        half.shutdown(Shutdown::Write).unwrap();
        let mut garbage = Connection::open(server.addr()).unwrap();
        garbage.queue_bytes(b"\xff\xff\xff\xffgarbage");
        garbage.flush().unwrap();
        server.four_letter("ruok").unwrap();
    }
    assert_soon("all file descriptors are released", || descriptors(&server) <= before);
    steady.ping().unwrap();
    assert_eq!(silent.len(), ROUNDS);
}
