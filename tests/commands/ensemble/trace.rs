//! `rookeeper trace`, `sessions disconnect`, and the errors in `sessions` (C-258).

use std::net::SocketAddr;

use anyhow::Result;
use harness::admin::limits_line;
use harness::client::{Session, encoded, watch_body};
use harness::ensemble::Ensemble;
use harness::{ChildProcess, Workspace, ours};
use rustix::process::Signal;
use serde_json::{Value, json};
use wire::CreateMode::{Persistent, PersistentSequential};
use wire::{
    Acl, CheckVersionRequest, CreateRequest, Id, OpCode, Perms, RequestHeader, SetAclRequest,
    SetDataRequest, SetWatchesRequest, WriteRequest,
};

use super::sessions_and_top::{SUPER, guarded, owner};

/// The digest id of `user:secret`.
const USER: &str = "user:5w9W4eL3797Y4Wq8AcKUPPk8ha4=";

fn with_superuser() -> (Workspace, SocketAddr) {
    let workspace =
        Workspace::with(|it| guarded(it.data_dir.parent().unwrap()).line("minSessionTimeout=200"));
    let address = workspace.address.parse().unwrap();
    (workspace, address)
}

fn start_trace(workspace: &Workspace, options: &str) -> Result<ChildProcess> {
    let mut trace =
        ChildProcess::start(&mut workspace.command(&format!("exec rookeeper trace {options}")))?;
    trace.wait_for_line("rookeeper: tracing ")?;
    Ok(trace)
}

/// Interrupts a trace, and returns all its output.
#[track_caller]
fn stop(trace: ChildProcess, exit_code: i32) -> String {
    trace.signal(Signal::INT).unwrap();
    let (status, output) = trace.finish().unwrap();
    assert_eq!(status.code(), Some(exit_code), "{output}");
    output
}

fn rows(output: &str) -> Vec<Value> {
    output.lines().filter_map(|line| serde_json::from_str(line).ok()).collect()
}

/// The kind, operation, path, result and detail of each line of JSON.
fn outline(output: &str) -> Vec<String> {
    let words = |row: &Value| {
        let keys = ["kind", "operation", "path", "result", "detail"];
        Vec::from_iter(keys.iter().filter_map(|key| row[key].as_str())).join(" ")
    };
    rows(output).iter().map(words).collect()
}

fn protect(session: &mut Session, path: &str) -> Result<()> {
    let acl = Some(vec![Acl { perms: Perms::ALL, id: Id::new("digest", USER) }]);
    let request = SetAclRequest { path: path.into(), acl, version: -1 };
    session.write(&WriteRequest::SetAcl(request))?.into_body().map(drop)
}

fn set(path: &str) -> WriteRequest<'_> {
    WriteRequest::SetData(SetDataRequest {
        path: path.into(),
        data: Some(b"classified"),
        version: -1,
    })
}

#[test]
fn a_refusal_explains_itself_and_shows_no_secret() -> Result<()> {
    let (workspace, address) = with_superuser();
    let mut user = owner(address, "user", 60_000)?;
    let mut anonymous = Session::open(address, 60_000)?;
    let mut mistaken = Session::open(address, 60_000)?;
    user.create("/app", b"classified", Persistent)?;
    anonymous.get_data("/app", true)?;

    let text = start_trace(&workspace, SUPER)?;
    let errors = start_trace(&workspace, &format!("--errors --json {SUPER}"))?;
    protect(&mut user, "/app")?;
    user.set_data("/app", b"classified")?;
    assert!(anonymous.exists("/none", false)?.is_none());
    assert!(anonymous.get_data("/none", false).is_err());
    assert!(anonymous.get_data("/app", true).is_err());
    assert!(anonymous.create("/app/a\u{a0}b", b"classified", Persistent).is_err());
    mistaken.auth_digest("user:misspelled")?;
    let check = WriteRequest::Check(CheckVersionRequest { path: "/user".into(), version: -1 });
    mistaken.write(&WriteRequest::Multi(vec![check, set("/app"), set("/user")]))?;

    let (text, errors) = (stop(text, 0), stop(errors, 0));
    let acl = "on /app, whose ACL is digest:user:cdrwa; the client is";
    for (session, start, end) in [
        (
            anonymous.id,
            "watch withheld /app",
            format!("NodeDataChanged; needs read {acl} anonymous"),
        ),
        (anonymous.id, "getData /app  NoAuth", format!("in=21 out=20  needs read {acl} anonymous")),
        (anonymous.id, "create \"/app/a", format!("needs create {acl} anonymous")),
        (mistaken.id, "session authenticated", "digest:user".into()),
        (
            mistaken.id,
            "multi /app  NoAuth",
            format!(
                "write {acl} digest:user, with another password; [check /user, setData /app, setData /user]"
            ),
        ),
    ] {
        let client = format!("  {session}  127.0.0.1:");
        let is_it =
            |line: &str| line.contains(&client) && line.contains(start) && line.ends_with(&end);
        assert!(text.lines().any(is_it), "{start}:\n{text}");
    }
    for secret in ["classified", "secret", "misspelled", &USER[5..]] {
        assert!(!text.contains(secret) && !errors.contains(secret), "{secret}");
    }

    let expected = [
        "watch withheld /app NoAuth NodeDataChanged",
        "request getData /none NoNode",
        "request getData /app NoAuth",
        "request create /app/a\u{a0}b NoAuth",
        "request multi /app NoAuth",
    ];
    assert_eq!(outline(&errors), expected);
    let refusal = json!({
        "permission": "write", "znode": "/app", "acl": ["digest:user:cdrwa"], "entryCount": 1,
        "wrongPassword": true,
    });
    assert_eq!(rows(&errors)[4]["refusal"], refusal);

    let list =
        workspace.json(&format!("rookeeper sessions --json --sort id --interval 0.1 {SUPER}"), 0);
    let counts = [0, 1, 2].map(|index| &list["sessions"][index]["errors"]);
    assert_eq!(json!(counts), json!([{}, {"NoAuth": 3, "NoNode": 1}, {"NoAuth": 1}]));
    let table = workspace.stdout(&format!("rookeeper top -n 1 --interval 0.1 {SUPER}"));
    assert!(table.contains(" NoAuth=3,NoNode=1 "), "{table}");
    Ok(())
}

#[test]
fn a_pipeline_is_traced_in_order_with_its_watches() -> Result<()> {
    let (workspace, address) = with_superuser();
    let trace = start_trace(&workspace, &format!("--json {SUPER}"))?;

    let mut session = Session::open(address, 60_000)?;
    session.exists("/q", true)?;
    session.create("/q", &[0; 100_000], Persistent)?;
    session.create("/q/n-", b"", PersistentSequential)?;
    let mut write = Vec::new();
    set("/q/n-0000000000").write(&mut write);

    // The first read bypasses the core, and the others wait for the write.
    session.queue(OpCode::GetData, &watch_body("/q", false));
    session.queue(OpCode::SetData, &write);
    session.queue(OpCode::GetData, &watch_body("/q", false));
    session.queue(OpCode::GetChildren2, &watch_body("/q", true));
    session.queue(OpCode::GetData, &watch_body("/gone", true));
    session.connection.flush()?;
    (0..5).try_for_each(|_| session.reply().map(drop))?;
    session.ping()?;
    session.close()?;

    let output = stop(trace, 0);
    let expected = [
        "session opened ok timeout 60000 ms",
        "request exists /q NoNode",
        "watch set /q ok data",
        "watch fired /q ok NodeCreated",
        "request create /q ok",
        "request create /q/n-0000000000 ok",
        "request getData /q ok",
        "request setData /q/n-0000000000 ok",
        "request getData /q ok",
        "request getChildren /q ok",
        "watch set /q ok children",
        "request getData /gone NoNode",
        "session ended ok closed by its client",
    ];
    assert_eq!(outline(&output), expected);
    let sizes = [6, 8].map(|index| rows(&output)[index]["bytesOut"].clone());
    assert_eq!(sizes, [100_092, 100_092]);
    Ok(())
}

#[test]
fn the_filters_select_clients_paths_and_slow_requests() -> Result<()> {
    let (workspace, address) = with_superuser();
    let (mut ann, mut bob) = (owner(address, "ann", 60_000)?, owner(address, "bob", 60_000)?);
    let listed = workspace
        .json(&format!("rookeeper sessions --json --id {} --interval 0.1 {SUPER}", bob.id), 0);
    let socket = listed["sessions"][0]["address"].as_str().unwrap();

    let cases = [
        ("--identity digest:ann".to_owned(), vec!["/ann", "/bob/x"]),
        (format!("--address {socket}"), vec!["/bob", "/bobby"]),
        ("--address 10.0.0.0/8".into(), vec![]),
        ("--owner-of /bob".into(), vec!["/bob", "/bobby"]),
        (format!("--path /x --server {address}/bob"), vec!["/bob/x"]),
        ("--path /bob".into(), vec!["/bob/x", "/bob"]),
        ("--slower-than 1h".into(), vec![]),
    ];
    let start =
        |(options, _): &(String, _)| start_trace(&workspace, &format!("{options} --json {SUPER}"));
    let traces: Vec<_> = cases.iter().map(start).collect::<Result<_>>()?;
    let first = start_trace(&workspace, &format!("--limit 1 --id {} {SUPER}", ann.id))?;
    workspace.expect(&format!("rookeeper trace {SUPER}"), 1, "too many traces run there");

    for path in ["/ann", "/bob/x"] {
        ann.exists(path, false)?;
    }
    for path in ["/bob", "/bobby"] {
        bob.exists(path, false)?;
    }

    for (trace, (options, expected)) in traces.into_iter().zip(cases) {
        let rows = rows(&stop(trace, 0));
        let reads = rows.iter().filter(|row| row["operation"] == "exists");
        let own = reads.filter(|row| row["identities"] != json!(["digest:super"]));
        assert_eq!(Vec::from_iter(own.map(|row| &row["path"])), expected, "{options}");
    }
    let (status, output) = first.finish()?;
    assert!(status.success() && output.lines().count() == 2, "{output}");
    workspace.expect(&format!("rookeeper trace --id 0x7 {SUPER}"), 1, "does not exist");
    Ok(())
}

#[test]
fn a_trace_has_the_permissions_of_sessions() -> Result<()> {
    let (workspace, address) = with_superuser();
    let id = Session::open(address, 60_000)?.id;
    workspace.expect("rookeeper trace", 1, "permission denied");
    workspace.expect(&format!("rookeeper sessions disconnect {id}"), 1, "needs the superuser");

    let workspace = Workspace::with(|it| it.line("rookeeper.loopbackSessionAccess=list"));
    let mut user = owner(workspace.address.parse()?, "user", 30_000)?;
    user.create("/private", b"", Persistent)?;
    protect(&mut user, "/private")?;
    let trace = start_trace(&workspace, "")?;
    user.create("/private/name", b"", Persistent)?;
    user.write(&WriteRequest::Multi(vec![set("/private/name")]))?;

    let output = stop(trace, 0);
    assert!(output.contains("create /private/*") && !output.contains("name"), "{output}");
    workspace.expect(
        &format!("rookeeper sessions disconnect {}", user.id),
        1,
        "needs the superuser",
    );
    Ok(())
}

#[test]
fn a_refusal_by_a_client_limit_names_its_rule() -> Result<()> {
    let rules = "retired identity=digest:old path=/old deny";
    let workspace = Workspace::with(|settings| {
        let limits = limits_line(settings.data_dir.parent().unwrap(), rules).unwrap();
        settings.line(limits).line("rookeeper.loopbackSessionAccess=list\nminSessionTimeout=1000")
    });
    let trace = start_trace(&workspace, "--errors")?;

    let mut old = Session::open(workspace.address.parse()?, 4000)?;
    old.auth_digest("old:secret")?;
    assert!(old.get_data("/old", false).is_err());

    let output = stop(trace, 0);
    let is_it =
        |it: &str| it.contains("getData /old  NoAuth") && it.ends_with("client limit retired");
    assert!(output.lines().any(is_it), "{output}");
    Ok(())
}

#[test]
fn a_subtree_shows_the_limits_and_the_ends_of_sessions_that_concern_it() -> Result<()> {
    let rules = "near path=/ann watches=0\nfar path=/other requestsPerSecond=1";
    let workspace = Workspace::with(|settings| {
        let limits = limits_line(settings.data_dir.parent().unwrap(), rules).unwrap();
        settings.line(limits).line("rookeeper.loopbackSessionAccess=list\nminSessionTimeout=1000")
    });
    let address = workspace.address.parse()?;
    let mut subtree = start_trace(&workspace, "--path /ann --errors --json")?;
    let all = start_trace(&workspace, "--errors --json")?;

    let mut other = Session::open(address, 30_000)?;
    (0..3).try_for_each(|_| other.exists("/other", false).map(drop))?;
    other.connection.queue(RequestHeader { xid: 9, op: 999 }, &[]);
    other.connection.flush()?;
    other.connection.drain_to_end()?;

    let mut ann = owner(address, "ann", 2000)?;
    assert!(ann.get_data("/ann", true).is_err());
    subtree.wait_for_line("SessionExpired")?;

    let mut lines = outline(&stop(subtree, 0));
    lines.dedup();
    assert_eq!(lines, ["limit exceeded ok watches", "session ended /ann SessionExpired expired"]);
    let lines = outline(&stop(all, 0));
    for line in [
        "limit exceeded ok requestsPerSecond",
        "session disconnected Unimplemented unknown opcode 999",
        "session disconnected ConnectionLoss watches; client limit near",
    ] {
        assert!(lines.iter().any(|it| it == line), "{lines:?}");
    }
    Ok(())
}

#[test]
fn a_multi_that_refuses_itself_is_explained() -> Result<()> {
    let (workspace, address) = with_superuser();
    let trace = start_trace(&workspace, &format!("--errors {SUPER}"))?;

    let create = |path: &'static str| {
        let acl = Some(vec![Acl::world(Perms::READ)]);
        WriteRequest::Create(CreateRequest {
            op: OpCode::Create,
            path: path.into(),
            data: None,
            acl,
            flags: 0,
            ttl_ms: 0,
        })
    };
    Session::open(address, 60_000)?
        .write(&WriteRequest::Multi(vec![create("/a"), create("/a/b")]))?;

    let output = stop(trace, 0);
    assert!(output.contains("needs create on /a, whose ACL is world:anyone:r;"), "{output}");
    Ok(())
}

#[test]
fn a_signal_ends_a_trace_whose_reader_has_stalled() -> Result<()> {
    let (workspace, address) = with_superuser();
    let script = format!("mkfifo unread; exec rookeeper trace --timeout 3 {SUPER} 1<> unread");
    let mut trace = ChildProcess::start(&mut workspace.command(&script))?;
    trace.wait_for_line("rookeeper: tracing ")?;

    // These lines exceed what a pipe holds.
    let mut session = Session::open(address, 60_000)?;
    (0..200).try_for_each(|_| session.exists(&"/a".repeat(400), false).map(drop))?;
    stop(trace, 1);
    Ok(())
}

#[test]
fn a_session_is_followed_from_member_to_member_until_it_ends() -> Result<()> {
    let mut ensemble =
        Ensemble::of(&ours(3)).settings(|it| guarded(it).line("minSessionTimeout=200")).start()?;
    let (mut workspace, order) = (Workspace::without_server(), ensemble.leader_first()?);
    workspace.address = ensemble.connect_string();
    let mut user = owner(ensemble.addr(order[0]), "user", 60_000)?;
    let mut session = owner(ensemble.addr(order[1]), "ann", 60_000)?;
    let id = session.id;
    let mut trace = start_trace(&workspace, &format!("--id {id} --json {SUPER}"))?;

    let disconnect = format!("rookeeper sessions disconnect {id} {SUPER}");
    assert!(workspace.stdout(&disconnect).starts_with(&format!("disconnected session {id} of ")));
    session.connection.drain_to_end()?;
    workspace.expect(&disconnect, 1, "is not connected");
    trace.wait_for_line("by an operator")?;

    // One watch has missed a change that the client may no longer read.
    protect(&mut user, "/user")?;
    user.set_data("/user", b"")?;
    let relative_zxid = session.last_zxid;
    let mut session = session.reconnect(ensemble.addr(order[2]))?;
    let data = vec!["/ann".into(), "/user".into(), "/gone".into()];
    let mut body = Vec::new();
    SetWatchesRequest { relative_zxid, data, ..Default::default() }
        .write(OpCode::SetWatches, &mut body);
    session.call(OpCode::SetWatches, &body)?;
    trace.wait_for_line("NodeDeleted")?;

    session.connection.queue_bytes(&encoded(&i32::MAX));
    session.connection.flush()?;
    trace.wait_for_line("ConnectionLoss")?;
    workspace.stdout(&format!("rookeeper sessions close {id} {SUPER}"));

    let output = stop(trace, 0);
    let mut lines = outline(&output);
    assert!(lines.remove(6).starts_with("session disconnected ConnectionLoss "), "{output}");
    let expected = [
        "session disconnected ok by an operator",
        "session resumed ok timeout 60000 ms",
        "request setWatches ok",
        "watch set /ann ok data",
        "watch withheld /user NoAuth NodeDataChanged",
        "watch fired /gone ok NodeDeleted",
        "session ended ok closed by an operator",
    ];
    assert_eq!(lines, expected);
    assert_eq!([0, 1].map(|index| rows(&output)[index]["member"].clone()), order[1..]);
    workspace.expect(&disconnect, 1, "does not exist");

    // A member that is down is named, and is traced again when it is back.
    let mut trace = start_trace(&workspace, &format!("--errors --timeout 2 {SUPER}"))?;
    ensemble.kill(&[order[2]])?;
    trace.wait_for_line(&format!("server {} at", order[2]))?;
    ensemble.respawn(&[order[2]])?;
    trace.wait_for_line("traced from now on")?;
    let silent = Session::open(ensemble.addr(order[2]), 500)?;
    trace.wait_for_line(&silent.id.to_string())?;

    let output = stop(trace, 1);
    let expiry = |line: &&str| line.contains(&silent.id.to_string()) && line.ends_with("expired");
    assert_eq!(output.lines().filter(expiry).count(), 1, "{output}");
    Ok(())
}

#[test]
fn a_member_that_joins_is_traced_and_its_gap_is_named() -> Result<()> {
    let mut workspace = Workspace::without_server();
    let script = "exec rookeeper ensemble --temporary --servers 2 --observers 1 2> log";
    let mut ensemble = workspace.command(script).start()?;
    let servers = ensemble.wait_for_line("")?;
    let (voters, observer) = servers.rsplit_once(',').unwrap();
    workspace.address = voters.into();
    workspace.stdout(
        "rookeeper get /zookeeper/config | grep server.3 > line; rookeeper cluster remove 3",
    );

    let mut trace = start_trace(&workspace, "--path /joined")?;
    workspace.stdout("rookeeper cluster add $(cat line)");
    trace.wait_for_line("traced from now on")?;
    workspace.stdout(&format!("rookeeper create /joined --server {observer}"));

    let output = stop(trace, 1);
    assert!(output.contains("has joined") && output.contains("create /joined  ok"), "{output}");
    Ok(())
}

#[test]
fn a_server_that_is_down_is_named_once() {
    let output = Workspace::without_server().run("rookeeper trace --server $CLOSED", 125);
    assert_eq!(output.stderr.matches("127.0.0.1:").count(), 1, "{}", output.stderr);
}
