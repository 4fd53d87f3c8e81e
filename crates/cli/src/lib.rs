//! The command-line client. `rookeeper shell` has the commands, options and output of ZooKeeper's
//! `zkCli.sh`, and additional commands.
//!
//! `direct` has the subcommands that run one operation, such as `rookeeper get`. `recipes` has
//! those for locks, elections, queues and the other recipes.
//!
//! A shell command is a row of the table in `commands`: its name, usage, options and handler.

mod acl;
mod commands;
mod connection;
pub mod direct;
mod dump;
mod editor;
mod error;
mod events;
mod export_file;
pub mod fuzz;
mod invocation;
mod node_copy;
mod output;
mod quota;
pub mod recipes;
mod script;
mod security;
pub mod shared;
mod shell;
mod tls_port;
mod walk;
mod words;

pub use commands::{Command as ShellCommand, all as shell_commands};
pub use connection::{ConnectionOptions, Credentials};
pub use invocation::{Invocation, translate_shell_arguments};
pub use security::{ClientSettings, SecurityOptions};
use shell::Shell;
pub use tls_port::explain_tls_ports;

/// Runs the shell and returns its exit code.
#[must_use]
pub fn run(invocation: Invocation, version: &str) -> i32 {
    Shell::run(invocation, version)
}
