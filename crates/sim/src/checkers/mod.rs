//! What must hold of every history, a file each. They know nothing of the server: only what clients
//! saw, and the order that the log gave to the writes.

mod answers;
mod events;
mod model;
mod order;
#[cfg(test)]
mod tests;
mod tree;

use std::fmt;

use wire::{Limits, LogEntry};

use crate::history::History;

/// Something that must not happen.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Violation {
    /// What was broken, in a word.
    pub rule: &'static str,
    /// How.
    pub what: String,
}

impl Violation {
    pub(crate) fn new(rule: &'static str, what: String) -> Violation {
        Violation { rule, what }
    }
}

impl fmt::Display for Violation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.rule, self.what)
    }
}

/// Judges a history; the number of answers that were looked at.
///
/// # Errors
/// The first violation that is found.
pub fn check(history: &History) -> Result<usize, Violation> {
    let log = history.log.iter().map(|payload| LogEntry::decode(payload, Limits::default()));
    let log: Result<Vec<_>, _> = log.collect();
    let log = log.map_err(|error| Violation::new("log", error.to_string()))?;
    order::check(history, &log)?;
    let (checked, model) = answers::check(history, &log)?;
    events::check(history, &model.changes)?;
    tree::check(history, &model)?;
    Ok(checked)
}
