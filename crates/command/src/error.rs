//! The error of every command.

use std::fmt::Display;

use wire::ErrorCode;

/// The result of a command, or of one of its steps.
pub type CommandResult<T = ()> = Result<T, CommandError>;

/// Why a command failed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CommandError {
    /// The message for stderr; empty if it was already printed.
    pub text: String,
    /// The exit code.
    pub exit_code: u8,
    /// The error code of the request that failed, if one did.
    pub code: Option<ErrorCode>,
}

impl CommandError {
    /// The exit code for invalid arguments, as clap uses it.
    pub const USAGE: u8 = 2;

    /// The exit code if no server could be reached, or the outcome is unknown.
    pub const UNAVAILABLE: u8 = 125;

    /// An error with the exit code 1.
    pub fn new(text: impl Display) -> Self {
        Self { text: text.to_string(), exit_code: 1, code: None }
    }

    /// An error with the exit code [`USAGE`](Self::USAGE).
    pub fn usage(text: impl Display) -> Self {
        Self::new(text).with_exit_code(Self::USAGE)
    }

    /// An error with the exit code [`UNAVAILABLE`](Self::UNAVAILABLE).
    pub fn unavailable(text: impl Display) -> Self {
        Self::new(text).with_exit_code(Self::UNAVAILABLE)
    }

    /// A failed request for `path`.
    pub fn request(path: &str, code: Option<ErrorCode>, error: &impl Display) -> Self {
        Self { code, ..Self::new(format!("{path}: {error}")) }
    }

    /// Replaces the exit code.
    pub fn with_exit_code(self, exit_code: u8) -> Self {
        Self { exit_code, ..self }
    }

    /// Appends a line, such as a consequence or a remedy.
    pub fn with_line(self, line: &str) -> Self {
        Self { text: self.text + "\n" + line, ..self }
    }

    /// Names the release that `feature` needs, if the server has called it unimplemented.
    pub fn requiring(self, feature: &str, release: &str) -> Self {
        match self.code == Some(ErrorCode::Unimplemented) {
            true => self.advise(&format!("{feature} needs ZooKeeper {release} or later")),
            false => self,
        }
    }

    /// Appends advice after a semicolon.
    pub fn advise(self, advice: &str) -> Self {
        Self { text: self.text + "; " + advice, ..self }
    }
}
