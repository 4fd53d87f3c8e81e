//! Reads whose replies do not fit their connection's share.

use node::{Input, Load};
use tree::ConnId;
use wire::{OpCode, WatchRequest};

use crate::closing::{commit, send};
use crate::fairness::{encoded, set, with_connections};
use crate::world::Harness;

const READER: ConnId = ConnId(1);
const OTHER: ConnId = ConnId(2);
const VALUE_BYTES: usize = 10_000;
const READS: usize = 200;

/// The reader's share holds its set's reply and three of the values that it then reads.
fn with_deferred_reads(later_writes: usize) -> Harness {
    let mut harness = with_connections(2);
    harness.client(READER).share_bytes = 25_000;

    set(&mut harness, READER, VALUE_BYTES, 1);
    let get = encoded(&WatchRequest { path: "/".into(), watch: false });
    (0..READS).for_each(|_| send(&mut harness, READER, OpCode::GetData, get.clone()));
    set(&mut harness, READER, 0, later_writes);

    commit_all(&mut harness);
    harness
}

fn commit_all(harness: &mut Harness) {
    for _ in 0..20 {
        harness.sleep(5);
        commit(harness);
    }
}

fn count_values(replies: &[Vec<u8>]) -> usize {
    replies.iter().filter(|reply| reply.len() > VALUE_BYTES).count()
}

#[test]
fn reads_are_answered_as_fast_as_their_client_reads() {
    let mut harness = with_deferred_reads(0);

    let mut values = 0;
    while harness.client(READER).state.has_deferred_reads() {
        let replies = harness.client(READER).sent();
        assert_eq!(count_values(&replies), 3);
        values += 3;
        harness.handle_input(Input::OutboxDrained(READER));
    }

    values += count_values(&harness.client(READER).sent());
    assert_eq!(values, READS);
    assert!(harness.client(READER).state.gate.is_open());
}

#[test]
fn deferred_reads_take_no_room_from_other_clients() {
    let mut harness = with_deferred_reads(0);
    assert!(harness.client(READER).state.has_deferred_reads());
    assert_eq!(harness.server_core.load(), Load::default());

    set(&mut harness, OTHER, 900_000, 3);
    commit_all(&mut harness);
    assert_eq!(harness.client(OTHER).sent().len(), 3);
}

#[test]
fn a_read_never_sees_a_later_write_of_its_session() {
    // The write is already queued when the reads are due, or arrives while they are deferred.
    for (queued, late) in [(1, 0), (0, 1)] {
        let mut harness = with_deferred_reads(queued);
        set(&mut harness, READER, 0, late);
        commit_all(&mut harness);

        let replies = harness.client(READER).sent();
        assert_eq!((replies.len(), count_values(&replies)), (READS + 2, READS));
        assert!(!harness.client(READER).state.has_deferred_reads());
    }
}
