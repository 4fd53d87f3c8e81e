//! The warning and the metric for a child list near the Java client's default limit.

use anyhow::Result;
use harness::admin::{create_children, prometheus_lines, sample, start};
use harness::client::{Session, create_body, encoded, multi_body, watch_body};
use harness::{Kind, Server};
use wire::CreateMode::{Persistent, PersistentSequential};
use wire::OpCode;
use wire::keeper::{FEATURE_FLAGS, SubtreeRequest};

const EVENT: &str = "large child list";
const METRIC: &str = "rookeeper_large_child_lists_total";
const THRESHOLD_BYTES: usize = 768 << 10;

fn start_server() -> Result<Server> {
    start(Kind::rookeeper(), &format!("rookeeper.keeperExtensions=true {}", prometheus_lines()))
}

/// Creates a znode whose encoded child list has exactly this size.
fn create_list(session: &mut Session, path: &str, bytes: usize) -> Result<()> {
    // The list's count and each name's length take four bytes.
    create_children(session, path, bytes / 1000, 996)?;
    let last = "x".repeat(bytes % 1000 - 8);
    session.create(&format!("{path}/{last}"), b"", Persistent).map(drop)
}

/// Reads on the fast path, and then queued after a write. Returns the increase of the metric.
fn read_twice(server: &Server, session: &mut Session, op: OpCode, body: &[u8]) -> Result<f64> {
    let before = sample(server, METRIC)?;
    session.call(op, body)?.into_body()?;

    session.queue(OpCode::Create, &create_body("/n", None, PersistentSequential));
    session.queue(op, body);
    session.connection.flush()?;
    session.reply()?.into_body()?;
    session.reply()?.into_body()?;

    Ok(sample(server, METRIC)? - before)
}

/// A multiRead of the root's short list, and then of the list of `path`.
fn multi_read_body(path: &str) -> Vec<u8> {
    multi_body(OpCode::GetChildren, ["/", path].into_iter().map(|it| watch_body(it, false)))
}

#[test]
fn many_reads_of_a_large_list_log_one_line_and_a_shorter_list_logs_none() -> Result<()> {
    let mut server = start_server()?;
    let mut session = Session::open(server.addr(), 30_000)?;
    create_list(&mut session, "/below", THRESHOLD_BYTES - 1)?;
    create_list(&mut session, "/a\"b", THRESHOLD_BYTES)?;

    session.children("/below", false)?;
    session.set_data("/below", &vec![0; THRESHOLD_BYTES])?;
    session.get_data("/below", false)?;
    assert_eq!(sample(&server, METRIC)?, 0.0);

    session.call(OpCode::MultiRead, &multi_read_body("/a\"b"))?.into_body()?;
    for _ in 0..20 {
        session.children("/a\"b", false)?;
    }
    assert_eq!(sample(&server, METRIC)?, 21.0);

    server.wait_for_log(EVENT)?;
    server.terminate()?;
    let log = server.log();
    let lines: Vec<_> = log.lines().filter(|line| line.contains(EVENT)).collect();
    let fields = format!(r#"session={} path="/a\"b" bytes={THRESHOLD_BYTES}"#, session.id);
    assert_eq!(lines.len(), 1, "{log}");
    assert!(lines[0].contains("peer=127.0.0.1:") && lines[0].contains(&fields), "{log}");
    Ok(())
}

#[test]
fn every_kind_of_list_is_counted_from_the_threshold() -> Result<()> {
    let server = start_server()?;
    let mut plain = Session::open(server.addr(), 30_000)?;
    let mut keeper = Session::open(server.addr(), 30_000)?;
    // This first read selects Keeper's form of multiRead.
    keeper.get_data(FEATURE_FLAGS, false)?;

    for (path, bytes, expected) in
        [("/below", THRESHOLD_BYTES - 1, 0.0), ("/at", THRESHOLD_BYTES, 2.0)]
    {
        create_list(&mut plain, path, bytes)?;

        // Keeper's lists end with a filter, and with flags for stats and data.
        let body = |options: &[u8]| [watch_body(path, false).as_slice(), options].concat();
        for (op, body) in [
            (OpCode::GetChildren, body(&[])),
            (OpCode::GetChildren2, body(&[])),
            (OpCode::MultiRead, multi_read_body(path)),
            (OpCode::FilteredList, body(&[1])),
            (OpCode::ListWithData, body(&[0, 1, 1])),
        ] {
            for session in [&mut plain, &mut keeper] {
                assert_eq!(read_twice(&server, session, op, &body)?, expected, "{op:?} {path}");
            }
        }
    }

    let subtree = encoded(&SubtreeRequest { path: "/at".into(), limit: 1000 });
    assert_eq!(read_twice(&server, &mut keeper, OpCode::ListRecursive, &subtree)?, 2.0);

    // A multiRead above 4 MiB is written twice, and must still count once.
    let long = multi_body(OpCode::GetChildren, (0..6).map(|_| watch_body("/at", false)));
    assert_eq!(read_twice(&server, &mut plain, OpCode::MultiRead, &long)?, 2.0);
    Ok(())
}
