//! Multis that only Keeper's extensions admit, in a log that Apache ZooKeeper must read.

use anyhow::Result;
use harness::client::{Session, create_body, encoded, multi_body, reader};
use harness::differential::cross_open::cross_open;
use harness::{JAVA, Kind, Server, Settings};
use wire::keeper::FEATURE_FLAGS;
use wire::{CreateMode, DeleteRequest, MultiHeader, OpCode};

/// C-219
#[test]
fn clickhouse_trims_a_long_log_in_one_multi_that_java_can_read() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let settings =
        Settings::new(folder.path()).line("rookeeper.keeperExtensions=true\nforceSync=no");
    let mut server = Server::start(Kind::rookeeper(), &settings)?;
    let mut session = Session::open(server.addr(), 30_000)?;
    // ClickHouse begins each session with this read.
    session.get_data(FEATURE_FLAGS, false)?;

    let paths = Vec::from_iter((0..40_000).map(|number| format!("/csn-{number:029}")));
    for batch in paths.chunks(5000) {
        let creates = batch.iter().map(|path| create_body(path, None, CreateMode::Persistent));
        session.call(OpCode::Multi, &multi_body(OpCode::Create, creates))?;
    }
    let delete = |path: String| encoded(&DeleteRequest { path: path.into(), version: -1 });
    let reply =
        session.call(OpCode::Multi, &multi_body(OpCode::Delete, paths.into_iter().map(delete)))?;
    assert_eq!(reader(&reply.into_body()?).read::<MultiHeader>()?.op, OpCode::Delete.code());
    let large = create_body("/large", Some(&vec![0; 1 << 20]), CreateMode::Persistent);
    session.call(OpCode::Multi, &multi_body(OpCode::Create, [large].into_iter()))?;
    assert_eq!(session.children("/", false)?, ["zookeeper"]);
    session.close()?;

    assert_eq!(cross_open(&mut server, JAVA)?.mismatches, 0);
    Ok(())
}
