//! Random mutation of inputs for the seeded tests.

use base::Prng;

/// Boundary values for lengths, versions and counts.
const BOUNDARY_VALUES: [i32; 8] = [-1, 0, 1, 255, 0xf_ffff, 0x10_0000, i32::MAX, i32::MIN];

/// Applies one to eight random mutations. A mutation may splice in a part of `other`.
pub fn mutate(bytes: &mut Vec<u8>, other: &[u8], prng: &mut Prng) {
    for _ in 0..1 + prng.below(8) {
        let offset = below(prng, bytes.len() + 1);
        let upto = (offset + 1 + below(prng, 16)).min(bytes.len());
        match prng.below(8) {
            0 | 1 => {
                if let Some(byte) = bytes.get_mut(offset) {
                    *byte ^= 1 << prng.below(8);
                }
            }
            2 => {
                if let Some(byte) = bytes.get_mut(offset) {
                    *byte = prng.bits().to_be_bytes()[0];
                }
            }
            3 | 4 => {
                let number = BOUNDARY_VALUES[below(prng, BOUNDARY_VALUES.len())].to_be_bytes();
                let end = (offset + number.len()).min(bytes.len());
                bytes.splice(offset..end, number);
            }
            5 => drop(bytes.drain(offset..upto.max(offset))),
            6 => {
                let duplicate = bytes[offset..upto.max(offset)].to_vec();
                bytes.splice(offset..offset, duplicate);
            }
            _ => {
                let from = below(prng, other.len() + 1);
                bytes.splice(offset..offset, other[from..].iter().take(64).copied());
            }
        }
    }
}

fn below(prng: &mut Prng, bound: usize) -> usize {
    usize::try_from(prng.below(bound as u64)).unwrap_or(0)
}
