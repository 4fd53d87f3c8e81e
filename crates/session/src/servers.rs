//! Server selection and reconnect backoff.

use alloc::vec::Vec;

use base::Prng;

/// Maximum backoff before a connection attempt.
const BACKOFF_MS_MAX: u64 = 1000;
/// Base of the backoff bound, which doubles with each failed round.
const BACKOFF_BASE_MS: u64 = 50;

/// Round-robin over the servers, shuffled once so that clients spread out. Backoff starts only
/// after a whole round has failed.
#[derive(Clone, Debug)]
pub(crate) struct Servers {
    order: Vec<usize>,
    /// Position of the next attempt in the rotation.
    turn: usize,
    /// Attempts since the last reply from a server.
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

    /// Returns the next server to try.
    pub(crate) fn next(&mut self) -> usize {
        let server = self.order[self.turn % self.order.len()];
        self.turn += 1;
        self.failures += 1;
        server
    }

    /// Makes `server` the next one to try.
    pub(crate) fn prefer(&mut self, server: usize) {
        if let Some(index) = self.order.iter().position(|it| *it == server) {
            self.turn = index;
        }
    }

    /// Resets the backoff after a reply.
    pub(crate) fn succeeded(&mut self) {
        self.failures = 0;
    }

    /// Returns a random delay before the next attempt.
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
