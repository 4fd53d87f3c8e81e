//! Stands for any number of paths in a message.

use std::fmt;

use command::{CommandError, CommandResult};
use formats::escape::escape_field;
use serde::Serialize;

/// The number of paths that stand for a longer list.
pub(crate) const SAMPLES_MAX: usize = 10;

/// Some znodes.
#[derive(Clone, Debug, Default, Serialize)]
pub struct PathSample {
    /// Their number.
    pub count: u64,
    /// The first of their paths.
    pub samples: Vec<String>,
}

impl PathSample {
    /// Adds one.
    pub fn record(&mut self, path: &str) {
        self.count += 1;
        if self.samples.len() < SAMPLES_MAX {
            self.samples.push(path.to_owned());
        }
    }

    /// True if there is none.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.count == 0
    }

    /// Takes these for the znodes that a walk could not read, and fails if there are any.
    pub fn check_readable(&self) -> CommandResult {
        if self.is_empty() {
            return Ok(());
        }
        Err(CommandError::new(format!(
            "Insufficient permission : {self}; the result lacks what is in and below them"
        )))
    }
}

impl fmt::Display for PathSample {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&escape_field(&self.samples.join(", ")))?;
        match self.count - self.samples.len() as u64 {
            0 => Ok(()),
            count => write!(f, " and {count} more"),
        }
    }
}
