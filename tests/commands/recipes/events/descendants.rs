//! The processes that a job starts: which end with it, and which may stay.

use std::fs;

use anyhow::{Result, ensure};
use harness::library::recipes::expect;
use harness::wait_until;
use rustix::process::{Signal, kill_process};

use super::{DEADLINE, Row, Trial, expect_alone, for_each_row, read_pid, script_with_program};

#[test]
fn a_terminated_job_keeps_its_lock_until_its_program_has_ended() -> Result<()> {
    for_each_row(Row::is_exclusive, |trial| {
        let script = script_with_program("trap : TERM; sleep 1; sleep 1; echo saved; exit");
        let holder = trial.spawn_working("", &script)?;
        let successor = trial.spawn_successor(0)?;
        holder.signal(Signal::TERM)?;

        expect_alone(successor)?;
        let (status, output) = holder.finish()?;
        ensure!(status.code() == Some(143) && output.contains("saved"), "{status}: {output}");
        Ok(())
    })
}

#[test]
fn a_killed_script_does_not_leave_its_program_behind() -> Result<()> {
    for_each_row(Row::is_exclusive, |trial| {
        let script = format!("echo $$ > pid; {}", script_with_program("exit"));
        let _holder = trial.spawn_working("", &script)?;
        let successor = trial.spawn_successor(0)?;
        kill_process(read_pid(trial)?, Signal::KILL)?;
        expect_alone(successor)
    })
}

/// The program has a session of its own, as under `su`. A change of user clears the parent-death
/// signal.
#[test]
fn a_killed_supervisor_leaves_nothing_of_its_job() -> Result<()> {
    for_each_row(Row::is_exclusive, |trial| {
        let job = "(flock -s busy sleep 100 &); setsid flock -s busy sh -c 'echo started; sleep 100'; true";
        fs::write(trial.server.folder().join("job"), job)?;
        let holder = trial.spawn_working("--timeout 4", "exec setpriv --pdeathsig clear sh job")?;
        let successor = trial.spawn_successor(0)?;
        holder.signal(Signal::KILL)?;
        expect_alone(successor)
    })
}

#[test]
fn a_worker_in_the_process_group_keeps_the_lock() -> Result<()> {
    for_each_row(Row::is_plain_lock, |trial| {
        let worker = "flock busy sh -c 'echo started; until [ -e done ]; do sleep 0.1; done' &";
        let mut holder = trial.spawn_working("", worker)?;
        let successor = trial.spawn_successor(0)?;

        holder.wait_for_line("waiting for the rest of its process group")?;
        fs::write(trial.server.folder().join("done"), "")?;

        expect_alone(successor)?;
        expect("exit code", &holder.finish()?.0.code(), &Some(0))
    })
}

/// At a terminal, `timeout -s KILL` takes the command too, and orphans what `su` has started.
#[test]
fn a_killed_supervisor_leaves_no_orphan_of_its_job() -> Result<()> {
    for_each_row(Row::is_exclusive, |trial| {
        let job = "(setsid flock -s busy sh -c 'touch held; sleep 100' &)\n\
                   until [ -e held ]; do sleep 0.1; done; echo started; sleep 100";
        fs::write(trial.server.folder().join("job"), job)?;
        let holder = trial.spawn_working("--timeout 4", "exec sh job")?;
        let successor = trial.spawn_successor(0)?;
        holder.signal(Signal::KILL)?;
        expect_alone(successor)
    })
}

#[test]
fn a_script_that_fails_at_a_signal_does_not_leave_its_program_behind() -> Result<()> {
    for_each_row(Row::is_exclusive, |trial| {
        let script = format!("trap 'exit 1' USR1; ({}) & wait", script_with_program("exit"));
        let holder = trial.spawn_working("", &script)?;
        let successor = trial.spawn_successor(0)?;
        holder.signal(Signal::USR1)?;
        expect_alone(successor)
    })
}

#[test]
fn a_job_is_stopped_under_the_proc_of_another_namespace() -> Result<()> {
    for_each_row(Row::is_plain_lock, |trial| {
        trial.launcher = &["unshare", "--user", "--map-root-user", "--pid", "--fork"];
        let script = "echo started; kill $PPID; exec sleep 200";
        let (status, output) = trial.spawn_working("", script)?.finish()?;
        expect(&output, &status.code(), &Some(143))
    })
}

#[test]
fn an_idle_worker_keeps_no_zombie() -> Result<()> {
    for_each_row(
        |row| row.line == "queue take /r",
        |trial| {
            let script = format!("{START_DAEMON}; echo started");
            let _worker = trial.spawn_working("--forever", &script)?;
            let mut session = trial.session()?;
            wait_until("the job ends", DEADLINE, || Ok(session.children("/r", false)?.is_empty()))?;

            let entry = format!("/proc/{}", read_pid(trial)?.as_raw_nonzero());
            expect_daemon_and_end_it(trial)?;
            wait_until("the daemon is reaped", DEADLINE, || Ok(!fs::exists(&entry)?))
        },
    )
}

/// Starts a process that outlives the script, and writes its id to the file `pid`.
const START_DAEMON: &str = "setsid sleep 200 </dev/null >/dev/null 2>&1 & echo $! > pid";

fn expect_daemon_and_end_it(trial: &Trial) -> Result<()> {
    let pid = read_pid(trial)?;
    // A zombie has no command line.
    let line = fs::read(format!("/proc/{}/cmdline", pid.as_raw_nonzero())).unwrap_or_default();
    ensure!(!line.is_empty(), "the daemon was stopped");
    Ok(kill_process(pid, Signal::KILL)?)
}

#[test]
fn a_job_that_ends_by_itself_may_leave_a_daemon() -> Result<()> {
    for_each_row(Row::has_job, |trial| {
        let holder = trial.spawn_working("", &format!("{START_DAEMON}; echo started"))?;
        expect("exit code", &holder.finish()?.0.code(), &Some(0))?;
        expect_daemon_and_end_it(trial)
    })
}

#[test]
fn stopping_a_job_spares_the_daemon_of_an_earlier_one() -> Result<()> {
    let repeats = |row: &Row| ["queue take /r", "job work /r"].contains(&row.line);
    for_each_row(repeats, |trial| {
        let second = "echo started; exec sleep 200";
        let script = format!("if [ -e pid ]; then {second}; fi; {START_DAEMON}; exit 1");
        let worker = trial.spawn_working("--forever", &script)?;
        worker.signal(Signal::TERM)?;
        worker.finish()?;
        expect_daemon_and_end_it(trial)
    })
}
