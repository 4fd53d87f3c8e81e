//! Work that the core spreads over several ticks.

use base::SessionId;
use node::ClientInput;
use tree::{ConnId, Options};
use wire::{CreateMode, OpCode};

use crate::closing::{commit, connect, create};
use crate::world::{Harness, settings};

const CONN: ConnId = ConnId(1);

/// Ticks while a tick is due, and returns how often.
fn run_due_ticks(harness: &mut Harness) -> usize {
    let mut ticks = 0;
    while harness.server_core.poll_timeout() <= Some(harness.now.mono_ms) {
        harness.tick();
        commit(harness);
        ticks += 1;
        assert!(ticks < 100, "the work does not end");
    }
    ticks
}

#[test]
fn ticks_free_the_watches_of_a_closed_connection() {
    let mut harness = Harness::new(settings(), Options::default());
    connect(&mut harness, CONN, SessionId::NONE);
    let (tree, watches) = (&harness.replica.tree, harness.replica.watches.0.get_mut());
    for path in (0..10_000).map(|number| format!("/{number}")) {
        watches.watch_data(tree.node(&path), CONN, &path);
    }
    harness.handle(ClientInput::Disconnected { conn: CONN });
    assert_eq!(harness.replica.watches.with(|it| it.count()), 0);
    assert_eq!(run_due_ticks(&mut harness), 5);
    assert!(harness.replica.watches.with(|it| it.is_empty()));
}

#[test]
fn one_scan_reaps_containers_in_all_its_slices_at_the_limited_rate() {
    let mut harness = Harness::new(settings(), Options::default());
    connect(&mut harness, CONN, SessionId::NONE);
    for number in 0..5000 {
        create(
            &mut harness,
            CONN,
            OpCode::CreateContainer,
            &format!("/{number}"),
            CreateMode::Container,
        );
    }
    for path in ["/0/e", "/4999/e"] {
        create(&mut harness, CONN, OpCode::Create, path, CreateMode::Ephemeral);
    }
    commit(&mut harness);
    // The session expires first, which empties two containers.
    for (sleep_ms, ticks, left) in
        [(10_000, 1, [true, true]), (50_000, 1, [false, true]), (6, 4, [false, false])]
    {
        harness.sleep(sleep_ms);
        assert_eq!(run_due_ticks(&mut harness), ticks);
        assert_eq!(["/0", "/4999"].map(|path| harness.replica.tree.node(path).is_some()), left);
    }
}
