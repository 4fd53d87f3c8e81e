//! The server in whose process a console runs.

use inspect::history::Directory;

/// What a console reads from its own server without a connection.
pub trait HostStatus: Send {
    /// The reply to `srvrusage`; `None` once the server has stopped.
    fn usage(&self) -> Option<String>;

    /// The server's id and its `server.N` lines; `None` if it is standalone.
    fn membership(&self) -> Option<(i64, String)>;
}

/// The files of a console's own server, whose history only its superuser may read.
pub struct HostFiles {
    /// Their place.
    pub directory: Directory,
    /// False if no sign-in can make a tab the superuser.
    pub has_superuser: bool,
}
