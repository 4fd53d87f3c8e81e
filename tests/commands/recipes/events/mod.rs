//! Each long-running recipe command against each event that it must survive or report.
//!
//! A test is one event. It runs the rows of [`ROWS`] to which the event applies, side by side and
//! each with a server of its own.

mod connections;
mod descendants;
mod signals;
mod starts;

use std::fs;
use std::path::PathBuf;
use std::thread;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use harness::client::Session;
use harness::faults::port_forwarder::PortForwarder;
use harness::library::recipes::{expect, start};
use harness::{ChildProcess, Runner, Server, wait_until, workspace};
use rustix::process::Pid;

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

fn read_pid(trial: &Trial) -> Result<Pid> {
    let text = fs::read_to_string(trial.server.folder().join("pid"))?;
    Pid::from_raw(text.trim().parse()?).context("no process id")
}
