//! Checkers, one file per property.
//!
//! `online`, `protocol`, `delivery`, `leases`, `membership`, `progress` and `silence` watch the
//! servers during a run. The others check its history afterward, and are independent of the
//! server's code. They use only what clients observed, the order of writes in the log, each epoch's
//! first configuration, and the final tree.

mod delivery;
pub(crate) mod ids;
mod leases;
pub(crate) mod membership;
pub(crate) mod online;
pub(crate) mod progress;
pub(crate) mod protocol;
pub(crate) mod silence;

mod answers;
mod events;
mod keeper;
mod model;
mod order;
mod reconfigs;
mod refusals;
mod sessions;
mod tree;

use std::fmt;

use wire::{Limits, LogEntry};

use crate::history::History;

/// A violated safety or liveness property.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Violation {
    /// The short name of the property.
    pub rule: &'static str,
    /// A description of the violation.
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

/// Runs all checkers on a history, and returns the number of replies checked.
///
/// # Errors
/// Returns the first violation found.
pub fn check(history: &History) -> Result<usize, Violation> {
    let log = history.log.iter().map(|payload| LogEntry::decode(payload, Limits::default()));
    let log: Result<Vec<_>, _> = log.collect();
    let log = log.map_err(|error| Violation::new("log", error.to_string()))?;
    sessions::check(history, &log)?;
    order::check(history, &log)?;
    let (checked, model) = answers::check(history, &log)?;
    reconfigs::check(history, &log)?;
    events::check(history, &model.changes)?;
    tree::check(history, &model)?;
    Ok(checked)
}
