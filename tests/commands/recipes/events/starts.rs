//! What a recipe command meets before its job runs.

use std::fs;
use std::net::TcpListener;
use std::process::Command;

use anyhow::{Result, ensure};
use harness::Runner;
use harness::library::recipes::expect;

use super::{Evidence, Row, for_each_row};

#[test]
fn a_job_without_the_separator_gets_a_hint() -> Result<()> {
    for_each_row(Row::has_job, |trial| {
        let words = Vec::from_iter(trial.row.line.split(' ').chain(["echo", "hi"]));
        let output = Runner::new(&trial.binary).args(words).output()?;
        let text = String::from_utf8_lossy(&output.stderr);
        ensure!(output.status.code() == Some(2) && text.contains("add `--`"), "{text}");
        Ok(())
    })
}

#[test]
fn a_grace_period_that_can_overlap_gets_a_warning() -> Result<()> {
    for_each_row(Row::is_exclusive, |trial| {
        for (options, code, warns) in [("--grace 2", 1, true), ("--grace 2 --timeout 12", 0, false)]
        {
            let holder = trial.spawn_working(options, &format!("echo started; exit {code}"))?;
            let (_, output) = holder.finish()?;
            expect(&output, &output.contains("can overlap"), &warns)?;
        }
        Ok(())
    })
}

#[test]
fn a_job_starts_after_the_binary_is_replaced() -> Result<()> {
    for_each_row(
        |row| row.evidence == Evidence::Job,
        |trial| {
            // A file that this process writes may be busy for a moment, if another thread forks.
            let copy = trial.server.folder().join("rookeeper");
            ensure!(Command::new("cp").arg(&trial.binary).arg(&copy).status()?.success());
            trial.binary = copy;

            let process = trial.spawn_waiting("")?;
            fs::remove_file(&trial.binary)?;
            trial.expect_work(process)
        },
    )
}

#[test]
fn an_address_that_hangs_does_not_skip_a_job() -> Result<()> {
    for_each_row(Row::has_wait_option, |trial| {
        let silent = [TcpListener::bind("127.0.0.1:0")?, TcpListener::bind("127.0.0.1:0")?];
        for listener in &silent {
            trial.servers += &format!(",{}", listener.local_addr()?);
        }

        trial.run_helper(trial.row.release)?;
        let (status, output) = trial.spawn("--wait 0 --timeout 9", "true")?.finish()?;
        ensure!(status.success(), "{status}: {output}");
        Ok(())
    })
}

#[test]
fn a_missing_permission_is_reported_with_its_path() -> Result<()> {
    for_each_row(
        |_| true,
        |trial| {
            trial.run_helper(&format!("create -p {} x --acl world:anyone:a", trial.row.needs))?;
            trial.expect_failure(trial.row.needs)
        },
    )
}

#[test]
fn a_missing_chroot_is_named() -> Result<()> {
    for_each_row(
        |_| true,
        |trial| {
            trial.servers += "/absent";
            trial.expect_failure("the chroot /absent does not exist")
        },
    )
}
