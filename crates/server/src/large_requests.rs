//! ZooKeeper's large-request throttle (`largeRequestThreshold`, `largeRequestMaxBytes`).

use std::sync::atomic::{AtomicUsize, Ordering};

use crate::config::Limits;

/// Limits the total size of large requests in flight.
#[derive(Debug)]
pub(crate) struct LargeRequests {
    /// Size in bytes above which a request is large. `None` disables the limit.
    threshold: Option<usize>,
    bytes_max: usize,
    bytes: AtomicUsize,
}

impl LargeRequests {
    pub(crate) fn new(limits: &Limits) -> LargeRequests {
        LargeRequests {
            threshold: limits.large_request_threshold_bytes.map(|bytes| bytes as usize),
            bytes_max: limits.large_request_max_bytes as usize,
            bytes: AtomicUsize::new(0),
        }
    }

    fn is_large(&self, bytes: usize) -> bool {
        self.threshold.is_some_and(|threshold| bytes > threshold)
    }

    /// True if a request of this size would fit now. Checked before its body is read.
    pub(crate) fn can_acquire(&self, bytes: usize) -> bool {
        !self.is_large(bytes) || self.bytes.load(Ordering::Relaxed) + bytes <= self.bytes_max
    }

    /// Reserves space for a request. Returns the bytes to [release](LargeRequests::release) later,
    /// which is 0 if it is not large, or `None` if it does not fit.
    pub(crate) fn try_acquire(&self, bytes: usize) -> Option<usize> {
        if !self.is_large(bytes) {
            return Some(0);
        }
        let before = self.bytes.fetch_add(bytes, Ordering::Relaxed);
        if before + bytes > self.bytes_max {
            self.release(bytes);
            return None;
        }
        Some(bytes)
    }

    /// The bytes that were reserved for a request of this size.
    pub(crate) fn charged_bytes(&self, bytes: usize) -> usize {
        if self.is_large(bytes) { bytes } else { 0 }
    }

    pub(crate) fn release(&self, bytes: usize) {
        self.bytes.fetch_sub(bytes, Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn large_requests(threshold: Option<u32>) -> LargeRequests {
        LargeRequests::new(&Limits {
            large_request_threshold_bytes: threshold,
            large_request_max_bytes: 100,
            ..Limits::default()
        })
    }

    #[test]
    fn nothing_is_large_by_default() {
        let requests = large_requests(None);
        assert!(requests.can_acquire(1_000));
        assert_eq!(requests.try_acquire(1_000), Some(0));
    }

    #[test]
    fn large_requests_share_a_budget() {
        let requests = large_requests(Some(10));
        assert_eq!(requests.try_acquire(10), Some(0));
        assert_eq!(requests.try_acquire(60), Some(60));
        assert!(!requests.can_acquire(41) && requests.can_acquire(40));
        assert_eq!(requests.try_acquire(41), None);
        assert_eq!(requests.try_acquire(40), Some(40));
        // Small requests are not limited.
        assert_eq!(requests.try_acquire(10), Some(0));
        requests.release(60);
        assert_eq!(requests.try_acquire(41), Some(41));
    }
}
