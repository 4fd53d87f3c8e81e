//! A rate that connections share: virtual scheduling (GCRA) with deficit round robin.
//!
//! A cost is measured as the time that it takes at the rate. A [`Bucket`] hands out that time in
//! the order of the calls. A connection's [`Meter`] reserves one quantum at a time, so connections
//! that wait get equal shares whatever the size of their requests, and no cost is too large.

use alloc::sync::Arc;
use core::num::NonZeroU64;
use core::sync::atomic::{AtomicI64, Ordering::Relaxed};

const NS_PER_MS: i64 = 1_000_000;
const NS_PER_SECOND: u64 = 1_000_000_000;

/// The unused time that a bucket saves up.
const BURST_NS: i64 = 1000 * NS_PER_MS;

/// What a waiting connection reserves at once, unless one unit takes longer.
const QUANTUM_NS: i64 = 10 * NS_PER_MS;

/// The time up to which a rate has been spent.
#[derive(Debug)]
pub(super) struct Bucket(AtomicI64);

impl Default for Bucket {
    fn default() -> Bucket {
        Bucket(AtomicI64::new(i64::MIN))
    }
}

impl Bucket {
    /// True if a new bucket would behave the same.
    pub(super) fn is_full(&self, now_ms: i64) -> bool {
        self.0.load(Relaxed) <= now_ms * NS_PER_MS - BURST_NS
    }

    /// Takes `cost_ms`, and returns when that is paid. Takes nothing if the wait would be too long.
    pub(super) fn try_reserve(&self, now_ms: i64, cost_ms: i64, wait_ms_max: i64) -> Option<i64> {
        let fits = |start_ns: i64| start_ns / NS_PER_MS + cost_ms <= now_ms + wait_ms_max;
        let end = |start_ns| start_ns + if fits(start_ns) { cost_ms * NS_PER_MS } else { 0 };

        let (start_ns, end_ns) = self.reserve(now_ms * NS_PER_MS, end);
        fits(start_ns).then_some(end_ns / NS_PER_MS)
    }

    /// Takes the interval from the first unspent time to `end` of that time.
    fn reserve(&self, now_ns: i64, end: impl Fn(i64) -> i64) -> (i64, i64) {
        let start = |spent_ns: i64| spent_ns.max(now_ns - BURST_NS);
        let (Ok(spent_ns) | Err(spent_ns)) =
            self.0.fetch_update(Relaxed, Relaxed, |spent_ns| Some(end(start(spent_ns))));
        (start(spent_ns), end(start(spent_ns)))
    }
}

/// One connection's use of a [`Bucket`].
pub(super) struct Meter {
    bucket: Arc<Bucket>,
    per_second: NonZeroU64,
    /// The time reserved, less the costs charged.
    balance_ns: i64,
    /// The end of the last reservation.
    ready_ns: i64,
}

impl Meter {
    pub(super) fn new(bucket: Arc<Bucket>, per_second: NonZeroU64) -> Meter {
        Meter { bucket, per_second, balance_ns: 0, ready_ns: i64::MIN }
    }

    fn cost_ns(&self, units: usize) -> i64 {
        let cost_ns = (units as u64).saturating_mul(NS_PER_SECOND).div_ceil(self.per_second.get());
        i64::try_from(cost_ns).unwrap_or(i64::MAX)
    }

    fn quantum_ns(&self) -> i64 {
        self.cost_ns(1).max(QUANTUM_NS)
    }

    pub(super) fn charge(&mut self, units: usize) {
        self.balance_ns = self.balance_ns.saturating_sub(self.cost_ns(units));
    }

    /// Undoes the charge for a request that is not executed.
    pub(super) fn refund(&mut self, units: usize) {
        self.balance_ns = self.balance_ns.saturating_add(self.cost_ns(units));
    }

    /// Pays what the bucket allows. Returns when to call again, or `None` if all is paid.
    pub(super) fn pay(&mut self, now_ms: i64) -> Option<i64> {
        let now_ns = now_ms * NS_PER_MS;
        if self.ready_ns <= now_ns && self.balance_ns < 0 {
            let (start_ns, end_ns) = self.bucket.reserve(now_ns, |start_ns| {
                let paid_ns = start_ns.saturating_sub(self.balance_ns);
                if paid_ns <= now_ns {
                    return paid_ns;
                }
                start_ns.saturating_add(self.quantum_ns()).max(now_ns + NS_PER_MS)
            });
            self.balance_ns += end_ns - start_ns;
            self.ready_ns = end_ns;
        }

        // The time is rounded up, or the caller would return before the reservation has ended.
        (self.ready_ns > now_ns).then(|| (self.ready_ns - 1).div_euclid(NS_PER_MS) + 1)
    }

    /// Pays what the bucket has saved up, and cancels the rest. Returns true if there was a rest.
    pub(super) fn write_off(&mut self, now_ms: i64) -> bool {
        let now_ns = now_ms * NS_PER_MS;
        let balance_ns = core::mem::take(&mut self.balance_ns);
        let paid_ns = |start_ns: i64| start_ns.saturating_sub(balance_ns);

        let (start_ns, _) = self.bucket.reserve(now_ns, |start_ns| paid_ns(start_ns).min(now_ns));
        paid_ns(start_ns) > now_ns
    }
}

impl Drop for Meter {
    /// Leaves a debt to the bucket, so that reconnecting does not cancel it, and returns an unused
    /// reservation.
    fn drop(&mut self) {
        let balance_ns = self.balance_ns.min(self.quantum_ns());
        let settle = |spent_ns: i64| Some(spent_ns.saturating_sub(balance_ns));
        // The closure never declines.
        let _ = self.bucket.0.fetch_update(Relaxed, Relaxed, settle);
    }
}
