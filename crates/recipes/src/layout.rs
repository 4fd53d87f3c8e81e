use crate::sessions::Sessions;

/// Whose programs share a recipe: libraries name their znodes differently, and do not see each other's.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum Layout {
    /// Curator's for Java, which others follow.
    #[default]
    Curator,
    /// kazoo's for Python.
    Kazoo,
}

impl Layout {
    /// Sessions for those who share a folder. kazoo's programs see once that it is there: it must not go when it is empty.
    pub(crate) fn sessions(self, sessions: Sessions) -> Sessions {
        match self {
            Layout::Curator => sessions,
            Layout::Kazoo => sessions.with_persistent_parents(),
        }
    }

    /// What stands before the number of who wants a lock, or to write.
    pub(crate) fn lock(self) -> &'static str {
        match self {
            Layout::Curator => "lock-",
            Layout::Kazoo => "__lock__",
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
