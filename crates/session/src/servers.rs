//! Server selection, rebalancing and reconnect backoff.
//!
//! A server is a number that the shell assigns. It keeps its number when the list changes.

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
        shuffle(&mut order, prng);
        Servers { order, turn: 0, failures: 0 }
    }

    pub(crate) fn count(&self) -> usize {
        self.order.len()
    }

    pub(crate) fn contains(&self, server: usize) -> bool {
        self.order.contains(&server)
    }

    /// Returns the next server to try, without counting an attempt.
    pub(crate) fn peek(&self) -> usize {
        self.order[self.turn % self.order.len()]
    }

    /// Replaces the list with `servers`, which must not be empty. The next server to try is then
    /// the one where a client of `home` belongs.
    pub(crate) fn replace(&mut self, servers: &[usize], home: usize, prng: &mut Prng) {
        let home = rebalance(&self.order, servers, home, prng);
        self.order = servers.to_vec();
        shuffle(&mut self.order, prng);
        self.prefer(home);
        self.failures = 0;
    }

    /// Skips the next server, because the session already uses it.
    pub(crate) fn skip(&mut self) {
        self.turn += 1;
    }

    /// Returns the next server to try.
    pub(crate) fn next(&mut self) -> usize {
        let server = self.peek();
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

fn shuffle(servers: &mut [usize], prng: &mut Prng) {
    for upto in (1..servers.len()).rev() {
        servers.swap(upto, prng.pick(upto + 1));
    }
}

/// Returns the server of `new` for a client of `home`, which is in `old` (ZOOKEEPER-1355).
///
/// If clients were spread evenly over `old`, they are then spread evenly over `new`, and no more of
/// them move than that requires.
fn rebalance(old: &[usize], new: &[usize], home: usize, prng: &mut Prng) -> usize {
    let (kept, added): (Vec<usize>, Vec<usize>) = new.iter().partition(|it| old.contains(it));
    let group = if new.contains(&home) {
        // The share of a remaining server falls from 1/old to 1/new, and the surplus moves.
        if prng.pick(new.len()) < old.len() {
            return home;
        }
        added
    } else {
        // If the list shrinks, each remaining server lacks 1/new - 1/old of all clients. It takes
        // them from the removed/old that must move.
        let lacking = kept.len() * old.len().saturating_sub(new.len());
        let moving = new.len() * (old.len() - kept.len());
        if prng.pick(moving) < lacking { kept } else { added }
    };
    group[prng.pick(group.len())]
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn rebalancing_spreads_clients_evenly_and_moves_the_fewest() {
        const CLIENTS: usize = 8400;
        for seed in 0..200 {
            let mut prng = Prng::new(seed);
            let mut random_list = || {
                let mut all: Vec<usize> = (0..8).collect();
                shuffle(&mut all, &mut prng);
                all.truncate(1 + prng.pick(8));
                all
            };
            let (old, new) = (random_list(), random_list());
            let (mut load, mut moved) = ([0_usize; 8], 0_usize);
            for home in old.iter().copied().cycle().take(CLIENTS) {
                let target = rebalance(&old, &new, home, &mut prng);
                assert!(new.contains(&target), "seed {seed}");
                let is_needless = target != home && new.contains(&home) && old.contains(&target);
                assert!(!is_needless, "seed {seed}: moved between two remaining servers");
                load[target] += 1;
                moved += usize::from(target != home);
            }
            // Five standard deviations.
            let is_near = |actual: usize, expected: usize| actual.abs_diff(expected) < 230;
            assert!(new.iter().all(|it| is_near(load[*it], CLIENTS / new.len())), "seed {seed}");
            let kept = new.iter().filter(|it| old.contains(it)).count();
            let staying = kept * CLIENTS / old.len().max(new.len());
            assert!(is_near(moved, CLIENTS - staying), "seed {seed}: {moved} moved");
        }
    }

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
