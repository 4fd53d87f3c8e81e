//! Rates and keep-alives, in simulated time. The session timeout is two seconds.

use alloc::rc::Rc;
use alloc::vec;
use core::cell::RefCell;
use core::num::NonZeroU64;
use std::sync::Mutex;

use base::SessionId;
use tree::{Tree, Watches};
use wire::{CheckVersionRequest, ErrorCode, Limits, Record, WriteRequest};

use super::*;
use crate::client::auth::tests::open_connection;
use crate::replica::Replica;
use crate::{ClientInput, DirectReads, LimitScope, SharedWatches, Step, WatchLock};

impl WatchLock for Mutex<Watches> {
    fn lock(&self, work: &mut dyn FnMut(&mut Watches)) {
        work(&mut Mutex::lock(self).unwrap());
    }

    fn get_mut(&mut self) -> &mut Watches {
        Mutex::get_mut(self).unwrap()
    }
}

type Table = Rc<RefCell<LimitTable>>;

struct Host {
    now_ms: i64,
    table: Table,
    replica: Replica,
    /// The size that every read's reply is said to have.
    reply_bytes: usize,
    is_at_share: bool,
    unread_bytes: usize,
    started: usize,
    /// The limiter's own replies, with their times.
    replies: Vec<(i64, ReplyHeader)>,
}

impl ConnectionHost for Host {
    fn now_ms(&self) -> i64 {
        self.now_ms
    }

    fn append(&mut self, write: impl FnOnce(&mut Vec<u8>)) {
        let mut out = Vec::new();
        write(&mut out);
        self.replies.push((self.now_ms, Reader::new(&out[4..], Limits::default()).read().unwrap()));
    }

    fn serve_reads(&mut self, mut reads: DirectReads<'_, '_>) {
        while reads.serve_next(&self.replica, &mut Vec::new()).is_some() {
            self.started += 1;
        }
    }

    fn submit(&mut self, _: ClientInput) {
        self.started += 1;
    }

    fn close(&mut self, error: Option<ClientError<'_>>) {
        panic!("closed: {error:?}");
    }

    fn with_replica<R>(&self, work: impl FnOnce(&Replica) -> R) -> R {
        work(&self.replica)
    }

    fn is_at_share(&self, _: usize) -> bool {
        self.is_at_share
    }

    fn unread_bytes(&self) -> usize {
        self.unread_bytes
    }
}

impl LimitHost for Host {
    fn limits_version(&self) -> u32 {
        1
    }

    fn with_limits<R>(&self, work: impl FnOnce(&mut LimitTable) -> R) -> R {
        work(&mut self.table.borrow_mut())
    }

    fn take_reply_bytes(&mut self) -> usize {
        self.reply_bytes
    }

    fn on_limit_event(&mut self, _: LimitEvent<'_>) {}
}

/// A connection, and a shell that polls it only when it has asked for that.
struct Peer {
    connection: ClientConnection,
    host: Host,
    status: Polled,
}

impl Peer {
    fn connect(table: &Table) -> Peer {
        let watches = SharedWatches(Box::new(Mutex::new(Watches::new(0))));
        let replica = Replica { tree: Tree::new(tree::Options::default()), watches };
        let host = Host {
            now_ms: 0,
            table: table.clone(),
            replica,
            reply_bytes: 0,
            is_at_share: false,
            unread_bytes: 0,
            started: 0,
            replies: Vec::new(),
        };
        let connection = open_connection();
        let mut peer = Peer { status: connection.next_step(None), connection, host };
        peer.poll();
        peer
    }

    fn poll(&mut self) {
        loop {
            self.connection.begin_turn();
            self.status = self.connection.poll_step(&mut self.host);
            let is_delayed = self.connection.limiter.as_ref().is_some_and(|it| it.is_delayed);
            assert!(!is_delayed || !self.connection.has_backlog);
            let gate = &self.connection.state.gate;
            (0..gate.in_flight()).for_each(|_| gate.leave());
            if self.connection.has_budget() && !gate.take_paused() {
                return;
            }
        }
    }

    fn is_paused(&self) -> bool {
        matches!(self.status.step, Step::Wait(_))
    }

    fn send(&mut self, op: OpCode, body: &[u8], count: usize) {
        assert!(!self.is_paused());
        self.connection.receive(&frame(op, body).repeat(count), &mut self.host);
        self.poll();
    }

    fn advance(&mut self, now_ms: i64) {
        while let Some(wake_ms) = self.status.wake_ms.filter(|it| *it <= now_ms) {
            assert!(wake_ms > self.host.now_ms, "the timer spins");
            self.host.now_ms = wake_ms;
            self.poll();
        }
        self.host.now_ms = now_ms;
    }
}

fn frame(op: OpCode, body: &[u8]) -> Vec<u8> {
    let (mut payload, mut frame) = (Vec::new(), Vec::new());
    RequestHeader { xid: 1, op: op.code() }.write(&mut payload);
    payload.extend_from_slice(body);
    Some(&payload[..]).write(&mut frame);
    frame
}

const GET_ROOT: &[u8] = b"\0\0\0\x01/\0";

fn table(rule: LimitRule) -> Table {
    let mut table = LimitTable::new(4 << 20);
    table.replace(vec![rule]);
    Rc::new(table.into())
}

fn requests(per_second: u64) -> LimitRule {
    LimitRule { requests_per_second: NonZeroU64::new(per_second), ..LimitRule::default() }
}

fn multi(operations: usize) -> Vec<u8> {
    let check = WriteRequest::Check(CheckVersionRequest { path: "/".into(), version: -1 });
    let mut body = Vec::new();
    WriteRequest::Multi(vec![check; operations]).write(&mut body);
    body
}

#[test]
fn a_rate_allows_one_second_at_once_and_is_then_exact() {
    for rate in [1, 7, 100, 5000] {
        let mut peer = Peer::connect(&table(requests(rate as u64)));
        peer.send(OpCode::GetData, GET_ROOT, rate * 10);
        peer.advance(1);
        assert_eq!(peer.host.started, rate);
        peer.advance(5002);
        assert_eq!(peer.host.started, rate * 6);
    }
}

/// Only a probe finds a frozen client, and none is sent while withheld input renews the session.
#[test]
fn a_delayed_client_is_probed_although_half_a_frame_waits() {
    let mut peer = Peer::connect(&table(requests(1)));
    peer.send(OpCode::GetData, GET_ROOT, 20);
    peer.connection.receive(&frame(OpCode::GetData, GET_ROOT)[..6], &mut peer.host);

    let is_probed = (0..4000).step_by(100).any(|now_ms| {
        peer.advance(now_ms);
        peer.connection.wait(crate::Pause::InputMemory, &peer.host);
        peer.status.has_probed
    });
    assert!(is_probed);
}

#[test]
fn a_client_that_does_not_read_is_renewed_only_by_new_input() {
    let mut peer = Peer::connect(&table(requests(1000)));
    peer.host.is_at_share = true;

    let mut last_seen_after = |sent_bytes, until_ms| {
        peer.host.unread_bytes += sent_bytes;
        while peer.host.now_ms < until_ms {
            let polled = peer.connection.poll_step(&mut peer.host);
            assert_eq!(polled.step, Step::Wait(Pause::OutboxFull));
            peer.host.now_ms = polled.wake_ms.unwrap();
        }
        peer.connection.state.last_seen_ms()
    };

    // The looks are 251 ms apart.
    assert_eq!(last_seen_after(0, 1000), 0);
    assert_eq!(last_seen_after(12, 2000), 1004);
    assert_eq!(last_seen_after(12, 9000), 2008);
}

#[test]
fn connections_get_equal_shares_whatever_their_requests() {
    let (table, sizes) = (table(requests(300)), [1, 10, 200]);
    Peer::connect(&table).send(OpCode::Multi, &multi(300), 1);
    let mut peers = sizes.map(|size| {
        let mut peer = Peer::connect(&table);
        peer.send(OpCode::Multi, &multi(size), 5000 / size);
        peer
    });
    (0..10_100).for_each(|now_ms| peers.iter_mut().for_each(|peer| peer.advance(now_ms)));
    for (peer, size) in peers.iter().zip(sizes) {
        assert!(
            (1000..1020).contains(&(peer.host.started * size)),
            "{size}: {}",
            peer.host.started
        );
    }
}

/// C-199
#[test]
fn a_silent_client_is_probed_and_renewed_only_while_it_is_delayed() {
    let mut peer = Peer::connect(&table(requests(1)));
    peer.send(OpCode::Multi, &multi(5), 1);
    peer.advance(600);
    peer.send(OpCode::Ping, &[], 1);
    peer.advance(9000);
    let replies = peer.host.replies.iter().map(|(at, it)| (*at, *it == ReplyHeader::KEEP_ALIVE));
    assert_eq!(replies.take(3).collect::<Vec<_>>(), [(600, false), (1600, true), (1663, true)]);
    assert_eq!(peer.host.started, 1, "the ping is answered once");
    assert_eq!(peer.connection.state.last_seen_ms(), 3994);
}

#[test]
fn a_close_fails_the_requests_that_wait_before_it() {
    let mut peer = Peer::connect(&table(requests(10)));
    peer.send(OpCode::GetData, GET_ROOT, 2000);
    peer.send(OpCode::CloseSession, &[], 1);
    assert_eq!((peer.host.started, peer.host.replies.len()), (11, 1990));
    assert!(peer.host.replies.iter().all(|it| it.1.err == ErrorCode::OperationTimeout.code()));
}

#[test]
fn a_large_reply_is_paid_for_even_after_a_reconnect() {
    for reconnects in [false, true] {
        let table =
            table(LimitRule { bytes_per_second: NonZeroU64::new(1000), ..LimitRule::default() });
        let mut peer = Peer::connect(&table);
        peer.host.reply_bytes = 10_000;
        peer.send(OpCode::GetData, GET_ROOT, 1);
        if reconnects {
            peer = Peer::connect(&table);
        }
        peer.advance(8000);
        peer.host.started = 0;
        peer.send(OpCode::GetData, GET_ROOT, 1);
        for (now_ms, started) in [(9000, 0), (9100, 1)] {
            peer.advance(now_ms);
            assert_eq!(peer.host.started, started);
        }
    }
}

#[test]
fn a_full_queue_pauses_briefly_and_then_fails_its_oldest_requests() {
    let mut peer = Peer::connect(&table(requests(1)));
    for (round, expected) in [(1, 12), (2, 21)] {
        let mut sent = 0;
        while !peer.is_paused() {
            peer.send(OpCode::SetData, &vec![0; 100_000], 1);
            sent += 1;
        }
        assert_eq!(sent, expected);
        let keep_alives = peer.host.replies.extract_if(.., |it| it.1 == ReplyHeader::KEEP_ALIVE);
        assert_eq!(keep_alives.count(), 1, "a ping may be unread during the pause");
        peer.advance(round * 125);
    }
    assert_eq!((peer.host.started, peer.host.replies.len()), (1, 22));
    assert!(peer.host.replies.iter().all(|it| it.1.err == ErrorCode::OperationTimeout.code()));
}

#[test]
fn a_report_only_rule_counts_the_excess_and_delays_nothing() {
    let table = table(LimitRule { is_report_only: true, ..requests(10) });
    let mut peer = Peer::connect(&table);
    peer.send(OpCode::GetData, GET_ROOT, 100);
    peer.advance(1000);
    peer.send(OpCode::GetData, GET_ROOT, 10);
    assert_eq!(peer.host.started, 110);
    assert_eq!(table.borrow().rules()[0].exceeded(LimitKind::Requests), 90);
}

#[test]
fn the_state_of_former_clients_is_released() {
    let table = table(LimitRule { scope: LimitScope::Address, sessions: Some(1), ..requests(1) });
    let table = &mut *table.borrow_mut();
    for number in 1..1000_u32 {
        let (address, session) = (number.to_be_bytes().into(), SessionId(number.into()));
        let (rule, group) = table.select(&Client { address, session, identities: &[] }).remove(0);
        Binding::new(table, rule, group, 0).acquire_slot(table, session, false);
    }
    assert!(table.entry_count() < 100);
}

#[test]
fn delayed_requests_count_as_queued() {
    let mut peer = Peer::connect(&table(requests(10)));
    peer.send(OpCode::GetData, GET_ROOT, 25);
    peer.advance(1);
    assert_eq!(peer.connection.state.queued_requests(), 15);
    assert_eq!(peer.connection.state.backpressure.outstanding(), 15);
    peer.advance(2000);
    assert_eq!(peer.connection.state.queued_requests(), 0);
    assert_eq!(peer.connection.state.backpressure.outstanding(), 0);
}

#[test]
fn a_ping_does_not_overtake_the_first_denial() {
    let mut peer = Peer::connect(&table(LimitRule { denies: true, ..LimitRule::default() }));
    peer.send(OpCode::GetData, GET_ROOT, 1);
    peer.send(OpCode::Ping, &[], 1);
    peer.advance(600);
    assert_eq!(peer.host.replies.iter().map(|it| it.1.xid).collect::<Vec<_>>(), [1]);
    assert_eq!(peer.host.started, 1, "the ping is answered in its turn");
}

#[test]
fn a_denied_client_gets_only_the_replies_that_it_has_asked_for() {
    let table = table(LimitRule { denies: true, paths: vec!["/".into()], ..requests(1) });
    let mut peer = Peer::connect(&table);
    peer.send(OpCode::Multi, &multi(5), 1);
    peer.advance(9000);
    assert_eq!(peer.host.replies.iter().map(|it| it.1.xid).collect::<Vec<_>>(), [1]);
}

#[test]
fn without_limits_a_short_turn_leaves_a_search_to_the_next_full_turn() {
    let Peer { mut connection, mut host, .. } =
        Peer::connect(&Rc::new(LimitTable::new(4 << 20).into()));
    let ops = [OpCode::GetData, OpCode::GetChildren, OpCode::GetEphemerals, OpCode::GetData];
    connection.begin_short_turn();
    connection.receive(&ops.map(|op| frame(op, GET_ROOT)).concat(), &mut host);
    assert_eq!((host.started, connection.has_budget(), connection.has_backlog), (2, false, true));
    while connection.has_backlog {
        connection.begin_turn();
        connection.resume(&mut host);
    }
    assert_eq!(host.started, 4);
}
