//! Self-verifying znode values.
//!
//! A value starts with the key number and the write number, eight bytes each, and the rest is
//! computed from both. A reader can therefore detect a value that belongs to another key, was never
//! sent, or is torn. Values shorter than sixteen bytes are truncated, and only their length is
//! checked.

use crate::error::BenchError;

/// Size of the key number and write number.
const HEADER_BYTES: usize = 16;

/// Appends the value of write number `write` to `key`, `length` bytes long.
#[inline]
pub(crate) fn append(out: &mut Vec<u8>, key: u64, write: u64, length: usize) {
    let end = out.len() + length;
    out.reserve(length + 24);
    out.extend_from_slice(&key.to_be_bytes());
    out.extend_from_slice(&write.to_be_bytes());
    let mut filler = Filler::of(key, write);
    while out.len() < end {
        out.extend_from_slice(&filler.next());
    }
    out.truncate(end);
}

/// Checks that [`append`] produced `value` for `key` and `length`, with a write number of at most
/// `last_write`.
#[inline]
pub(crate) fn check(
    value: &[u8],
    key: u64,
    length: usize,
    last_write: u64,
) -> Result<(), BenchError> {
    if value.len() != length {
        return Err(BenchError::ValueLength { expected: length, found: value.len() });
    }

    let Some((header, rest)) = value.split_first_chunk::<HEADER_BYTES>() else {
        return Ok(());
    };
    let (found, write) = header.split_at(HEADER_BYTES / 2);
    let number = |bytes: &[u8]| u64::from_be_bytes(bytes.try_into().expect("eight bytes"));
    let found = number(found);
    let write = number(write);
    if found != key {
        return Err(BenchError::Value { key, fault: "belongs to another key" });
    }
    if write > last_write {
        return Err(BenchError::Value { key, fault: "was never written" });
    }

    let mut filler = Filler::of(key, write);
    let (words, end) = rest.as_chunks();
    if words.iter().all(|word| filler.next() == *word) && filler.next().starts_with(end) {
        Ok(())
    } else {
        Err(BenchError::Value { key, fault: "is torn" })
    }
}

/// Generates the words after the header. They are cheap to compute and depend on key, write and
/// position.
struct Filler(u64);

impl Filler {
    fn of(key: u64, write: u64) -> Self {
        Self(key.wrapping_mul(0xff51_afd7_ed55_8ccd) ^ write.wrapping_mul(0xc4ce_b9fe_1a85_ec53))
    }

    fn next(&mut self) -> [u8; 8] {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        self.0.to_be_bytes()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn value(key: u64, write: u64, length: usize) -> Vec<u8> {
        let mut out = Vec::new();
        append(&mut out, key, write, length);
        assert_eq!(out.len(), length);
        out
    }

    #[test]
    fn accepts_written_values() {
        for length in [0, 1, 8, 15, 16, 17, 23, 24, 100, 1000] {
            check(&value(7, 3, length), 7, length, 3).unwrap();
        }
    }

    #[test]
    fn detects_wrong_values() {
        let good = value(7, 3, 100);
        let fault =
            |value: &[u8], key, length, last_write| match check(value, key, length, last_write) {
                Err(BenchError::Value { fault, .. }) => fault,
                Err(BenchError::ValueLength { .. }) => "length",
                other => panic!("{other:?}"),
            };
        assert_eq!(fault(&good, 8, 100, 3), "belongs to another key");
        assert_eq!(fault(&good, 7, 100, 2), "was never written");
        assert_eq!(fault(&good, 7, 99, 3), "length");
        for at in 16..100 {
            let mut torn = good.clone();
            torn[at] ^= 1;
            assert_eq!(fault(&torn, 7, 100, 3), "is torn", "byte {at}");
        }
    }

    #[test]
    fn detects_torn_value() {
        let (older, newer) = (value(7, 3, 100), value(7, 4, 100));
        let mixed = [&newer[..60], &older[60..]].concat();
        assert!(matches!(check(&mixed, 7, 100, 9), Err(BenchError::Value { .. })));
    }
}
