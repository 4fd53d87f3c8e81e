//! The API of the console's Space page, in a server with 256 MiB.

use std::time::Instant;

use anyhow::{Context, Result, bail, ensure};
use harness::admin::{DEADLINE, create_children};
use harness::client::Session;
use serde_json::{Value, json};

use crate::console::api::{Tab, start_embedded};

/// Runs a test with two tabs, on a tree in which `/locks` has this many children.
fn with_locks(count: usize, test: impl FnOnce(&Tab, &Tab) -> Result<()>) -> Result<()> {
    let (server, console) = start_embedded("rookeeper.memoryLimit=256m forceSync=no", None)?;
    create_children(&mut Session::open(server.addr(), 40_000)?, "/locks", count, 10)?;

    let open = || Tab::new(console, "localhost", "").open();
    test(&open()?, &open()?)?;
    server.check_peak(128)
}

fn poll_until(tab: &Tab, job: &Value, is_reached: fn(&Value) -> bool) -> Result<Value> {
    let deadline = Instant::now() + 4 * DEADLINE;
    while Instant::now() < deadline {
        let status = tab.call("space-poll", job)?;
        ensure!(status["failure"].is_null(), "{job}: {status}");
        if is_reached(&status) {
            return Ok(status);
        }
    }
    bail!("{job} timed out")
}

fn run_job(tab: &Tab, operation: &str, body: &Value) -> Result<Value> {
    let job = tab.call(operation, body)?;
    poll_until(tab, &job, |it| it["result"].is_object() || it["error"].is_object())
}

/// Returns the request that applies a plan for all of `/locks`.
fn plan_all(tab: &Tab) -> Result<Value> {
    let status = run_job(tab, "space-plan", &json!({"path": "/locks", "age": "0s"}))?;
    let id = status["result"]["id"].as_u64().with_context(|| status.to_string())?;
    Ok(json!({"plan": id}))
}

fn count_locks(tab: &Tab) -> Result<u64> {
    let stats = tab.call("stats", &json!({"paths": ["/locks"]}))?;
    stats[0]["stat"]["numChildren"].as_u64().with_context(|| stats.to_string())
}

#[test]
fn a_wide_directory_is_scanned_and_its_cleanup_can_be_canceled() -> Result<()> {
    // Even the smaller list is too long for a Java client.
    let count = harness::workspace::by_tier(80_000, 200_000);
    with_locks(count, |tab, other| {
        let job = tab.call("space-apply", &plan_all(tab)?)?;
        poll_until(tab, &job, |it| it["deleted"] != 0)?;
        ensure!(count_locks(tab)? < count as u64);
        ensure!(other.outcome("space-cancel", &job)? == "NoJob");
        let deleted = tab.call("space-cancel", &job)?["deleted"].as_u64().context("no count")?;

        let status = run_job(tab, "space-scan", &json!({"path": "/"}))?;
        let rows = status["result"]["rows"].as_array().with_context(|| status.to_string())?;
        ensure!(rows.len() <= 1001 && rows[0]["canClean"] == false);
        ensure!(status["result"]["largeLists"][0]["isTooLong"] == true);

        // One batch may have been in flight.
        let left = count_locks(tab)?;
        ensure!(
            left > 0 && left + deleted + 250 >= count as u64,
            "{left} are left after {deleted}"
        );
        ensure!(rows[1]["children"] == left, "{}", rows[1]);
        Ok(())
    })
}

#[test]
fn only_the_newest_plan_is_applied_once_and_by_its_tab() -> Result<()> {
    with_locks(10, |tab, other| {
        let replaced = plan_all(tab)?;
        let plan = plan_all(tab)?;
        ensure!(run_job(tab, "space-apply", &replaced)?["error"]["kind"] == "NoPlan");
        ensure!(run_job(other, "space-apply", &plan)?["error"]["kind"] == "NoPlan");
        ensure!(count_locks(tab)? == 10);

        ensure!(run_job(tab, "space-apply", &plan)?["result"].is_object());
        ensure!(run_job(tab, "space-apply", &plan)?["error"]["kind"] == "NoPlan");
        Ok(())
    })
}

#[test]
fn unsafe_and_oversized_plans_are_refused() -> Result<()> {
    with_locks(262_144, |tab, _| {
        for body in [
            json!({"path": "/", "age": "7d"}),
            json!({"path": "/zookeeper/quota", "age": "7d"}),
            json!({"path": "/locks"}),
            json!({"path": "/locks", "age": "-7d"}),
            json!({"path": "/locks", "age": "7d", "name": "a\nb"}),
        ] {
            ensure!(tab.outcome("space-plan", &body)? == "Invalid", "{body}");
        }

        let status = run_job(tab, "space-plan", &json!({"path": "/locks", "age": "7d"}))?;
        ensure!(status["error"]["kind"] == "TooLarge", "{status}");
        Ok(())
    })
}
