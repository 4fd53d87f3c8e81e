use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

/// So much a connection may hold without being counted: most never touch what all threads share.
const USUAL_BYTES: usize = 16 << 10;

/// Memory of one kind that connections hold, and how much of it they may.
#[derive(Clone, Debug)]
pub(crate) struct Budget(Arc<Together>);

#[derive(Debug, Default)]
struct Together {
    client_bytes_max: usize,
    bytes_max: usize,
    bytes: AtomicUsize,
    clients: AtomicUsize,
}

/// One client's share of it.
#[derive(Debug)]
pub(crate) struct Share {
    together: Budget,
    bytes: usize,
}

impl Budget {
    /// So many bytes for one client, and so many for all.
    pub(crate) fn new(client_bytes_max: usize, bytes_max: usize) -> Budget {
        Budget(Arc::new(Together { client_bytes_max, bytes_max, ..Together::default() }))
    }

    pub(crate) fn share(&self) -> Share {
        Share { together: self.clone(), bytes: 0 }
    }
}

impl Share {
    /// Notes how much the client holds.
    pub(crate) fn set(&mut self, bytes: usize) {
        let bytes = if bytes > USUAL_BYTES { bytes } else { 0 };
        if bytes != self.bytes {
            let Together { bytes: together, clients, .. } = &*self.together.0;
            together.fetch_add(bytes, Ordering::Relaxed);
            together.fetch_sub(self.bytes, Ordering::Relaxed);
            clients.fetch_add(usize::from(bytes > 0), Ordering::Relaxed);
            clients.fetch_sub(usize::from(self.bytes > 0), Ordering::Relaxed);
            self.bytes = bytes;
        }
    }

    /// Whether the client is to be cut off: it has too much by itself, or more than its part of what all may have. If that does not help, it
    /// may be anybody.
    pub(crate) fn is_too_much(&self) -> bool {
        if self.bytes == 0 {
            return false;
        }
        let Together { client_bytes_max, bytes_max, bytes, clients } = &*self.together.0;
        let together = bytes.load(Ordering::Relaxed);
        let fair = bytes_max / clients.load(Ordering::Relaxed).max(1);
        self.bytes > *client_bytes_max
            || together > *bytes_max && self.bytes > fair
            || together > 2 * bytes_max
    }
}

impl Drop for Share {
    fn drop(&mut self) {
        self.set(0);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const CLIENT_BYTES_MAX: usize = 160 << 20;
    const TOGETHER_BYTES_MAX: usize = 512 << 20;

    #[test]
    fn who_is_far_behind_is_cut_off_alone() {
        let budget = Budget::new(CLIENT_BYTES_MAX, TOGETHER_BYTES_MAX);
        let (mut deaf, mut slow) = (budget.share(), budget.share());
        deaf.set(CLIENT_BYTES_MAX + 1);
        slow.set(CLIENT_BYTES_MAX);
        assert!(deaf.is_too_much() && !slow.is_too_much());
    }

    #[test]
    fn together_they_are_bounded_too() {
        let budget = Budget::new(CLIENT_BYTES_MAX, TOGETHER_BYTES_MAX);
        let mut shares: Vec<Share> = (0..4).map(|_| budget.share()).collect();
        shares.iter_mut().for_each(|share| share.set(TOGETHER_BYTES_MAX / 4));
        assert!(!shares.iter().any(Share::is_too_much));
        let mut more = budget.share();
        more.set(USUAL_BYTES + 1);
        // Who has least does not suffer for the others.
        assert!(shares.iter().all(Share::is_too_much) && !more.is_too_much());
        // Who takes everything that comes has nothing to do with it.
        assert!(!budget.share().is_too_much());
        shares.pop();
        assert!(!shares.iter().any(Share::is_too_much));
    }
}
