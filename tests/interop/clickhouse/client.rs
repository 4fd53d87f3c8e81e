//! The real ClickHouse client with Keeper's protocol extensions.

use std::path::Path;

use anyhow::{Context, Result, ensure};
use harness::differential::cross_open::cross_open;
use harness::ensemble::{Ensemble, Id, TIMEOUT};
use harness::{Conditions, ForeignClient, JAVA, Kind, Server, Settings, ours, retry};

const TABLES: [&str; 3] = ["db.map", "db.plain", "db.keyed"];

/// What an insert may fail with while a member dies. The last two are those of a lost commit.
const OUTAGE_ERRORS: [&str; 5] = [
    "Connection loss",
    "Session expired",
    "All connection tries failed",
    "was rolled back",
    "UNIQUE KEY INSERT: transaction",
];

fn with_extensions(folder: &Path) -> Settings {
    Settings::new(folder).under(Conditions::current()).line("rookeeper.keeperExtensions=true")
}

fn start_clickhouse(servers: &str, folder: &Path, settings: &str) -> Result<ForeignClient> {
    let mut client = ForeignClient::on_clickhouse(servers, folder, settings)?;
    for statement in [
        "SET allow_experimental_unique_key = 1, async_insert = 0, max_threads = 1",
        "CREATE DATABASE db ENGINE Atomic",
        "CREATE TABLE db.map (k UInt64, v String) ENGINE KeeperMap('/map') PRIMARY KEY k",
        "CREATE TABLE db.plain (k UInt64, v String) ENGINE MergeTree ORDER BY k",
        "CREATE TABLE db.keyed (k UInt64, v String) ENGINE MergeTree ORDER BY k UNIQUE KEY k",
    ] {
        client.call(statement)?;
    }
    Ok(client)
}

fn insert(table: &str, key: usize, value: &str) -> String {
    let in_transaction = u8::from(table == "db.plain");
    format!(
        "INSERT INTO {table} SETTINGS implicit_transaction = {in_transaction} \
         VALUES ({key}, '{value}')"
    )
}

/// Checks a rollback, a commit and the replacement of a key.
fn check_features(client: &mut ForeignClient, key: usize) -> Result<()> {
    for (value, end) in [("old", "ROLLBACK"), ("new", "COMMIT")] {
        client.call("BEGIN TRANSACTION")?;
        client.call(&format!("INSERT INTO db.plain VALUES ({key}, '{value}')"))?;
        client.call(end)?;
        client.call(&insert("db.map", key, value))?;
        client.call(&insert("db.keyed", key, value))?;
    }
    for table in TABLES {
        let values = client.call(&format!("SELECT v FROM {table} WHERE k = {key}"))?;
        ensure!(values == "new", "{table} has {values:?}");
    }
    Ok(())
}

/// Sends an insert that may fail. If it fails in its commit, ClickHouse refuses every statement
/// until a `ROLLBACK`, so one always follows.
fn send_insert(client: &mut ForeignClient, table: &str, key: usize, value: &str) -> Result<()> {
    client.send(&insert(table, key, value))?;
    client.send("ROLLBACK")
}

/// Returns the outcome of the oldest [`send_insert`].
fn receive_insert(client: &mut ForeignClient) -> Result<String> {
    let outcome = client.receive();
    match client.receive() {
        Err(error) if !error.to_string().contains("There is no current transaction") => Err(error),
        _ => outcome,
    }
}

/// Kills `victim` during a series of inserts, checks that the acknowledged rows exist once, and
/// returns the errors of the others.
fn kill_during_inserts(
    ensemble: &mut Ensemble,
    victim: Id,
    client: &mut ForeignClient,
    first_key: usize,
) -> Result<Vec<anyhow::Error>> {
    let rows = Vec::from_iter((first_key..).zip(TABLES.repeat(15)));
    rows.iter().try_for_each(|(key, table)| send_insert(client, table, *key, "row"))?;
    let (mut acknowledged, mut errors) = (Vec::new(), Vec::new());
    for (key, table) in rows {
        if key == first_key + 6 {
            ensemble.kill(&[victim])?;
        }
        match receive_insert(client) {
            Ok(_) => acknowledged.push((key, table)),
            Err(error) => errors.push(error),
        }
    }
    ensure!(acknowledged.len() >= 6, "{errors:?}");
    ensemble.respawn(&[victim])?;
    ensemble.wait_until_ready()?;
    for table in TABLES {
        retry("ClickHouse has a session", TIMEOUT, || {
            send_insert(client, table, 0, "probe")?;
            receive_insert(client)
        })?;
    }
    for (key, table) in acknowledged {
        let values = client.call(&format!("SELECT v FROM {table} WHERE k = {key}"))?;
        ensure!(values == "row", "{table} has {values:?} for {key}");
    }
    Ok(errors)
}

#[test]
fn clickhouse_features_survive_kills_and_java_replays_the_log() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let mut ensemble = Ensemble::of(&ours(3)).settings(with_extensions).open_to([&JAVA]).start()?;
    let members = ensemble.leader_first()?;
    let settings = "<use_xid_64>true</use_xid_64>";
    let mut client = start_clickhouse(&ensemble.addrs(&members[1..]), folder.path(), settings)?;
    check_features(&mut client, 1)?;

    for (victim, key) in [(members[0], 100), (ensemble.member_with_clients()?, 200)] {
        let errors = kill_during_inserts(&mut ensemble, victim, &mut client, key);
        for error in errors.with_context(|| ensemble.logs())? {
            let text = error.to_string();
            ensure!(OUTAGE_ERRORS.iter().any(|cause| text.contains(cause)), "{text}");
        }
        check_features(&mut client, key - 1)?;
    }
    client.call("CREATE TABLE db.gone (k UInt64) ENGINE KeeperMap('/gone') PRIMARY KEY k")?;
    client.call("INSERT INTO db.gone SELECT number FROM numbers(50)")?;
    client.call("DROP TABLE db.gone SYNC")?;
    client.shutdown()?;

    ensemble.assert_same_tree(&members)?;
    let follower = ensemble.leader_first()?[1];
    let report = cross_open(&mut ensemble[follower], JAVA)?;
    ensure!(report.mismatches == 0, "{report:?}");
    Ok(())
}

/// The rows of a table with only a key are empty znodes.
#[test]
fn a_cleanup_refuses_the_rows_of_a_keeper_map() -> Result<()> {
    let here = harness::Workspace::new();
    let mut client = start_clickhouse(&here.address, here.folder.path(), "")?;
    client.call("CREATE TABLE db.keys (k UInt64) ENGINE KeeperMap('/keys') PRIMARY KEY k")?;
    client.call("INSERT INTO db.keys SELECT number FROM numbers(5)")?;
    here.stdout("rookeeper create /dated ''; sleep 0.01");

    for place in ["/maps", "/maps/keys/data --maxdepth 1", "/maps/keys/data --subtrees"] {
        let cleanup = format!("rookeeper find {place} --empty --mtime +0s --delete --yes");
        here.expect(&cleanup, 1, "ClickHouse owns");
    }
    ensure!(client.call("SELECT count() FROM db.keys")? == "5");
    client.shutdown()
}

/// Inserts and scans rows, and returns the number of requests that the server has received.
fn count_requests(settings: fn(&Path) -> Settings, rows: u64) -> Result<i64> {
    let server = Server::temporary(Kind::rookeeper(), settings)?;
    let mut client = start_clickhouse(&server.addr().to_string(), server.folder(), "")?;
    for first in (0..rows).step_by(5000) {
        client
            .call(&format!("INSERT INTO db.map SELECT number, 'v' FROM numbers({first}, 5000)"))?;
    }
    let scanned = client.call("SELECT count(), sum(k) FROM db.map")?;
    ensure!(scanned == format!("{rows} {}", rows * (rows - 1) / 2), "{scanned}");
    client.shutdown()?;
    server.metric("zk_packets_received")
}

/// The scan is one request that is longer than `jute.maxbuffer`.
#[test]
fn keeper_map_needs_a_request_per_row_only_without_the_extensions() -> Result<()> {
    let plain = count_requests(|folder| Settings::new(folder), 30_000)?;
    let extended = count_requests(with_extensions, 30_000)?;
    println!("{plain} requests without the extensions, {extended} with them");
    ensure!(plain > 60_000 && extended < 200, "{plain}, {extended}");
    Ok(())
}

#[test]
fn client_that_asks_for_compression_falls_back_with_one_session() -> Result<()> {
    let server = Server::temporary(Kind::rookeeper(), with_extensions)?;
    let settings = "<use_compression>true</use_compression>";
    let mut client = start_clickhouse(&server.addr().to_string(), server.folder(), settings)?;
    check_features(&mut client, 1)?;
    ensure!(server.metric("zk_global_sessions")? == 1, "{}", server.log_tail());
    client.shutdown()
}
