//! History and undo in the console of a server with a `zoo.cfg`, which reads the server's files.

use std::net::SocketAddr;
use std::path::Path;

use anyhow::{Result, ensure};
use harness::admin::{address, settings};
use harness::client::Session;
use harness::ensemble::Ensemble;
use harness::{Kind, Server, Settings, Workspace, ours, ports};
use serde_json::{Value, json};
use wire::CreateMode;

use crate::console::api::{Tab, start_embedded, start_separate};

const NO_ADMIN_PORT: &str = "admin.enableServer=false";

fn new_tab(console: SocketAddr) -> Tab {
    Tab::new(console, "localhost", "")
}

/// Gives `/app` a value that only the history has.
fn write_old_secret(server: SocketAddr) -> Result<()> {
    let mut session = Session::open(server, 30_000)?;
    session.create("/app", b"old-secret", CreateMode::Persistent)?;
    session.set_data("/app", b"new").map(drop)
}

fn check_reads_history(tab: &Tab) -> Result<()> {
    let history = tab.call("history", &json!({"path": "/app"}))?;
    ensure!(history["total"] == 2 && history.to_string().contains("old-secret"), "{history}");

    let answer = tab.call("can-undo", &json!({"path": "/app"}))?;
    ensure!(answer["state"] == "yes", "{answer}");
    Ok(())
}

/// Returns the failure of the history.
fn check_gets_nothing(tab: &Tab) -> Result<Value> {
    let request = json!({"path": "/app", "to": "0s"});
    let history = tab.call("history", &request)?;
    ensure!(history["failure"] == "NoAuth" && history["changes"].is_null(), "{history}");
    ensure!(tab.call("undo", &request)? == history);
    ensure!(tab.call("can-undo", &request)?["state"] == "denied");
    Ok(history)
}

#[test]
fn only_the_superuser_reads_the_files_of_the_server() -> Result<()> {
    let (server, console) = start_embedded(NO_ADMIN_PORT, None)?;
    write_old_secret(server.addr())?;
    check_reads_history(&new_tab(console).sign_in("super", "secret")?)?;

    let anonymous = check_gets_nothing(&new_tab(console).open()?)?;
    ensure!(!anonymous.to_string().contains("admin"), "{anonymous}");
    for (user, password) in [("super", "wrong"), ("super", ""), ("ann", "secret")] {
        ensure!(check_gets_nothing(&new_tab(console).sign_in(user, password)?)? == anonymous);
    }
    Ok(())
}

#[test]
fn neither_the_token_nor_an_admin_port_serves_a_wrong_password() -> Result<()> {
    const TOKEN: &str = "0123456789abcdef";

    for lines in [NO_ADMIN_PORT, "admin.enableServer=true"] {
        let (server, console) = start_embedded(lines, Some(TOKEN))?;
        write_old_secret(server.addr())?;

        let tab = || Tab::new(console, "localhost", TOKEN);
        check_gets_nothing(&tab().open()?)?;
        check_gets_nothing(&tab().sign_in("super", "wrong")?)?;
        check_reads_history(&tab().sign_in("super", "secret")?)?;
    }
    Ok(())
}

#[test]
fn a_member_that_enforces_authentication_serves_its_superuser() -> Result<()> {
    let of_member = |folder: &Path| {
        let enforced = "enforce.auth.enabled=true enforce.auth.schemes=digest";
        let console = format!("rookeeper.consolePort={}", ports::free(1));
        settings(folder, &format!("{NO_ADMIN_PORT} {enforced} {console}"))
    };
    let ensemble = Ensemble::of(&ours(3)).settings(of_member).start()?;
    let leader = ensemble.leader()?;

    let mut session = Session::open(ensemble.addr(leader), 30_000)?;
    session.auth_digest("ann:pw")?;
    session.create("/app", b"old-secret", CreateMode::Persistent)?;
    session.set_data("/app", b"new")?;

    let follower = &ensemble[ensemble.next(leader)];
    follower.wait_for_log("console is at")?;
    let console = address(follower, "rookeeper.consolePort")?;
    check_reads_history(&new_tab(console).sign_in("super", "secret")?)?;
    check_gets_nothing(&new_tab(console).sign_in("super", "wrong")?).map(drop)
}

#[test]
fn the_undo_of_a_deletion_restores_only_what_the_tab_has_deleted() -> Result<()> {
    let (server, console) = start_embedded(NO_ADMIN_PORT, None)?;
    let mut other = Session::open(server.addr(), 30_000)?;
    for path in ["/app", "/app/a", "/app/a/deep", "/app/b"] {
        other.create(path, path.as_bytes(), CreateMode::Persistent)?;
    }

    let tab = new_tab(console).sign_in("super", "secret")?;
    let deleted = tab.call("delete", &json!({"path": "/app/a", "znodes": 2}))?;
    other.delete("/app/b")?;

    let mut undo = json!({
        "path": "/app",
        "to": deleted["before"],
        "deletedBy": deleted["session"],
        "missingOnly": true,
    });
    undo["fingerprint"] = tab.call("undo", &undo)?["fingerprint"].take();
    let applied = tab.call("undo", &undo)?;
    ensure!(applied["isApplied"] == true, "{applied}");

    ensure!(other.children("/app", false)? == ["a"]);
    ensure!(other.get_data("/app/a/deep", false)?.0 == Some(b"/app/a/deep".into()));

    undo["deletedBy"] = "nobody".into();
    ensure!(tab.outcome("undo", &undo)? == "Invalid");
    Ok(())
}

#[test]
fn an_anonymous_tab_restores_a_parent_whose_acl_forbids_new_children() -> Result<()> {
    let here = Workspace::without_server();
    let (port, console) = (ports::free(1), ports::free(1));
    let flag = format!("-Dzookeeper.rookeeper.consolePort={console}");
    let mut server =
        here.command(&format!("exec rookeeper server {flag} --port {port}")).start()?;
    server.wait_for_line("console is at")?;

    let run = |script: &str| here.stdout(&format!("ROOKEEPER_SERVER=127.0.0.1:{port}; {script}"));
    run("rookeeper create -p /app/a/b v; rookeeper shell setAcl /app/a world:anyone:rd");

    let tab = new_tab(SocketAddr::from(([127, 0, 0, 1], console))).open()?;
    let deleted = tab.call("delete", &json!({"path": "/app", "znodes": 3}))?;
    let mut undo = json!({"path": "/app", "to": deleted["before"], "missingOnly": true});
    undo["fingerprint"] = tab.call("undo", &undo)?["fingerprint"].take();
    let applied = tab.call("undo", &undo)?;

    ensure!(applied["isApplied"] == true, "{applied}");
    ensure!(run("rookeeper get /app/a/b") == "v");
    ensure!(run("rookeeper shell getAcl /app/a").ends_with("'world,'anyone\n: dr\n"));
    Ok(())
}

#[test]
fn a_console_that_cannot_undo_says_why() -> Result<()> {
    let line = format!("rookeeper.consolePort={}", ports::free(1));
    let server = Server::temporary(Kind::rookeeper(), |folder| Settings::new(folder).line(line))?;
    server.wait_for_log("console is at")?;
    let (_process, separate) = start_separate(&server.addr().to_string())?;

    let embedded = address(&server, "rookeeper.consolePort")?;
    for (console, reason) in [(embedded, "has no superuser"), (separate, "no source of history")] {
        let tab = new_tab(console).sign_in("super", "secret")?;
        let answer = tab.call("can-undo", &json!({"path": "/app"}))?;
        ensure!(answer["state"] == "no" && answer.to_string().contains(reason), "{answer}");
    }
    Ok(())
}
