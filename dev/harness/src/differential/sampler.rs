//! Random choices derived from one seed.

use base::Prng;

/// A source of random choices.
#[derive(Debug)]
pub struct Sampler(Prng);

impl Sampler {
    /// Creates a sampler whose choices depend only on `seed`.
    #[must_use]
    pub fn new(seed: u64) -> Sampler {
        Sampler(Prng::new(seed))
    }

    /// Returns a number in `0..bound`.
    pub fn below(&mut self, bound: usize) -> usize {
        let bound = u64::try_from(bound).unwrap_or(u64::MAX);
        usize::try_from(self.0.below(bound)).unwrap_or(0)
    }

    /// Returns true with a probability of `percent` in 100.
    pub fn chance(&mut self, percent: u64) -> bool {
        self.0.below(100) < percent
    }

    /// Returns one of `items`, chosen uniformly.
    ///
    /// # Panics
    /// Panics if `items` is empty.
    pub fn choose<T: Clone>(&mut self, items: &[T]) -> T {
        items[self.below(items.len())].clone()
    }

    /// Returns one of `items`, with a probability proportional to its weight.
    ///
    /// # Panics
    /// Panics if all weights are zero.
    pub fn weighted<T: Copy>(&mut self, items: &[(u32, T)]) -> T {
        let total: u64 = items.iter().map(|(weight, _)| u64::from(*weight)).sum();
        let mut at = self.0.below(total);
        for (weight, item) in items {
            match at.checked_sub(u64::from(*weight)) {
                Some(rest) => at = rest,
                None => return *item,
            }
        }
        unreachable!("a draw lies below the sum of the weights")
    }

    /// Returns znode data: usually short, sometimes empty, null or long.
    pub fn data(&mut self) -> Option<Vec<u8>> {
        let len = match self.below(100) {
            0..5 => return None,
            5..10 => 0,
            10..97 => 1 + self.below(24),
            _ => 1 + self.below(6000),
        };
        Some((0..len).map(|_| self.choose(b"abcdefgh\0\xff")).collect())
    }

    /// Returns `body` truncated, or with an invalid length in its first four bytes.
    pub fn corrupt(&mut self, body: &[u8]) -> Vec<u8> {
        let mut body = body.to_vec();
        if body.len() >= 4 && self.chance(35) {
            let length: i32 = self.choose(&[-2, i32::MIN, i32::MAX, 0x7fff_fff0, 3_000_000]);
            body[..4].copy_from_slice(&length.to_be_bytes());
        } else {
            body.truncate(self.below(body.len()));
        }
        body
    }
}
