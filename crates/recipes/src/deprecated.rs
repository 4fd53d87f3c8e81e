//! Deprecated names, kept so that code written against earlier releases still compiles.

use std::path::Path;
use std::time::Duration;

use rookeeper_client::Zxid;

use crate::{
    BarrierGuard, Change, Configuration, Error, IdAllocator, Job, JobStatus, Jobs, LeaderSelector,
    LockGuard, Member, MultiLock, Mutex, Names, Queue, QueueItem, Role, Semaphore, Settings, Shard,
    Target, WriteGuard,
};

// Re-exports, because a type alias cannot name the value of a unit struct.
#[doc(no_inline)]
pub use crate::{Delayed as ByDue, Fifo as Arrival};

/// Deprecated name of [`LockGuard`].
#[deprecated(note = "renamed to `LockGuard`")]
pub type Held = LockGuard;

/// Deprecated name of [`BarrierGuard`].
#[deprecated(note = "renamed to `BarrierGuard`")]
pub type Inside = BarrierGuard;

/// Deprecated name of [`IdAllocator`].
#[deprecated(note = "renamed to `IdAllocator`")]
pub type Numbers = IdAllocator;

/// Deprecated name of [`JobStatus`].
#[deprecated(note = "renamed to `JobStatus`")]
pub type Report = JobStatus;

/// Deprecated name of [`QueueItem`].
#[deprecated(note = "renamed to `QueueItem`")]
pub type Taken = QueueItem;

/// Deprecated name of [`WriteGuard`].
#[deprecated(note = "renamed to `WriteGuard`")]
pub type Writing = WriteGuard;

/// Acquires all of the locks, or none, and returns their guards in path order.
///
/// # Errors
/// See [`MultiLock::acquire`].
#[deprecated(note = "use `MultiLock`, whose guard the compiler does not let you discard silently")]
pub async fn acquire_all(locks: &[Mutex]) -> Result<Vec<LockGuard>, Error> {
    Ok(MultiLock::new(locks).acquire().await?.to_vec())
}

impl Configuration {
    /// Deprecated name of [`cache_file`](Self::cache_file).
    #[deprecated(note = "renamed to `cache_file`")]
    #[must_use]
    pub fn kept_in(self, file: &Path) -> Configuration {
        self.cache_file(file)
    }

    /// Deprecated name of [`if_version`](Self::if_version).
    #[deprecated(note = "renamed to `if_version`")]
    #[must_use]
    pub fn since(self, version: Zxid) -> Configuration {
        self.if_version(version)
    }
}

impl Job {
    /// Deprecated name of [`fencing_token`](Self::fencing_token).
    #[deprecated(note = "renamed to `fencing_token`")]
    #[must_use]
    pub fn fence(&self) -> Zxid {
        self.fencing_token()
    }
}

impl Jobs {
    /// Deprecated name of [`decode_change`](Self::decode_change).
    #[deprecated(note = "renamed to `decode_change`")]
    #[must_use]
    pub fn meaning(&self, change: &Change) -> Option<(String, JobStatus)> {
        self.decode_change(change)
    }

    /// Deprecated name of [`remove`](Self::remove).
    ///
    /// # Errors
    /// See [`remove`](Self::remove).
    #[deprecated(note = "renamed to `remove`")]
    pub async fn forget(&self, id: &str) -> Result<(), Error> {
        self.remove(id).await
    }
}

impl LeaderSelector {
    /// Deprecated name of [`acquire`](Self::acquire).
    ///
    /// # Errors
    /// See [`acquire`](Self::acquire).
    #[deprecated(note = "renamed to `acquire`")]
    pub async fn win(&self) -> Result<LockGuard, Error> {
        self.acquire().await
    }
}

impl LockGuard {
    /// Deprecated name of [`fencing_token`](Self::fencing_token).
    #[deprecated(note = "renamed to `fencing_token`")]
    #[must_use]
    pub fn fence(&self) -> Zxid {
        self.fencing_token()
    }
}

impl Member {
    /// Deprecated name of [`heartbeat`](Self::heartbeat).
    #[deprecated(note = "renamed to `heartbeat`")]
    pub fn beating(self, interval: Duration) -> Member {
        self.heartbeat(interval)
    }
}

impl Names {
    /// Deprecated name of [`decode_change`](Self::decode_change).
    #[deprecated(note = "renamed to `decode_change`")]
    #[must_use]
    pub fn meaning(&self, change: &Change) -> Option<(String, Option<Target>)> {
        self.decode_change(change)
    }
}

impl Queue {
    /// Deprecated name of [`put_batch`](Self::put_batch).
    ///
    /// # Errors
    /// See [`put_batch`](Self::put_batch).
    #[deprecated(note = "renamed to `put_batch`")]
    pub async fn put_together(&self, items: &[&[u8]]) -> Result<(), Error> {
        self.put_batch(items).await
    }
}

impl QueueItem {
    /// Deprecated name of [`fencing_token`](Self::fencing_token).
    #[deprecated(note = "renamed to `fencing_token`")]
    #[must_use]
    pub fn fence(&self) -> Zxid {
        self.fencing_token()
    }
}

impl Role {
    /// Deprecated name of [`is_leader`](Self::is_leader).
    #[deprecated(note = "renamed to `is_leader`")]
    #[must_use]
    pub fn leads(self) -> bool {
        self.is_leader()
    }
}

impl Semaphore {
    /// Deprecated name of [`leases_in_use`](Self::leases_in_use).
    ///
    /// # Errors
    /// See [`leases_in_use`](Self::leases_in_use).
    #[deprecated(note = "renamed to `leases_in_use`")]
    pub async fn given(&self) -> Result<usize, Error> {
        self.leases_in_use().await
    }
}

impl Settings {
    /// Deprecated name of [`cache_error`](Self::cache_error).
    #[deprecated(note = "renamed to `cache_error`")]
    #[must_use]
    pub fn not_kept(&self) -> Option<&str> {
        self.cache_error()
    }
}

impl Shard {
    /// Deprecated name of [`release_requested`](Self::release_requested).
    #[deprecated(note = "renamed to `release_requested`")]
    pub async fn wanted_back(&self) {
        self.release_requested().await;
    }
}
