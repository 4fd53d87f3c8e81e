//! The server-wide load that decides whether clients are read.

use core::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

/// A number of requests and their total size.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Load {
    /// The number of requests.
    pub requests: usize,
    /// Their size in bytes.
    pub bytes: usize,
}

impl core::ops::Add for Load {
    type Output = Load;

    fn add(self, other: Load) -> Load {
        Load { requests: self.requests + other.requests, bytes: self.bytes + other.bytes }
    }
}

impl core::ops::Sub for Load {
    type Output = Load;

    fn sub(self, other: Load) -> Load {
        Load { requests: self.requests - other.requests, bytes: self.bytes - other.bytes }
    }
}

/// The limits on requests in flight, over all connections.
#[derive(Clone, Copy, Debug)]
pub struct LoadLimits {
    /// Above this load, connections that have requests in flight are not read. The number is
    /// `globalOutstandingLimit`.
    pub soft: Load,
    /// Above this many bytes, the memory of the large requests that have been read is not given to
    /// further ones.
    pub hard_bytes: usize,
    /// The size above which a request is large (`largeRequestThreshold`).
    pub large_threshold: Option<usize>,
    /// The total size of large requests (`largeRequestMaxBytes`).
    pub large_bytes: usize,
}

impl LoadLimits {
    /// Limits that are never reached.
    pub const UNLIMITED: LoadLimits = LoadLimits {
        soft: Load { requests: usize::MAX, bytes: usize::MAX },
        hard_bytes: usize::MAX,
        large_threshold: None,
        large_bytes: 0,
    };
}

/// The load of all requests from their submission to their reply, readable without a lock. Reads
/// that are served directly are not counted.
#[derive(Debug)]
pub struct Backpressure {
    limits: LoadLimits,
    requests: AtomicUsize,
    bytes: AtomicUsize,
    large_bytes: AtomicUsize,
    reserved_bytes: AtomicUsize,
    longest_value_bytes: AtomicUsize,
    waiting: AtomicUsize,
    delayed: AtomicUsize,
    is_memory_short: AtomicBool,
}

impl Backpressure {
    /// Starts without load.
    #[must_use]
    pub fn new(limits: LoadLimits) -> Backpressure {
        Backpressure {
            limits,
            requests: 0.into(),
            bytes: 0.into(),
            large_bytes: 0.into(),
            reserved_bytes: 0.into(),
            longest_value_bytes: usize::MAX.into(),
            waiting: 0.into(),
            delayed: 0.into(),
            is_memory_short: false.into(),
        }
    }

    /// The current load.
    pub fn load(&self) -> Load {
        Load {
            requests: self.requests.load(Ordering::SeqCst),
            bytes: self.bytes.load(Ordering::SeqCst),
        }
    }

    /// Publishes the load. Callers must exclude each other, so that no update is lost.
    pub fn set_load(&self, load: Load) {
        self.requests.store(load.requests, Ordering::SeqCst);
        self.bytes.store(load.bytes, Ordering::SeqCst);
    }

    /// Publishes the number of requests that wait in the core, and that the load leaves out.
    pub fn set_waiting(&self, requests: usize) {
        self.waiting.store(requests, Ordering::Relaxed);
    }

    /// Replaces one connection's part of the requests that wait for a client limit.
    pub(crate) fn change_delayed(&self, before: usize, after: usize) {
        // The addition wraps, so it also subtracts.
        self.delayed.fetch_add(after.wrapping_sub(before), Ordering::Relaxed);
    }

    /// The number of unanswered requests, for monitoring.
    pub fn outstanding(&self) -> usize {
        let waiting = self.waiting.load(Ordering::Relaxed);
        self.load().requests + waiting + self.delayed.load(Ordering::Relaxed)
    }

    /// True if the bytes in flight exceed [`LoadLimits::hard_bytes`].
    pub fn is_overloaded(&self) -> bool {
        self.is_overloaded_by(self.bytes.load(Ordering::SeqCst))
    }

    /// True if this many pending bytes alone exceed that limit.
    pub fn is_overloaded_by(&self, bytes: usize) -> bool {
        bytes > self.limits.hard_bytes
    }

    /// True if this many pending bytes alone put clients under backpressure.
    pub fn is_caused_by(&self, bytes: usize) -> bool {
        bytes > self.limits.soft.bytes
    }

    /// True if connections that already have requests in flight may not be read.
    pub(crate) fn is_over_soft_limit(&self) -> bool {
        let load = self.load();
        let soft = self.limits.soft;
        load.requests > soft.requests || load.bytes > soft.bytes
    }

    /// True while writes that grow the tree are rejected (C-042).
    pub fn is_memory_short(&self) -> bool {
        self.is_memory_short.load(Ordering::Relaxed)
    }

    /// Sets [`Backpressure::is_memory_short`], and returns its previous value.
    pub fn set_memory_short(&self, is_short: bool) -> bool {
        self.is_memory_short.swap(is_short, Ordering::Relaxed)
    }

    /// What the requests in flight take of the shares of all connections.
    pub fn reserved_bytes(&self) -> usize {
        self.reserved_bytes.load(Ordering::Relaxed)
    }

    pub(super) fn reserve(&self, bytes: usize) {
        self.reserved_bytes.fetch_add(bytes, Ordering::Relaxed);
    }

    pub(super) fn release_reserved(&self, bytes: usize) {
        self.reserved_bytes.fetch_sub(bytes, Ordering::Relaxed);
    }

    /// An upper bound on the values in the tree, as of the core's last turn.
    pub(super) fn longest_value_bytes(&self) -> usize {
        self.longest_value_bytes.load(Ordering::Relaxed)
    }

    /// Publishes [`Tree::longest_value_bytes`](tree::Tree::longest_value_bytes).
    pub fn set_longest_value_bytes(&self, bytes: usize) {
        self.longest_value_bytes.store(bytes, Ordering::Relaxed);
    }

    pub(crate) fn is_large(&self, bytes: usize) -> bool {
        self.limits.large_threshold.is_some_and(|threshold| bytes > threshold)
    }

    /// True if a request of this size would fit the large-request budget now.
    pub(crate) fn has_room_for_request(&self, bytes: usize) -> bool {
        !self.is_large(bytes)
            || self.large_bytes.load(Ordering::Relaxed) + bytes <= self.limits.large_bytes
    }

    pub(crate) fn try_acquire_large(&self, bytes: usize) -> bool {
        let add = |used: usize| Some(used + bytes).filter(|sum| *sum <= self.limits.large_bytes);
        self.large_bytes.fetch_update(Ordering::Relaxed, Ordering::Relaxed, add).is_ok()
    }

    pub(crate) fn release_large(&self, bytes: usize) {
        let before = self.large_bytes.fetch_sub(bytes, Ordering::Relaxed);
        debug_assert!(before >= bytes, "a large request is released without a charge");
    }
}
