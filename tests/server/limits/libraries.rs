//! Real client libraries under a limit (C-199).

use std::process::Command;

use anyhow::{Context, Result, ensure};
use harness::admin::{limits_line, settings};
use harness::client::Session;
use harness::ensemble::Ensemble;
use harness::{ChildProcess, class_path, java, javac, ours, workspace};
use wire::CreateMode;

const TIMEOUT_MS: &str = "4000";

/// Six sessions on a follower share a tiny rate. When it is lifted, all their requests succeed.
#[test]
fn java_and_kazoo_keep_their_connections_for_ten_timeouts() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let rules = "slow path=/slow requestsPerSecond=2 bytesPerSecond=1k";
    let line = limits_line(folder.path(), rules)?;
    let ensemble =
        Ensemble::of(&ours(3)).folder(&folder).settings(|it| settings(it, &line)).start()?;
    let follower = ensemble.addr(ensemble.leader_first()?[1]);
    Session::open(follower, 30_000)?.create("/slow", b"", CreateMode::Persistent)?;

    let mut kazoo = Command::new(workspace::cache().join("venv/bin/python"));
    kazoo.env("PYTHONPATH", workspace::cache().join("kazoo"));
    kazoo.arg(workspace::root().join("dev/clients/kazoo/limited.py"));
    let mut commands = vec![kazoo];
    for release in ["3.4", "3.9"] {
        commands.push(java(&javac::compile(&class_path(release), &["Limited"])?, "Limited"));
    }
    let mut programs = Vec::new();
    for command in &mut commands {
        let mut program = ChildProcess::start(command.arg(follower.to_string()).arg(TIMEOUT_MS))?;
        program.wait_for_line("ready")?;
        programs.push(program);
    }
    for program in &mut programs {
        let line = program.wait_for_line("delayed ")?;
        let replies: usize = line.rsplit(' ').next().context("a count")?.parse()?;
        ensure!((1..500).contains(&replies), "{line}");
    }
    limits_line(folder.path(), "# none")?;
    for program in &mut programs {
        assert_eq!(program.wait_for_line("events [")?, "events []");
    }
    Ok(())
}
