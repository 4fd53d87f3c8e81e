//! What the families of commands share.
//!
//! - `connection/`, `admin_port`: resolve `--server`, `--config`, TLS and SASL into a target.
//! - `local`, `server_config`, `owner`: find the server on this machine, and act as its user.
//! - `runtime`, `session`, `sync`, `surveyor`: the event loop, and the sessions of a command.
//! - `input`, `output`, `dump`: files to read, results as text or JSON, and progress.
//! - `duration`, `hints/`, `completion`: the units of options, wrong guesses, and the Tab key.

pub mod admin_port;
pub mod completion;
pub mod connection;
pub(crate) mod dump;
pub mod duration;
pub mod hints;
pub(crate) mod input;
pub mod local;
pub(crate) mod members;
pub(crate) mod output;
pub mod owner;
pub mod runtime;
pub mod server_config;
pub mod session;
pub(crate) mod surveyor;
pub(crate) mod sync;

use std::sync::OnceLock;

static VERSION: OnceLock<&str> = OnceLock::new();

/// Records the full version of this program, which only the binary knows.
pub fn set_version(version: &'static str) {
    VERSION.get_or_init(|| version);
}

pub(crate) fn version() -> &'static str {
    VERSION.get().unwrap_or(&env!("CARGO_PKG_VERSION"))
}

/// Defines the `Command` of a family, with one line for each subcommand.
///
/// A subcommand is the type of its arguments, whose doc comment is its help. Its method `run`
/// returns the exit code, or an error for `main` to print.
macro_rules! family {
    ($($(#[$attribute:meta])* $name:ident($arguments:ty),)+) => {
        // A doc comment would replace the help of the binary, or of a subcommand.
        #[derive(clap::Subcommand)]
        #[allow(missing_docs, clippy::large_enum_variant, reason = "a process has one of them")]
        pub enum Command {
            $($(#[$attribute])* $name($arguments),)+
        }

        impl Command {
            /// Runs the subcommand, and returns its exit code.
            pub fn run(self) -> command::CommandResult<std::process::ExitCode> {
                match self {
                    $(Command::$name(arguments) => arguments.run(),)+
                }
            }
        }
    };
}

pub(crate) use family;

/// Makes a command ignore the developer's variables, such as `ROOKEEPER_AUTH`.
#[cfg(test)]
pub(crate) fn without_variables(command: clap::Command) -> clap::Command {
    command.mut_args(|argument| argument.env(None)).mut_subcommands(without_variables)
}
