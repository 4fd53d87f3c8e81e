//! The API of the console's traces, and the errors of its sessions.

use std::net::SocketAddr;

use anyhow::{Context, Result, ensure};
use harness::admin::{DEADLINE, call_all, set_acl, settings};
use harness::client::{Session, watch_body};
use harness::ensemble::Ensemble;
use harness::{Kind, Release, Server, Status, ours, wait_for, wait_until};
use rustix::process::Signal;
use serde_json::{Value, json};
use wire::{Acl, CreateMode, Id, OpCode, Perms};

use crate::console::api::{Tab, start_embedded, start_separate};

fn superuser(console: SocketAddr) -> Result<Tab> {
    Tab::new(console, "localhost", "").sign_in("super", "secret")
}

fn list(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

fn has_notice(news: &Value, parts: [&str; 2]) -> bool {
    let mut texts = list(&news["notices"]).iter().filter_map(|it| it["text"].as_str());
    texts.any(|text| parts.iter().all(|part| text.contains(part)))
}

/// Returns a client that may not read `path`, because it has another password than its owner.
fn lock_out(server: &Server, path: &str) -> Result<Session> {
    let mut session = Session::open(server.addr(), 40_000)?;
    session.auth_digest("ann:wrong")?;
    session.create(path, b"", CreateMode::Persistent)?;

    let owner = tree::DigestScheme::default().identity("ann:right");
    set_acl(&mut session, path, vec![Acl { perms: Perms::READ, id: Id::new("digest", owner) }])?;
    Ok(session)
}

struct Trace<'t> {
    tab: &'t Tab,
    /// The body of the requests about it.
    key: Value,
    rows: Vec<Value>,
    skipped: u64,
}

impl Trace<'_> {
    /// Returns once all members have answered, with the reply that says so.
    fn start<'t>(tab: &'t Tab, request: &Value) -> Result<(Trace<'t>, Value)> {
        let key = tab.call("trace-start", request)?;
        let mut trace = Trace { tab, key, rows: Vec::new(), skipped: 0 };
        let news = trace.poll_until(|news| news["coverage"].is_array())?;
        Ok((trace, news))
    }

    fn poll_until(&mut self, is_reached: impl Fn(&Value) -> bool) -> Result<Value> {
        wait_for("the trace", DEADLINE, || {
            let news = self.tab.call("trace-poll", &self.key)?;
            ensure!(news["failure"].is_null(), "{}: {news}", self.key);
            ensure!(list(&news["rows"]).len() <= 500);

            self.rows.extend_from_slice(list(&news["rows"]));
            self.skipped += news["skipped"].as_u64().context("no count")?;
            Ok(Some(news).filter(&is_reached))
        })
    }

    /// Waits for a line about `path`, and returns the paths of all lines.
    fn paths_until(&mut self, path: &str) -> Result<Vec<&str>> {
        self.poll_until(|news| list(&news["rows"]).iter().any(|row| row["path"] == path))?;
        Ok(self.rows.iter().filter_map(|row| row["path"].as_str()).collect())
    }
}

/// Waits for this many connections, besides the one that asks.
fn wait_for_connections(server: &Server, count: u64) -> Result<()> {
    let read = || Status::srvr(server.addr())?.get::<u64>("Connections");
    wait_until("the connections", DEADLINE, || Ok(read()? == count + 1))
}

#[test]
fn a_session_has_its_errors_and_a_trace_that_explains_them() -> Result<()> {
    let (server, console) = start_embedded("", None)?;
    let tab = superuser(console)?;
    let mut refused = lock_out(&server, "/locked")?;
    let mut other = Session::open(server.addr(), 40_000)?;

    let id = refused.id.to_string();
    let (mut trace, news) = Trace::start(&tab, &json!({"id": id, "onlyErrors": true}))?;
    ensure!(news["coverage"] == json!([1, 1]) && news["notices"] == json!([]), "{news}");

    ensure!(other.get_data("/missing", false).is_err());
    call_all(&mut other, OpCode::Exists, (0..100).map(|_| watch_body("/", false)))?;
    refused.children("/", false)?;
    for _ in 0..2 {
        ensure!(refused.get_data("/locked", false).is_err());
    }
    ensure!(refused.get_data("/last", false).is_err());
    ensure!(trace.paths_until("/last")? == ["/locked", "/locked", "/last"]);

    let row = &trace.rows[0];
    ensure!(row["result"] == "NoAuth" && row["identities"] == json!(["digest:ann"]), "{row}");
    ensure!(row["refusal"]["permission"] == "read" && row["refusal"]["wrongPassword"] == true);

    let survey = tab.call("sessions", &json!({"sort": "errors", "filter": "", "also": []}))?;
    let first = &survey["sessions"][0];
    ensure!(first["id"] == id && first["errors"] == json!({"NoAuth": 2, "NoNode": 1}), "{survey}");
    Ok(())
}

#[test]
fn a_subtree_is_within_the_chroot_and_without_the_own_requests() -> Result<()> {
    let (server, _) = start_embedded("", None)?;
    let mut session = Session::open(server.addr(), 40_000)?;
    session.create("/root", b"", CreateMode::Persistent)?;

    let (_process, console) = start_separate(&format!("{}/root", server.addr()))?;
    let tab = superuser(console)?;
    let (mut trace, _) = Trace::start(&tab, &json!({"path": "/app"}))?;

    ensure!(tab.call("stats", &json!({"paths": ["/app/own"]}))?[0]["error"] == "NoNode");
    for path in ["/app", "/root/apple", "/root/app", "/root/app/last"] {
        session.exists(path, false)?;
    }
    ensure!(trace.paths_until("/root/app/last")? == ["/root/app", "/root/app/last"]);
    Ok(())
}

#[test]
fn only_a_tab_with_the_right_traces_and_only_it_reads_the_lines() -> Result<()> {
    let (_server, console) = start_embedded("", None)?;
    let anonymous = Tab::new(console, "localhost", "").open()?;
    let (_, news) = Trace::start(&anonymous, &json!({"path": "/"}))?;
    ensure!(news["isDenied"] == true && news["hasFailed"] == true, "{news}");

    let tab = superuser(console)?;
    let (trace, _) = Trace::start(&tab, &json!({"path": "/"}))?;
    ensure!(anonymous.outcome("trace-poll", &trace.key)? == "NoTrace");
    anonymous.call("trace-stop", &trace.key)?;
    ensure!(tab.outcome("trace-poll", &trace.key)? == "ok");

    for request in [json!({}), json!({"id": "0x0"}), json!({"id": "x"}), json!({"path": "app"})] {
        ensure!(tab.outcome("trace-start", &request)? == "Invalid", "{request}");
    }
    Ok(())
}

#[test]
fn a_trace_ends_when_it_is_stopped_or_abandoned_or_its_tab_closes() -> Result<()> {
    let (server, console) = start_embedded("", None)?;
    let root = &json!({"path": "/"});
    ensure!(Tab::new(console, "localhost", "").outcome("trace-start", root)? == "NoSession");

    let tab = superuser(console)?;
    let keys = (0..4).map(|_| tab.call("trace-start", root)).collect::<Result<Vec<_>>>()?;
    ensure!(tab.outcome("trace-start", root)? == "Busy");
    wait_for_connections(&server, 5)?;

    // The others are still there, so it is not the lease that has ended this one.
    tab.call("trace-stop", &keys[3])?;
    wait_for_connections(&server, 4)?;
    ensure!(tab.outcome("trace-poll", &keys[3])? == "NoTrace");
    ensure!(tab.outcome("trace-poll", &keys[0])? == "ok");

    wait_for_connections(&server, 1)?;
    ensure!(tab.outcome("trace-poll", &keys[0])? == "NoTrace");

    let (mut kept, _) = Trace::start(&tab, root)?;
    let closing = superuser(console)?;
    Trace::start(&closing, root)?;
    closing.call("close", &json!({}))?;
    wait_for_connections(&server, 2)?;
    kept.poll_until(|news| news["coverage"] == json!([1, 1])).map(drop)
}

#[test]
fn a_flood_leaves_the_newest_lines_and_names_the_loss() -> Result<()> {
    let (server, _) = start_embedded("rookeeper.memoryLimit=256m", None)?;
    let (process, console) = start_separate(&server.addr().to_string())?;
    let tab = superuser(console)?;
    let (mut trace, _) = Trace::start(&tab, &json!({"path": "/"}))?;

    // While the console does not poll, the server's buffer overflows.
    let mut session = Session::open(server.addr(), 40_000)?;
    process.signal(Signal::STOP)?;
    call_all(&mut session, OpCode::Exists, (0..10_000).map(|_| watch_body("/", false)))?;
    process.signal(Signal::CONT)?;

    let address = server.addr().to_string();
    trace.poll_until(|news| has_notice(news, [&address, "lines were lost"]))?;
    trace.poll_until(|news| list(&news["rows"]).is_empty())?;
    session.exists("/last", false)?;
    trace.paths_until("/last")?;
    ensure!(trace.skipped > 0);
    Ok(())
}

#[test]
fn a_java_server_is_named_as_untraced() -> Result<()> {
    let server = Server::plain(Kind::Java(Release::V3_9))?;
    let address = server.addr().to_string();
    let (_process, console) = start_separate(&address)?;

    let (_, news) = Trace::start(&superuser(console)?, &json!({"path": "/"}))?;
    ensure!(news["hasFailed"] == true && news["isDenied"] == false, "{news}");
    ensure!(has_notice(&news, [&address, "not a Rookeeper server"]), "{news}");
    Ok(())
}

#[test]
fn a_member_that_is_down_is_named_until_it_returns() -> Result<()> {
    let mut ensemble = Ensemble::of(&ours(3)).settings(|folder| settings(folder, "")).start()?;
    let leader = ensemble.leader()?;
    let follower = leader % 3 + 1;
    ensemble[follower].kill9()?;

    let (_process, console) = start_separate(&ensemble.connect_string())?;
    let tab = superuser(console)?;
    let (mut trace, news) = Trace::start(&tab, &json!({"path": "/app"}))?;
    let name = &format!("server {follower} at");
    ensure!(news["coverage"] == json!([2, 3]) && has_notice(&news, [name, "not traced"]), "{news}");

    ensemble[follower].restart()?;
    let news = trace.poll_until(|news| news["coverage"] == json!([3, 3]))?;
    ensure!(has_notice(&news, [name, "traced from now on"]), "{news}");

    Session::open(ensemble.addr(follower), 40_000)?.exists("/app", false)?;
    ensure!(trace.paths_until("/app")? == ["/app"] && trace.rows[0]["member"] == follower);
    Ok(())
}
