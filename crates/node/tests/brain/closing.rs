//! Sessions that own very many ephemerals (C-051).

use base::SessionId;
use node::{Brain, Handshake};
use tree::{ConnId, Options};
use wire::{Acl, CreateMode, CreateRequest, OpCode, Perms};

use crate::world::{Request, World, settings};

const TIMEOUT_MS: i32 = 2000;

/// Makes durable and applies what is prepared.
fn commit(world: &mut World) {
    world.append();
    world.persist(usize::MAX);
    world.apply();
}

fn connect(world: &mut World, conn: ConnId, session: SessionId) -> SessionId {
    let handshake = Handshake {
        last_zxid_seen: world.applied(),
        timeout_ms: TIMEOUT_MS,
        session,
        password_matches: true,
        read_only: None,
    };
    let connected = world.connect(conn, handshake);
    world.handle(connected);
    commit(world);
    world.client(conn).session
}

fn send(world: &mut World, conn: ConnId, op: OpCode, body: Vec<u8>) {
    let input = world.take(conn, &Request { xid: 1, op, body }).unwrap();
    world.handle(input);
}

fn with_ephemerals(sessions: u64, each: usize) -> World {
    let mut world = World::new(settings(), Options::default());
    for conn in (1..=sessions).map(ConnId) {
        connect(&mut world, conn, SessionId::NONE);
        for number in 0..each {
            let mut body = Vec::new();
            CreateRequest {
                op: OpCode::Create,
                path: format!("/{}-{number}", conn.0).into(),
                data: None,
                acl: Some(vec![Acl::world(Perms::ALL)]),
                flags: CreateMode::Ephemeral as i32,
                ttl_ms: 0,
            }
            .write(&mut body);
            send(&mut world, conn, OpCode::Create, body);
        }
        commit(&mut world);
        world.client(conn).sent();
    }
    world
}

/// Ticks until no session is left, and checks that each round is small.
fn close_in_rounds(world: &mut World) {
    while world.replica.tree.sessions().next().is_some() {
        assert!(world.brain.poll_timeout() <= Some(world.now.mono_ms), "a tick is due");
        // A second tick must not add to a round that is in flight.
        (0..2).for_each(|_| world.tick());
        let changes = world.brain.pending_changes();
        assert!(changes <= 6000, "{changes} changes are pending at once");
        commit(world);
    }
    assert_eq!(world.replica.tree.ephemeral_count(), 0);
}

#[test]
fn many_sessions_expire_in_small_rounds() {
    let mut world = with_ephemerals(40, 300);
    world.sleep(10_000);
    close_in_rounds(&mut world);
}

#[test]
fn one_large_session_expires_in_small_rounds() {
    let mut world = with_ephemerals(1, 12_000);
    world.sleep(10_000);
    close_in_rounds(&mut world);
}

#[test]
fn a_large_session_is_told_of_its_close_after_the_last_deletion() {
    let mut world = with_ephemerals(1, 12_000);
    send(&mut world, ConnId(1), OpCode::CloseSession, Vec::new());
    commit(&mut world);
    assert!(world.client(ConnId(1)).sent().is_empty());
    close_in_rounds(&mut world);
    assert_eq!(world.client(ConnId(1)).sent().len(), 1);
}

#[test]
fn a_half_closed_session_is_not_renewed_after_a_restart() {
    let mut world = with_ephemerals(1, 12_000);
    let session = world.client(ConnId(1)).session;
    world.sleep(10_000);
    for _ in 0..2 {
        world.tick();
        commit(&mut world);
    }
    assert!((1..12_000).contains(&world.replica.tree.ephemeral_count()));
    world.brain = Brain::new(settings(), &world.replica.tree, world.now);
    assert_eq!(connect(&mut world, ConnId(2), session), SessionId::NONE);
    assert!(!world.is_open(ConnId(2)));
    world.tick();
    commit(&mut world);
    assert_eq!(world.replica.tree.ephemeral_count(), 0);
}
