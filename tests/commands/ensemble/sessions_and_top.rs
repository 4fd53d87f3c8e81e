//! `rookeeper sessions`, `sessions close` and `top` (C-195, C-196).

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::path::Path;

use anyhow::Result;
use harness::client::{Session, create_body, encoded};
use harness::ensemble::Ensemble;
use harness::{ChildProcess, Kind, Server, Settings, Workspace, assert_soon, ours, ports};
use serde_json::{Value, json};
use wire::admin::AdminRequest;
use wire::{CreateMode, ErrorCode, OpCode};

pub(crate) const SUPER: &str = "--auth digest:super:test";

/// A server with a superuser and the audit log, and without four-letter words.
pub(crate) fn guarded(folder: &Path) -> Settings {
    Settings::new(folder)
        .line("DigestAuthenticationProvider.superDigest=super:D/InIHSb7yEEbrWz8b9l71RjZJU=")
        .line("4lw.commands.whitelist=srvr\naudit.enable=true\nmaxSessionTimeout=600000")
}

/// A session of `user` that owns the ephemeral znode `/USER`.
pub(crate) fn owner(address: SocketAddr, user: &str, timeout_ms: i32) -> Result<Session> {
    let mut session = Session::open(address, timeout_ms)?;
    session.auth_digest(&format!("{user}:secret"))?;
    session.create(&format!("/{user}"), b"", CreateMode::Ephemeral)?;
    Ok(session)
}

#[track_caller]
fn list(workspace: &Workspace, options: &str, exit_code: i32) -> Value {
    workspace.json(&format!("rookeeper sessions --json --interval 0.1 {options}"), exit_code)
}

fn ids(list: &Value) -> Vec<&str> {
    list["sessions"].as_array().unwrap().iter().map(|it| it["id"].as_str().unwrap()).collect()
}

#[track_caller]
fn assert_expired(mut session: Session, address: SocketAddr) {
    session.connection.drain_to_end().unwrap();
    let error = session.reconnect(address).expect_err("the session has ended");
    assert!(error.to_string().contains("the session is not valid"), "{error}");
}

#[test]
fn a_bare_server_lists_filters_and_closes_for_this_machine() -> Result<()> {
    let (mut workspace, port) = (Workspace::without_server(), ports::free(1));
    workspace.address = format!("127.0.0.1:{port}");
    let script = format!("exec rookeeper server {port} data 2>&1");
    let mut server = ChildProcess::start(&mut workspace.command(&script))?;
    server.wait_for_line("serves clients")?;
    let address = workspace.address.parse()?;
    let (mut ann, mut bob) = (owner(address, "ann", 60_000)?, owner(address, "bob", 60_000)?);
    ann.auth_digest("secret-without-a-user")?;
    ann.auth_digest("two words\n\x1b[2J:secret")?;
    bob.create("/lock", b"", CreateMode::Persistent)?;
    bob.create("/lock/z-", b"cron on web7\n", CreateMode::EphemeralSequential)?;
    ann.create("/lock/a-", b"", CreateMode::EphemeralSequential)?;
    bob.exists("/ann", true)?;
    let [a, b] = [ann.id, bob.id].map(|id| id.to_string());
    for (options, expected) in [
        ("--sort id --address 127.0.0.0/8", vec![&a, &b]),
        ("--sort watches --limit 1", vec![&b]),
        ("--identity digest:ann", vec![&a]),
        ("--address 127.0.0.2", vec![]),
        ("--owner-of /ann", vec![&a]),
        ("--owner-of /lock", vec![&b]),
    ] {
        assert_eq!(ids(&list(&workspace, options, 0)), expected, "{options}");
    }
    let row = &list(&workspace, &format!("--id {}", bob.id.0), 0)["sessions"][0];
    let shown = ["identities", "watches", "watchPaths", "ephemerals"].map(|key| &row[key]);
    assert_eq!(json!(shown), json!([["digest:bob"], 1, ["/ann"], 2]));
    let table = workspace.stdout("rookeeper sessions --interval 0.1");
    let identities = r#"digest:ann digest:(hidden) "digest:two words\n\u{1b}[2J""#;
    assert!(table.contains(identities) && table.lines().count() == 3, "{table}");
    let holder = "rookeeper sessions --owner-of /lock --interval 0.1";
    workspace.expect(holder, 0, r#"describes itself as "cron on web7\n""#);
    workspace.expect("rookeeper sessions --owner-of /", 1, "is not ephemeral");
    workspace.expect("rookeeper sessions --server $CLOSED", 125, "its clients are missing");

    let closed = workspace.stdout(&format!("rookeeper sessions close {b}"));
    assert!(closed.ends_with("ephemeral znodes deleted: 2\n"), "{closed}");
    assert_eq!(ids(&list(&workspace, "--owner-of /lock", 0)), [&a]);
    assert_expired(bob, address);
    workspace.expect(&format!("rookeeper sessions close {b}"), 1, "does not exist");
    Ok(())
}

#[test]
fn top_puts_the_busy_session_and_its_path_first() -> Result<()> {
    let workspace = Workspace::with(|it| it.line("rookeeper.loopbackSessionAccess=list"));
    let address = workspace.address.parse()?;
    let (idle, mut busy) = (owner(address, "idle", 40_000)?, owner(address, "busy", 40_000)?);
    let view = std::thread::scope(|scope| {
        let script = r#"timeout 60 rookeeper top --json --interval 0.2 |
            grep -m 1 -E '"requestsPerSecond":[1-9][0-9]' || true"#;
        let top = scope.spawn(|| workspace.json(script, 0));
        while !top.is_finished() {
            busy.set_data("/busy", &[0; 1000]).unwrap();
        }
        top.join().unwrap()
    });
    assert_eq!(ids(&view), [busy.id.to_string(), idle.id.to_string()]);
    let rate = |key: &str| view["sessions"][0][key].as_f64().unwrap();
    assert!(rate("bytesInPerSecond") > rate("bytesOutPerSecond"), "{view}");
    assert_eq!(view["paths"][0]["path"], "/busy");
    assert_eq!(workspace.stdout("rookeeper top -n 2 --interval 0.1 | grep -c digest:busy"), "2\n");
    workspace.expect(&format!("rookeeper sessions close {}", busy.id), 1, "needs the superuser");
    Ok(())
}

#[test]
fn a_configured_server_answers_only_superusers() -> Result<()> {
    let (mut workspace, secure) = (Workspace::without_server(), ports::free(1));
    let module = "org.apache.zookeeper.server.auth.DigestLoginModule";
    workspace
        .write("jaas", format!("Server {{ {module} required user_root=\"a\" user_eve=\"a\"; }};"));
    workspace.write("password", "a");
    let folder = workspace.folder.path();
    let settings = guarded(folder)
        .line(crate::commands::common::tls_ports::create_stores(&workspace))
        .line(format!("secureClientPort={secure}\nsecureClientPortAddress=127.0.0.1"))
        .line("skipACL=yes\nsuperUser=root\nX509AuthenticationProvider.superUser=CN=app")
        .property(format!("java.security.auth.login.config={}/jaas", folder.display()));
    let server = Server::start(Kind::rookeeper(), &settings)?;
    workspace.address = server.addr().to_string();
    let sasl = |user| format!("--sasl-user {user} --sasl-password-file password");
    let x509 = format!(
        "--server 127.0.0.1:{secure} --trust-store certs/ca.pem --key-store certs/client-app.pem"
    );
    for (other, root, user) in [
        ("--auth digest:super:wrong", SUPER, "super"),
        (&sasl("eve"), &sasl("root"), "root"),
        ("", &x509, "CN=app"),
    ] {
        let session = owner(server.addr(), "ann", 600_000)?;
        let (id, refused) = (session.id, list(&workspace, other, 1));
        assert!(ids(&refused).is_empty() && refused["problems"][0]["denied"] == true, "{refused}");
        workspace.expect(
            &format!("rookeeper sessions close {id} {other}"),
            1,
            "needs the superuser",
        );
        server.wait_for_log(&format!("operation=closeSession\ttarget={id}\tresult=failure"))?;
        assert_eq!(ids(&list(&workspace, root, 0)), [id.to_string()]);
        workspace.stdout(&format!("rookeeper sessions close {id} {root}"));
        let line =
            format!("{user}\tip=127.0.0.1\toperation=closeSession\ttarget={id}\tresult=success");
        server.wait_for_log(&line)?;
    }
    let mut other = Session::open(server.addr(), 30_000)?;
    for request in [
        AdminRequest::ListSessions { first: other.id },
        AdminRequest::DescribeSession { session: other.id },
        AdminRequest::BusiestPaths {},
    ] {
        assert_eq!(
            other.call(OpCode::Admin, &encoded(&request))?.header.err,
            ErrorCode::NoAuth.code()
        );
    }
    Ok(())
}

#[test]
fn pages_cover_all_sessions_and_keep_the_order_of_replies() -> Result<()> {
    let lines = "rookeeper.loopbackSessionAccess=list\nmaxSessionTimeout=600000\nforceSync=no\nmaxClientCnxns=0";
    let workspace = Workspace::with(|settings| settings.line(lines));
    let open = || Session::open(workspace.address.parse().unwrap(), 600_000).unwrap();
    let all: BTreeSet<String> = (0..600).map(|_| open().id.to_string()).collect();
    assert_eq!(ids(&list(&workspace, "--sort id", 0)), Vec::from_iter(&all));
    let mut session = open();
    let requests = [
        (OpCode::Create, create_body("/a", None, CreateMode::Persistent), 0),
        (OpCode::Admin, encoded(&AdminRequest::BusiestPaths {}), 0),
        (OpCode::Admin, encoded(&99_i32), ErrorCode::Unimplemented.code()),
        (OpCode::Admin, vec![0], ErrorCode::MarshallingError.code()),
    ];
    let expected = requests.map(|(op, body, err)| (session.queue(op, &body), err));
    session.connection.flush()?;
    for expected in expected {
        let header = session.reply()?.header;
        assert_eq!((header.xid, header.err), expected);
    }
    Ok(())
}

#[test]
fn sessions_are_found_and_closed_on_every_member() -> Result<()> {
    let local = "localSessionsEnabled=true\nlocalSessionsUpgradingEnabled=true";
    let mut ensemble = Ensemble::of(&ours(3)).settings(|it| guarded(it).line(local)).start()?;
    let (mut workspace, order) = (Workspace::without_server(), ensemble.leader_first()?);
    workspace.address = ensemble.connect_string();
    let close = |id| workspace.json(&format!("rookeeper sessions close {id} --json {SUPER}"), 0);
    for member in &order[..2] {
        let address = ensemble.addr(*member);
        let sessions = [owner(address, "ann", 600_000)?, Session::open(address, 600_000)?];
        let found = list(&workspace, &format!("--sort id --member {member} {SUPER}"), 0);
        assert_eq!(ids(&found), sessions.each_ref().map(|it| it.id.to_string()));
        for (session, is_local) in sessions.into_iter().zip([false, true]) {
            assert_eq!(close(session.id)["closed"]["local"], is_local);
            ensemble[*member].wait_for_log(&format!("target={}\tresult=success", session.id))?;
            assert_expired(session, address);
        }
    }

    let dead = owner(ensemble.addr(order[2]), "dead", 600_000)?.id;
    Session::open(ensemble.addr(order[1]), 30_000)?.sync("/")?;
    let find = |exit_code| {
        let row = &list(&workspace, &format!("--owner-of /dead {SUPER}"), exit_code)["sessions"][0];
        let shown = ["id", "ip", "identities", "member"].map(|key| &row[key]);
        assert_eq!(json!(shown), json!([dead.to_string(), "127.0.0.1", ["digest:dead"], order[2]]));
        row["state"].clone()
    };
    assert_soon("the member notices the disconnect", || find(0) == "disconnected");
    ensemble[order[2]].kill9()?;
    assert_eq!(find(1), "unknown");
    assert_eq!(close(dead)["closed"]["ephemerals"], 1);
    assert!(Session::open(ensemble.addr(order[0]), 30_000)?.exists("/dead", false)?.is_none());
    Ok(())
}
