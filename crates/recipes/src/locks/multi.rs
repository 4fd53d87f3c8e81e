//! Several mutexes that are held together.

use std::ops::Deref;

use futures_util::future::{join_all, select_all};
use rookeeper_client::BoxFuture;

use crate::error::Error;
use crate::locks::mutex::{LockGuard, Mutex};

/// Several locks that are acquired together, or not at all.
///
/// Locks are acquired in path order, which prevents deadlock. Users of Curator's
/// `InterProcessMultiLock` must list the locks in that order too.
///
/// # Examples
/// ```
#[doc = include_str!("../../examples/recipes/multi_lock.rs")]
/// ```
#[derive(Clone, Debug)]
pub struct MultiLock {
    locks: Vec<Mutex>,
}

impl MultiLock {
    /// Returns a handle to all of `locks`.
    #[must_use]
    pub fn new(locks: &[Mutex]) -> MultiLock {
        let mut locks = locks.to_vec();
        locks.sort_by(|one, other| one.dir.cmp(&other.dir));
        MultiLock { locks }
    }

    /// Waits for all locks.
    ///
    /// # Errors
    /// Returns the error of the first lock that cannot be acquired, and releases the earlier ones.
    pub async fn acquire(&self) -> Result<MultiLockGuard, Error> {
        loop {
            if let Some(held) = acquire_in_order(&self.locks).await? {
                return Ok(MultiLockGuard(held));
            }
        }
    }
}

/// Acquires the locks in order. Returns `None` if an acquired lock is lost meanwhile.
async fn acquire_in_order(locks: &[Mutex]) -> Result<Option<Vec<LockGuard>>, Error> {
    let mut held: Vec<LockGuard> = Vec::new();
    let mut last: Option<&Mutex> = None;
    for lock in locks {
        let is_same = last.is_some_and(|last| (&last.dir, last.layout) == (&lock.dir, lock.layout));
        // A lock that is listed twice shares one guard.
        let again = held.last().filter(|_| is_same).cloned();
        let next = match again {
            Some(again) => again,
            None if held.is_empty() => lock.acquire().await?,
            None => tokio::select! {
                biased;
                _ = select_all(held.iter().map(|held| Box::pin(held.lost()))) => return Ok(None),
                next = lock.acquire() => next?,
            },
        };

        held.push(next);
        last = Some(lock);
    }
    Ok(Some(held))
}

/// The guards of a [`MultiLock`], in path order.
#[derive(Clone, Debug)]
#[must_use = "dropping the guard releases the locks immediately"]
pub struct MultiLockGuard(Vec<LockGuard>);

impl MultiLockGuard {
    /// Runs `work` while all locks are held, like [`LockGuard::run`].
    ///
    /// # Errors
    /// Returns [`Error::Lost`] if a lock was lost before `work` finished.
    pub async fn run<T: Send>(&self, work: impl Future<Output = T> + Send) -> Result<T, Error> {
        let mut guarded: BoxFuture<'_, Result<T, Error>> = Box::pin(async { Ok(work.await) });
        for guard in &self.0 {
            guarded = Box::pin(async { guard.run(guarded).await? });
        }
        guarded.await
    }

    /// Releases all locks and waits for confirmation.
    ///
    /// # Errors
    /// Returns the first error of [`LockGuard::release`]. The other locks are released anyway.
    pub async fn release(self) -> Result<(), Error> {
        join_all(self.0.into_iter().map(LockGuard::release)).await.into_iter().collect()
    }
}

impl Deref for MultiLockGuard {
    type Target = [LockGuard];

    fn deref(&self) -> &[LockGuard] {
        &self.0
    }
}
