//! The znode naming conventions of Curator and kazoo.

use crate::sessions::Sessions;

/// The znode naming convention of a recipe.
///
/// Libraries name their znodes differently, so all clients that share a recipe must use one layout.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum Layout {
    /// The layout of Curator (Java), which other libraries also follow.
    #[default]
    Curator,
    /// The layout of kazoo (Python).
    Kazoo,
}

impl Layout {
    /// Adapts `sessions` to the layout. kazoo creates a parent only once, so parents must not be
    /// containers.
    pub(crate) fn sessions(self, sessions: Sessions) -> Sessions {
        match self {
            Layout::Curator => sessions,
            Layout::Kazoo => sessions.with_persistent_parents(),
        }
    }

    /// Returns the text before the sequence number in a lock znode's name.
    pub(crate) fn lock(self) -> &'static str {
        match self {
            Layout::Curator => "lock-",
            Layout::Kazoo => "__lock__",
        }
    }

    /// Returns the markers of the earlier waiters that block a lock. kazoo's lock has the name of
    /// its write lock, so no check could keep it from a path with readers. It waits for them.
    pub(crate) fn lock_waits_for(self) -> [&'static str; 2] {
        match self {
            Layout::Curator => [self.lock(); 2],
            Layout::Kazoo => [self.lock(), self.read()],
        }
    }

    pub(crate) fn write(self) -> &'static str {
        match self {
            Layout::Curator => "__WRIT__",
            Layout::Kazoo => "__lock__",
        }
    }

    pub(crate) fn read(self) -> &'static str {
        match self {
            Layout::Curator => "__READ__",
            Layout::Kazoo => "__rlock__",
        }
    }
}
