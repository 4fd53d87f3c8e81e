//! The state that readers share with the core: the tree and the watches.

use tree::{Tree, Watches};

/// The shell's lock around the watches, which concurrent readers of a replica modify.
pub trait WatchLock {
    /// Runs `f` with exclusive access to the watches.
    fn with<R>(&self, f: impl FnOnce(&mut Watches) -> R) -> R;

    /// Returns the watches without locking, given exclusive access to the replica.
    fn get_mut(&mut self) -> &mut Watches;
}

/// The state that readers share: the tree and its watches.
pub struct Replica<L> {
    /// The tree as of the last applied transaction.
    pub tree: Tree,
    /// The watches of this server's connections.
    pub watches: L,
}
