//! `rookeeper sessions` and `trace` beside a Java member.

use std::path::Path;

use anyhow::{Result, ensure};
use harness::client::Session;
use harness::ensemble::Ensemble;
use harness::{ChildProcess, Kind, Release, Runner, load};
use serde_json::Value;
use wire::CreateMode;

fn sessions(ensemble: &Ensemble, arguments: &[&str], exit_code: i32) -> Result<Value> {
    let mut command = Runner::rookeeper();
    command.arg("sessions").args(arguments).args(["--json", "--timeout", "30", "--server"]);
    let output = command.arg(ensemble.connect_string()).output()?;
    ensure!(output.status.code() == Some(exit_code), "{output:?}");
    Ok(serde_json::from_slice(&output.stdout)?)
}

/// Of two members with equal logs, the one with the higher id leads.
fn list_and_close(kinds: &[Kind; 2], java: u16) -> Result<()> {
    let settings = |it: &Path| load::settings(it).line("rookeeper.loopbackSessionAccess=close");
    let ensemble = Ensemble::of(kinds).settings(settings).start()?;
    ensure!(ensemble.leader()? == 2, "{}", ensemble.logs());
    for member in ensemble.ids() {
        let mut session = Session::open(ensemble.addr(member), 60_000)?;
        session.create("/lock", b"", CreateMode::Ephemeral)?;
        let list = sessions(&ensemble, &["--owner-of", "/lock", "--interval", "0.1"], 1)?;
        let (row, id) = (&list["sessions"][0], session.id.to_string());
        ensure!(
            row["id"] == id && row["member"] == member && row["state"] == "connected",
            "{list}"
        );
        ensure!(row["ephemerals"] == 1 && row["watches"].is_null() == (member == java), "{list}");
        ensure!(list["complete"] == false && list["problems"][0]["member"] == java, "{list}");
        ensure!(row["errors"].is_null() == (member == java), "{list}");
        let disconnect = ["sessions", "disconnect", &id, "--timeout", "30", "--server"];
        let output =
            Runner::rookeeper().args(disconnect).arg(ensemble.connect_string()).output()?;
        ensure!(output.status.code() == Some(i32::from(member == java)), "{output:?}");
        sessions(&ensemble, &["close", &id], 0)?;
        session.connection.drain_to_end()?;
        let error = session.reconnect(ensemble.addr(member)).err().map(|it| it.to_string());
        ensure!(
            error.as_ref().is_some_and(|it| it.contains("the session is not valid")),
            "{error:?}"
        );
    }
    trace(&ensemble, java)
}

/// C-258
fn trace(ensemble: &Ensemble, java: u16) -> Result<()> {
    let mut command = Runner::rookeeper();
    command.args(["trace", "--path", "/traced", "--limit", "1", "--timeout", "30", "--server"]);
    let mut trace = ChildProcess::start(command.arg(ensemble.connect_string()))?;
    trace.wait_for_line("tracing 1 of 2 servers")?;
    Session::open(ensemble.addr(ensemble.next(java)), 60_000)?.create(
        "/traced",
        b"",
        CreateMode::Persistent,
    )?;

    let (status, output) = trace.finish()?;
    let untraced =
        format!("server {java} at {}: it is not a Rookeeper server", ensemble.addr(java));
    ensure!(output.contains(&untraced) && output.contains("create /traced  ok"), "{output}");
    ensure!(status.code() == Some(1), "{status}");
    Ok(())
}

/// C-196
#[test]
fn sessions_are_closed_under_a_java_leader() -> Result<()> {
    list_and_close(&[Kind::rookeeper(), Kind::Java(Release::V3_9)], 2)
}

#[test]
fn sessions_are_closed_on_a_java_follower() -> Result<()> {
    list_and_close(&[Kind::Java(Release::V3_9), Kind::rookeeper()], 1)
}
