//! `rookeeper.limitsFile` on a real server (C-198).

use std::fs;
use std::os::unix::fs::symlink;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use harness::admin::{DEADLINE, address, get, limits_line, prometheus_lines, settings};
use harness::client::{Session, create_body, encoded, reader, watch_body};
use harness::{Kind, Runner, Server, wait_until, workspace};
use tempfile::TempDir;
use wire::CreateMode::{Ephemeral, EphemeralSequential, Persistent};
use wire::{AuthPacket, ErrorCode, MultiHeader, OpCode, SetWatchesRequest};

const DENIED: i32 = ErrorCode::NoAuth.code();

pub struct Limited {
    pub server: Server,
    folder: TempDir,
}

impl Limited {
    pub fn start(rules: &str) -> Result<Limited> {
        let folder = tempfile::tempdir()?;
        let (limits, prometheus) = (limits_line(folder.path(), rules)?, prometheus_lines());
        let lines = format!(
            "{limits} {prometheus} minSessionTimeout=2000 maxSessionTimeout=120000 \
             rookeeper.memoryLimit=96m"
        );
        let server = Server::start(Kind::rookeeper(), &settings(folder.path(), &lines))?;
        Ok(Limited { server, folder })
    }

    pub fn open(&self, credentials: &str, timeout_ms: i32) -> Result<Session> {
        let mut session = Session::open(self.server.addr(), timeout_ms)?;
        session.auth_digest(credentials)?;
        Ok(session)
    }

    /// Replaces the file as the kubelet does, by renaming a symbolic link.
    pub fn swap(&self, rules: &str) -> Result<()> {
        let reloads = || self.server.log().matches("limits.conf").count();
        let (before, folder) = (reloads(), self.folder.path());
        fs::write(folder.join(before.to_string()), rules)?;
        symlink(before.to_string(), folder.join("link"))?;
        fs::rename(folder.join("link"), folder.join("limits.conf"))?;
        wait_until("the file is read", DEADLINE, || Ok(reloads() > before))
    }

    /// Runs a client command that must fail, and returns what it has printed.
    pub fn fail(&self, args: &[&str]) -> Result<String> {
        let output = self.server.command(args).output()?;
        ensure!(!output.status.success(), "{output:?}");
        Ok(String::from_utf8([output.stdout, output.stderr].concat())?)
    }

    fn wait_for_metric(&self, text: &str) -> Result<()> {
        let endpoint = address(&self.server, "metricsProvider.httpPort")?;
        wait_until(text, DEADLINE, || Ok(get(endpoint, "/metrics", "")?.text().contains(text)))
    }
}

type Request = (OpCode, Vec<u8>);

/// Sends the requests at once, and returns their error codes.
fn pipeline(session: &mut Session, requests: &[Request]) -> Result<Vec<i32>> {
    let xids: Vec<_> = requests.iter().map(|(op, body)| (session.queue(*op, body), op)).collect();
    session.connection.flush()?;
    let read_code = |(xid, op): (i32, &OpCode)| {
        let reply = session.reply()?;
        ensure!(reply.header.xid == xid, "{xid} is answered out of order");
        Ok(match op {
            OpCode::Multi => reader(&reply.into_body()?).read::<MultiHeader>()?.err,
            _ => reply.header.err,
        })
    };
    xids.into_iter().map(read_code).collect()
}

fn ephemeral(prefix: &str) -> Request {
    (OpCode::Create, create_body(prefix, None, EphemeralSequential))
}

fn watch(path: &str) -> Request {
    (OpCode::GetData, watch_body(path, true))
}

fn multi(op: OpCode, parts: &[Request]) -> Request {
    let header = |op: &OpCode| encoded(&MultiHeader { op: op.code(), done: false, err: -1 });
    let parts = parts.iter().flat_map(|(op, body)| [header(op), body.clone()]);
    (op, parts.chain([encoded(&MultiHeader::END)]).flatten().collect())
}

fn restore(paths: &[&'static str]) -> Request {
    let (exist, mut body) = (paths.iter().map(|it| (*it).into()).collect(), Vec::new());
    SetWatchesRequest { exist, ..Default::default() }.write(OpCode::SetWatches, &mut body);
    (OpCode::SetWatches, body)
}

#[test]
fn pipelines_multis_and_reconnects_do_not_evade_a_count() -> Result<()> {
    let limited =
        Limited::start("all ephemerals=4 watches=2\napp path=/app ephemerals=1 watches=1")?;
    let mut session = limited.open("bob:b", 4000)?;
    session.create("/app", b"", Persistent)?;
    session.create("/apple", b"", Ephemeral)?;
    for (allowed, excess) in [
        (vec![ephemeral("/app/e")], ephemeral("/app/e")),
        (vec![], multi(OpCode::Multi, &vec![ephemeral("/e"); 3])),
        (vec![ephemeral("/e"); 2], ephemeral("/e")),
        (["/apple", "/app", "/app"].map(watch).into(), watch("/")),
        (vec![restore(&["/app/x", "/app/y"])], watch("/app")),
    ] {
        for (op, body) in allowed.iter().chain([&excess]) {
            session.queue(*op, body);
        }
        session.connection.flush()?;
        let replies = std::iter::from_fn(|| session.reply().ok()).filter(|it| it.header.xid > 0);
        assert_eq!(Vec::from_iter(replies.map(|it| it.header.err)), vec![0; allowed.len()]);
        session = session.reconnect(limited.server.addr())?;
    }
    limited.wait_for_metric(r#"{rule="all",limit="ephemerals",mode="enforce"} 2"#)?;
    session.delete("/apple")?;
    assert_eq!(pipeline(&mut session, &[ephemeral("/e"), watch("/")])?, [0, 0]);
    Ok(())
}

#[test]
fn a_rule_applies_from_the_request_after_the_authentication() -> Result<()> {
    let rules =
        "bob identity=digest:bob path=/zookeeper deny\ntrial identity=digest:* deny reportOnly";
    let limited = Limited::start(rules)?;
    let auth = AuthPacket { kind: 0, scheme: Some("digest".into()), auth: Some(b"bob:b") };
    let requests = [
        watch("/zookeeper"),
        (OpCode::Auth, encoded(&auth)),
        watch("/zookeeper"),
        multi(OpCode::MultiRead, &[watch("/"), watch("/zookeeper/quota")]),
        multi(OpCode::Multi, &[ephemeral("/e"), ephemeral("/zookeeper/e")]),
        watch("/"),
    ];
    let mut session = Session::open(limited.server.addr(), 30_000)?;
    assert_eq!(pipeline(&mut session, &requests)?, [0, 0, DENIED, DENIED, DENIED, 0]);
    limited.wait_for_metric(r#"limited_client{rule="trial",client="127.0.0.1",mode="report"} 1"#)
}

#[test]
fn a_session_beyond_the_number_waits_until_another_leaves() -> Result<()> {
    let limited = Limited::start("hosts per=address sessions=1")?;
    let first = limited.open("a:a", 30_000)?;
    limited.swap("hosts per=address sessions=1 watches=9")?;
    let mut second = limited.open("b:b", 30_000)?;
    second.queue(OpCode::GetData, &watch_body("/", false));
    second.connection.flush()?;
    limited.wait_for_metric(r#"{rule="hosts",limit="sessions",mode="enforce"} 1"#)?;
    first.close()?;
    assert_eq!(second.reply()?.header.err, 0);
    Ok(())
}

#[test]
fn a_session_with_a_lock_always_has_a_place() -> Result<()> {
    let limited = Limited::start("")?;
    let mut holder = limited.open("a:a", 30_000)?;
    holder.create("/lock", b"", Ephemeral)?;
    limited.swap("none sessions=0")?;
    holder.reconnect(limited.server.addr())?.delete("/lock")
}

#[test]
fn the_first_denial_of_a_session_waits() -> Result<()> {
    let (limited, started) = (Limited::start("block identity=digest:a deny")?, Instant::now());
    assert_eq!(pipeline(&mut limited.open("a:a", 30_000)?, &[watch("/")])?, [DENIED]);
    ensure!(started.elapsed() > Duration::from_millis(490));
    Ok(())
}

#[test]
fn a_denied_address_gets_two_sessions_a_second() -> Result<()> {
    let (limited, started) = (Limited::start("block address=127.0.0.1 deny")?, Instant::now());
    (0..6).try_for_each(|_| limited.open("a:a", 30_000)?.close())?;
    ensure!(started.elapsed() > Duration::from_millis(1900));
    Ok(())
}

#[test]
fn a_reload_reaches_open_connections_and_a_bad_file_changes_nothing() -> Result<()> {
    let mut limited = Limited::start("")?;
    let mut bob = limited.open("bob:b", 30_000)?;
    limited.swap("block address=127.0.0.0/8 deny\nops identity=digest:ops exempt")?;
    limited.swap("# cut off\nblock addr")?;
    limited.server.wait_for_log("line 2: \"addr\"")?;
    limited.wait_for_metric("rookeeper_limits_file_valid 0")?;
    assert_eq!(pipeline(&mut bob, &[watch("/")])?, [DENIED]);
    for credentials in ["super:secret", "ops:o"] {
        limited.open(credentials, 30_000)?.get_data("/", false)?;
    }
    limited.server.restart()?;
    let config = limited.folder.path().join("zoo.cfg").display().to_string();
    for (args, cause) in [
        (&["doctor", &config][..], "refused: line 2"),
        (&["status"], "limits file is invalid (line 2)"),
        (&["get", "/"], "client limits (block)"),
    ] {
        let output = limited.fail(args)?;
        ensure!(output.contains(cause), "{output}");
    }
    Ok(())
}

#[test]
fn a_denied_client_and_a_frozen_delayed_one_lose_their_locks() -> Result<()> {
    let limited = Limited::start(
        "slow identity=digest:slow requestsPerSecond=5\nbad identity=digest:bad deny",
    )?;
    let mut silent = limited.open("slow:s", 2000)?;
    silent.create("/silent", b"", Ephemeral)?;
    // These would take over half an hour.
    for _ in 0..10_000 {
        silent.queue(OpCode::GetEphemerals, &watch_body("/", false));
    }
    silent.connection.flush()?;
    let mut denied = limited.open("good:g", 2000)?;
    denied.create("/denied", b"", Ephemeral)?;
    denied.auth_digest("bad:b")?;
    wait_until("pings no longer help", DEADLINE, || Ok(denied.ping().is_err()))?;
    let mut other = limited.open("other:o", 30_000)?;
    wait_until("the locks are free", DEADLINE, || Ok(other.children("/", false)? == ["zookeeper"]))
}

/// C-112
#[test]
fn deleted_namespaces_leave_room_for_the_series_of_new_ones() -> Result<()> {
    let limited = Limited::start("")?;
    let mut session = limited.open("a:a", 30_000)?;
    ensure!(pipeline(&mut session, &vec![ephemeral("/old"); 1500])?.iter().all(|code| *code == 0));
    session.close()?;
    limited.open("a:a", 30_000)?.create("/new", b"", Persistent)?;
    ensure!(!limited.server.four_letter("mntr")?.contains("_old0"));
    limited.wait_for_metric(r#"write_per_namespace_sum{key="new"} 4"#)
}

/// Runs the command of the manual on a file that `rookeeper.limitsFile` names.
#[test]
fn the_runbook_limits_the_busiest_client_in_three_commands() -> Result<()> {
    let manual = fs::read_to_string(workspace::root().join("docs/operations/client-limits.md"))?;
    let limit = manual.lines().find(|it| it.starts_with("rookeeper limits set")).context("none")?;
    let list = "rookeeper sessions --config zoo.cfg";
    let limited = Limited::start("# Client limits\n")?;
    let run = |command: &str| {
        let command = command.replacen("rookeeper ", "\"$0\" ", 1);
        let mut shell = Runner::new("sh");
        shell.args(["-c", &command]).arg(workspace::binary());
        let output = shell.current_dir(&limited.folder).output()?;
        ensure!(output.status.success(), "{output:?}");
        Ok(String::from_utf8(output.stdout)?)
    };
    let busiest_rate = |command| {
        let table = run(command)?;
        let row = table.lines().nth(1).filter(|row| row.contains("digest:batch"));
        let rate = row.and_then(|row| row.split_whitespace().nth(4));
        rate.map(String::from).context(table)
    };
    let (mut light, mut heavy) = (limited.open("web:w", 30_000)?, limited.open("batch:b", 30_000)?);
    // The thread ends with the server.
    let load = std::thread::spawn(move || {
        while pipeline(&mut heavy, &vec![watch("/"); 200]).is_ok_and(|codes| codes == [0; 200]) {
            std::thread::sleep(Duration::from_millis(20));
        }
    });
    busiest_rate(list)?;
    run(limit)?;
    limited
        .wait_for_metric(r#"limited_client{rule="batch",client="127.0.0.1",mode="enforce"} 1"#)?;
    let rate: f64 = busiest_rate(list)?.parse()?;
    ensure!(rate <= 200.0, "{rate} exceeds the rate and its burst");
    light.get_data("/", false)?;
    ensure!(!load.is_finished(), "the limited client has seen an error");
    Ok(())
}
