//! `rookeeper guarded`.

use std::ffi::OsString;
use std::io;
use std::process::{Command, ExitCode};
use std::sync::mpsc;
use std::thread;
use std::time::Duration;

use command::{CommandError, CommandResult, eprint_line};
use platform::process::{ProcessTree, run_guarded};

use super::{NOT_FOUND, NOT_STARTED};

/// Execute a command that is killed when its parent exits, even by SIGKILL, so it never runs
/// unsupervised.
#[derive(clap::Args)]
pub struct Guarded {
    /// Process id of the parent.
    #[arg(required_unless_present_any = ["kill", "timer"], requires = "command")]
    parent: Option<u32>,
    /// The parent has a watcher for the command and its descendants.
    #[arg(long)]
    job: bool,
    /// Kill this command with its descendants instead. The watcher runs this.
    #[arg(long, requires = "mark", conflicts_with = "parent")]
    kill: Option<u32>,
    /// The mark in the environment of that command's processes.
    #[arg(long, requires = "kill")]
    mark: Option<u64>,
    /// Wait instead until standard input ends, or until the milliseconds on its last line have
    /// passed. The watcher runs this.
    #[arg(long, conflicts_with_all = ["parent", "kill"])]
    timer: bool,
    #[arg(last = true)]
    command: Vec<OsString>,
}

impl Guarded {
    /// Runs the command, on Unix in place of this process. Returns the exit code.
    pub fn run(&self) -> CommandResult<ExitCode> {
        if self.timer {
            wait_for_deadline();
            return Ok(ExitCode::SUCCESS);
        }
        if let Some((id, mark)) = self.kill.zip(self.mark) {
            ProcessTree::kill_abandoned(id, mark);
            return Ok(ExitCode::SUCCESS);
        }

        let parent = self.parent.expect("clap requires a parent");
        let (program, arguments) = self.command.split_first().expect("clap requires a command");
        let warn = |error| {
            eprint_line(&format!(
                "rookeeper: cannot set the parent-death signal; the command may outlive rookeeper: {error}"
            ));
        };

        let result = run_guarded(parent, Command::new(program).args(arguments), self.job, warn);
        result.map(ExitCode::from).map_err(|error| {
            let code =
                if error.kind() == io::ErrorKind::NotFound { NOT_FOUND } else { NOT_STARTED };
            CommandError::new(format!("{}: {error}", program.display())).with_exit_code(code)
        })
    }
}

/// The supervisor renews the time, unless it is stopped or gone.
fn wait_for_deadline() {
    let (sender, renewals) = mpsc::sync_channel(1);
    thread::spawn(move || {
        let lines = io::stdin().lines().map_while(Result::ok);
        lines.filter_map(|line| line.parse().ok()).try_for_each(|ms| sender.send(ms))
    });

    let mut left = Duration::MAX;
    while let Ok(ms) = renewals.recv_timeout(left) {
        left = Duration::from_millis(ms);
    }
}
