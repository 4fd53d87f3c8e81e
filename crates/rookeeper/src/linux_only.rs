//! The commands that need Linux, as other systems have them: they say so, and fail.

use command::CommandError;

fn refuse(command: &str) -> CommandError {
    CommandError::usage(format!("`rookeeper {command}` needs Linux"))
}

pub(crate) mod bench {
    #[derive(clap::Subcommand)]
    pub(crate) enum Command {
        #[command(external_subcommand)]
        Any(Vec<String>),
    }

    pub(crate) fn run(
        Command::Any(words): Command,
    ) -> command::CommandResult<std::process::ExitCode> {
        Err(super::refuse(&format!("bench {}", words[0])))
    }
}

pub(crate) mod image {
    use std::process::ExitCode;

    #[derive(clap::Args)]
    pub(crate) struct Arguments {}

    pub(crate) fn run(_: &Arguments) -> ExitCode {
        crate::report(&super::refuse("image"))
    }

    pub(crate) fn restart_with_server_flags() -> Option<ExitCode> {
        None
    }
}
