//! Keeps events that a peer can repeat at will from flooding the log.

use std::collections::HashMap;
use std::hash::BuildHasher;
use std::net::IpAddr;
use std::time::{Duration, Instant};

use parking_lot::Mutex;

/// How long an event must not have occurred before it is logged again.
const LOG_QUIET_PERIOD: Duration = Duration::from_secs(60);

/// The most addresses whose last failure is remembered. Beyond it all are forgotten.
const ADDRESSES_MAX: usize = 1024;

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
