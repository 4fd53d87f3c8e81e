//! `rookeeper guarded`.

use std::ffi::OsString;
use std::io;
use std::process::{Command, ExitCode};

use command::{CommandError, CommandResult, eprint_line};
use platform::process::run_guarded;

use super::{NOT_FOUND, NOT_STARTED};

/// Execute a command that is killed when its parent exits, even by SIGKILL, so it never runs
/// unsupervised.
#[derive(clap::Args)]
pub struct Guarded {
    /// Process id of the parent.
    parent: u32,
    #[arg(last = true, required = true)]
    command: Vec<OsString>,
}

impl Guarded {
    /// Runs the command, on Unix in place of this process. Returns the exit code.
    pub fn run(&self) -> CommandResult<ExitCode> {
        let (program, arguments) = self.command.split_first().expect("clap requires a command");
        let warn = |error| {
            eprint_line(&format!(
                "rookeeper: cannot set the parent-death signal; the command may outlive rookeeper: {error}"
            ));
        };

        let result = run_guarded(self.parent, Command::new(program).args(arguments), warn);
        result.map(ExitCode::from).map_err(|error| {
            let code =
                if error.kind() == io::ErrorKind::NotFound { NOT_FOUND } else { NOT_STARTED };
            CommandError::new(format!("{}: {error}", program.display())).with_exit_code(code)
        })
    }
}
