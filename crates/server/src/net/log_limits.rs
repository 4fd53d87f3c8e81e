//! Keeps events that a peer can repeat at will from flooding the log.

use std::borrow::Cow;
use std::collections::HashMap;
use std::hash::BuildHasher;
use std::net::IpAddr;
use std::sync::atomic::{AtomicI64, AtomicU64, Ordering};
use std::time::{Duration, Instant};

use parking_lot::Mutex;

/// How long an event must not have occurred before it is logged again.
const LOG_QUIET_PERIOD: Duration = Duration::from_secs(60);

/// The most addresses whose last failure is remembered. Beyond it all are forgotten.
const ADDRESSES_MAX: usize = 1024;

/// The most bytes of a client's path that a line shows.
const PATH_BYTES_MAX: usize = 256;

/// The part of a client's path that a line shows.
pub(crate) fn shorten_path(path: &[u8]) -> Cow<'_, str> {
    String::from_utf8_lossy(&path[..path.len().min(PATH_BYTES_MAX)])
}

/// Limits a recurring event to one log line per burst.
#[derive(Debug, Default)]
pub(crate) struct LogLimiter(Option<Instant>);

impl LogLimiter {
    /// Records an occurrence. Returns true if it should be logged.
    pub(crate) fn should_log(&mut self) -> bool {
        let before = self.0.replace(Instant::now());
        before.is_none_or(|before| before.elapsed() > LOG_QUIET_PERIOD)
    }
}

/// Limits an event of any thread to one log line per interval.
#[derive(Debug, Default)]
pub(crate) struct IntervalLimiter {
    next_line_ms: AtomicI64,
    skipped: AtomicU64,
}

impl IntervalLimiter {
    /// Records an occurrence. Returns true if it should be logged.
    pub(crate) fn should_log(&self, now_ms: i64, interval_ms: i64) -> bool {
        let next = |next_ms| (now_ms >= next_ms).then_some(now_ms + interval_ms);
        let is_due =
            self.next_line_ms.fetch_update(Ordering::Relaxed, Ordering::Relaxed, next).is_ok();
        self.skipped.fetch_add(u64::from(!is_due), Ordering::Relaxed);
        is_due
    }

    /// Returns the number of occurrences without a line since the last call.
    pub(crate) fn take_skipped(&self) -> u64 {
        self.skipped.swap(0, Ordering::Relaxed)
    }
}

/// Limits failed handshakes to one log line per address, until the cause changes or a handshake
/// succeeds. It keeps a hash of each address's last cause.
#[derive(Debug, Default)]
pub(crate) struct HandshakeFailures(Mutex<HashMap<IpAddr, u64>>);

impl HandshakeFailures {
    /// Records a failure. Returns true if it should be logged.
    pub(crate) fn should_log(&self, peer: IpAddr, cause: &str) -> bool {
        let mut causes = self.0.lock();
        if causes.len() >= ADDRESSES_MAX && !causes.contains_key(&peer) {
            causes.clear();
        }
        let hash = causes.hasher().hash_one(cause);
        causes.insert(peer, hash) != Some(hash)
    }

    pub(crate) fn record_success(&self, peer: IpAddr) {
        self.0.lock().remove(&peer);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn failures_are_remembered_for_a_bounded_number_of_addresses() {
        let failures = HandshakeFailures::default();
        let should_log = |n: u32| failures.should_log(n.to_be_bytes().into(), "cause");
        assert!(should_log(0) && should_log(1) && !should_log(0));
        assert!((2..5000).all(should_log));
        assert!(failures.0.lock().len() <= ADDRESSES_MAX);
    }
}
