//! The source of a configuration value, which every message names.

use std::fmt;
use std::path::PathBuf;

/// Where a value was set.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Origin {
    /// A line of a file, counted from 1.
    Line {
        /// The path as the user gave it.
        file: PathBuf,
        /// The line.
        line: usize,
    },
    /// A whole file: one of JVM options, or a `zoo.cfg` that lacks a key.
    File(PathBuf),
    /// A command-line argument.
    CommandLine,
    /// An environment variable.
    Variable(&'static str),
}

impl fmt::Display for Origin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Line { file, line } => write!(f, "{}, line {line}", file.display()),
            Self::File(file) => write!(f, "{}", file.display()),
            Self::CommandLine => f.write_str("command line"),
            Self::Variable(name) => f.write_str(name),
        }
    }
}
