//! `rookeeper guarded`.

use std::ffi::OsString;
use std::io;
use std::process::Command;

use command::eprint_line;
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
    #[must_use]
    pub fn run(&self) -> u8 {
        let Some((program, arguments)) = self.command.split_first() else { return NOT_FOUND };
        let warn = |error| {
            eprint_line(&format!(
                "rookeeper: cannot set the parent-death signal; the command may outlive rookeeper: {error}"
            ));
        };
        run_guarded(self.parent, Command::new(program).args(arguments), warn).unwrap_or_else(
            |error| {
                eprint_line(&format!("rookeeper: {}: {error}", program.to_string_lossy()));
                if error.kind() == io::ErrorKind::NotFound { NOT_FOUND } else { NOT_STARTED }
            },
        )
    }
}
