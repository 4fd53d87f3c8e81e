//! Checks that an ensemble id is committed only once a quorum has stored it, and that the ensemble
//! then keeps it. The checker reads the files' text, and uses none of `zab`'s logic.

use std::collections::{BTreeMap, BTreeSet};

use super::Violation;
use crate::process::Lists;

/// The value of a key in the text of `rookeeper.ensemble`.
pub(crate) fn value<'t>(text: &'t str, key: &str) -> Option<&'t str> {
    text.lines().find_map(|line| line.strip_prefix(key)?.strip_prefix('='))
}

#[derive(Debug, Default)]
pub(crate) struct IdChecker {
    /// The servers that have ever stored each id.
    holders: BTreeMap<String, BTreeSet<usize>>,
    committed: Option<String>,
}

impl IdChecker {
    /// Lets the ensemble commit another id. Restored files may still have an earlier one.
    pub(crate) fn restart(&mut self) {
        self.committed = None;
    }

    /// Records the file of a server.
    pub(crate) fn record(&mut self, server: usize, text: &str) {
        if let Some(id) = value(text, "id") {
            self.holders.entry(id.into()).or_default().insert(server);
        }
    }

    /// Checks the recorded file of a server that has these member lists.
    pub(crate) fn check(&mut self, text: &str, lists: &Lists) -> Result<(), Violation> {
        let (Some(id), Some("true")) = (value(text, "id"), value(text, "committed")) else {
            return Ok(());
        };
        let holders = &self.holders[id];
        let what = match &self.committed {
            Some(known) if known == id => return Ok(()),
            Some(known) => format!("commits the id {id}, but the ensemble has {known}"),
            None if lists.both().any(|list| list.is_quorum(|it| holders.contains(&it))) => {
                self.committed = Some(id.into());
                return Ok(());
            }
            None => format!("commits the id {id}, which only {holders:?} have stored"),
        };
        Err(Violation::new("ensemble", what))
    }
}
