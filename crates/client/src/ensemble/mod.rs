//! The ensemble's configuration as types, and the task that follows it.

mod config;
mod member;
pub(crate) mod tracker;

pub use config::EnsembleConfig;
pub use member::{Member, PeerAddress, Role};

/// An error from parsing a configuration or a server line.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("invalid line {line:?}: {reason}")]
pub struct ParseConfigError {
    line: String,
    reason: &'static str,
}

impl ParseConfigError {
    fn new(line: &str, reason: &'static str) -> ParseConfigError {
        ParseConfigError { line: line.to_owned(), reason }
    }
}
