//! ClickHouse Keeper's extensions on a real server: handshakes, sizes, limits and the audit log. The
//! simulator's scripts have the operations and the failovers.

use std::net::SocketAddr;

use anyhow::Result;
use harness::client::{
    Connection, NEW_SESSION, Session, create_body, encoded, multi_body, reader, watch_body,
};
use harness::{Server, Settings, Workspace};
use wire::keeper::{FEATURE_FLAGS, SubtreeRequest};
use wire::{CreateMode, ErrorCode, OpCode, Text};

fn enabled(settings: Settings) -> Settings {
    settings.line("rookeeper.keeperExtensions=true\nforceSync=no")
}

fn server(workspace: &Workspace) -> &Server {
    workspace.server.as_ref().unwrap()
}

/// Opens a session as ClickHouse does.
fn clickhouse(workspace: &Workspace) -> Result<Session> {
    let mut session = Session::open(server(workspace).addr(), 30_000)?;
    assert_eq!(session.get_data(FEATURE_FLAGS, false)?.0.unwrap(), [0xfe, 0x70]);
    Ok(session)
}

fn subtree(path: &str) -> Vec<u8> {
    encoded(&SubtreeRequest { path: path.into(), limit: u32::MAX })
}

fn connect_with(address: SocketAddr, version: u8, options: &[u8]) -> Result<Connection> {
    let (mut connection, mut request) = (Connection::open(address)?, Vec::new());
    NEW_SESSION.write(&mut request);
    let head = [0, 0, 0, request.len().try_into()?, 0, 0, 0, version];
    connection.queue_bytes(&[&head, options, &request[4..]].concat());
    Ok(connection)
}

/// C-218
#[test]
fn wide_xids_are_served_and_other_handshakes_leave_no_session() -> Result<()> {
    let workspace = Workspace::with(enabled);
    let address = server(&workspace).addr();
    for (version, options) in [(10, &[][..]), (11, &[1]), (12, &[1, 0])] {
        let mut connection = connect_with(address, version, options)?;
        connection.flush()?;
        assert_eq!(connection.next_payload()?, None);
    }
    server(&workspace).wait_for_log("use_compression is not supported")?;
    let mut connection = connect_with(address, 11, &[0])?;
    for (xid, op, body) in [
        (1 << 31, OpCode::GetChildren, watch_body("/", true)),
        (-2, OpCode::Ping, Vec::new()),
        ((1 << 32) - 300, OpCode::Create, create_body("/a", None, CreateMode::Persistent)),
        (i64::MAX, OpCode::CloseSession, Vec::new()),
    ] {
        let payload = [encoded(&xid), encoded(&op.code()), body].concat();
        connection.queue_bytes(&encoded(&Some(&payload[..])));
    }
    connection.flush()?;
    assert_eq!(connection.next_payload()?.unwrap()[..4], [0, 0, 0, 11]);
    for (xid, zxid) in [(1 << 31, 1i64), (-2, 1), (-1, 2), ((1 << 32) - 300, 2), (i64::MAX, 3)] {
        let payload = connection.next_payload()?.unwrap();
        assert_eq!(payload[..20], [encoded(&xid), encoded(&zxid), vec![0; 4]].concat());
    }
    Ok(())
}

/// C-219
#[test]
fn only_the_multi_read_of_clickhouse_may_exceed_the_request_limit() -> Result<()> {
    let workspace = Workspace::with(enabled);
    let (mut session, path) = (clickhouse(&workspace)?, "/a-row-with-a-long-enough-key");
    session.create(path, b"row", CreateMode::Persistent)?;
    let scan = multi_body(OpCode::GetData, (0..30_000).map(|_| watch_body(path, false)));
    assert!(scan.len() > 1 << 20);
    assert_eq!(session.call(OpCode::MultiRead, &scan)?.into_body()?.len(), 30_000 * 84 + 9);
    session.set_data(path, &vec![0; 1_000_000])?;
    // This reply exceeds the limit of a slow client, and the next would take 2 GB.
    let scan = multi_body(OpCode::GetData, (0..200).map(|_| watch_body(path, false)));
    assert_eq!(session.call(OpCode::MultiRead, &scan)?.into_body()?.len(), 200 * 1_000_081 + 9);
    let scan = multi_body(OpCode::GetData, (0..2000).map(|_| watch_body(path, true)));
    assert_eq!(
        session.call(OpCode::MultiRead, &scan)?.header.err,
        ErrorCode::MarshallingError.code()
    );
    session.delete(path)?;
    assert!(session.events.is_empty(), "a refused request has set a watch");
    let other = Session::open(server(&workspace).addr(), 30_000)?;
    for (mut session, op, length) in [
        (other, OpCode::MultiRead, 1 << 20),
        (clickhouse(&workspace)?, OpCode::Multi, 2 << 20),
        (session, OpCode::MultiRead, (32 << 20) + 1),
    ] {
        session.connection.queue_bytes(&[length, 9, op.code()].map(i32::to_be_bytes).concat());
        session.connection.flush()?;
        assert_eq!(session.connection.next_payload()?, None);
    }
    server(&workspace).wait_for_log("refused a Keeper read of too many bytes")?;
    server(&workspace).wait_for_log("raise jute.maxbuffer on all members")?;
    server(&workspace).wait_for_log("multiRead of 33554433 bytes")?;
    Ok(())
}

/// C-219
#[test]
fn scans_that_wait_for_a_write_are_answered_one_at_a_time() -> Result<()> {
    let workspace = Workspace::with(|it| enabled(it).line("rookeeper.memoryLimit=256m"));
    let mut session = clickhouse(&workspace)?;
    session.create("/a", &vec![0; 100_000], CreateMode::Persistent)?;
    let scan = multi_body(OpCode::GetData, (0..200).map(|_| watch_body("/a", false)));
    let write = (OpCode::Create, create_body("/b", None, CreateMode::Persistent));
    for (xid, (op, body)) in
        (10i32..).zip([vec![write], vec![(OpCode::MultiRead, scan); 5]].concat())
    {
        let payload = [encoded(&xid), encoded(&op.code()), body].concat();
        session.connection.queue_bytes(&encoded(&Some(&payload[..])));
    }
    session.connection.flush()?;
    assert!(session.connection.next_payload()?.is_some());
    for _ in 0..5 {
        assert_eq!(session.connection.next_payload()?.map(|it| it.len()), Some(200 * 100_081 + 25));
    }
    Ok(())
}

/// C-219
#[test]
fn the_lowest_memory_limit_admits_a_scan_of_30_000_rows() -> Result<()> {
    let workspace = Workspace::with(|it| enabled(it).line("rookeeper.memoryLimit=32m"));
    let row = watch_body("/a-row-with-a-long-enough-key", false);
    let scan = multi_body(OpCode::GetData, std::iter::repeat_n(row, 30_000));
    let reply = clickhouse(&workspace)?.call(OpCode::MultiRead, &scan)?;
    assert_eq!(reply.into_body()?.len(), 30_000 * 9 + 9);
    Ok(())
}

/// C-219
#[test]
fn a_removal_that_no_log_entry_can_hold_removes_nothing() -> Result<()> {
    let workspace = Workspace::with(|it| enabled(it).property("jute.maxbuffer=4000"));
    let mut session = clickhouse(&workspace)?;
    session.create("/a", b"", CreateMode::Persistent)?;
    let child = |number: usize| format!("/a/{number:01000}");
    for number in 0..8 {
        session.create(&child(number), b"", CreateMode::Persistent)?;
    }
    let refused = session.call(OpCode::RemoveRecursive, &subtree("/a"))?;
    assert_eq!(refused.header.err, ErrorCode::NotEmpty.code());
    let listed = session.call(OpCode::ListRecursive, &subtree("/a"))?.into_body()?;
    assert_eq!(reader(&listed).read::<Vec<Text<'_>>>()?.len(), 8);
    session.delete(&child(0))?;
    session.call(OpCode::RemoveRecursive, &subtree("/a"))?.into_body()?;
    assert_eq!(session.exists("/a", false)?, None);
    Ok(())
}

/// C-216
#[test]
fn the_audit_log_has_each_changed_znode() -> Result<()> {
    let workspace = Workspace::with(|it| enabled(it).line("audit.enable=true"));
    let mut session = clickhouse(&workspace)?;
    let creates = ["/a", "/a", "/a/b"].map(|path| create_body(path, None, CreateMode::Persistent));
    session.call(OpCode::Multi, &multi_body(OpCode::CreateIfNotExists, creates.into_iter()))?;
    for path in ["/a", "/a", "/"] {
        session.call(OpCode::RemoveRecursive, &subtree(path))?;
    }
    server(&workspace).wait_for_log("result=failure")?;
    let log = server(&workspace).log();
    let events = log.lines().filter_map(|line| Some(line.split_once("operation=")?.1));
    assert_eq!(
        events.filter(|event| event.contains("znode=")).collect::<Vec<_>>(),
        [
            "create\tznode=/a\tznode_type=persistent\tresult=success",
            "create\tznode=/a/b\tznode_type=persistent\tresult=success",
            "delete\tznode=/a/b\tresult=success",
            "delete\tznode=/a\tresult=success",
            "delete\tznode=/\tresult=failure",
        ]
    );
    Ok(())
}

#[test]
fn a_client_limit_covers_operations_that_start_above_its_path() -> Result<()> {
    let workspace = Workspace::with(|settings| {
        let file = settings.folder.join("limits.conf");
        std::fs::write(&file, "closed path=/a/b deny\nfew watches=2").unwrap();
        enabled(settings).line(format!("rookeeper.limitsFile={}", file.display()))
    });
    let mut session = clickhouse(&workspace)?;
    session.create("/a", b"", CreateMode::Persistent)?;
    let list = |path| [watch_body(path, false), vec![0, 1, 1]].concat();
    let exists = |count, watch| {
        multi_body(
            OpCode::Exists,
            (0..count).map(|it: u32| watch_body(&format!("/{it:01000}"), watch)),
        )
    };
    for (op, body, expected) in [
        (OpCode::RemoveRecursive, subtree("/a"), Some(ErrorCode::NoAuth)),
        (OpCode::RemoveRecursive, subtree("/a/bc"), None),
        (OpCode::ListRecursive, subtree("/"), Some(ErrorCode::NoAuth)),
        (OpCode::ListWithData, list("/a"), Some(ErrorCode::NoAuth)),
        (OpCode::ListWithData, list("/"), None),
        (OpCode::MultiRead, exists(1200, false), None),
    ] {
        assert_eq!(ErrorCode::from_code(session.call(op, &body)?.header.err), expected, "{op:?}");
    }
    assert!(session.call(OpCode::MultiRead, &exists(3, true)).is_err(), "too many watches");
    Ok(())
}

/// C-215
#[test]
fn a_stored_keeper_znode_turns_the_extensions_off() -> Result<()> {
    let mut workspace = Workspace::with(|it| it);
    let before = workspace.server.as_mut().unwrap();
    Session::open(before.addr(), 30_000)?.create("/keeper", b"mine", CreateMode::Persistent)?;
    before.respawn_with(enabled)?;
    before.wait_until_ready()?;
    let mut session = Session::open(server(&workspace).addr(), 30_000)?;
    assert_eq!(session.exists(FEATURE_FLAGS, false)?, None);
    assert_eq!(session.get_data("/keeper", false)?.0.unwrap(), b"mine");
    server(&workspace).wait_for_log("off because the znode /keeper exists")?;
    session.delete("/keeper")?;
    let created =
        session.call(OpCode::Create, &create_body("/keeper", None, CreateMode::Persistent))?;
    assert_eq!(created.header.err, ErrorCode::BadArguments.code());
    let refused = session.call(OpCode::ListRecursive, &subtree("/"))?;
    assert_eq!(refused.header.err, ErrorCode::Unimplemented.code());
    clickhouse(&workspace)?.close()
}
