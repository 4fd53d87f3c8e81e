//! The operation counts and TTL counts, after the same requests as on Apache ZooKeeper 3.10.

use std::collections::BTreeMap;
use std::path::Path;

use anyhow::{Context, Result, ensure};
use harness::admin::{
    DEADLINE, command, is_new_in_3_10, prometheus_lines, samples, set_acl, start,
    start_with_observer,
};
use harness::client::{Session, create_body, encoded, multi_body, watch_body};
use harness::ensemble::Ensemble;
use harness::{Kind, Release, Server, Settings, Status, wait_until};
use wire::{
    Acl, CheckVersionRequest, CreateMode, CreateRequest, OpCode, PathRequest, Perms,
    SetWatchesRequest,
};

const JAVA_3_10: Kind = Kind::Java(Release::V3_10);

/// The values of the counters, by their name without `zk_`.
type Counts = BTreeMap<String, u64>;

fn settings(folder: &Path) -> Settings {
    Settings::new(folder)
        .property("zookeeper.extendedTypesEnabled=true")
        .property("znode.container.checkIntervalMs=100")
}

fn counts(server: &Server) -> Result<Counts> {
    let status = Status::mntr(server.addr())?;
    let rows = status.rows().map(|(key, value)| (key.trim_start_matches("zk_"), value));
    let rows = rows.filter(|(key, _)| is_new_in_3_10(key));
    rows.map(|(key, value)| Ok((key.to_owned(), value.parse()?))).collect()
}

fn create_as(op: OpCode, path: &str, mode: CreateMode, ttl_ms: i64) -> Vec<u8> {
    let acl = Some(vec![Acl::world(Perms::ALL)]);
    let mut body = Vec::new();
    CreateRequest { op, path: path.into(), data: None, acl, flags: mode as i32, ttl_ms }
        .write(&mut body);
    body
}

/// Each read, and each request about watches.
fn reads(path: &str) -> Vec<(OpCode, Vec<u8>)> {
    let only_path = encoded(&PathRequest { path: path.into() });
    // Such a number is the mode of `addWatch`, or the kind of the watches to check or remove.
    let with_number = |version| encoded(&CheckVersionRequest { path: path.into(), version });
    let no_watches = |op| {
        let mut body = Vec::new();
        SetWatchesRequest::default().write(op, &mut body);
        (op, body)
    };

    vec![
        (OpCode::Exists, watch_body(path, false)),
        (OpCode::GetData, watch_body(path, true)),
        (OpCode::GetChildren, watch_body(path, false)),
        (OpCode::GetChildren2, watch_body(path, false)),
        (OpCode::GetAcl, only_path.clone()),
        (OpCode::GetAllChildrenNumber, only_path.clone()),
        (OpCode::GetEphemerals, only_path.clone()),
        (OpCode::Sync, only_path),
        (
            OpCode::MultiRead,
            multi_body(OpCode::GetData, vec![watch_body(path, false); 2].into_iter()),
        ),
        (OpCode::CheckWatches, with_number(2)),
        (OpCode::RemoveWatches, with_number(2)),
        (OpCode::AddWatch, with_number(0)),
        (OpCode::WhoAmI, Vec::new()),
        no_watches(OpCode::SetWatches),
        no_watches(OpCode::SetWatches2),
    ]
}

/// Each kind of creation. Two are of TTL znodes.
fn creations(top: &str) -> Vec<(OpCode, Vec<u8>)> {
    let create =
        |op, name, mode, ttl_ms| (op, create_as(op, &format!("{top}/{name}"), mode, ttl_ms));
    let with_ttl =
        |name, ttl_ms| create(OpCode::CreateTtl, name, CreateMode::PersistentWithTtl, ttl_ms);
    let parts = [with_ttl("in-multi", 3_600_000).1];

    vec![
        create(OpCode::Create, "plain", CreateMode::Persistent, 0),
        create(OpCode::Create2, "ephemeral", CreateMode::Ephemeral, 0),
        create(OpCode::CreateContainer, "container", CreateMode::Container, 0),
        with_ttl("deleted", 3_600_000),
        (OpCode::Multi, multi_body(OpCode::CreateTtl, parts.into_iter())),
    ]
}

/// Sends each request so that it succeeds, and so that it fails. Creates three TTL znodes, of which
/// one is deleted and one expires.
fn send_requests(server: &Server, top: &str) -> Result<()> {
    let mut session = Session::open(server.addr(), 40_000)?;
    session.create(top, b"", CreateMode::Persistent)?;
    session.auth_digest("user:password")?;
    session.ping()?;

    let expiring =
        create_as(OpCode::CreateTtl, &format!("{top}/t"), CreateMode::PersistentWithTtl, 1);
    session.call(OpCode::CreateTtl, &expiring)?.into_body()?;
    for (op, body) in [creations(top), creations(top), reads(top), reads("/missing")].concat() {
        session.call(op, &body)?;
    }

    for (path, exists) in [(format!("{top}/deleted"), true), ("/missing".to_owned(), false)] {
        ensure!(session.set_data(&path, b"data").is_ok() == exists);
        ensure!(set_acl(&mut session, &path, vec![Acl::world(Perms::ALL)]).is_ok() == exists);
        ensure!(session.delete(&path).is_ok() == exists);
    }

    // These reads wait behind a write, and so take another way through the server.
    session.queue(OpCode::Create, &create_body(top, None, CreateMode::Persistent));
    session.queue(OpCode::GetData, &watch_body(top, false));
    session.queue(OpCode::GetData, &watch_body("/missing", false));
    session.connection.flush()?;
    (0..3).try_for_each(|_| session.reply().map(drop))?;

    // Reconfiguration is disabled.
    ensure!(session.call(OpCode::Reconfig, &[0xff; 20])?.into_body().is_err());

    // A check outside a multi is rejected, and may cost the connection.
    let _ = session
        .call(OpCode::Check, &encoded(&CheckVersionRequest { path: top.into(), version: -1 }));
    session.reconnect_with_retry(server.addr())?.close()
}

/// The counts, once the server has applied the deletions of this many runs of `send_requests`.
fn final_counts(server: &Server, runs: u64) -> Result<Counts> {
    let is_final = || {
        let counts = counts(server)?;
        let count = |name| counts.get(name).copied().with_context(|| format!("no {name}"));
        Ok(count("ttl_node_deleted_count")? == 2 * runs && count("op_count_close_session")? > 0)
    };
    wait_until("the TTL znodes are deleted", DEADLINE, is_final)?;
    counts(server)
}

/// The counts after the requests, after a restart that replays them, and after `srst`.
fn standalone_counts(kind: Kind) -> Result<[Counts; 3]> {
    let mut server = Server::temporary(kind, settings)?;
    send_requests(&server, "/a")?;
    let after_requests = final_counts(&server, 1)?;

    server.kill9()?;
    server.restart()?;
    let after_restart = counts(&server)?;

    Session::open(server.addr(), 40_000)?.ping()?;
    server.four_letter("srst")?;
    Ok([after_requests, after_restart, counts(&server)?])
}

#[test]
fn a_standalone_server_counts_as_3_10_does() -> Result<()> {
    let java = standalone_counts(JAVA_3_10)?;
    let zero = java[0].iter().filter(|(_, count)| **count == 0).map(|(name, _)| name);
    assert_eq!(Vec::from_iter(zero), ["op_count_check", "op_count_reconfig"]);
    assert_eq!(java[0].len(), 26);
    assert_eq!(java[1]["ttl_node_created_count"], 3);

    assert_eq!(standalone_counts(Kind::rookeeper())?, java);
    Ok(())
}

/// The counts of a leader, a follower and an observer, which get the requests 1, 2 and 3 times.
fn member_counts(kind: &Kind) -> Result<Vec<Counts>> {
    let folder = tempfile::tempdir()?;

    let builder = Ensemble::of(&vec![kind.clone(); 3]).folder(&folder).settings(settings);
    let members = start_with_observer(builder)?;

    for (run, member) in [0, 1, 1, 2, 2, 2].into_iter().enumerate() {
        send_requests(&members[member], &format!("/run{run}"))?;
    }
    members.iter().map(|member| final_counts(member, 6)).collect()
}

#[test]
fn each_member_counts_as_in_3_10() -> Result<()> {
    assert_eq!(member_counts(&Kind::rookeeper())?, member_counts(&JAVA_3_10)?);
    Ok(())
}

#[test]
fn monitor_and_prometheus_have_the_counts_of_mntr() -> Result<()> {
    let server = start(Kind::rookeeper(), &prometheus_lines())?;
    let mut session = Session::open(server.addr(), 40_000)?;
    session.create("/a", b"", CreateMode::Persistent)?;
    ensure!(session.create("/a", b"", CreateMode::Persistent).is_err());
    let is_counted = || Ok(samples(&server)?["rookeeper_requests_total{op=\"create\"}"] == 2.0);
    wait_until("our own count includes the rejected write", DEADLINE, is_counted)?;

    let counts = counts(&server)?;
    let monitor = command(&server, "monitor")?.json()?;
    let page = samples(&server)?;
    assert_eq!([counts["op_count_create"], counts["op_count_total"]], [1, 2]);
    for (name, count) in counts {
        assert_eq!(monitor[&name], count, "{name}");
        assert_eq!(page[&name], count as f64, "{name}");
    }
    Ok(())
}
