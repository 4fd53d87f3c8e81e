//! Accounts for replies and events that clients have not read yet. It gives each connection its
//! share, and decides when a slow client is disconnected.
//!
//! The shares come from one pool, as with dynamic thresholds in a switch's shared buffer: a
//! connection may hold a multiple of what is still free. So one connection alone gets most of the
//! pool, many get equal parts, and one that does not read always leaves some to the others.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Instant;

use node::{Backpressure, OUTPUT_SHARE_BYTES_MAX};

use super::{MIB, UNCOUNTED_BYTES};

/// The share of a connection when the pool is used up.
const SHARE_BYTES_MIN: usize = MIB / 4;

/// A share is this many times the free part of the pool, so one connection can take three quarters.
const SHARE_FACTOR: usize = 3;

/// A client is slow if it has this much unsent, beside the replies that were within its share.
const SLOW_CLIENT_BYTES: usize = 3 * MIB;

/// A slow client with this much is always disconnected. Its watch events cannot be dropped, and
/// memory is shared.
const CLIENT_BYTES_MAX: usize = 160 * MIB;

/// The unsent output of all clients.
#[derive(Clone, Debug)]
pub(crate) struct OutputBudget(Arc<Totals>);

#[derive(Debug)]
struct Totals {
    bytes: AtomicUsize,
    /// The size of the pool, which the unsent output and the reservations take from.
    pool_bytes: AtomicUsize,
    /// Holds the reservations.
    backpressure: Arc<Backpressure>,
    /// The limit and the totals for slow clients.
    slow_bytes_max: usize,
    slow_bytes: AtomicUsize,
    slow_clients: AtomicUsize,
}

/// One client's part of the unsent output.
#[derive(Debug)]
pub(crate) struct OutputUsage {
    total: OutputBudget,
    bytes: usize,
    /// The part of `bytes` that counts against the limits of slow clients.
    backlog: usize,
    is_long_reply_allowed: bool,
    since: Option<Instant>,
}

impl OutputBudget {
    /// Creates a budget in which all slow clients together may have `slow_bytes_max` unsent. The
    /// pool starts with the same size.
    pub(crate) fn new(slow_bytes_max: usize, backpressure: Arc<Backpressure>) -> OutputBudget {
        OutputBudget(Arc::new(Totals {
            bytes: 0.into(),
            pool_bytes: slow_bytes_max.into(),
            backpressure,
            slow_bytes_max,
            slow_bytes: 0.into(),
            slow_clients: 0.into(),
        }))
    }

    pub(crate) fn register(&self) -> OutputUsage {
        OutputUsage {
            total: self.clone(),
            bytes: 0,
            backlog: 0,
            is_long_reply_allowed: false,
            since: None,
        }
    }

    pub(crate) fn set_pool_bytes(&self, bytes: usize) {
        self.0.pool_bytes.store(bytes, Ordering::Relaxed);
    }

    pub(crate) fn bytes(&self) -> usize {
        self.0.bytes.load(Ordering::Relaxed)
    }

    fn share_bytes(&self) -> usize {
        let used_bytes = self.bytes() + self.0.backpressure.reserved_bytes();
        let free_bytes = self.0.pool_bytes.load(Ordering::Relaxed).saturating_sub(used_bytes);
        (SHARE_FACTOR * free_bytes).min(OUTPUT_SHARE_BYTES_MAX)
    }
}

fn beyond(floor: usize, bytes: usize) -> usize {
    if bytes > floor { bytes } else { 0 }
}

impl OutputUsage {
    /// True if this many unsent and reserved bytes exceed the client's share.
    pub(crate) fn exceeds_share(&self, bytes: usize) -> bool {
        bytes > SHARE_BYTES_MIN && bytes > self.total.share_bytes()
    }

    /// Updates the client's unsent bytes. What they have grown by makes the client slow.
    pub(crate) fn set(&mut self, bytes: usize) {
        let allowed_bytes = self.bytes - self.backlog;
        self.update(bytes, allowed_bytes);
    }

    /// Exempts the reply that crosses the share from the limits of slow clients, however long it is.
    /// One of Keeper's can exceed them before the client could read any of it (C-219). The limit on
    /// all output still applies.
    pub(crate) fn allow_long_reply(&mut self) {
        self.is_long_reply_allowed = true;
    }

    /// Updates the client's unsent bytes after a reply that began within its share. They do not
    /// make it slow, unless that reply is long and ends beyond the share.
    pub(crate) fn allow(&mut self, bytes: usize) {
        let is_long = bytes > self.bytes + SLOW_CLIENT_BYTES && !self.is_long_reply_allowed;
        self.set(bytes);

        if !(is_long && self.exceeds_share(bytes)) {
            self.update(bytes, bytes);
        }
    }

    fn update(&mut self, bytes: usize, allowed_bytes: usize) {
        let old = self.bytes;
        let new = beyond(UNCOUNTED_BYTES, bytes);
        let backlog = new.saturating_sub(allowed_bytes);
        if new == old && backlog == self.backlog {
            return;
        }

        let recount = |sum: &AtomicUsize, of: fn(usize) -> usize| {
            sum.fetch_add(of(backlog).wrapping_sub(of(self.backlog)), Ordering::Relaxed)
        };
        let total = &*self.total.0;
        total.bytes.fetch_add(new.wrapping_sub(old), Ordering::Relaxed);
        recount(&total.slow_bytes, |bytes| beyond(SLOW_CLIENT_BYTES, bytes));
        recount(&total.slow_clients, |bytes| usize::from(bytes > SLOW_CLIENT_BYTES));

        self.bytes = new;
        self.backlog = backlog;
        self.since =
            (new > 0).then(|| self.since.filter(|_| new >= old).unwrap_or_else(Instant::now));
    }

    /// Since when the client has had unsent output, and has read none of it.
    pub(crate) fn since(&self) -> Option<Instant> {
        self.since
    }

    /// True if a slow client must be disconnected: it exceeds the per-client limit, or the slow
    /// clients exceed their budget and it has more than an equal share, or they exceed twice their
    /// budget.
    pub(crate) fn is_over_limit(&self) -> bool {
        if self.backlog <= SLOW_CLIENT_BYTES {
            return false;
        }
        let Totals { slow_bytes_max, slow_bytes, slow_clients, .. } = &*self.total.0;
        let total = slow_bytes.load(Ordering::Relaxed);
        let fair = slow_bytes_max / slow_clients.load(Ordering::Relaxed).max(1);
        self.backlog > CLIENT_BYTES_MAX
            || total > *slow_bytes_max && self.backlog > fair
            || total > 2 * slow_bytes_max
    }
}

impl Drop for OutputUsage {
    fn drop(&mut self) {
        self.set(0);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TOTAL_BYTES_MAX: usize = 512 << 20;

    fn budget_of(bytes: usize) -> OutputBudget {
        OutputBudget::new(bytes, Arc::new(Backpressure::new(node::LoadLimits::UNLIMITED)))
    }

    /// Adds replies of 1 MiB until the client is at its share. Returns their number.
    fn fill(usage: &mut OutputUsage) -> usize {
        while !usage.exceeds_share(usage.bytes) {
            usage.allow(usage.bytes + MIB);
        }
        usage.bytes / MIB
    }

    #[test]
    fn clients_that_do_not_read_leave_a_share_to_the_next() {
        let budget = budget_of(64 * MIB);
        let mut clients = [(); 5].map(|()| budget.register());
        assert_eq!(clients.each_mut().map(fill), [49, 12, 3, 1, 1]);

        assert_eq!(fill(&mut budget_of(TOTAL_BYTES_MAX).register()), 129);
    }

    #[test]
    fn replies_within_the_share_make_no_client_slow_but_events_do() {
        let budget = budget_of(8 * MIB);
        let mut client = budget.register();
        (1..=100).for_each(|replies| client.allow(replies * MIB));
        client.set(102 * MIB);
        assert!(!client.is_over_limit());

        // What the client has read is no allowance for later events.
        client.set(MIB);
        client.set(10 * MIB);
        assert!(client.is_over_limit());
    }

    /// C-219
    #[test]
    fn a_long_reply_beyond_the_share_makes_a_client_slow_unless_it_is_allowed() {
        let budget = budget_of(64 * MIB);
        let mut clients = [(); 3].map(|()| budget.register());
        clients[1].allow_long_reply();

        for (client, reply_mib) in clients.iter_mut().zip([40, 200, 200]) {
            client.allow(reply_mib * MIB);
        }
        assert_eq!(clients.each_ref().map(OutputUsage::is_over_limit), [false, false, true]);
    }

    #[test]
    fn a_client_that_reads_has_not_lagged_longest() {
        let budget = budget_of(TOTAL_BYTES_MAX);
        let mut reading = budget.register();
        reading.allow(2 * MIB);
        let began = reading.since();

        reading.set(3 * MIB);
        assert_eq!(reading.since(), began);

        let before_read = Instant::now();
        reading.set(2 * MIB);
        assert!(reading.since() >= Some(before_read));
    }

    #[test]
    fn per_client_limit_affects_only_that_client() {
        let budget = budget_of(TOTAL_BYTES_MAX);
        let (mut stalled, mut slow) = (budget.register(), budget.register());
        stalled.set(CLIENT_BYTES_MAX + 1);
        slow.set(CLIENT_BYTES_MAX);
        assert!(stalled.is_over_limit() && !slow.is_over_limit());
    }

    #[test]
    fn total_of_slow_clients_is_bounded() {
        let budget = budget_of(TOTAL_BYTES_MAX);
        let mut shares: Vec<OutputUsage> = (0..4).map(|_| budget.register()).collect();
        shares.iter_mut().for_each(|share| share.set(TOTAL_BYTES_MAX / 4));
        assert!(!shares.iter().any(OutputUsage::is_over_limit));
        let mut more = budget.register();
        more.set(SLOW_CLIENT_BYTES + 1);
        // The client with the least output is spared.
        assert!(shares.iter().all(OutputUsage::is_over_limit) && !more.is_over_limit());
        // A client that keeps up is unaffected.
        assert!(!budget.register().is_over_limit());
        shares.pop();
        assert!(!shares.iter().any(OutputUsage::is_over_limit));
    }
}
