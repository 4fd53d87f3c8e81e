//! Each long-running recipe command against each event that it must survive or report.
//!
//! A test is one event. It runs the rows of [`ROWS`] to which the event applies, side by side and
//! each with a server of its own.

use std::fs;
use std::net::TcpListener;
use std::os::unix::process::ExitStatusExt;
use std::path::PathBuf;
use std::process::Command;
use std::thread;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use harness::client::Session;
use harness::ensemble::Ensemble;
use harness::faults::port_forwarder::PortForwarder;
use harness::library::recipes::{expect, start};
use harness::{ChildProcess, Runner, Server, Settings, ours, ports, wait_until, workspace};
use rustix::process::{Pid, Signal, kill_process};

use crate::commands::recipes::subcommands::run;

const DEADLINE: Duration = Duration::from_secs(30);

/// A command, and how to make it wait and work.
#[derive(Clone, Copy)]
struct Row {
    line: &'static str,
    /// A command that makes it wait. Without one, it waits anyway, or never.
    block: &'static str,
    /// A command that gives it work.
    release: &'static str,
    evidence: Evidence,
    /// The parent of the znode that it holds during its job.
    holds: Option<&'static str>,
    /// A znode without whose permissions it cannot work.
    needs: &'static str,
}

/// What shows that a command works.
#[derive(Clone, Copy, PartialEq)]
enum Evidence {
    /// It runs the job that follows `--`.
    Job,
    /// It runs a job from the start, and keeps this znode.
    Znode(&'static str),
    Line(&'static str),
    Exit,
}

const BASIC: Row =
    Row { line: "", block: "", release: "", evidence: Evidence::Job, holds: None, needs: "/r" };

const LOCK: Row = Row {
    line: "lock /r",
    block: "create -p -s /r/lock- other",
    release: "delete /r/lock-0000000000",
    holds: Some("/r"),
    ..BASIC
};

const ROWS: [Row; 14] = [
    LOCK,
    Row { line: "elect /r", ..LOCK },
    Row {
        line: "lock /r --permits 1",
        block: "create -p /r/leases/other x",
        release: "delete /r/leases/other",
        holds: Some("/r/leases"),
        ..BASIC
    },
    Row { line: "queue take /r", release: "queue put /r x", holds: Some("/r-claims"), ..BASIC },
    Row { line: "job work /r", release: "job assign /r a", holds: Some("/r/taken"), ..BASIC },
    Row { line: "barrier enter /r 2", release: "create -p /r/ready x", ..BASIC },
    Row {
        line: "barrier wait /r",
        block: "barrier set /r",
        release: "barrier remove /r",
        evidence: Evidence::Exit,
        ..BASIC
    },
    Row { line: "service register r h:1 --root /", evidence: Evidence::Znode("/r/h:1"), ..BASIC },
    Row { line: "member join /r --id a", evidence: Evidence::Znode("/r/a"), ..BASIC },
    Row {
        line: "config watch r --root /",
        release: "config set r --root / k=v",
        evidence: Evidence::Line("k=v"),
        ..BASIC
    },
    Row {
        line: "service watch r --root /",
        release: r#"create -p /r/a {"name":"r","id":"a","address":"h","port":1}"#,
        evidence: Evidence::Line("+\th:1"),
        ..BASIC
    },
    Row {
        line: "member watch /r",
        release: "create -p /r/a x",
        evidence: Evidence::Line("+\ta\tx"),
        ..BASIC
    },
    Row {
        line: "name watch --root /r",
        release: "name bind --root /r a x",
        evidence: Evidence::Line("+\ta\tx"),
        ..BASIC
    },
    Row {
        line: "job watch /r",
        release: "job assign /r a",
        evidence: Evidence::Line("waiting"),
        needs: "/r/reports",
        ..BASIC
    },
];

impl Row {
    fn has_job(&self) -> bool {
        matches!(self.evidence, Evidence::Job | Evidence::Znode(_))
    }

    fn is_exclusive(&self) -> bool {
        self.holds.is_some()
    }

    fn is_plain_lock(&self) -> bool {
        self.line == LOCK.line
    }

    fn has_wait_option(&self) -> bool {
        self.is_exclusive() && !self.line.starts_with("elect") || self.evidence == Evidence::Exit
    }
}

/// One row with its server. Jobs run in its folder.
struct Trial {
    row: Row,
    server: Server,
    /// The command that starts the binary, if any.
    launcher: &'static [&'static str],
    binary: PathBuf,
    /// The connect string for the row's command.
    servers: String,
}

fn for_each_row(applies: fn(&Row) -> bool, event: fn(&mut Trial) -> Result<()>) -> Result<()> {
    let try_row = |row: Row| {
        let server = start()?;
        let binary = std::path::absolute(workspace::binary())?;
        let servers = server.addr().to_string();
        event(&mut Trial { row, server, launcher: &[], binary, servers }).context(row.line)
    };

    let failures: Vec<String> = thread::scope(|scope| {
        let rows = ROWS.into_iter().filter(applies);
        let threads: Vec<_> = rows.map(|row| scope.spawn(move || try_row(row))).collect();
        let errors = threads.into_iter().filter_map(|it| it.join().expect("no row panics").err());
        errors.map(|error| format!("{error:#}")).collect()
    });
    ensure!(failures.is_empty(), "{}", failures.join("\n"));
    Ok(())
}

impl Trial {
    /// Starts the row's command without a terminal, as cron and systemd do.
    fn spawn(&self, options: &str, script: &str) -> Result<ChildProcess> {
        let mut command = Runner::new("setsid");
        command
            .args(self.launcher)
            .arg(&self.binary)
            .args(self.row.line.split(' '))
            .args(options.split_whitespace());
        if self.row.has_job() {
            command.args(["--", "sh", "-c", script]);
        }
        command.env("ROOKEEPER_SERVER", &self.servers).current_dir(self.server.folder());
        ChildProcess::start(&mut command)
    }

    /// Starts the command, and returns once it waits for work.
    fn spawn_waiting(&self, options: &str) -> Result<ChildProcess> {
        self.run_helper(self.row.block)?;
        let process = self.spawn(options, "echo working; exec sleep 600")?;
        let is_watching = || Ok(self.server.metric("zk_watch_count")? > 0);
        wait_until("the command waits", DEADLINE, is_watching)?;
        Ok(process)
    }

    /// Starts the command, and returns once its script has printed `started`.
    fn spawn_working(&self, options: &str, script: &str) -> Result<ChildProcess> {
        self.run_helper(self.row.release)?;
        let mut process = self.spawn(options, script)?;
        process.wait_for_line("started")?;
        Ok(process)
    }

    /// Gives a waiting command work, and checks that it is done.
    fn expect_work(&self, mut process: ChildProcess) -> Result<()> {
        self.run_helper(self.row.release)?;
        match self.row.evidence {
            Evidence::Job => process.wait_for_line("working").map(drop),
            Evidence::Line(text) => process.wait_for_line(text).map(drop),
            Evidence::Exit => expect("exit code", &process.finish()?.0.code(), &Some(0)),
            Evidence::Znode(path) => {
                let mut session = self.session()?;
                wait_until(path, DEADLINE, || Ok(session.exists(path, false)?.is_some()))
            }
        }
    }

    fn run_helper(&self, line: &str) -> Result<()> {
        if line.is_empty() {
            return Ok(());
        }

        let (output, code) = run(&self.server, &line.split(' ').collect::<Vec<_>>())?;
        let has_nothing_to_delete = line.starts_with("delete") && code == Some(1);
        ensure!(code == Some(0) || has_nothing_to_delete, "{line}: {output}");
        Ok(())
    }

    fn session(&self) -> Result<Session> {
        Session::open(self.server.addr(), 60_000)
    }

    fn delete_held_znode(&self) -> Result<()> {
        let parent = self.row.holds.context("the row holds nothing")?;
        let mut session = self.session()?;
        let name = session.children(parent, false)?.remove(0);
        session.delete(&format!("{parent}/{name}"))
    }

    /// Starts the next holder. It prints `next: alone` if the file `busy` is unlocked within
    /// `slack_secs` of its start.
    fn spawn_successor(&mut self, slack_secs: u32) -> Result<ChildProcess> {
        self.servers = self.server.addr().to_string();
        self.spawn("", &successor_script(slack_secs))
    }

    /// Routes later commands through a port that works while the result lives.
    fn forward(&mut self, port: u16) -> Result<PortForwarder> {
        self.servers = format!("127.0.0.1:{port}");
        PortForwarder::start(port, self.server.addr())
    }

    fn expect_failure(&self, cause: &str) -> Result<()> {
        let (status, output) = self.spawn("", "true")?.finish()?;
        ensure!(status.code() == Some(125) && output.contains(cause), "{status}: {output}");
        Ok(())
    }
}

fn successor_script(slack_secs: u32) -> String {
    format!("flock -w {slack_secs} busy echo next: alone || echo next: beside")
}

fn expect_alone(mut successor: ChildProcess) -> Result<()> {
    expect("the next holder", &successor.wait_for_line("next: ")?, &"next: alone")
}

/// A script that dies at SIGTERM. Its program locks the file `busy`, has a process group of its
/// own, and runs `on_term` at SIGTERM.
fn script_with_program(on_term: &str) -> String {
    let program = format!("trap \"{on_term}\" TERM; echo started; while :; do sleep 0.1; done");
    format!("timeout 200 flock --no-fork busy sh -c '{program}'; true")
}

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
fn a_program_that_ignores_the_signal_is_killed_before_the_release() -> Result<()> {
    for_each_row(Row::is_exclusive, |trial| {
        let holder = trial.spawn_working("--grace 1", &script_with_program(""))?;
        let successor = trial.spawn_successor(0)?;
        holder.signal(Signal::TERM)?;
        expect_alone(successor)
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
fn a_job_without_the_separator_gets_a_hint() -> Result<()> {
    for_each_row(Row::has_job, |trial| {
        let words = Vec::from_iter(trial.row.line.split(' ').chain(["echo", "hi"]));
        let output = Runner::new(&trial.binary).args(words).output()?;
        let text = String::from_utf8_lossy(&output.stderr);
        ensure!(output.status.code() == Some(2) && text.contains("add `--`"), "{text}");
        Ok(())
    })
}

fn read_pid(trial: &Trial) -> Result<Pid> {
    let text = fs::read_to_string(trial.server.folder().join("pid"))?;
    Pid::from_raw(text.trim().parse()?).context("no process id")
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
fn a_job_has_its_exit_code_if_the_parent_ignores_sigchld() -> Result<()> {
    for_each_row(Row::has_job, |trial| {
        trial.launcher = &["env", "--ignore-signal=CHLD"];
        let (status, output) = trial.spawn_working("", "echo started")?.finish()?;
        expect(&output, &status.code(), &Some(0))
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
