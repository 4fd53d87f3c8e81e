//! Lost connections, sessions and znodes.

use std::fs;

use anyhow::{Context, Result};
use harness::ensemble::Ensemble;
use harness::library::recipes::expect;
use harness::{Settings, ours, ports};

use super::{Evidence, Row, expect_alone, for_each_row, script_with_program, successor_script};

#[test]
fn a_job_that_holds_nothing_keeps_its_exit_code_without_a_server() -> Result<()> {
    for_each_row(
        |row| matches!(row.evidence, Evidence::Znode(_)),
        |trial| {
            let process =
                trial.spawn_working("", "echo started; until [ -e done ]; do sleep 0.1; done")?;
            trial.server.kill9()?;
            fs::write(trial.server.folder().join("done"), "")?;
            expect("exit code", &process.finish()?.0.code(), &Some(0))
        },
    )
}

#[test]
fn a_loss_reaches_a_program_in_another_process_group() -> Result<()> {
    for_each_row(Row::is_exclusive, |trial| {
        let mut holder = trial.spawn_working("", &script_with_program("echo stopped; exit"))?;
        trial.delete_held_znode()?;
        holder.wait_for_line("stopped").map(drop)
    })
}

#[test]
fn a_job_that_is_cut_off_is_dead_when_the_next_one_starts() -> Result<()> {
    for_each_row(Row::is_exclusive, |trial| {
        let forwarder = trial.forward(ports::free(1))?;
        let mut holder =
            trial.spawn_working("--timeout 6", &script_with_program("echo ignored"))?;
        // The slack covers a busy machine, and is far less than the default of `--grace`.
        let successor = trial.spawn_successor(3)?;
        drop(forwarder);

        holder.wait_for_line("about to expire")?;
        expect_alone(successor)
    })
}

/// The member answers pings for several seconds more, and must not delay the job's end by that.
#[test]
fn a_job_is_stopped_in_time_if_its_member_is_cut_off_from_the_leader() -> Result<()> {
    for_each_row(Row::is_plain_lock, |trial| {
        let ensemble = Ensemble::of(&ours(3)).settings(|it| Settings::new(it)).proxied().start()?;
        let leader = ensemble.leader()?;
        let member = ensemble.next(leader);

        trial.servers = ensemble.addr(member).to_string();
        let _holder = trial.spawn_working("--timeout 10", &script_with_program(""))?;
        trial.servers = ensemble.addr(leader).to_string();
        let successor = trial.spawn("", &successor_script(0))?;

        let others = [leader, ensemble.previous(leader)];
        let links = others.map(|other| [(member, other), (other, member)]).concat();
        ensemble.proxy.as_ref().context("no proxy")?.hold(&links);
        expect_alone(successor)
    })
}

#[test]
fn a_short_reconnect_does_not_stop_a_job() -> Result<()> {
    for_each_row(Row::is_exclusive, |trial| {
        let port = ports::free(1);
        let forwarder = trial.forward(port)?;
        let script = "echo started; while [ ! -e done ]; do sleep 0.1; done";
        let mut holder = trial.spawn_working("--timeout 20", script)?;

        drop(forwarder);
        holder.wait_for_line("no server is reachable")?;
        let _forwarder = trial.forward(port)?;
        holder.wait_for_line("reconnected")?;

        fs::write(trial.server.folder().join("done"), "")?;
        expect("exit code", &holder.finish()?.0.code(), &Some(0))
    })
}

#[test]
fn a_command_works_again_after_the_server_returns_empty() -> Result<()> {
    for_each_row(
        |_| true,
        |trial| {
            // The new history must stay shorter, or the server would report the session as expired.
            let mut session = trial.session()?;
            for _ in 0..100 {
                session.set_data("/", b"")?;
            }
            let process = trial.spawn_waiting("--timeout 4")?;

            trial.server.kill9()?;
            fs::remove_dir_all(trial.server.files())?;
            trial.server.restart()?;
            trial.expect_work(process)
        },
    )
}
