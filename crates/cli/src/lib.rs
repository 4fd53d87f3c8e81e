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

pub mod admin_port;
mod commands;
mod connection;
pub mod direct;
mod dump;
mod editor;
mod ensemble_check;
mod events;
mod export_file;
pub mod fuzz;
pub mod history;
mod invocation;
pub mod local;
pub mod maintenance;
mod output;
mod quota;
pub mod recipes;
mod script;
pub mod server_config;
mod shell;
mod words;

pub use commands::{Command as ShellCommand, all as shell_commands};
pub use connection::ConnectionOptions;
pub use ensemble_check::EnsembleCheck;
pub use invocation::{Invocation, translate_shell_arguments};

use command::{CommandError, CommandResult};

use crate::shell::Shell;

/// Runs the shell and returns its exit code.
#[must_use]
pub fn run(invocation: Invocation, version: &str) -> u8 {
    Shell::run(invocation, version)
}

fn event_loop() -> CommandResult<tokio::runtime::Runtime> {
    let failed = |error| CommandError::unavailable(format!("cannot start the event loop: {error}"));
    tokio::runtime::Builder::new_current_thread().enable_all().build().map_err(failed)
}

/// An event loop on a thread of its own. Its sessions keep pinging while the command computes, or
/// waits for its input or output.
fn background_event_loop() -> CommandResult<tokio::runtime::Runtime> {
    let failed = |error| CommandError::new(format!("cannot spawn a thread: {error}"));
    tokio::runtime::Builder::new_multi_thread()
        .worker_threads(1)
        .enable_all()
        .build()
        .map_err(failed)
}

/// Runs `work` in an event loop on this thread.
fn block_on<T>(work: impl Future<Output = CommandResult<T>>) -> CommandResult<T> {
    run_to_end(event_loop()?, work)
}

/// Runs `work`, and then ends the event loop.
fn run_to_end<T>(runtime: tokio::runtime::Runtime, work: impl Future<Output = T>) -> T {
    let result = runtime.block_on(work);
    // A name lookup that timed out must not delay the exit.
    runtime.shutdown_background();
    result
}
