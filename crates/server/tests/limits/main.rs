//! Tests of the limits on connections, requests and bytes.
#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

mod harness;

use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread;

use server::config::{ConnectionThrottle, RequestThrottle};
use wire::{ErrorCode, OpCode, Record, WatchRequest};

use harness::{Client, TestServer};

fn set_many(client: &mut Client, count: usize) {
    (0..count).for_each(|n| {
        client.queue_set("/a", n.to_string().as_bytes());
    });
    client.flush();
}

#[test]
fn connection_throttle_rejects_sessions_without_tokens() {
    let world = TestServer::new(|config| {
        config.connection_throttle =
            ConnectionThrottle { tokens: 2, fill_time_ms: 3_600_000, ..Default::default() };
    });
    let _clients = [world.client(), world.client()];
    assert!(!world.open().handshake());
    assert_eq!(world.metric("connection_rejected"), 1);
    assert_eq!(world.metric("connection_request_count"), 2);
    assert_eq!(world.metric("max_connection_token_deficit"), 2);
}

#[test]
fn connection_without_handshake_times_out() {
    let world = TestServer::new(|config| config.listen.sessionless_cnxn_timeout_ms = 100);
    let mut served = world.client();
    let mut silent = world.open();
    assert!(silent.reply().is_none());
    assert_eq!(world.metric("sessionless_connections_expired"), 1);
    // The timeout does not apply to a connection with a session.
    served.queue(OpCode::Ping, |_| {});
    served.expect_ok();
}

#[test]
fn pipelined_writes_stay_ordered_under_outstanding_limit() {
    let world = TestServer::new(|config| config.limits.global_outstanding_limit = 3);
    let mut client = world.client();
    client.queue_create("/a", b"");
    client.expect_ok();
    set_many(&mut client, 5_000);
    for xid in 2..5_002 {
        let header = client.reply().unwrap().header;
        assert_eq!((header.xid, header.err), (xid, 0));
    }
    assert_eq!(world.metric("outstanding_requests"), 0);
}

#[test]
fn no_client_starves_under_backpressure() {
    let world = TestServer::new(|config| config.limits.global_outstanding_limit = 0);
    let mut clients: Vec<Client> = (0..8).map(|_| world.client()).collect();
    clients[0].queue_create("/a", b"");
    clients[0].expect_ok();
    for client in &mut clients {
        (0..100).for_each(|_| {
            client.queue_auth("user:password");
            client.queue_get("/a");
            client.queue_set("/a", &[0; 900]);
        });
        client.flush();
    }
    for client in &mut clients {
        (0..300).for_each(|_| assert_eq!(client.reply().unwrap().header.err, 0));
    }
}

#[test]
fn request_throttle_holds_requests() {
    let throttle = RequestThrottle { max_requests: 1, ..Default::default() };
    let world = TestServer::new(|config| config.request_throttle = throttle);
    let mut clients = [world.client(), world.client()];
    clients[0].queue_create("/a", b"");
    clients[0].expect_ok();
    clients.iter_mut().for_each(|client| set_many(client, 200));
    for client in &mut clients {
        (0..200).for_each(|_| assert_eq!(client.reply().unwrap().header.err, 0));
    }
    assert!(world.metric("request_throttle_wait_count") > 0);
    assert_eq!(world.metric("max_sync_processor_batch_size"), 1);
}

#[test]
fn throttled_requests_are_rejected_and_not_applied() {
    let throttle =
        RequestThrottle { max_requests: 1, throttled_op_wait_time_ms: 1, ..Default::default() };
    let world = TestServer::new(|config| config.request_throttle = throttle);
    let mut client = world.client();
    client.queue_create("/a", b"");
    client.expect_ok();
    set_many(&mut client, 2_000);
    let errors: Vec<i32> = (0..2_000).map(|_| client.reply().unwrap().header.err).collect();
    let refused = errors.iter().filter(|err| **err == ErrorCode::ThrottledOp.code()).count();
    assert!(
        refused > 0 && errors.iter().all(|err| [0, ErrorCode::ThrottledOp.code()].contains(err))
    );
    assert_eq!(world.metric("throttled_ops"), i64::try_from(refused).unwrap());
    client.queue_get("/a");
    let last = errors.iter().rposition(|err| *err == 0).unwrap();
    assert_eq!(client.expect_ok().data(), last.to_string().as_bytes());
}

#[test]
fn exceeding_large_request_budget_closes_connection() {
    let world = TestServer::new(|config| {
        config.limits.large_request_threshold_bytes = Some(1_000);
        config.limits.large_request_max_bytes = 5_000;
    });
    let mut client = world.client();
    client.queue_create("/a", b"");
    client.expect_ok();
    // Sent one at a time, they all fit.
    for _ in 0..3 {
        client.queue_set("/a", &[1; 4_000]);
        client.expect_ok();
    }
    client.queue_set("/a", &[2; 6_000]);
    client.flush();
    assert!(client.reply().is_none());
    assert_eq!(world.metric("large_requests_rejected"), 1);
    let mut other = world.client();
    other.queue_get("/a");
    assert_eq!(other.expect_ok().data(), [1; 4_000]);
}

#[test]
fn client_that_does_not_read_is_backpressured() {
    const LARGE: usize = 1_000_000;
    let world = TestServer::new(|_| {});
    let mut client = world.client();
    client.queue_create("/a", &vec![7; LARGE]);
    client.expect_ok();
    let asked = 300;
    (0..asked).for_each(|_| {
        client.queue_get("/a");
    });
    client.flush();
    // The server stops reading the client, and does not build the remaining replies.
    let received: i32 = world.wait_for_word("cons", |answer| {
        let line = answer.lines().find(|line| line.contains("[4]"))?;
        line.split_once("recved=")?.1.split_once(',')?.0.parse().ok()
    });
    assert!(received < 200, "{received}");
    for xid in 2..2 + asked {
        let reply = client.reply().unwrap();
        assert_eq!((reply.header.xid, reply.data().len()), (xid, LARGE));
    }
}

/// kazoo does not read while one of its writes blocks.
#[test]
fn client_may_send_large_writes_before_it_reads_large_replies() {
    const LARGE: usize = 1_000_000;
    let world = TestServer::new(|_| {});
    let mut client = world.client();
    client.queue_create("/a", &vec![7; LARGE]);
    client.expect_ok();

    for _ in 0..40 {
        client.queue_get("/a");
    }
    for _ in 0..40 {
        client.queue_set("/a", &vec![8; LARGE]);
    }
    client.flush();

    (0..40).for_each(|_| assert_eq!(client.reply().unwrap().data(), vec![7; LARGE]));
    (0..40).for_each(|_| assert_eq!(client.reply().unwrap().header.err, 0));
}

#[test]
fn read_flood_does_not_starve_other_clients() {
    const FLOOD: usize = 400_000;
    let world = TestServer::new(|_| {});
    let mut other = world.client();
    other.queue_create("/a", b"");
    other.expect_ok();
    let mut flooding = world.client();
    let mut listening = flooding.duplicate();
    let answered = AtomicUsize::new(0);
    thread::scope(|scope| {
        scope.spawn(|| {
            (0..FLOOD).for_each(|_| {
                flooding.queue_get("/a");
            });
            flooding.flush();
        });
        scope.spawn(|| {
            for _ in 0..FLOOD {
                assert_eq!(listening.reply().unwrap().header.err, 0);
                answered.fetch_add(1, Ordering::Relaxed);
            }
        });
        while answered.load(Ordering::Relaxed) == 0 {
            thread::yield_now();
        }
        for _ in 0..20 {
            other.queue_set("/a", b"");
            other.expect_ok();
        }
        assert!(answered.load(Ordering::Relaxed) < FLOOD);
    });
}

#[test]
fn reads_after_writes_keep_their_order() {
    let world = TestServer::new(|_| {});
    let mut client = world.client();
    client.queue_create("/a", b"");
    client.expect_ok();
    for round in 0..5u8 {
        client.queue_set("/a", &[round]);
        (0..300).for_each(|_| {
            client.queue_get("/a");
        });
    }
    client.flush();
    for round in 0..5u8 {
        assert_eq!(client.reply().unwrap().header.err, 0);
        (0..300).for_each(|_| assert_eq!(client.reply().unwrap().data(), [round]));
    }
}

#[test]
fn multi_read_with_oversized_reply_is_rejected() {
    let world = TestServer::new(|_| {});
    let mut client = world.client();
    client.queue_create("/a", &[7; 1_000_000]);
    client.expect_ok();
    client.queue(OpCode::MultiRead, |out| {
        for _ in 0..2_300 {
            (OpCode::GetData.code(), false, -1).write_header(out);
            WatchRequest { path: "/a".into(), watch: false }.write(out);
        }
        (-1, true, -1).write_header(out);
    });
    client.flush();
    assert_eq!(client.reply().unwrap().header.err, ErrorCode::MarshallingError.code());
    client.queue_get("/a");
    assert_eq!(client.expect_ok().data().len(), 1_000_000);
}

/// Writes the header that precedes each operation of a multi.
trait WriteHeader {
    fn write_header(self, out: &mut Vec<u8>);
}

impl WriteHeader for (i32, bool, i32) {
    fn write_header(self, out: &mut Vec<u8>) {
        wire::MultiHeader { op: self.0, done: self.1, err: self.2 }.write(out);
    }
}

#[test]
fn closing_connection_does_not_wait_for_stalled_client() {
    let world = TestServer::new(|config| {
        config.sessions.tick_time_ms = 200;
        config.sessions.min_session_timeout_ms = 200;
        config.sessions.max_session_timeout_ms = 400;
    });
    let mut stalled = world.client();
    stalled.queue_create("/a", &[7; 1_000_000]);
    stalled.expect_ok();
    // The replies to these reads overfill the socket, and the client reads none.
    stalled.queue_set("/a", &[8; 1_000_000]);
    (0..100).for_each(|_| {
        stalled.queue_get("/a");
    });
    stalled.flush();
    // The session expires and the connection closes. Only the `srvr` connection remains.
    world.wait_for_word("srvr", |answer| answer.contains("Connections: 1\n").then_some(()));
}
