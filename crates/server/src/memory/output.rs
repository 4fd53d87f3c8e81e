//! Accounts for replies and events that clients have not read yet, and decides when a slow client
//! is disconnected.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Instant;

use super::{MIB, UNCOUNTED_BYTES};

/// Unsent bytes above which a client is slow. A client that only exceeded the pause threshold by
/// one reply stays below it.
const SLOW_CLIENT_BYTES: usize = 3 * MIB;

/// Unsent bytes above which a client is always disconnected. Its watch events cannot be dropped,
/// and memory is shared.
const CLIENT_BYTES_MAX: usize = 160 * MIB;

/// The unsent output of all clients.
#[derive(Clone, Debug)]
pub(crate) struct OutputBudget(Arc<Totals>);

#[derive(Debug, Default)]
struct Totals {
    bytes: AtomicUsize,
    /// Size of the largest reply or request so far.
    longest: AtomicUsize,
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
    /// The longest reply since the client last caught up; `None` if no reply is exempt.
    long_reply: Option<u32>,
    since: Option<Instant>,
}

impl OutputBudget {
    /// Creates a budget in which all slow clients together may have `slow_bytes_max` unsent.
    pub(crate) fn new(slow_bytes_max: usize) -> OutputBudget {
        OutputBudget(Arc::new(Totals { slow_bytes_max, ..Totals::default() }))
    }

    pub(crate) fn register(&self) -> OutputUsage {
        OutputUsage { total: self.clone(), bytes: 0, backlog: 0, long_reply: None, since: None }
    }

    /// Records a size that future replies may reach.
    pub(crate) fn record_length(&self, bytes: usize) {
        if bytes > UNCOUNTED_BYTES && bytes > self.0.longest.load(Ordering::Relaxed) {
            self.0.longest.fetch_max(bytes, Ordering::Relaxed);
        }
    }

    /// True if this many replies of the largest size seen could be sent at once without getting the
    /// client disconnected.
    pub(crate) fn has_room_for(&self, replies: usize) -> bool {
        replies * self.0.longest.load(Ordering::Relaxed).min(MIB) <= self.0.slow_bytes_max / 2
    }

    pub(crate) fn bytes(&self) -> usize {
        self.0.bytes.load(Ordering::Relaxed)
    }
}

fn beyond(floor: usize, bytes: usize) -> usize {
    if bytes > floor { bytes } else { 0 }
}

impl OutputUsage {
    /// Exempts one reply at a time from the limits of slow clients. One of Keeper's can exceed them
    /// before the client could read any of it (C-219). The limit on all output still applies.
    pub(crate) fn allow_long_reply(&mut self) {
        self.long_reply = Some(0);
    }

    /// Records the size of output that was appended at once.
    pub(crate) fn record_reply(&mut self, bytes: usize) {
        self.total.record_length(bytes);
        if bytes > SLOW_CLIENT_BYTES && self.long_reply.is_some() {
            self.long_reply = self.long_reply.max(bytes.try_into().ok());
            self.set(self.bytes + bytes);
        }
    }

    /// Updates the client's unsent bytes.
    pub(crate) fn set(&mut self, bytes: usize) {
        let old = self.bytes;
        let new = beyond(UNCOUNTED_BYTES, bytes);
        if new == old {
            return;
        }

        self.long_reply = self.long_reply.map(|it| if new > 0 { it } else { 0 });
        let backlog = new.saturating_sub(self.long_reply.unwrap_or(0) as usize);

        let recount = |sum: &AtomicUsize, of: fn(usize) -> usize| {
            sum.fetch_add(of(backlog).wrapping_sub(of(self.backlog)), Ordering::Relaxed)
        };
        let total = &*self.total.0;
        total.bytes.fetch_add(new.wrapping_sub(old), Ordering::Relaxed);
        recount(&total.slow_bytes, |bytes| beyond(SLOW_CLIENT_BYTES, bytes));
        recount(&total.slow_clients, |bytes| usize::from(bytes > SLOW_CLIENT_BYTES));

        self.bytes = new;
        self.backlog = backlog;
        self.since = (new > 0).then(|| self.since.unwrap_or_else(Instant::now));
    }

    /// When the client began to lag, if it does.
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

    #[test]
    fn per_client_limit_affects_only_that_client() {
        let budget = OutputBudget::new(TOTAL_BYTES_MAX);
        let (mut stalled, mut slow) = (budget.register(), budget.register());
        stalled.set(CLIENT_BYTES_MAX + 1);
        slow.set(CLIENT_BYTES_MAX);
        assert!(stalled.is_over_limit() && !slow.is_over_limit());
    }

    #[test]
    fn total_of_slow_clients_is_bounded() {
        let budget = OutputBudget::new(TOTAL_BYTES_MAX);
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
