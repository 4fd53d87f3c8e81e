//! Support for tests whose independent parts share a fixture that is too expensive to start for
//! each part.

use std::panic::{self, AssertUnwindSafe};

use anyhow::{Result, anyhow, ensure};

/// Collects the failures of a test's parts, so that one failure does not hide the others.
#[derive(Default)]
pub struct Failures(Vec<String>);

impl Failures {
    /// Runs `part`. If it fails or panics, records that under `name` and returns `None`.
    pub fn run<T>(&mut self, name: &str, part: impl FnOnce() -> Result<T>) -> Option<T> {
        let outcome = panic::catch_unwind(AssertUnwindSafe(part))
            .unwrap_or_else(|_| Err(anyhow!("panicked; see the message above")));
        outcome.inspect_err(|error| self.0.push(format!("FAILED {name}: {error:#}"))).ok()
    }

    /// Returns an error that lists all failures, if there were any.
    pub fn finish(self) -> Result<()> {
        ensure!(self.0.is_empty(), "{}", self.0.join("\n\n"));
        Ok(())
    }
}
