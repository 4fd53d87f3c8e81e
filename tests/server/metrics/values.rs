//! The values of the metrics: which of them a workload moves, and what Rookeeper's own show.

use std::collections::BTreeSet;
use std::io::Write;
use std::net::Ipv4Addr;
use std::path::Path;
use std::time::Duration;
use std::{fs, thread};

use anyhow::{Context, Result, ensure};
use harness::admin::{
    DEADLINE, SUPER, command, connect, is_new_in_3_10, name_of, prometheus_lines, request, sample,
    samples, settings, start, start_with_observer,
};
use harness::client::{Session, create_body, encoded, watch_body};
use harness::ensemble::Ensemble;
use harness::{Kind, Server, ports, wait_until, workspace};
use metrics::OwnMetric;
use rustix::process::Signal;
use wire::{AuthPacket, CreateMode, OpCode, ReplyHeader, RequestHeader};

/// The metrics that need TLS or a damaged server, each with the test that moves it.
const MOVED_ELSEWHERE: [(&str, &str); 5] = [
    ("digest_mismatches_count", "ensemble/sync/digests.rs"),
    ("insecure_admin_count", "server/admin/http.rs"),
    ("snapshot_error_count", "server/disk/failures.rs"),
    ("tls_handshake_exceeded", "security/tls/clients.rs"),
    ("unsuccessful_handshake", "security/tls/clients.rs"),
];

const LINES: &str = "request_throttle_max_requests=8 largeRequestThreshold=1000 \
    largeRequestMaxBytes=2000 enforceQuota=true ensembleAuthName=ours minSessionTimeout=100 \
    tickTime=200 initLimit=100 syncLimit=100 maxSessionTimeout=60000 \
    admin.rateLimiterIntervalInMS=2000000000";

/// Limits that could fail other requests on a slow machine, so only the observer has them.
const OBSERVER_LINES: &str = "request_throttle_drop_stale=false throttled_op_wait_time=500 \
    nio.sessionlessCnxnTimeout=2000 maxClientCnxns=20";

/// Longer than the shortest pause that a server reports, and than `throttled_op_wait_time`.
const PAUSE: Duration = Duration::from_millis(800);

/// The metrics in a generated table of the reference.
fn listed(table: &str) -> Result<BTreeSet<String>> {
    let page = fs::read_to_string(workspace::root().join("docs/reference/metrics.md"))?;
    let rows = page.split(&format!("<!-- {table} -->")).nth(1).context("no such table")?;
    let rows = rows.lines().take_while(|line| !line.starts_with("<!--"));
    let names = rows.filter_map(|row| row.strip_prefix("| `")?.split('`').next());
    Ok(names.map(|name| name.trim_start_matches("KEY_").to_owned()).collect())
}

/// The series above zero.
fn positive(servers: &[&Server]) -> Result<BTreeSet<String>> {
    let all = servers.iter().map(|server| samples(server)).collect::<Result<Vec<_>>>()?;
    Ok(all.into_iter().flatten().filter(|it| it.1 > 0.0).map(|it| it.0).collect())
}

fn wait_for_positive(server: &Server, series: &str) -> Result<()> {
    wait_until(&format!("{series} is above 0"), DEADLINE, || Ok(sample(server, series)? > 0.0))
}

/// Starts two voters, and an observer that the follower serves. Returns them with the leader first.
fn start_with_observer_master(folder: &Path) -> Result<[Server; 3]> {
    let master = format!("observerMasterPort={}", ports::free(1));
    let of_member = |folder: &Path| {
        let id = (1..=3).find(|id| folder.ends_with(id.to_string())).unwrap_or(0);
        let own = if id == 3 { OBSERVER_LINES } else { "" };
        let mut settings =
            settings(folder, &format!("{LINES} {master} {own} {}", prometheus_lines()));
        // All members share the master's port.
        settings.host = [127, 0, 0, id].into();
        settings
    };
    let kinds = vec![Kind::rookeeper(); 3];
    let members = start_with_observer(Ensemble::of(&kinds).folder(folder).settings(of_member))?;
    members.try_into().ok().context("three members")
}

/// Writes, reads that wait for a write, watches, a quota, and sessions that move, close and expire.
fn use_the_tree(leader: &Server, follower: &Server) -> Result<()> {
    let _expiring = Session::open(leader.addr(), 400)?;
    let mut session = Session::open(leader.addr(), 30_000)?;
    session.exists("/a", true)?;
    session.children("/", true)?;
    session.create("/a", b"", CreateMode::Persistent)?;
    session.get_data("/a", true)?;
    session.set_data("/a", b"new")?;
    session.get_data("/a", true)?;
    session.delete("/a")?;
    for (path, data) in [
        ("/q", ""),
        ("/zookeeper/quota/q", ""),
        ("/zookeeper/quota/q/zookeeper_limits", "count=-1,bytes=-1=;countHardLimit=1"),
        ("/zookeeper/quota/q/zookeeper_stats", "count=1,bytes=0"),
    ] {
        session.create(path, data.as_bytes(), CreateMode::Persistent)?;
    }
    session.get_data("/q", false)?;
    ensure!(session.create("/q/over", b"", CreateMode::Persistent).is_err());
    let mut session = session.reconnect_with_retry(follower.addr())?;
    session.queue(OpCode::Create, &create_body("/b", None, CreateMode::Persistent));
    session.queue(OpCode::GetData, &watch_body("/b", false));
    session.connection.flush()?;
    (0..2).try_for_each(|_| session.reply()?.into_body().map(drop))?;
    session.close()?;
    wait_for_positive(leader, "stale_sessions_expired")
}

fn exceed_limits(voter: &Server) -> Result<()> {
    for name in ["ours", "", "theirs"] {
        let mut session = Session::open(voter.addr(), 30_000)?;
        let auth = Some(name.as_bytes());
        let packet = AuthPacket { kind: 0, scheme: Some("ensemble".into()), auth };
        let header = RequestHeader { xid: ReplyHeader::AUTH_XID, op: OpCode::Auth.code() };
        session.connection.queue(header, &encoded(&packet));
        session.connection.flush()?;
        ensure!(session.reply().is_err() == (name == "theirs"), "{name}");
    }
    ensure!(Session::open(voter.addr(), 30_000)?.set_data("/b", &[0; 3000]).is_err());
    connect(voter.addr())?.write_all(&[0xff; 8])?;
    wait_for_positive(voter, "rookeeper_refusals_total{cause=\"bad_request\"}")
}

/// Pauses the leader while clients of the learners send more than the throttle admits, and leave.
fn pause_the_leader(leader: &mut Server, learners: [&Server; 2]) -> Result<()> {
    let sessions = learners.iter().map(|it| Session::open(it.addr(), 30_000));
    let sessions = sessions.collect::<Result<Vec<_>>>()?;
    leader.signal(Signal::STOP)?;
    for (mut session, learner) in sessions.into_iter().zip(learners) {
        let drops = sample(learner, "connection_drop_count")?;
        let body = create_body("/n", None, CreateMode::PersistentSequential);
        (0..12).for_each(|_| _ = session.queue(OpCode::Create, &body));
        // A ping is never throttled, so it is admitted although it is stale.
        session.queue(OpCode::Ping, &[]);
        session.connection.flush()?;
        wait_for_positive(learner, "request_throttle_wait_count")?;
        drop(session);
        let has_left = || Ok(sample(learner, "connection_drop_count")? > drops);
        wait_until("the client has left", DEADLINE, has_left)?;
    }
    thread::sleep(PAUSE);
    leader.signal(Signal::CONT)?;
    wait_for_positive(leader, "jvm_pause_time_ms_count")?;
    wait_for_positive(learners[0], "stale_replies")?;
    wait_for_positive(learners[1], "stale_requests")
}

fn snapshot_and_restore(leader: &Server, follower: &Server) -> Result<()> {
    let snapshot = || request(leader, "GET /commands/snapshot", SUPER, b"");
    let restore = |server, body| request(server, "POST /commands/restore", SUPER, body);
    let file = snapshot()?.body;
    let replies = [snapshot()?, restore(follower, b"junk")?, restore(leader, &file)?];
    ensure!(replies.map(|it| it.status) == [429, 500, 200]);
    wait_until("restores are rate-limited", DEADLINE, || Ok(restore(leader, &file)?.status == 429))
}

/// C-043, C-118
#[test]
fn a_workload_moves_exactly_the_metrics_that_are_not_listed_as_zero() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let [mut leader, mut follower, observer] = start_with_observer_master(folder.path())?;
    use_the_tree(&leader, &follower)?;
    exceed_limits(&follower)?;
    pause_the_leader(&mut leader, [&follower, &observer])?;
    let _idle = (0..21).map(|_| connect(observer.addr())).collect::<Result<Vec<_>>>()?;
    let key = if leader.addr().ip() == Ipv4Addr::LOCALHOST { 2 } else { 1 };
    wait_for_positive(&leader, &format!("learner_handler_qp_size_count{{key=\"{key}\"}}"))?;
    ensure_dashboard_10465_is_served(&leader)?;
    let names: BTreeSet<_> = samples(&leader)?.into_keys().collect();
    let is_absent = |it: &&OwnMetric| !names.iter().any(|name| name.starts_with(it.name()));
    let of_limits_file = [OwnMetric::LimitExceeded, OwnMetric::LimitedClient];
    ensure!(OwnMetric::ALL.iter().filter(is_absent).eq(&of_limits_file));
    snapshot_and_restore(&leader, &follower)?;

    let mut moved = positive(&[&follower])?;
    follower.kill9()?;
    wait_for_positive(&leader, "rookeeper_server_state{state=\"looking\"}")?;
    ensure!(Session::open(leader.addr(), 30_000).is_err());
    follower.restart()?;
    wait_for_positive(&observer, "sessionless_connections_expired")?;
    moved.extend(positive(&[&leader, &follower, &observer])?);

    for (name, file) in MOVED_ELSEWHERE {
        let test = fs::read_to_string(workspace::root().join("tests").join(file))?;
        ensure!(test.contains(name), "{file} does not check {name}");
    }
    let has_moved = |name: &String| {
        moved.iter().any(|it| name_of(it) == name || name_of(it) == format!("{name}_count"))
    };
    let mut still = listed("recorded")?;
    still.retain(|name| !has_moved(name) && MOVED_ELSEWHERE.iter().all(|it| it.0 != name));
    still.retain(|name| !is_new_in_3_10(name));
    ensure!(still.is_empty(), "these have not moved: {still:?}");
    let not_zero: Vec<_> = listed("zero")?.into_iter().filter(has_moved).collect();
    ensure!(not_zero.is_empty(), "these are listed as zero: {not_zero:?}");
    let causes = "connection_limit not_serving handshake_timeout wrong_ensemble large_request \
        queue_timeout stale_request quota";
    for cause in causes.split(' ') {
        ensure!(
            moved.contains(&format!("rookeeper_refusals_total{{cause=\"{cause}\"}}")),
            "{cause}"
        );
    }
    Ok(())
}

/// Checks the names that Grafana's dashboard 10465 queries, except those of a JVM.
fn ensure_dashboard_10465_is_served(leader: &Server) -> Result<()> {
    let all = samples(leader)?;
    let queried = include_str!("dashboard-10465.txt").lines().filter(|it| !it.starts_with('#'));
    let missing: Vec<_> = queried.filter(|it| all.keys().all(|key| name_of(key) != *it)).collect();
    ensure!(missing.is_empty(), "dashboard 10465 lacks {missing:?}");
    Ok(())
}

/// C-117, C-119
#[test]
fn requests_are_counted_timed_and_attributed() -> Result<()> {
    let server = start(Kind::rookeeper(), &prometheus_lines())?;
    let (mut session, path) = (Session::open(server.addr(), 30_000)?, "/a\"b\\c");
    session.create(path, b"", CreateMode::Persistent)?;
    (0..3).try_for_each(|_| session.get_data(path, false).map(drop))?;
    ensure!(session.exists("/missing", false)?.is_none());
    let all = samples(&server)?;
    for (series, expect) in [
        ("rookeeper_requests_total{op=\"getData\"}", 3.0),
        ("rookeeper_request_duration_seconds_count{op=\"getData\"}", 3.0),
        ("rookeeper_request_duration_seconds_count{op=\"create\"}", 1.0),
        ("rookeeper_request_duration_seconds_count{op=\"createSession\"}", 1.0),
        ("rookeeper_request_errors_total{error=\"NoNode\"}", 1.0),
        ("rookeeper_fsync_duration_seconds_count", 2.0),
        ("rookeeper_server_state{state=\"standalone\"}", 1.0),
    ] {
        ensure!(all.get(series) == Some(&expect), "{series}: {:?}", all.get(series));
    }
    let busiest = r#"rookeeper_busiest_path_requests_per_second{path="/a\"b\\c",kind="read"}"#;
    for series in [busiest, "readlatency_sum", "rookeeper_memory_bytes{use=\"tree\"}"] {
        ensure!(all.get(series).is_some_and(|value| *value > 0.0), "{series}");
    }
    let (exact_ms, whole_ms) = (all["fsynctime_sum"], command(&server, "mntr")?.json()?);
    ensure!((exact_ms - all["rookeeper_fsync_duration_seconds_sum"] * 1000.0).abs() < 1e-6);
    ensure!(whole_ms["sum_fsynctime"].is_u64());

    let lists = command(&server, "busiest")?.json()?;
    ensure!(
        lists["paths"][0]["path"] == path && lists["paths"][1]["path"] == "/missing",
        "{lists}"
    );
    ensure!(lists["clients"][0]["client"] == "127.0.0.1");
    ensure!(lists["sessions"][0]["session_id"] == session.id.0);
    let rate = |key: &str| lists["paths"][0][key].as_f64().unwrap_or(f64::NAN);
    ensure!((rate("reads_per_second") / rate("writes_per_second") - 3.0).abs() < 0.1, "{lists}");
    ensure!(command(&server, "busiest?limit=1")?.json()?["paths"][1].is_null());
    for limit in ["0", "101", "x", ""] {
        ensure!(command(&server, &format!("busiest?limit={limit}"))?.status == 400, "{limit}");
    }
    Ok(())
}

#[test]
fn the_leader_shows_the_lag_of_a_paused_follower() -> Result<()> {
    let kinds = vec![Kind::rookeeper(); 3];
    let of_member = |folder: &Path| settings(folder, &(prometheus_lines() + " syncLimit=30"));
    let mut ensemble = Ensemble::of(&kinds).settings(of_member).start()?;
    let leader = ensemble.leader()?;
    let follower = ensemble.next(leader);
    let series = |unit| format!("rookeeper_follower_lag_{unit}{{server=\"{follower}\"}}");
    let wait_for_lag = |ensemble: &Ensemble, txns: f64| {
        let has_lag = || Ok(sample(&ensemble[leader], &series("transactions"))? == txns);
        wait_until(&format!("the lag is {txns}"), DEADLINE, has_lag)
    };
    let mut session = Session::open(ensemble.addr(leader), 30_000)?;
    wait_for_lag(&ensemble, 0.0)?;
    ensemble[follower].signal(Signal::STOP)?;
    (0..5).try_for_each(|_| session.set_data("/", b"").map(drop))?;
    wait_for_lag(&ensemble, 5.0)?;
    wait_for_positive(&ensemble[leader], &series("seconds"))?;
    ensemble[follower].signal(Signal::CONT)?;
    wait_for_lag(&ensemble, 0.0)?;
    // A follower that rejoins an idle leader acknowledges only NEWLEADER.
    ensemble[follower].restart()?;
    wait_for_lag(&ensemble, 0.0)
}
