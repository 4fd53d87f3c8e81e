//! Faults in the handling of sessions and connections.

use std::net::TcpStream;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::Duration;

use base::{SessionId, Zxid};
use harness::client::{Connection, NEW_SESSION, Session, connect_request, create_body};
use harness::{Server, assert_soon};
use wire::{ConnectRequest, CreateMode, OpCode, PASSWORD_LEN};

use crate::server::known_faults::{Fixture, open};

/// Session ids are visible in every ephemeral's stat, so a client that knows an id but not its
/// password must not disconnect the owner (C-002).
#[test]
fn fault_25b_a_wrong_password_does_not_end_the_owners_connection() {
    let fixture = Fixture::new();
    let server = fixture.start();
    let mut owner = open(&server);
    owner.create("/mine", b"", CreateMode::Ephemeral).unwrap();
    owner.get_data("/mine", true).unwrap();
    for password in [[0; PASSWORD_LEN], [7; PASSWORD_LEN]] {
        let mut attacker = Connection::open(server.addr()).unwrap();
        let response = attacker.handshake(&connect_request(owner.id, &password)).unwrap().unwrap();
        assert_eq!((response.timeout_ms, response.session), (0, SessionId::NONE));
        assert!(attacker.drain_to_end().unwrap().is_empty());
        assert_eq!(owner.ping().unwrap().header.err, 0);
    }
    let mut attacker = Connection::open(server.addr()).unwrap();
    let none = ConnectRequest { password: None, ..connect_request(owner.id, &[0; PASSWORD_LEN]) };
    assert_eq!(attacker.handshake(&none).unwrap().unwrap().timeout_ms, 0);
    open(&server).set_data("/mine", b"x").unwrap();
    owner.ping().unwrap();
    assert_eq!(owner.events.len(), 1, "the owner keeps its watches");
    // With the correct password, the session moves.
    let renewed = owner.reconnect(server.addr()).unwrap();
    assert!(owner.connection.drain_to_end().unwrap().is_empty());
    assert_eq!(renewed.id, owner.id);
}

/// The limit is enforced at accept time, so concurrent connects cannot exceed it.
#[test]
fn fault_25b_2738_a_burst_of_connects_does_not_overrun_the_limit() {
    const LIMIT: usize = 7;
    let fixture = Fixture::new().line(&format!("maxClientCnxns={LIMIT}"));
    let server = fixture.start();
    let address = server.addr();
    // The harness's readiness probe must have disconnected first.
    wait_until_no_clients(&server);
    let connect = || {
        let mut connection = Connection::open(address).unwrap();
        let asked = NEW_SESSION;
        let response = connection.handshake(&asked).unwrap();
        response.map(|_| connection)
    };
    let taken: Vec<Connection> = thread::scope(|scope| {
        let threads: Vec<_> = (0..10 * LIMIT).map(|_| scope.spawn(connect)).collect();
        threads.into_iter().filter_map(|thread| thread.join().unwrap()).collect()
    });
    assert_eq!(taken.len(), LIMIT);
    assert!(connect().is_none());
    drop(taken);
    // Closed connections no longer count toward the limit.
    assert_soon("a connection slot is released", || connect().is_some());
}

/// Waits until the only connection is that of the `srvr` request.
fn wait_until_no_clients(server: &Server) {
    assert_soon("all connections are closed", || {
        server.status().unwrap().get("Connections").ok() == Some(1)
    });
}

/// A closing session must not create ephemerals, because they would never be deleted.
#[test]
fn fault_25_1496_no_ephemeral_is_created_after_close_session() {
    let fixture = Fixture::new();
    let mut server = fixture.start();
    let mut other = open(&server);
    for round in 0..50 {
        let mut session = open(&server);
        let path = format!("/before-{round}");
        session.queue(OpCode::Create, &create_body(&path, None, CreateMode::Ephemeral));
        session.queue(OpCode::CloseSession, &[]);
        for n in 0..5 {
            let path = format!("/behind-{round}-{n}");
            session.queue(OpCode::Create, &create_body(&path, None, CreateMode::Ephemeral));
        }
        session.connection.flush().unwrap();
        let answered = session.connection.drain_to_end().unwrap();
        assert_eq!(answered.len(), 2, "the earlier create and the close");
        other.ping().unwrap();
        assert_eq!(other.children("/", false).unwrap(), ["zookeeper"]);
    }
    server.restart().unwrap();
    assert_eq!(open(&server).children("/", false).unwrap(), ["zookeeper"]);
}

/// The ephemerals of a closed session stay deleted after log replay.
#[test]
fn fault_25_1367_ephemerals_of_dead_sessions_do_not_come_back() {
    let fixture = Fixture::new();
    let mut server = fixture.start();
    let mut lives = open(&server);
    lives.create("/lives", b"", CreateMode::Ephemeral).unwrap();
    let mut dies = open(&server);
    for n in 0..20 {
        dies.create(&format!("/dies-{n}"), b"", CreateMode::Ephemeral).unwrap();
    }
    dies.close().unwrap();
    for _ in 0..3 {
        server.restart().unwrap();
        assert_eq!(open(&server).children("/", false).unwrap(), ["lives", "zookeeper"]);
    }
    lives.reconnect(server.addr()).unwrap().close().unwrap();
    assert_eq!(open(&server).children("/", false).unwrap(), ["zookeeper"]);
}

/// Many sessions with many ephemerals expire at once. The server must keep processing a live
/// session's pings meanwhile.
#[test]
fn fault_27_1049_mass_expiry_spares_live_sessions() {
    const SESSIONS: usize = 200;
    const NODES: usize = 20;
    const TIMEOUT_MS: i32 = 3000;
    let fixture = Fixture::new().line("tickTime=100").line("maxSessionTimeout=60000");
    let server = fixture.start();
    let mut watcher = open(&server);
    let mut living = Session::open(server.addr(), TIMEOUT_MS).unwrap();
    let ended = AtomicBool::new(false);
    thread::scope(|scope| {
        let pinging = scope.spawn(|| {
            while !ended.load(Ordering::Relaxed) {
                living.ping().expect("the active session survives");
                thread::sleep(Duration::from_millis(50));
            }
        });
        let silent: Vec<Session> = (0..SESSIONS)
            .map(|n| {
                let mut session = Session::open(server.addr(), TIMEOUT_MS).unwrap();
                for k in 0..NODES {
                    let path = format!("/silent-{n}-{k}");
                    session.queue(OpCode::Create, &create_body(&path, None, CreateMode::Ephemeral));
                }
                session.connection.flush().unwrap();
                session
            })
            .collect();
        for mut session in silent {
            // Read the remaining replies until the expiry closes the connection.
            session.connection.drain_to_end().unwrap();
        }
        ended.store(true, Ordering::Relaxed);
        pinging.join().unwrap();
    });
    assert_eq!(watcher.children("/", false).unwrap(), ["zookeeper"]);
    living.create("/still", b"", CreateMode::Ephemeral).unwrap();
}

/// A session's replies arrive in request order while other sessions write.
#[test]
fn fault_27_1863_4537_replies_are_neither_lost_nor_out_of_order() {
    const CLIENTS: usize = 8;
    const ROUNDS: usize = 300;
    let fixture = Fixture::new();
    let server = fixture.start();
    let address = server.addr();
    let work = |number: usize| {
        let mut session = Session::open(address, 30_000).unwrap();
        let node = format!("/n{number}");
        session.create(&node, b"", CreateMode::Persistent).unwrap();
        let read = harness::client::watch_body(&node, false);
        let mut asked = Vec::new();
        for round in 0..ROUNDS {
            let path = format!("{node}/{round}");
            asked.push(session.queue(OpCode::GetData, &read));
            asked.push(
                session.queue(OpCode::Create, &create_body(&path, None, CreateMode::Persistent)),
            );
            asked.push(session.queue(OpCode::GetChildren, &read));
            if round % 16 == 0 {
                session.connection.flush().unwrap();
            }
        }
        session.connection.flush().unwrap();
        let answered: Vec<i32> =
            asked.iter().map(|_| session.reply().unwrap().header.xid).collect();
        assert_eq!(answered, asked);
        assert_eq!(session.children(&node, false).unwrap().len(), ROUNDS);
    };
    thread::scope(|scope| {
        for number in 0..CLIENTS {
            scope.spawn(move || work(number));
        }
    });
}

/// ZOOKEEPER-3905: a rejected handshake must not leave a session behind.
#[test]
fn fault_3905_a_refused_handshake_leaves_no_session_behind() {
    let fixture = Fixture::new();
    let server = fixture.start();
    for _ in 0..5 {
        let mut connection = Connection::open(server.addr()).unwrap();
        let ahead = ConnectRequest { last_zxid_seen: Zxid(i64::MAX), ..NEW_SESSION };
        assert_eq!(connection.handshake(&ahead).unwrap(), None);
        drop(TcpStream::connect(server.addr()).unwrap());
    }
    assert_eq!(server.metric("zk_global_sessions").unwrap(), 0);
}
