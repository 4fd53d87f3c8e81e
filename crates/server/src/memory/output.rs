use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Instant;

use super::{MIB, UNCOUNTED_BYTES};

/// Past this many unsent bytes a client is far behind: the reply that has taken it past the point where it is not read any more is below it.
const SLOW_CLIENT_BYTES: usize = 3 * MIB;

/// Past this many nothing more is appended for it and it is cut off: its events cannot be dropped, and memory is everybody's.
const CLIENT_BYTES_MAX: usize = 160 * MIB;

/// What clients have not taken.
#[derive(Clone, Debug)]
pub(crate) struct OutputBudget(Arc<Totals>);

#[derive(Debug, Default)]
struct Totals {
    bytes: AtomicUsize,
    /// The longest reply or request so far.
    longest: AtomicUsize,
    /// Of those who are far behind.
    slow_bytes_max: usize,
    slow_bytes: AtomicUsize,
    slow_clients: AtomicUsize,
}

/// One client's share of it.
#[derive(Debug)]
pub(crate) struct OutputUsage {
    total: OutputBudget,
    bytes: usize,
    since: Option<Instant>,
}

impl OutputBudget {
    /// Those who are far behind may have so many bytes together.
    pub(super) fn new(slow_bytes_max: usize) -> OutputBudget {
        OutputBudget(Arc::new(Totals { slow_bytes_max, ..Totals::default() }))
    }

    pub(crate) fn register(&self) -> OutputUsage {
        OutputUsage { total: self.clone(), bytes: 0, since: None }
    }

    /// A reply may be so long.
    pub(crate) fn record_length(&self, bytes: usize) {
        if bytes > UNCOUNTED_BYTES && bytes > self.0.longest.load(Ordering::Relaxed) {
            self.0.longest.fetch_max(bytes, Ordering::Relaxed);
        }
    }

    /// Whether a client can be given so many replies at once without being cut off for them, if they are as long as znodes are here.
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
    /// Notes how much the client is behind.
    pub(crate) fn set(&mut self, bytes: usize) {
        let (old, new) = (self.bytes, beyond(UNCOUNTED_BYTES, bytes));
        if new == old {
            return;
        }
        let recount = |sum: &AtomicUsize, of: fn(usize) -> usize| {
            sum.fetch_add(of(new).wrapping_sub(of(old)), Ordering::Relaxed)
        };
        let total = &*self.total.0;
        recount(&total.bytes, |bytes| bytes);
        recount(&total.slow_bytes, |bytes| beyond(SLOW_CLIENT_BYTES, bytes));
        recount(&total.slow_clients, |bytes| usize::from(bytes > SLOW_CLIENT_BYTES));
        self.bytes = new;
        self.since = (new > 0).then(|| self.since.unwrap_or_else(Instant::now));
    }

    pub(crate) fn total(&self) -> &OutputBudget {
        &self.total
    }

    /// Since when it is behind, if it is.
    pub(crate) fn since(&self) -> Option<Instant> {
        self.since
    }

    /// Whether the client is to be cut off: it has too much by itself, or more than its part of what those may have who are far behind. If
    /// that does not help, it may be any of them.
    pub(crate) fn is_over_limit(&self) -> bool {
        if self.bytes <= SLOW_CLIENT_BYTES {
            return false;
        }
        let Totals { slow_bytes_max, slow_bytes, slow_clients, .. } = &*self.total.0;
        let total = slow_bytes.load(Ordering::Relaxed);
        let fair = slow_bytes_max / slow_clients.load(Ordering::Relaxed).max(1);
        self.bytes > CLIENT_BYTES_MAX
            || total > *slow_bytes_max && self.bytes > fair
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
        // Who has least does not suffer for the others.
        assert!(shares.iter().all(OutputUsage::is_over_limit) && !more.is_over_limit());
        // Who takes everything that comes has nothing to do with it.
        assert!(!budget.register().is_over_limit());
        shares.pop();
        assert!(!shares.iter().any(OutputUsage::is_over_limit));
    }
}
