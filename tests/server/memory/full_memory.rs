//! Replies, connections and sessions on a server whose tree has taken its whole share (C-042).

use std::io::{Read, Write};
use std::iter;

use anyhow::{Context, Result, ensure};
use harness::admin::{DEADLINE, command, connect, create_children, settings, start};
use harness::bad_clients::raise_file_limit;
use harness::client::{Session, create_body, encoded, watch_body};
use harness::{Kind, Server, wait_until};
use serde_json::json;
use wire::{CreateMode, ErrorCode, MultiHeader, OpCode};

use crate::console::api::{Tab, start_embedded};
use crate::server::memory::large_results::{add_megabytes, open};

const LINES: &str = "forceSync=no maxClientCnxns=0 nio.sessionlessCnxnTimeout=120000 \
                     minSessionTimeout=120000 maxSessionTimeout=120000";

/// Adds znodes until the server refuses one.
fn fill(session: &mut Session) -> Result<()> {
    let body = create_body("/n", Some(&vec![0; 120 << 10]), CreateMode::PersistentSequential);
    while session.call(OpCode::Create, &body)?.header.err == 0 {}
    Ok(())
}

/// Sends `count` requests, and waits for the start of a reply.
fn ask(server: &Server, op: OpCode, body: &[u8], count: usize) -> Result<Session> {
    let mut session = open(server)?;
    for _ in 0..count {
        session.queue(op, body);
    }
    session.connection.flush()?;
    session.connection.wait_for_input(std::time::Instant::now() + DEADLINE)?;
    Ok(session)
}

#[test]
fn replies_fit_beside_a_full_tree() -> Result<()> {
    let (server, console) = start_embedded(&format!("rookeeper.memoryLimit=128m {LINES}"), None)?;
    let (mut session, path) = (open(&server)?, watch_body("/a", false));
    create_children(&mut session, "/a", 234, 60_000)?;
    session.set_data("/a", &vec![0; 1_000_000])?;
    let cacheable: Vec<_> = (0..8).map(|n| format!("/c{n}")).collect();
    cacheable.iter().try_for_each(|it| create_children(&mut session, it, 34, 60_000))?;
    fill(&mut session)?;
    for path in &cacheable {
        ensure!(session.children(path, false)?.len() == 34);
    }

    let part = encoded(&MultiHeader { op: OpCode::GetData.code(), done: false, err: -1 });
    let multi = [[part, path.clone()].concat().repeat(14), encoded(&MultiHeader::END)].concat();
    for (op, body) in [(OpCode::GetChildren, &path), (OpCode::MultiRead, &multi)] {
        let mut readers = (0..4).map(|_| ask(&server, op, body, 1)).collect::<Result<Vec<_>>>()?;
        server.check_peak(128)?;
        ensure!(readers[3].reply()?.header.err == ErrorCode::OperationTimeout.code());
        ensure!(readers[0].reply()?.into_body()?.len() > 14_000_000);
        readers[0].ping()?;
    }
    let tab = Tab::new(console, "localhost", "").open()?;
    ensure!(tab.outcome("children", &json!({"path": "/c0"}))? == "ok");
    let slow = (0..60).map(|_| ask(&server, OpCode::GetData, &path, 10));
    let _slow = slow.collect::<Result<Vec<_>>>()?;
    server.wait_for_log("closing slow client")?;
    session.ping()?;
    server.check_peak(128)
}

/// Starts a server with 32 MiB on a tree of this size.
fn start_with_tree(megabytes: usize) -> Result<Server> {
    let mut server = start(Kind::rookeeper(), LINES)?;
    add_megabytes(&mut open(&server)?, megabytes)?;

    let lines = format!("rookeeper.memoryLimit=32m {LINES}");
    server.respawn_with(|old| settings(&old.folder, &lines))?;
    server.wait_until_ready()?;
    Ok(server)
}

#[test]
fn connections_their_input_and_their_lists_fit() -> Result<()> {
    let count_max = raise_file_limit(12_000)?;
    let server = start(Kind::rookeeper(), &format!("rookeeper.memoryLimit=32m {LINES}"))?;
    add_megabytes(&mut open(&server)?, 6)?;
    let words = [("cons", connect(server.addr())?), ("stat", connect(server.addr())?)];
    let mut sessions: Vec<_> = iter::from_fn(|| open(&server).ok()).take(count_max).collect();
    // `stat` exceeds its limit from 5,600 connections on, and up to 500 are closed below.
    ensure!((6100..count_max).contains(&sessions.len()), "{} sessions", sessions.len());
    server.wait_for_log("for the memory limit")?;
    server.check_peak(32).context("with idle connections")?;
    let partial = [&16_000_u32.to_be_bytes()[..], &[0; 15_000]].concat();
    for session in &mut sessions[1..500] {
        session.connection.queue_bytes(&partial);
        session.connection.flush()?;
    }
    server.wait_for_log("closing client with buffered requests")?;
    server.check_peak(32).context("with partial requests")?;
    for (word, mut socket) in words {
        let mut text = String::new();
        socket.write_all(word.as_bytes())?;
        socket.read_to_string(&mut text)?;
        ensure!(text.contains("The response is truncated"), "{word}: {} bytes", text.len());
        ensure!(command(&server, word)?.status == 500, "{word}");
    }
    server.check_peak(32).context("with their lists")?;
    sessions[0].ping()?;
    drop(sessions);
    wait_until("a client is admitted", DEADLINE, || Ok(open(&server).is_ok()))?;
    server.check_peak(32)
}

#[test]
fn a_server_without_free_memory_admits_its_guaranteed_clients() -> Result<()> {
    let server = start_with_tree(32)?;
    let first = open(&server)?;
    // One session has written the tree.
    (2..2048).try_for_each(|_| open(&server).map(drop))?;
    wait_until("a session is refused", DEADLINE, || Ok(open(&server).is_err()))?;
    server.wait_for_log("too many sessions for the memory limit")?;
    let mut first = first.reconnect(server.addr())?;

    let _idle = (0..120).map(|_| connect(server.addr())).collect::<Result<Vec<_>>>()?;
    ensure!(server.four_letter("ruok")? == "imok");
    let _more = (0..8).map(|_| connect(server.addr())).collect::<Result<Vec<_>>>()?;
    server.wait_for_log("too many connections for the memory limit")?;
    first.ping().map(drop)
}
