//! Signals to a recipe command and to its job.

use std::fs;
use std::os::unix::process::ExitStatusExt;

use anyhow::{Result, ensure};
use harness::library::recipes::expect;
use harness::{ChildProcess, Runner};
use rustix::process::{Signal, kill_process};

use super::{Row, expect_alone, for_each_row, read_pid, script_with_program};

#[test]
fn a_program_that_ignores_the_signal_is_killed_before_the_release() -> Result<()> {
    for_each_row(Row::is_exclusive, |trial| {
        let holder = trial.spawn_working("--grace 1", &script_with_program(""))?;
        let successor = trial.spawn_successor(0)?;
        holder.signal(Signal::TERM)?;
        expect_alone(successor)
    })
}

#[test]
fn the_job_of_a_stopped_supervisor_is_dead_when_the_next_one_starts() -> Result<()> {
    for_each_row(Row::is_plain_lock, |trial| {
        let holder = trial.spawn_working("--timeout 4", &script_with_program(""))?;
        let successor = trial.spawn_successor(1)?;

        holder.signal(Signal::STOP)?;
        let outcome = expect_alone(successor);
        holder.signal(Signal::CONT)?;

        outcome?;
        expect("exit code", &holder.finish()?.0.code(), &Some(125))
    })
}

#[test]
fn a_signal_that_ends_a_worker_fails_the_job() -> Result<()> {
    for_each_row(Row::is_plain_lock, |trial| {
        let mut holder = trial.spawn_working("", "sleep 200 & echo started")?;
        holder.wait_for_line("waiting for the rest of its process group")?;

        holder.signal(Signal::TERM)?;

        let (status, output) = holder.finish()?;
        expect(&output, &status.code(), &Some(143))
    })
}

#[test]
fn a_job_that_fails_after_an_interrupt_ends_the_script_too() -> Result<()> {
    for_each_row(Row::has_job, |trial| {
        let script = "trap 'exit 1' INT; echo started; while :; do sleep 0.1; done";
        let process = trial.spawn_working("", script)?;
        process.signal(Signal::INT)?;
        expect("signal", &process.finish()?.0.signal(), &Some(Signal::INT.as_raw()))
    })
}

/// After a mere exit code, bash would go on with the next line of its script.
#[test]
fn an_interrupted_command_dies_of_the_signal() -> Result<()> {
    for_each_row(
        |_| true,
        |trial| {
            let process = match trial.row.has_job() {
                true => trial.spawn_working("", "echo started; exec sleep 200")?,
                false => trial.spawn_waiting("")?,
            };
            process.signal(Signal::INT)?;

            expect("signal", &process.finish()?.0.signal(), &Some(Signal::INT.as_raw()))?;
            expect("ephemerals", &trial.server.metric("zk_ephemerals_count")?, &0)
        },
    )
}

#[test]
fn a_leader_that_has_reloaded_stands_again() -> Result<()> {
    for_each_row(
        |row| row.line == "elect /r",
        |trial| {
            let script = "trap 'echo reloaded' HUP; echo started; while :; do sleep 0.1; done";
            let mut leader = trial.spawn_working("", script)?;
            leader.signal(Signal::HUP)?;
            leader.wait_for_line("reloaded")?;

            trial.delete_held_znode()?;
            leader.wait_for_line("started").map(drop)
        },
    )
}

#[test]
fn a_job_has_its_exit_code_if_the_parent_ignores_sigchld() -> Result<()> {
    for_each_row(Row::has_job, |trial| {
        trial.launcher = &["env", "--ignore-signal=CHLD"];
        let (status, output) = trial.spawn_working("", "echo started")?.finish()?;
        expect(&output, &status.code(), &Some(0))
    })
}

#[test]
fn a_job_under_two_locks_gets_a_signal_once() -> Result<()> {
    for_each_row(Row::is_plain_lock, |trial| {
        // With the inner supervisor stopped, only the outer one could reach the job. Once the inner
        // one continues, it passes the signal on, so the job has another trap by then.
        let job = "trap 'echo from outer' TERM; echo $PPID > pid; echo started; \
            while [ ! -e done ]; do sleep 0.1; done; \
            trap 'echo from inner; exit' TERM; echo prepared; while :; do sleep 0.1; done";
        fs::write(trial.server.folder().join("job"), job)?;
        let witness = "(trap 'touch done; exit' TERM; while :; do sleep 0.1; done) &";
        let script = format!("{witness} {} lock /s -- sh job", trial.binary.display());
        let mut holder = trial.spawn_working("", &script)?;
        kill_process(read_pid(trial)?, Signal::STOP)?;

        holder.signal(Signal::TERM)?;
        holder.wait_for_line("prepared")?;
        kill_process(read_pid(trial)?, Signal::CONT)?;
        let (_, output) = holder.finish()?;
        ensure!(output.contains("from inner") && !output.contains("from outer"), "{output}");
        Ok(())
    })
}

#[test]
fn ctrl_z_suspends_all_of_a_job_under_two_locks_until_fg() -> Result<()> {
    for_each_row(Row::is_plain_lock, |trial| {
        let folder = trial.server.folder();
        let job = "setsid sh -c 'echo $$ > pid; echo started; exec sleep 200' & \
            read line < fifo; kill $!";
        fs::write(folder.join("job"), job)?;
        let session = "mkfifo fifo; set -m; $BIN lock /r -- $BIN lock /s -- sh job; \
            until grep -q stopped /proc/$(cat pid)/status; do sleep 0.1; done; \
            echo suspended; (echo > fifo &); fg";
        fs::write(folder.join("session"), session)?;

        let mut command = Runner::new("script");
        command.args(["-qec", "bash session", "/dev/null"]).current_dir(folder);
        command.env("BIN", &trial.binary).env("ROOKEEPER_SERVER", &trial.servers);
        let mut terminal = ChildProcess::start(&mut command)?;
        terminal.wait_for_line("started")?;
        terminal.request("\x1a", "suspended")?;
        let (status, output) = terminal.finish()?;
        expect(&output, &status.code(), &Some(0))
    })
}

#[test]
fn ctrl_z_suspends_the_wait_for_a_worker_until_fg() -> Result<()> {
    for_each_row(Row::is_plain_lock, |trial| {
        let folder = trial.server.folder();
        let session = "mkfifo fifo; set -m; $BIN lock /r -- sh -c 'cat fifo &'; \
            echo suspended; (echo > fifo &); fg";
        fs::write(folder.join("session"), session)?;

        let mut command = Runner::new("script");
        command.args(["-qec", "bash session", "/dev/null"]).current_dir(folder);
        command.env("BIN", &trial.binary).env("ROOKEEPER_SERVER", &trial.servers);
        let mut terminal = ChildProcess::start(&mut command)?;
        terminal.wait_for_line("waiting for the rest of its process group")?;
        terminal.request("\x1a", "suspended")?;

        let (status, output) = terminal.finish()?;
        expect(&output, &status.code(), &Some(0))
    })
}

#[test]
fn no_catchable_signal_abandons_a_job() -> Result<()> {
    for_each_row(Row::has_job, |trial| {
        // SIGKILL, SIGSTOP and the C library's own two cannot be caught.
        let numbers = (1..=64).filter(|number| ![9, 19, 32, 33].contains(number));
        let numbers = numbers.map(|number| number.to_string()).collect::<Vec<_>>().join(" ");
        let send_all = format!("for n in {numbers} {numbers}; do kill -$n $PPID; done");
        let script = format!("trap '' {numbers}; echo started; {send_all}; sleep 1; echo survived");

        let (status, output) = trial.spawn_working("", &script)?.finish()?;
        ensure!(status.success() && output.contains("survived"), "{status}: {output}");
        Ok(())
    })
}
