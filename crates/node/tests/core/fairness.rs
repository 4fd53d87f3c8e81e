//! Connections share the write pipeline by cost. Progress is counted in commits.

use base::SessionId;
use node::{ClientInput, Settings, WindowLimits};
use tree::{ConnId, Options};
use wire::{
    Acl, AddWatchMode, AddWatchRequest, Id, OpCode, Perms, Record, SetAclRequest, SetDataRequest,
    WatchRequest,
};

use crate::closing::{commit, connect, send};
use crate::world::{Harness, Request, settings};

const LARGE: usize = 900_000;
const HEAVY: ConnId = ConnId(1);
const OTHER: ConnId = ConnId(2);

pub fn with_connections(count: u64) -> Harness {
    let settings = Settings { window: WindowLimits::DEFAULT, ..settings() };
    let mut harness = Harness::new(settings, Options::default());
    for conn in (1..=count).map(ConnId) {
        connect(&mut harness, conn, SessionId::NONE);
        harness.client(conn).sent();
    }
    harness
}

pub fn encoded<'a>(record: &impl Record<'a>) -> Vec<u8> {
    let mut body = Vec::new();
    record.write(&mut body);
    body
}

pub fn set(harness: &mut Harness, conn: ConnId, bytes: usize, times: usize) {
    let body =
        encoded(&SetDataRequest { path: "/".into(), data: Some(&vec![0; bytes]), version: -1 });
    (0..times).for_each(|_| send(harness, conn, OpCode::SetData, body.clone()));
}

/// Lets this many commits pass, of 5 ms each. Returns the replies of both connections.
fn replies(harness: &mut Harness, commits: usize) -> [usize; 2] {
    for _ in 0..commits {
        harness.sleep(5);
        commit(harness);
    }
    [HEAVY, OTHER].map(|conn| harness.client(conn).sent().len())
}

#[test]
fn a_light_write_waits_for_one_large_write() {
    let mut harness = with_connections(2);
    set(&mut harness, HEAVY, LARGE, 10);
    set(&mut harness, OTHER, 100, 16);
    assert_eq!(harness.server_core.waiting(), 9);
    assert_eq!(replies(&mut harness, 1), [1, 16]);

    // The next large write starts only after those replies have been sent.
    assert_eq!(harness.server_core.waiting(), 9);
    assert_eq!(harness.server_core.poll_timeout(), Some(harness.now.mono_ms + 1));
    harness.sleep(1);
    harness.tick();
    assert_eq!(replies(&mut harness, 9), [9, 0]);
    assert_eq!(harness.server_core.load(), node::Load::default());
}

#[test]
fn bulk_writers_get_equal_bytes() {
    let mut harness = with_connections(2);
    set(&mut harness, HEAVY, LARGE, 30);
    set(&mut harness, OTHER, LARGE / 10, 300);
    let (mut large, mut small) = (0, 0);
    while large < 10 {
        let answered = replies(&mut harness, 1);
        (large, small) = (large + answered[0], small + answered[1]);
    }
    assert!(large < 30 && large.abs_diff(small / 10) <= 3, "{large} large, {small} small");
}

#[test]
fn later_inputs_of_a_connection_stay_behind_its_deferred_write() {
    let mut harness = with_connections(2);
    set(&mut harness, OTHER, LARGE, 1);
    set(&mut harness, HEAVY, LARGE, 1);
    set(&mut harness, HEAVY, 7, 1);
    harness.handle(ClientInput::Disconnected { conn: HEAVY });
    replies(&mut harness, 3);
    let stat = harness.replica.tree.node("/").unwrap().stat();
    assert_eq!((stat.version, stat.data_length), (3, 7));
}

#[test]
fn a_deferred_write_is_dropped_when_its_session_reconnects() {
    let mut harness = with_connections(2);
    set(&mut harness, HEAVY, LARGE, 3);
    let session = harness.client(HEAVY).state.session();
    assert_eq!(connect(&mut harness, ConnId(3), session), session);
    replies(&mut harness, 3);
    assert_eq!(harness.replica.tree.node("/").unwrap().stat().version, 1);
    assert_eq!(harness.server_core.load(), node::Load::default());
}

#[test]
fn long_reads_behind_a_write_are_answered_a_few_at_a_time() {
    let mut harness = with_connections(2);
    let get = encoded(&WatchRequest { path: "/".into(), watch: false });
    for reads in [1, 30] {
        set(&mut harness, HEAVY, LARGE, 1);
        (0..reads).for_each(|_| send(&mut harness, HEAVY, OpCode::GetData, get.clone()));
        assert!(replies(&mut harness, 1)[0] <= 5);
    }
    while !harness.client(HEAVY).state.gate.is_open() {
        assert_eq!(harness.server_core.poll_timeout(), Some(harness.now.mono_ms + 1));
        harness.sleep(1);
        harness.tick();
        assert!((1..=4).contains(&harness.client(HEAVY).sent().len()));
    }
}

/// Commits that take no time let the window grow without bound.
#[test]
fn one_commit_releases_few_long_replies_however_large_the_window_is() {
    let mut harness = with_connections(2);
    let get = encoded(&WatchRequest { path: "/".into(), watch: false });
    set(&mut harness, OTHER, LARGE, 1);
    let failing = encoded(&SetDataRequest { path: "/none".into(), data: None, version: -1 });
    for (pairs, commits) in [(1, 5), (60, 100)] {
        for _ in 0..pairs {
            send(&mut harness, HEAVY, OpCode::SetData, failing.clone());
            send(&mut harness, HEAVY, OpCode::GetData, get.clone());
        }
        for _ in 0..commits {
            harness.sleep(1);
            harness.tick();
            commit(&mut harness);
            assert!(harness.client(HEAVY).sent().len() <= 8);
        }
        assert!(harness.client(HEAVY).state.gate.is_open());
    }
}

#[test]
fn a_write_costs_the_events_that_it_triggers() {
    let mut harness = with_connections(802);
    let body = encoded(&AddWatchRequest { path: "/".into(), mode: AddWatchMode::Persistent });
    for conn in (3..=802).map(ConnId) {
        harness.take(conn, &Request { xid: 1, op: OpCode::AddWatch, body: body.clone() });
    }
    set(&mut harness, HEAVY, 1, 1);
    assert_eq!(replies(&mut harness, 1), [1, 0]);
    set(&mut harness, HEAVY, 1, 100);
    assert_eq!(replies(&mut harness, 1), [6, 0]);
}

#[test]
fn cached_checks_of_a_long_acl_are_per_watcher_and_follow_its_changes() {
    let mut harness = with_connections(3);
    let identities = [Id::new("ip", "10.0.0.2")].into();
    harness.client(OTHER).state.gate.enter();
    harness.handle(ClientInput::Authenticated { conn: OTHER, identities });
    let body = encoded(&AddWatchRequest { path: "/".into(), mode: AddWatchMode::Persistent });
    for conn in [HEAVY, OTHER] {
        harness.take(conn, &Request { xid: 1, op: OpCode::AddWatch, body: body.clone() });
    }
    replies(&mut harness, 1);
    for (reader, sets) in [(1, 2), (2, 5)] {
        let may_read = |it| Acl { perms: Perms::READ, id: Id::new("ip", format!("10.0.0.{it}")) };
        let mut acl = Vec::from_iter((10..60).chain([reader]).map(may_read));
        acl.push(Acl::world(Perms::WRITE | Perms::ADMIN));
        let body = encoded(&SetAclRequest { path: "/".into(), acl: Some(acl), version: -1 });
        send(&mut harness, ConnId(3), OpCode::SetAcl, body);
        set(&mut harness, ConnId(3), 1, sets);
    }
    assert_eq!(replies(&mut harness, 1), [2, 5]);
}
