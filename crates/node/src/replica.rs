//! The state that readers share with the core: the tree and the watches.

use alloc::boxed::Box;

use tree::{ConnId, Tree, Watches};

/// The state that readers share: the tree and its watches.
pub struct Replica {
    /// The tree as of the last applied transaction.
    pub tree: Tree,
    /// The watches of this server's connections.
    pub watches: SharedWatches,
}

/// The shell's lock around the watches, which concurrent readers of a replica modify.
pub trait WatchLock: Send + Sync {
    /// Runs `work` with exclusive access to the watches.
    fn lock(&self, work: &mut dyn FnMut(&mut Watches));

    /// Returns the watches without locking, given exclusive access to the replica.
    fn get_mut(&mut self) -> &mut Watches;
}

/// The watches behind their lock.
pub struct SharedWatches(pub Box<dyn WatchLock>);

impl SharedWatches {
    /// Runs `work` with exclusive access to the watches.
    ///
    /// # Panics
    /// Panics if the lock does not run its argument.
    pub fn with<R>(&self, work: impl FnOnce(&mut Watches) -> R) -> R {
        let mut work = Some(work);
        let mut result = None;
        self.0.lock(&mut |watches| result = work.take().map(|work| work(watches)));
        result.expect("the lock runs its argument once")
    }

    /// Ends the watches of a closed connection. Returns true if some are left to reclaim.
    pub(crate) fn remove_conn(&self, conn: ConnId) -> bool {
        self.with(|watches| {
            watches.remove_conn(conn);
            watches.unreclaimed() > 0
        })
    }
}
