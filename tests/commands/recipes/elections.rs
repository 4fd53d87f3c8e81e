//! `rookeeper elect` with each kind of election, and with several on one path.

use anyhow::{Result, ensure};
use harness::Server;
use harness::library::recipes::{block_on, expect, sessions, start};
use serde_json::Value;

use crate::commands::recipes::subcommands::{HOLD, expect_output, run, spawn};

/// Creates the znode of a candidate that makes no check, as Curator does.
fn add_candidate(server: &Server, prefix: &str, id: &str) -> Result<()> {
    block_on(async {
        sessions(server).await?.client().create(prefix, id.as_bytes()).sequential().await?;
        Ok(())
    })
}

#[test]
fn the_listing_shows_any_kind() -> Result<()> {
    let server = start()?;
    for (kind, options) in [("selector", &[][..]), ("latch", &["--latch"]), ("kazoo", &["--kazoo"])]
    {
        let path = format!("/{kind}");
        let mut leader =
            spawn(&server, &[&["elect", &path, "--id", "a"], options, &HOLD].concat())?;
        leader.wait_for_line("here")?;

        expect_output(&server, &["elect", &path], "leads\ta")?;
        expect_output(&server, &[&["elect", &path], options].concat(), "leads\ta")?;
        let listed: Value = serde_json::from_str(&run(&server, &["elect", &path, "--json"])?.0)?;
        ensure!(
            listed["id"] == "a" && listed["kind"] == kind && listed["leads"] == true,
            "{listed}"
        );
    }

    let (output, _) = run(&server, &["elect", "/selector", "--latch"])?;
    ensure!(output.contains("not listed") && !output.contains("leads"), "{output}");
    Ok(())
}

#[test]
fn two_leaders_are_reported() -> Result<()> {
    let server = start()?;
    let mut leader = spawn(&server, &[&["elect", "/e", "--id", "script"], &HOLD[..]].concat())?;
    leader.wait_for_line("here")?;

    add_candidate(&server, "/e/_c_1-latch-", "java")?;
    let warning = leader.wait_for_line("participant of another kind appeared")?;
    ensure!(warning.contains("LeaderLatch") && warning.contains("/e/_c_1-latch-"), "{warning}");

    let (output, code) = run(&server, &["elect", "/e"])?;
    for expected in ["leads\tscript", "leads\tjava", "do not wait for each other"] {
        ensure!(output.contains(expected), "{output}");
    }
    expect("exit code", &code, &Some(0))
}

#[test]
fn an_option_that_contradicts_another_is_refused() -> Result<()> {
    let server = start()?;
    for line in ["elect /e --latch --kazoo -- true", "elect /e --json -- true"] {
        expect(line, &run(&server, &line.split(' ').collect::<Vec<_>>())?.1, &Some(2))?;
    }
    Ok(())
}

/// kazoo's own `Lock` would not wait for the reader.
#[test]
fn a_kazoo_lock_waits_for_a_reader() -> Result<()> {
    let server = start()?;
    let mut reader = spawn(&server, &[&["lock", "/l", "--kazoo", "--read"], &HOLD[..]].concat())?;
    reader.wait_for_line("here")?;

    let (_, code) = run(&server, &["lock", "/l", "--kazoo", "--wait", "0", "--", "true"])?;
    expect("exit code", &code, &Some(124))
}

#[test]
fn a_nested_path_that_looks_like_a_lease_is_no_other_kind() -> Result<()> {
    let server = start()?;
    server.run(["create", "-p", "/l/0123456789abcdef0123456789abcdef"]).expect_exit(0);
    expect_output(&server, &["lock", "/l", "--", "echo", "held"], "held")
}
