//! Refuses the start of a member that has lost its server lines, while its ensemble runs (C-255).
//! It would acknowledge writes alone.

use base::{ServerId, Zxid};
use tree::Tree;

use crate::config::{ServerConfig, running};
use crate::lifecycle::ServerError;

/// The check of one start.
pub(super) struct LoneMemberCheck<'c> {
    config: &'c ServerConfig,
    /// True if no record shows the members, as on files of Java.
    needs_tree: bool,
}

impl LoneMemberCheck<'_> {
    /// Checks the recorded members. Call this before any file changes.
    pub(super) fn begin(config: &ServerConfig) -> Result<LoneMemberCheck<'_>, ServerError> {
        let mut check = LoneMemberCheck { config, needs_tree: false };

        // A list with a version comes from the ensemble, which has removed the other members.
        let is_alone = config.ensemble.as_ref().is_none_or(|ensemble| {
            let members = &ensemble.membership.committed;
            members.addresses.len() == 1 && members.version == Zxid::ZERO
        });
        if !is_alone {
            return Ok(check);
        }

        let found = running::find_recorded(&config.dirs.data_dir, check.me());
        match found.map_err(|error| ServerError::LoneMember(error.to_string()))? {
            Some(running) => check.refuse_beside(&running)?,
            None => check.needs_tree = true,
        }
        Ok(check)
    }

    /// Checks the members that the recovered tree names.
    pub(super) fn finish(self, tree: &Tree) -> Result<(), ServerError> {
        let lines = tree.node("/zookeeper/config").and_then(|node| node.data());
        let Some(lines) = lines.filter(|_| self.needs_tree) else { return Ok(()) };

        let lines = String::from_utf8_lossy(lines);
        self.refuse_beside(&running::find_listed(&self.config.dirs.data_dir, self.me(), &lines))
    }

    fn me(&self) -> Option<ServerId> {
        self.config.ensemble.as_ref().map(|ensemble| ensemble.me())
    }

    fn refuse_beside(&self, running: &[String]) -> Result<(), ServerError> {
        if running.is_empty() {
            return Ok(());
        }

        let data_dir = self.config.dirs.data_dir.display();
        let way_out = match self.me() {
            Some(_) => "stop those members",
            None => "stop those members, or delete the file myid there",
        };
        Err(ServerError::LoneMember(format!(
            "{data_dir} belongs to a member of an ensemble that still runs ({}), but the \
             configuration lists no other server; put the server.N lines back; to serve this data \
             alone, {way_out}",
            running.join(", ")
        )))
    }
}
