//! The command line of `rookeeper image`, and what its programs share.

mod chart;
mod confluent;
mod entrypoint;
mod health;
mod keytool;
mod server;
mod server_flags;
mod system;
mod wrappers;

use std::ffi::OsString;
use std::io::{self, ErrorKind, Write};
use std::os::unix::process::CommandExt;
use std::process::{Command, ExitCode};
use std::str::FromStr;
use std::time::{Duration, Instant};

pub use self::chart::read_committed_members;
pub use self::server_flags::restart_with_server_flags;
use self::system::System;
use crate::plan::Environment;
use crate::{Result, SCRIPTS};

/// The server's exit code for an invalid configuration. Docker reserves it in a health check.
const EXIT_INVALID: u8 = 2;

const EXIT_SIGTERM: i32 = 143;

/// Run a program of the container image.
#[derive(clap::Args)]
pub struct Arguments {
    program: Program,
    /// The directory of the image's scripts.
    scripts: String,
    #[arg(last = true)]
    words: Vec<OsString>,
}

#[derive(Clone, Copy, clap::ValueEnum)]
enum Program {
    Chart,
    Entrypoint,
    Healthcheck,
    Keytool,
    Wrap,
}

/// Runs the program. Most replace this process, and return only on failure.
#[must_use]
pub fn run(Arguments { program, scripts, words }: &Arguments) -> ExitCode {
    // PID 1 gets no signal that it does not handle.
    if std::process::id() == 1
        && let Err(error) = platform::signal::on_termination(|| std::process::exit(EXIT_SIGTERM))
    {
        log(&format!("warning: signals are ignored until the server starts: {error}"));
    }

    let system = System { root: scripts.strip_suffix(SCRIPTS).unwrap_or_default(), scripts };
    let result = match program {
        Program::Chart => Ok(chart::run(&system, words)),
        Program::Entrypoint => entrypoint::run(&system, words),
        Program::Healthcheck => Ok(health::run(&system, &lossy(words))),
        Program::Keytool => Ok(keytool::run(&lossy(words))),
        Program::Wrap => wrappers::run(&system, words),
    };

    result.unwrap_or_else(|error| {
        log(&format!("error: {error}"));
        EXIT_INVALID.into()
    })
}

fn log(text: &str) {
    // A closed log must not stop a start.
    let _ = io::stderr().write_all(format!("rookeeper image: {text}\n").as_bytes());
}

fn log_failure<T>(result: Result<T>) -> Option<T> {
    result.inspect_err(|error| log(error)).ok()
}

/// Repeats an attempt until it succeeds, or `seconds` have passed. It runs at least once.
fn poll(seconds: u32, backoff: Duration, mut attempt: impl FnMut() -> bool) -> bool {
    let deadline = Instant::now() + Duration::from_secs(seconds.into());
    while !attempt() {
        if Instant::now() >= deadline {
            return false;
        }
        std::thread::sleep(backoff);
    }
    true
}

fn parse_number<T: FromStr>(word: &str) -> Result<T> {
    word.parse().map_err(|_| format!("{word:?} is not a whole number, or is out of range"))
}

fn environment() -> Environment {
    let text = |it: OsString| it.to_string_lossy().into_owned();
    std::env::vars_os().map(|(name, value)| (text(name), text(value))).collect()
}

fn lossy(words: &[OsString]) -> Vec<String> {
    words.iter().map(|word| word.to_string_lossy().into_owned()).collect()
}

/// Returns a variable, unless it is empty.
fn variable(name: &str) -> Option<String> {
    let value = std::env::var_os(name).filter(|value| !value.is_empty());
    value.map(|value| value.to_string_lossy().into_owned())
}

/// Replaces this process. If that fails, returns a shell's exit code.
fn exec(command: &mut Command) -> ExitCode {
    let error = command.exec();
    log(&format!("error: cannot run {}: {error}", command.get_program().display()));
    ExitCode::from(if error.kind() == ErrorKind::NotFound { 127 } else { 126 })
}
