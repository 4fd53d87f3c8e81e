//! Output of all commands: results on stdout, errors and notices on stderr.
//!
//! [`print_line`] and [`eprint_line`] escape control characters on a terminal, so stored text
//! cannot control it. Colored text therefore goes through [`eprint_colored`] or [`write_output`].

use std::borrow::Cow;
use std::io::{self, ErrorKind, IsTerminal, Write};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{LazyLock, OnceLock};

use anstream::stream::RawStream;
use anstream::{AutoStream, ColorChoice};
use anstyle::{AnsiColor as Color, Style};
use formats::escape::{escape_field, escape_lines};

/// The exit code of coreutils for a failure of the tool itself.
const FAILED: i32 = 125;

/// The exit code that a shell reports for a process killed by SIGPIPE.
const BROKEN_PIPE: i32 = 141;

static ON_CLOSED_OUTPUT: OnceLock<ClosedOutput> = OnceLock::new();
static IS_STDERR_PLAIN: AtomicBool = AtomicBool::new(false);
static IS_OUTPUT_CLOSED: AtomicBool = AtomicBool::new(false);

/// What a command does when the reader of its stdout, such as `head`, has exited.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ClosedOutput {
    /// Exit with 0. This is the default.
    Succeed,
    /// Exit with 141, because the output or the work is incomplete.
    Fail,
    /// Discard the output and finish the work, as Apache's Java tools do.
    Continue,
}

/// Sets the process's reaction to a closed stdout. The first call wins.
pub fn on_closed_output(reaction: ClosedOutput) {
    ON_CLOSED_OUTPUT.get_or_init(|| reaction);
}

/// True once output was discarded under [`ClosedOutput::Continue`].
pub fn is_output_closed() -> bool {
    IS_OUTPUT_CLOSED.load(Ordering::Relaxed)
}

fn is_stdout_terminal() -> bool {
    static IS_TERMINAL: LazyLock<bool> = LazyLock::new(|| io::stdout().is_terminal());
    *IS_TERMINAL
}

/// Applies [`escape_lines`] if stdout is a terminal. Text for a pipe or a file stays unchanged.
#[must_use]
pub fn escape_on_terminal(text: &str) -> Cow<'_, str> {
    if is_stdout_terminal() { escape_lines(text) } else { Cow::Borrowed(text) }
}

/// Applies [`escape_field`] if stdout is a terminal. A pipe gets the text as Apache's tools print
/// it.
#[must_use]
pub fn escape_field_on_terminal(text: &str) -> Cow<'_, str> {
    if is_stdout_terminal() { escape_field(text) } else { Cow::Borrowed(text) }
}

/// Prints a line on stdout.
pub fn print_line(text: &str) {
    write_output(format!("{}\n", escape_on_terminal(text)).as_bytes());
}

/// Like `println!`, but through [`print_line`], which does not panic on a closed pipe.
#[macro_export]
macro_rules! outln {
    ($($text:tt)*) => { $crate::print_line(&format!($($text)*)) };
}

/// Writes bytes to stdout unchanged.
pub fn write_output(bytes: &[u8]) {
    let mut stdout = io::stdout().lock();
    let Err(error) = stdout.write_all(bytes).and_then(|()| stdout.flush()) else { return };
    if error.kind() != ErrorKind::BrokenPipe {
        eprint_line(&format!("cannot write to standard output: {error}"));
        std::process::exit(FAILED);
    }
    match ON_CLOSED_OUTPUT.get() {
        None | Some(ClosedOutput::Succeed) => std::process::exit(0),
        Some(ClosedOutput::Fail) => std::process::exit(BROKEN_PIPE),
        Some(ClosedOutput::Continue) => IS_OUTPUT_CLOSED.store(true, Ordering::Relaxed),
    }
}

/// Leaves out the colors, bars and extra lines that stderr gets on a terminal. Under `docker exec
/// -t`, a script reads the terminal.
pub fn keep_stderr_plain() {
    IS_STDERR_PLAIN.store(true, Ordering::Relaxed);
}

pub(crate) fn is_stderr_plain() -> bool {
    IS_STDERR_PLAIN.load(Ordering::Relaxed)
}

/// Prints a line on stderr if that is a terminal.
pub fn eprint_if_terminal(text: &str) {
    if io::stderr().is_terminal() && !is_stderr_plain() {
        eprint_line(text);
    }
}

/// Prints a line on stderr.
pub fn eprint_line(text: &str) {
    write_error(&escape_for_stderr(text));
}

/// Prints a line on stderr, in color where colors are enabled.
pub fn eprint_colored(color: Color, text: &str) {
    if is_stderr_plain() {
        return eprint_line(text);
    }
    write_error(&paint(color, &escape_for_stderr(text), &io::stderr()));
}

fn escape_for_stderr(text: &str) -> String {
    let text = crate::secrets::hide(text);
    if io::stderr().is_terminal() { escape_lines(&text).into_owned() } else { text }
}

fn write_error(line: &str) {
    // A closed stderr must neither end the command nor change its exit code.
    let _ = io::stderr().write_all(format!("{line}\n").as_bytes());
}

/// Colors `text` if `stream` takes colors. `anstream` decides that from the stream, `TERM`,
/// `NO_COLOR`, `CLICOLOR` and `CLICOLOR_FORCE`.
pub fn paint(color: Color, text: &str, stream: &impl RawStream) -> String {
    let is_plain = AutoStream::choice(stream) == ColorChoice::Never;
    let style = if is_plain { Style::new() } else { color.on_default() };
    format!("{style}{text}{style:#}")
}
