use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Instant;

use super::{MIB, USUAL_BYTES};

/// Past this many unsent bytes a client is far behind: the reply that has taken it past the point where it is not read any more is below it.
const FAR_BYTES: usize = 3 * MIB;

/// Past this many nothing more is appended for it and it is cut off: its events cannot be dropped, and memory is everybody's.
const CLIENT_BYTES_MAX: usize = 160 * MIB;

/// What clients have not taken.
#[derive(Clone, Debug)]
pub(crate) struct Arrears(Arc<Together>);

#[derive(Debug, Default)]
struct Together {
    bytes: AtomicUsize,
    /// The longest reply or request so far.
    longest: AtomicUsize,
    /// Of those who are far behind.
    far_bytes_max: usize,
    far_bytes: AtomicUsize,
    far_clients: AtomicUsize,
}

/// One client's share of it.
#[derive(Debug)]
pub(crate) struct Share {
    together: Arrears,
    bytes: usize,
    since: Option<Instant>,
}

impl Arrears {
    /// Those who are far behind may have so many bytes together.
    pub(super) fn new(far_bytes_max: usize) -> Arrears {
        Arrears(Arc::new(Together { far_bytes_max, ..Together::default() }))
    }

    pub(crate) fn share(&self) -> Share {
        Share { together: self.clone(), bytes: 0, since: None }
    }

    /// A reply may be so long.
    pub(crate) fn note_length(&self, bytes: usize) {
        if bytes > USUAL_BYTES && bytes > self.0.longest.load(Ordering::Relaxed) {
            self.0.longest.fetch_max(bytes, Ordering::Relaxed);
        }
    }

    /// Whether a client can be given so many replies at once without being cut off for them, if they are as long as znodes are here.
    pub(crate) fn has_room_for(&self, replies: usize) -> bool {
        replies * self.0.longest.load(Ordering::Relaxed).min(MIB) <= self.0.far_bytes_max / 2
    }

    pub(crate) fn bytes(&self) -> usize {
        self.0.bytes.load(Ordering::Relaxed)
    }
}

fn beyond(floor: usize, bytes: usize) -> usize {
    if bytes > floor { bytes } else { 0 }
}

impl Share {
    /// Notes how much the client is behind.
    pub(crate) fn set(&mut self, bytes: usize) {
        let (old, new) = (self.bytes, beyond(USUAL_BYTES, bytes));
        if new == old {
            return;
        }
        let recount = |sum: &AtomicUsize, of: fn(usize) -> usize| {
            sum.fetch_add(of(new).wrapping_sub(of(old)), Ordering::Relaxed)
        };
        let together = &*self.together.0;
        recount(&together.bytes, |bytes| bytes);
        recount(&together.far_bytes, |bytes| beyond(FAR_BYTES, bytes));
        recount(&together.far_clients, |bytes| usize::from(bytes > FAR_BYTES));
        self.bytes = new;
        self.since = (new > 0).then(|| self.since.unwrap_or_else(Instant::now));
    }

    pub(crate) fn together(&self) -> &Arrears {
        &self.together
    }

    /// Since when it is behind, if it is.
    pub(crate) fn since(&self) -> Option<Instant> {
        self.since
    }

    /// Whether the client is to be cut off: it has too much by itself, or more than its part of what those may have who are far behind. If
    /// that does not help, it may be any of them.
    pub(crate) fn is_too_much(&self) -> bool {
        if self.bytes <= FAR_BYTES {
            return false;
        }
        let Together { far_bytes_max, far_bytes, far_clients, .. } = &*self.together.0;
        let together = far_bytes.load(Ordering::Relaxed);
        let fair = far_bytes_max / far_clients.load(Ordering::Relaxed).max(1);
        self.bytes > CLIENT_BYTES_MAX
            || together > *far_bytes_max && self.bytes > fair
            || together > 2 * far_bytes_max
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

    const TOGETHER_BYTES_MAX: usize = 512 << 20;

    #[test]
    fn who_is_far_behind_is_cut_off_alone() {
        let arrears = Arrears::new(TOGETHER_BYTES_MAX);
        let (mut deaf, mut slow) = (arrears.share(), arrears.share());
        deaf.set(CLIENT_BYTES_MAX + 1);
        slow.set(CLIENT_BYTES_MAX);
        assert!(deaf.is_too_much() && !slow.is_too_much());
    }

    #[test]
    fn together_they_are_bounded_too() {
        let arrears = Arrears::new(TOGETHER_BYTES_MAX);
        let mut shares: Vec<Share> = (0..4).map(|_| arrears.share()).collect();
        shares.iter_mut().for_each(|share| share.set(TOGETHER_BYTES_MAX / 4));
        assert!(!shares.iter().any(Share::is_too_much));
        let mut more = arrears.share();
        more.set(FAR_BYTES + 1);
        // Who has least does not suffer for the others.
        assert!(shares.iter().all(Share::is_too_much) && !more.is_too_much());
        // Who takes everything that comes has nothing to do with it.
        assert!(!arrears.share().is_too_much());
        shares.pop();
        assert!(!shares.iter().any(Share::is_too_much));
    }
}
