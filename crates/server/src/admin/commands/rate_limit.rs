//! Limits how often an expensive command runs.

use std::cell::{Cell, RefCell, RefMut};
use std::time::{Duration, Instant};

use super::reply::Refusal;
use crate::http::StatusCode;

/// Admits one run per interval, and one at a time.
pub(super) struct RateLimiter {
    interval: Duration,
    admitted: Cell<Option<Instant>>,
    running: RefCell<()>,
}

/// A run in progress.
pub(super) struct Permit<'l> {
    _running: RefMut<'l, ()>,
}

impl RateLimiter {
    pub(super) fn new(interval: Duration) -> RateLimiter {
        RateLimiter { interval, admitted: Cell::new(None), running: RefCell::new(()) }
    }

    pub(super) fn admit(&self, now: Instant) -> Result<Permit<'_>, Refusal> {
        let refuse = |error: String| Refusal::new(StatusCode::TOO_MANY_REQUESTS, error);
        let running = self.running.try_borrow_mut();
        let running = running.map_err(|_| refuse("the command is already running".into()))?;

        if let Some(next) = self.admitted.get().map(|last| last + self.interval)
            && now < next
        {
            let wait_ms = (next - now).as_millis() + 1;
            return Err(refuse(format!(
                "rate limited by admin.rateLimiterIntervalInMS; try again in {wait_ms} ms"
            )));
        }

        self.admitted.set(Some(now));
        Ok(Permit { _running: running })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn admits_one_run_per_interval_and_one_at_a_time() {
        let (limiter, start) = (RateLimiter::new(Duration::from_secs(10)), Instant::now());
        let admit = |seconds| limiter.admit(start + Duration::from_secs(seconds));
        assert_eq!([0, 9, 10, 19].map(|at| admit(at).is_ok()), [true, false, true, false]);
        let running = admit(20).unwrap();
        assert!(admit(100).is_err());
        drop(running);
        assert!(admit(100).is_ok());
    }
}
