//! 128-bit state fingerprints for the model checker. Collisions are assumed not to occur.

use std::cell::OnceCell;
use std::hash::{Hash, Hasher};
use std::ops::{Deref, DerefMut};
use std::rc::Rc;

pub(super) fn fingerprint(value: &impl Hash) -> u128 {
    let mut fingerprinter = Fingerprinter(u128::MAX / 3);
    value.hash(&mut fingerprinter);
    fingerprinter.0
}

/// A copy-on-write part of a state, with a cached fingerprint. Most steps leave most parts
/// unchanged.
#[derive(Clone, Debug, Default)]
pub(super) struct Fingerprinted<T>(Rc<(T, OnceCell<u128>)>);

impl<T> Deref for Fingerprinted<T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.0.0
    }
}

impl<T: Clone> DerefMut for Fingerprinted<T> {
    fn deref_mut(&mut self) -> &mut T {
        let (value, fingerprint) = Rc::make_mut(&mut self.0);
        fingerprint.take();
        value
    }
}

impl<T: Hash> Hash for Fingerprinted<T> {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        let (value, known) = &*self.0;
        known.get_or_init(|| fingerprint(value)).hash(hasher);
    }
}

/// Hashes a word at a time, because hashing dominates the run time.
struct Fingerprinter(u128);

impl Hasher for Fingerprinter {
    fn write(&mut self, bytes: &[u8]) {
        for chunk in bytes.chunks(8) {
            self.write_u64(chunk.iter().fold(0, |word, byte| word << 8 | u64::from(*byte)));
        }
    }

    fn write_u64(&mut self, word: u64) {
        // The multiplier of the 128-bit PCG generators.
        const MULTIPLIER: u128 = 0x2360_ed05_1fc6_5da4_4385_df64_9fcc_f645;
        self.0 = (self.0 ^ u128::from(word)).wrapping_mul(MULTIPLIER);
        self.0 ^= self.0 >> 67;
    }

    fn write_usize(&mut self, word: usize) {
        self.write_u64(word as u64);
    }

    fn finish(&self) -> u64 {
        unreachable!("the fingerprint uses the full hash state")
    }
}
