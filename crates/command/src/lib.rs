//! What every command needs to talk to its user: errors with exit codes, output and options.
//!
//! - `error`: [`CommandError`], a message and an exit code.
//! - `terminal`, `progress`: stdout, stderr and progress bars.
//! - `secrets`: keeps the passwords that the user has typed off stderr.
//! - `suggestion`: quotes the commands that we print.
//! - `options`, `dates`: the option syntax and the dates of Apache's Java tools.

pub mod dates;
mod error;
pub mod options;
mod progress;
pub mod secrets;
mod suggestion;
mod terminal;

pub use anstyle::AnsiColor as Color;
pub use error::{CommandError, CommandResult};
pub use progress::Progress;
pub use suggestion::Suggestion;
pub use terminal::{
    ClosedOutput, eprint_colored, eprint_if_terminal, eprint_line, escape_field_on_terminal,
    escape_on_terminal, is_output_closed, keep_stderr_plain, on_closed_output, paint, print_line,
    write_output,
};
