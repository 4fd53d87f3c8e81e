//! Commands, words and operations whose results can be far larger than the tree, at and beyond
//! their limits, in a server with 64 MiB (C-026, C-042, C-106).

use std::io::Write;
use std::net::TcpStream;

use anyhow::{Result, ensure};
use harness::admin::{
    DEADLINE, SUPER, call_all, command, connect, connect_admin, create_children, prometheus_lines,
    request, scrape, settings, start,
};
use harness::client::{Session, create_body, encoded, watch_body};
use harness::{Kind, Runner, Server, wait_until};
use wire::{CreateMode, ErrorCode, MultiHeader, OpCode, Text};

const ANSWER_BYTES_MAX: usize = 4 << 20;
const UNLIMITED: &str = "forceSync=no admin.rateLimiterIntervalInMS=0";

fn within_limit(lines: &str, test: impl FnOnce(&Server, &mut Session) -> Result<()>) -> Result<()> {
    let lines = format!("rookeeper.memoryLimit=64m {UNLIMITED} {lines}");
    let server = start(Kind::rookeeper(), &lines)?;
    test(&server, &mut open(&server)?)?;
    server.check_peak(64)
}

pub fn open(server: &Server) -> Result<Session> {
    Session::open(server.addr(), 40_000)
}

/// The tree stores this name once. With it, 64 paths just fit in an answer, and 128 in a reply.
fn long_parent() -> String {
    format!("/{}", "x".repeat(65_400))
}

fn is_too_long(session: &mut Session, op: OpCode, body: &[u8]) -> Result<bool> {
    let error = ErrorCode::from_code(session.call(op, body)?.header.err);
    ensure!(matches!(error, None | Some(ErrorCode::MarshallingError)), "{error:?}");
    Ok(error.is_some())
}

/// Creates and watches ephemerals below the long parent.
fn add_ephemerals(session: &mut Session, numbers: std::ops::Range<usize>) -> Result<()> {
    let paths = numbers.map(|n| format!("{}/{n}", long_parent()));
    let creates = paths.clone().map(|path| create_body(&path, None, CreateMode::Ephemeral));
    call_all(session, OpCode::Create, creates)?;
    call_all(session, OpCode::Exists, paths.map(|path| watch_body(&path, true)))
}

fn check_listings(server: &Server, fits: bool) -> Result<()> {
    for name in ["wchc", "wchp", "dump"] {
        let (text, json) = (server.four_letter(name)?, command(server, name)?);
        ensure!(text.len().abs_diff(ANSWER_BYTES_MAX) < 64 << 10, "{name}: {}", text.len());
        ensure!(text.ends_with("truncated at 4194304 bytes.\n") != fits, "{name}");
        ensure!(json.status == if fits { 200 } else { 500 }, "{name}");
    }
    let arguments = ["4lw", "wchc", "--server", &server.addr().to_string()];
    let output = Runner::rookeeper().args(arguments).output()?;
    ensure!(output.status.code() == Some((!fits).into()), "{}", output.status);
    ensure!(output.stdout.len() > ANSWER_BYTES_MAX / 2 && output.stderr.is_empty() == fits);
    Ok(())
}

/// C-051
#[test]
fn lists_of_watches_and_ephemerals_are_limited_and_their_session_closes() -> Result<()> {
    within_limit("", |server, session| {
        session.create(&long_parent(), b"", CreateMode::Persistent)?;
        let (mut owner, all) = (open(server)?, encoded(&Text::from("/")));
        add_ephemerals(&mut owner, 0..64)?;
        check_listings(server, true)?;
        add_ephemerals(&mut owner, 64..128)?;
        ensure!(!is_too_long(&mut owner, OpCode::GetEphemerals, &all)?);
        add_ephemerals(&mut owner, 128..129)?;
        ensure!(is_too_long(&mut owner, OpCode::GetEphemerals, &all)?);
        add_ephemerals(&mut owner, 129..1200)?;
        check_listings(server, false)?;
        ensure!(is_too_long(&mut owner, OpCode::GetEphemerals, &all)?);
        // The new connection has no watches, and so gets no events.
        owner.reconnect(server.addr())?.close()?;
        ensure!(open(server)?.children(&long_parent(), false)?.is_empty());
        Ok(())
    })
}

/// This server has 256 MiB, because the kernel could buffer a whole answer of 4 MiB.
#[test]
fn unread_answers_share_a_budget() -> Result<()> {
    let server = start(Kind::rookeeper(), "rookeeper.memoryLimit=256m forceSync=no")?;
    let mut session = open(&server)?;
    session.create(&long_parent(), b"", CreateMode::Persistent)?;
    add_ephemerals(&mut session, 0..256)?;
    let ask = |mut socket: TcpStream, request: &[u8]| -> Result<TcpStream> {
        socket.write_all(request)?;
        socket.peek(&mut [0])?;
        Ok(socket)
    };
    let _download = ask(connect_admin(&server)?, b"GET /commands/wchc HTTP/1.1\r\n\r\n")?;
    ensure!(command(&server, "wchc")?.status == 503 && command(&server, "ruok")?.status == 200);
    let words = (0..20).map(|_| ask(connect(server.addr())?, b"wchc"));
    let _unread = words.collect::<Result<Vec<_>>>()?;
    server.check_peak(256)
}

#[test]
fn lists_of_children_and_multi_reads_are_limited() -> Result<()> {
    within_limit("", |_, session| {
        let list = watch_body("/a", false);
        let multi = |op: OpCode, count| {
            let part =
                [encoded(&MultiHeader { op: op.code(), done: false, err: -1 }), list.clone()];
            [part.concat().repeat(count), encoded(&MultiHeader::END)].concat()
        };
        create_children(session, "/a", 128, 65_400)?;
        session.set_data("/a", &vec![0; 65_400])?;
        for (op, count, expected) in [
            (OpCode::GetData, 128, false),
            (OpCode::GetData, 129, true),
            (OpCode::GetData, 5000, true),
            (OpCode::GetChildren, 1, false),
            (OpCode::GetChildren, 5000, true),
        ] {
            ensure!(is_too_long(session, OpCode::MultiRead, &multi(op, count))? == expected);
        }
        ensure!(!is_too_long(session, OpCode::GetChildren, &list)?);
        session.create(&format!("/a{}", long_parent()), b"", CreateMode::Persistent)?;
        ensure!(is_too_long(session, OpCode::GetChildren, &list)?);
        ensure!(is_too_long(session, OpCode::GetChildren2, &list)?);
        Ok(())
    })
}

#[test]
fn containers_with_long_paths_are_reaped_in_batches() -> Result<()> {
    let mut server = start(Kind::rookeeper(), UNLIMITED)?;
    let (mut session, parent) = (open(&server)?, long_parent());
    session.create(&parent, b"", CreateMode::Persistent)?;
    let create = |n| create_body(&format!("{parent}/{n}"), None, CreateMode::Container);
    call_all(&mut session, OpCode::CreateContainer, (0..1200).map(create))?;
    server.kill9()?;
    // After the restart, all containers are due at once.
    let settings = settings(server.folder(), "rookeeper.memoryLimit=64m forceSync=no")
        .property("znode.container.checkIntervalMs=200")
        .property("znode.container.maxNeverUsedIntervalMs=1");
    let server = Server::start(Kind::rookeeper(), &settings)?;
    let mut session = open(&server)?;
    wait_until("several batches are reaped", DEADLINE, || {
        Ok(session.children(&parent, false)?.len() < 1100)
    })?;
    server.check_peak(64)
}

#[test]
fn metrics_leave_out_quotas_beyond_their_budget() -> Result<()> {
    within_limit(&prometheus_lines(), |server, session| {
        create_children(session, &format!("/zookeeper/quota{}", long_parent()), 200, 1)?;
        for n in 0..200 {
            let path = format!("/zookeeper/quota{}/{n}/zookeeper_limits", long_parent());
            session.create(&path, b"count=1,bytes=-1", CreateMode::Persistent)?;
        }
        ensure!(server.four_letter("mntr")?.matches("x_quota_count_limit").count() == 8);
        ensure!(command(server, "monitor")?.status == 200);
        ensure!(scrape(server, "GET /metrics")?.status == 200);
        Ok(())
    })
}

pub fn add_megabytes(session: &mut Session, count: usize) -> Result<()> {
    let body = create_body("/n", Some(&vec![0; 128 << 10]), CreateMode::PersistentSequential);
    call_all(session, OpCode::Create, std::iter::repeat_n(body, 8 * count))
}

#[test]
fn a_restore_that_does_not_fit_is_refused() -> Result<()> {
    let source =
        start(Kind::rookeeper(), &format!("{UNLIMITED} snapshot.compression.method=snappy"))?;
    let grow = |megabytes| -> Result<Vec<u8>> {
        add_megabytes(&mut open(&source)?, megabytes)?;
        Ok(request(&source, "GET /commands/snapshot", SUPER, b"")?.body)
    };
    let (fitting, too_large) = (grow(28)?, grow(52)?);
    within_limit("", |server, _| {
        let restore = |file| request(server, "POST /commands/restore", SUPER, file);
        ensure!(restore(&fitting)?.status == 200);
        for file in [&too_large, &fitting] {
            let refusal = restore(file)?;
            ensure!(refusal.status == 413 && refusal.text().contains("memory limit of 64 MiB"));
        }
        ensure!(open(server)?.children("/", false)?.len() == 8 * 28 + 1);
        Ok(())
    })
}

#[test]
fn a_full_server_disconnects_the_clients_with_the_most_watches() -> Result<()> {
    const ZNODES: usize = 8192;
    let mut server = start(Kind::rookeeper(), UNLIMITED)?;
    create_children(&mut open(&server)?, "/w", ZNODES, 1)?;
    add_megabytes(&mut open(&server)?, 30)?;
    server.kill9()?;
    let server =
        Server::start(Kind::rookeeper(), &settings(server.folder(), "rookeeper.memoryLimit=32m"))?;
    let paths: Vec<Text<'_>> = (0..ZNODES).map(|n| format!("/w/{n}").into()).collect();
    let set_watches = [encoded(&i64::MAX), encoded(&paths), encoded(&0), encoded(&0)].concat();
    let mut watchers = (0..64).map(|_| open(&server)).collect::<Result<Vec<_>>>()?;
    for watcher in &mut watchers {
        watcher.call(OpCode::SetWatches, &set_watches)?.into_body()?;
    }
    // That is exactly the share, and too many to list.
    for name in ["watches", "watches_by_path"] {
        ensure!(command(&server, name)?.text().contains("with 524288 watches"), "{name}");
    }
    let mut modest = open(&server)?;
    modest.exists("/w", true)?;
    server.wait_for_log("too many watches; memory is low")?;
    modest.ping().map(drop)
}
