//! Lets the console in a server's process read that server without a connection.

use std::sync::Weak;

use super::four_letter::answer_usage;
use super::status::StatusCollector;

/// Reads a server's status. That counts as no connection, packet or request.
///
/// The reference is weak, because a strong one would keep the data directory locked after the
/// server has stopped.
#[derive(Clone)]
pub struct StatusReader(pub(crate) Weak<StatusCollector>);

impl StatusReader {
    /// The reply to `srvrusage`; `None` once the server has stopped.
    #[must_use]
    pub fn usage(&self) -> Option<String> {
        self.0.upgrade().map(|status| answer_usage(&status))
    }

    /// The server's id and its committed configuration; `None` if it is standalone.
    #[must_use]
    pub fn membership(&self) -> Option<(i64, String)> {
        let status = self.0.upgrade()?;
        let links = status.driver.links.as_ref()?;
        Some((links.me.0, links.view().membership.committed.to_text()))
    }
}
