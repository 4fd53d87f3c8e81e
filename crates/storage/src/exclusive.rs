//! Asserts that operations which must not overlap do not.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

/// A kind of files that one operation at a time may change. Clones refer to the same files.
///
/// This is not a lock: the caller orders its operations, and an overlap is a bug.
#[derive(Clone, Debug, Default)]
pub(crate) struct Exclusive(Arc<AtomicBool>);

/// The right to change the files, until it is dropped.
#[derive(Debug)]
pub(crate) struct Claim(Arc<AtomicBool>);

impl Exclusive {
    /// # Panics
    /// Panics with `violation` if another claim exists.
    #[track_caller]
    pub(crate) fn claim(&self, violation: &str) -> Claim {
        assert!(!self.0.swap(true, Ordering::Relaxed), "{violation}");
        Claim(self.0.clone())
    }
}

impl Drop for Claim {
    fn drop(&mut self) {
        self.0.store(false, Ordering::Relaxed);
    }
}
