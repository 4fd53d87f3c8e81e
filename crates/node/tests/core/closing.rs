//! Sessions that own very many ephemerals (C-051).

use base::SessionId;
use node::{Handshake, ServerCore};
use tree::{ConnId, Options};
use wire::{Acl, CreateMode, CreateRequest, Limits, LogEntry, OpCode, Perms, Txn};

use crate::world::{Harness, Request, settings};

const TIMEOUT_MS: i32 = 2000;

/// Persists and applies the prepared transactions.
pub fn commit(harness: &mut Harness) {
    harness.append();
    harness.persist(usize::MAX);
    harness.apply();
}

pub fn connect(harness: &mut Harness, conn: ConnId, session: SessionId) -> SessionId {
    let handshake = Handshake {
        last_zxid_seen: harness.applied(),
        timeout_ms: TIMEOUT_MS,
        session,
        password: Some(wire::session_password(session)),
        read_only: None,
    };
    let connected = harness.connect(conn, handshake);
    harness.handle(connected);
    commit(harness);
    harness.client(conn).state.session()
}

pub fn send(harness: &mut Harness, conn: ConnId, op: OpCode, body: Vec<u8>) {
    let input = harness.take(conn, &Request { xid: 1, op, body }).unwrap();
    harness.handle(input);
}

pub fn create(harness: &mut Harness, conn: ConnId, op: OpCode, path: &str, mode: CreateMode) {
    let (mut body, acl) = (Vec::new(), Some(vec![Acl::world(Perms::ALL)]));
    CreateRequest { op, path: path.into(), data: None, acl, flags: mode as i32, ttl_ms: 0 }
        .write(&mut body);
    send(harness, conn, op, body);
}

fn with_ephemerals(sessions: u64, each: usize) -> Harness {
    let mut harness = Harness::new(settings(), Options::default());
    for conn in (1..=sessions).map(ConnId) {
        connect(&mut harness, conn, SessionId::NONE);
        for number in 0..each {
            let path = format!("/{}-{number}", conn.0);
            create(&mut harness, conn, OpCode::Create, &path, CreateMode::Ephemeral);
        }
        commit(&mut harness);
        harness.client(conn).sent();
    }
    harness
}

/// Ticks until no session is left, and checks that each round is small.
fn close_in_rounds(harness: &mut Harness) {
    while harness.replica.tree.sessions().next().is_some() {
        assert!(harness.server_core.poll_timeout() <= Some(harness.now.mono_ms), "a tick is due");
        // A second tick must not add to a round that is in flight.
        (0..2).for_each(|_| harness.tick());
        let changes = harness.server_core.pending_changes();
        assert!(changes <= 6000, "{changes} changes are pending at once");
        commit(harness);
    }
    assert_eq!(harness.replica.tree.ephemeral_count(), 0);
}

#[test]
fn many_sessions_expire_in_small_rounds() {
    let mut harness = with_ephemerals(40, 300);
    harness.sleep(10_000);
    close_in_rounds(&mut harness);
}

#[test]
fn one_large_session_expires_in_small_rounds() {
    let mut harness = with_ephemerals(1, 12_000);
    harness.sleep(10_000);
    close_in_rounds(&mut harness);
}

#[test]
fn a_large_session_gets_its_close_reply_after_the_last_deletion() {
    let mut harness = with_ephemerals(1, 12_000);
    send(&mut harness, ConnId(1), OpCode::CloseSession, Vec::new());
    commit(&mut harness);
    assert!(harness.client(ConnId(1)).sent().is_empty());
    close_in_rounds(&mut harness);
    assert_eq!(harness.client(ConnId(1)).sent().len(), 1);
}

#[test]
fn a_half_closed_session_is_not_renewed_after_a_restart() {
    let mut harness = with_ephemerals(1, 12_000);
    let session = harness.client(ConnId(1)).state.session();
    harness.sleep(10_000);
    for _ in 0..2 {
        harness.tick();
        commit(&mut harness);
    }
    assert!((1..12_000).contains(&harness.replica.tree.ephemeral_count()));
    harness.server_core = ServerCore::standalone(settings(), &harness.replica.tree, harness.now);
    assert_eq!(connect(&mut harness, ConnId(2), session), SessionId::NONE);
    assert!(!harness.is_open(ConnId(2)));
    harness.tick();
    commit(&mut harness);
    assert_eq!(harness.replica.tree.ephemeral_count(), 0);
}

#[test]
fn a_close_session_is_answered_whatever_its_xid() {
    for xid in [i32::MIN, -8, -4, -2, -1, 0, i32::MAX] {
        let mut harness = with_ephemerals(1, 1);
        let request = Request { xid, op: OpCode::CloseSession, body: Vec::new() };

        let input = harness.take(ConnId(1), &request).unwrap();
        harness.handle(input);
        commit(&mut harness);

        let replies = harness.client(ConnId(1)).sent();
        assert_eq!(replies.len(), 1, "xid {xid}");
        assert!(replies[0].starts_with(&xid.to_be_bytes()), "xid {xid}");
    }
}

/// Every path is in the log (ZOOKEEPER-3145), in entries that an old server can read.
#[test]
fn a_session_ends_in_steps_once_an_old_server_could_not_read_its_paths() {
    const LIMIT: usize = 1000;
    // Two paths of 472 bytes fill a closeSession exactly.
    for (lengths, expected) in [([472, 472], (2, 0)), ([472, 473], (0, 2)), ([100, 900], (0, 2))] {
        let mut settings = settings();
        settings.rules.old_entry_bytes_max = Some(LIMIT);
        let mut harness = Harness::new(settings, Options::default());
        connect(&mut harness, ConnId(1), SessionId::NONE);
        for (letter, length) in ["a", "b"].into_iter().zip(lengths) {
            let path = format!("/{}", letter.repeat(length - 1));
            create(&mut harness, ConnId(1), OpCode::Create, &path, CreateMode::Ephemeral);
        }
        commit(&mut harness);

        send(&mut harness, ConnId(1), OpCode::CloseSession, Vec::new());
        let mut listed = 0;
        let mut deleted = 0;
        while harness.replica.tree.sessions().next().is_some() {
            harness.tick();
            for payload in harness.append().unwrap().payloads() {
                assert!(payload.len() <= LIMIT, "{lengths:?}");
                let txn = LogEntry::decode(payload, Limits::default()).unwrap().txn;
                if let Txn::CloseSession(Some(closing)) = &txn {
                    listed += closing.paths.len();
                } else if let Txn::Multi(parts) = &txn {
                    deleted += parts.len();
                }
            }
            commit(&mut harness);
        }
        assert_eq!((listed, deleted), expected, "{lengths:?}");
    }
}
