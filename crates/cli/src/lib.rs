//! The arguments and the output of the commands that open a session or read a `zoo.cfg`.
//!
//! - `commands/`, `shell`: `rookeeper shell`, which matches ZooKeeper's `zkCli.sh`. Each of its
//!   commands is a row of one table: name, usage, options and handler.
//! - `direct/`: single operations, such as `rookeeper get`, `status`, `cluster` and `undo`.
//! - `recipes/`: `rookeeper lock`, `elect` and the other recipes.
//! - `history/`: `rookeeper history`, and the choice of a source, which `undo` shares.
//! - `maintenance/`: `backup`, `restore`, `purge` and `limits`, for the files of one server.
//! - `connection/`, `admin_port`: the options that name servers, TLS and SASL settings.
//! - `local`, `server_config`: find the server on this machine, and read its configuration.

pub mod certs;
pub mod common;
pub mod direct;
mod ensemble_check;
mod export_file;
pub mod files;
pub mod fuzz;
pub mod history;
pub mod maintenance;
pub mod recipes;
mod shell;

pub use ensemble_check::EnsembleCheck;
pub use shell::commands::{Command as ShellCommand, all as shell_commands};
pub use shell::invocation::{Invocation, translate_shell_arguments};

use crate::shell::Shell;

/// Runs the shell and returns its exit code.
#[must_use]
pub fn run(invocation: Invocation, version: &str) -> u8 {
    Shell::run(invocation, version)
}
