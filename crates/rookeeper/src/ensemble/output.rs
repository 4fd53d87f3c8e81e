//! Where the lines of `rookeeper ensemble` go. A closed stream must not end the servers.

use std::io::{self, IsTerminal, Write};
use std::sync::atomic::{AtomicBool, Ordering};

/// Parts of the log lines that every start has. The first server cannot reach the others yet.
const ROUTINE: [&str; 2] = [" INFO ", "Cannot open channel to"];

static IS_QUIET: AtomicBool = AtomicBool::new(false);
static LOGS_TO_STDERR: AtomicBool = AtomicBool::new(false);

/// Sends the log to stderr, so that a program can read stdout line by line.
pub(super) fn keep_stdout_for_replies() {
    LOGS_TO_STDERR.store(true, Ordering::Relaxed);
}

/// At a terminal, the logs of the start would push the addresses off the screen.
pub(super) fn set_starting(is_starting: bool) {
    let has_reader = io::stdout().is_terminal() && std::env::var_os("RUST_LOG").is_none();
    IS_QUIET.store(is_starting && has_reader, Ordering::Relaxed);
}

/// Prints a line that a program may wait for.
pub(super) fn reply(line: &str) {
    let _ = writeln!(io::stdout(), "{line}");
}

pub(super) fn log(line: &str) {
    match LOGS_TO_STDERR.load(Ordering::Relaxed) {
        true => drop(io::stderr().write_all(format!("{line}\n").as_bytes())),
        false => reply(line),
    }
}

/// Logs a line that server `id` has printed.
pub(super) fn log_of_server(id: u16, line: &str) {
    if !(IS_QUIET.load(Ordering::Relaxed) && ROUTINE.iter().any(|it| line.contains(it))) {
        log(&format!("server {id} | {line}"));
    }
}
