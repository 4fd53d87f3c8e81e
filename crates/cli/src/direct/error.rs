//! The errors of the direct subcommands, and their exit codes.

use std::fmt::Display;

use rookeeper_client::{AddressError, ErrorCode};

use crate::error::ShellError;

/// The server rejected the request.
pub(super) const REJECTED: u8 = 1;

const USAGE: u8 = 2;

/// No server could be reached, or the outcome is unknown. The recipe commands use this code too.
pub(super) const UNAVAILABLE: u8 = 125;

#[derive(Debug)]
pub(super) struct Error {
    pub(super) text: String,
    pub(super) exit_code: u8,
}

impl Error {
    pub(super) fn rejected(text: impl Into<String>) -> Error {
        Error { text: text.into(), exit_code: REJECTED }
    }

    pub(super) fn usage(text: impl Into<String>) -> Error {
        Error { text: text.into(), exit_code: USAGE }
    }

    pub(super) fn unavailable(text: impl Into<String>) -> Error {
        Error { text: text.into(), exit_code: UNAVAILABLE }
    }

    /// A failed request for `path`.
    pub(super) fn request(path: &str, code: Option<ErrorCode>, error: &impl Display) -> Error {
        Error { text: format!("{path}: {error}"), exit_code: exit_code(code) }
    }

    /// Adds advice to the message.
    pub(super) fn advise(self, advice: &str) -> Error {
        Error { text: format!("{}; {advice}", self.text), ..self }
    }
}

fn exit_code(code: Option<ErrorCode>) -> u8 {
    match code {
        Some(ErrorCode::ConnectionLoss | ErrorCode::SessionExpired) => UNAVAILABLE,
        _ => REJECTED,
    }
}

impl From<AddressError> for Error {
    fn from(error: AddressError) -> Error {
        Error::usage(format!("invalid --server: {error}"))
    }
}

impl From<ShellError> for Error {
    fn from(error: ShellError) -> Error {
        if error.exit_code == ShellError::USAGE {
            return Error::usage(error.text);
        }
        Error { text: error.text, exit_code: exit_code(error.code) }
    }
}
