//! The source of latencies and of other accidents of timing.

use std::ops::{Deref, DerefMut};

use base::Prng;

/// A generator whose delays a script can fix, so that one more packet does not change all later
/// timing. Seeds and other draws of the inner generator stay random.
#[derive(Debug)]
pub(crate) struct Jitter {
    prng: Prng,
    pub(crate) is_fixed: bool,
}

impl Jitter {
    pub(crate) fn new(prng: Prng) -> Jitter {
        Jitter { prng, is_fixed: false }
    }

    /// A number in `0..bound`; the middle one if fixed.
    pub(crate) fn below(&mut self, bound: u64) -> u64 {
        if self.is_fixed { bound / 2 } else { self.prng.below(bound) }
    }

    /// True once in `n` draws on average; never if fixed.
    pub(crate) fn one_in(&mut self, n: u64) -> bool {
        !self.is_fixed && self.prng.one_in(n)
    }
}

impl Deref for Jitter {
    type Target = Prng;

    fn deref(&self) -> &Prng {
        &self.prng
    }
}

impl DerefMut for Jitter {
    fn deref_mut(&mut self) -> &mut Prng {
        &mut self.prng
    }
}
