use alloc::vec::Vec;

use base::Prng;

/// The longest pause before an attempt to connect, in milliseconds.
const BACKOFF_MS_MAX: u64 = 1000;
/// The pause after all servers were tried once, at most, in milliseconds; it doubles each time.
const BACKOFF_BASE_MS: u64 = 50;

/// The order in which servers are tried: drawn once, so that clients spread over them, then round
/// and round. Only after a whole round without a session is there a pause before each attempt.
#[derive(Clone, Debug)]
pub(crate) struct Servers {
    order: Vec<usize>,
    /// Attempts so far.
    turn: usize,
    /// Attempts since a server last served.
    failures: usize,
}

impl Servers {
    pub(crate) fn new(count: usize, prng: &mut Prng) -> Servers {
        let mut order: Vec<usize> = (0..count).collect();
        for upto in (1..order.len()).rev() {
            let other = usize::try_from(prng.below(upto as u64 + 1)).unwrap_or(upto);
            order.swap(upto, other);
        }
        Servers { order, turn: 0, failures: 0 }
    }

    pub(crate) fn count(&self) -> usize {
        self.order.len()
    }

    /// The next to try.
    pub(crate) fn next(&mut self) -> usize {
        let server = self.order[self.turn % self.order.len()];
        self.turn += 1;
        self.failures += 1;
        server
    }

    /// Has this one be the next.
    pub(crate) fn prefer(&mut self, server: usize) {
        if let Some(index) = self.order.iter().position(|it| *it == server) {
            self.turn = index;
        }
    }

    /// The one that was tried last serves.
    pub(crate) fn succeeded(&mut self) {
        self.failures = 0;
    }

    /// How long to wait before the next attempt, in milliseconds.
    pub(crate) fn backoff_ms(&self, prng: &mut Prng) -> u64 {
        match self.failures / self.order.len() {
            0 => 0,
            rounds => prng.below(BACKOFF_MS_MAX.min(BACKOFF_BASE_MS << rounds.min(16))),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn backoff_starts_after_one_full_round() {
        let mut prng = Prng::new(1);
        let mut servers = Servers::new(5, &mut prng);
        let tried: BTreeSet<usize> = (0..5)
            .map(|_| {
                assert_eq!(servers.backoff_ms(&mut prng), 0);
                servers.next()
            })
            .collect();
        assert_eq!(tried.len(), 5);
        let pauses: Vec<u64> = (0..50).map(|_| servers.backoff_ms(&mut prng)).collect();
        assert!(pauses.iter().all(|pause| *pause < 100) && pauses.iter().any(|pause| *pause > 0));
        servers.succeeded();
        assert_eq!(servers.backoff_ms(&mut prng), 0);
    }
}
