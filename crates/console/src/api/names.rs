//! Decodes and orders the names of znodes.

use std::borrow::Cow;
use std::mem;

use percent_encoding::percent_decode_str;

/// Decodes a URL-encoded name, such as Dubbo's.
pub(super) fn decode(name: &str) -> Cow<'_, str> {
    if !name.contains('%') {
        return Cow::Borrowed(name);
    }
    percent_decode_str(name).decode_utf8().unwrap_or(Cow::Borrowed(name))
}

/// Sorts in natural order. Names with equal keys, such as `01` and `1`, are in byte order.
pub(super) fn sort(names: &mut [String]) {
    let mut keys = Vec::new();
    let mut bounds = vec![0];
    for name in &*names {
        push_natural_key(&mut keys, name);
        bounds.push(keys.len());
    }
    let key = |index: usize| &keys[bounds[index]..bounds[index + 1]];

    // Abbreviated keys: the bytes after the common prefix decide most comparisons as one integer.
    let common = (0..names.len()).fold(usize::MAX, |common, index| {
        key(0).iter().zip(key(index)).take(common).take_while(|(one, other)| one == other).count()
    });
    let mut order: Vec<_> =
        (0..names.len()).map(|index| (abbreviate(&key(index)[common..]), index)).collect();

    order.sort_unstable_by_key(|entry| entry.0);
    for ties in order.chunk_by_mut(|one, next| one.0 == next.0) {
        ties.sort_unstable_by_key(|&(_, index)| (key(index), &names[index]));
    }

    let mut sorted: Vec<_> = order.iter().map(|&(_, index)| mem::take(&mut names[index])).collect();
    names.swap_with_slice(&mut sorted);
}

/// The first eight bytes of a key, padded with zeros.
fn abbreviate(key: &[u8]) -> u64 {
    (0..8).fold(0, |head, index| head << 8 | u64::from(key.get(index).copied().unwrap_or(0)))
}

/// Appends a key that orders decoded names by their bytes, and the numbers in them by value.
fn push_natural_key(keys: &mut Vec<u8>, name: &str) {
    let name = decode(name);
    for run in name.as_bytes().chunk_by(|one, next| one.is_ascii_digit() == next.is_ascii_digit()) {
        let rest = &run[run.iter().take_while(|byte| **byte == b'0').count()..];
        if run[0].is_ascii_digit() {
            let [high, low] = u16::try_from(rest.len()).unwrap_or(u16::MAX).to_be_bytes();
            keys.extend_from_slice(&[b'0', high, low]);
        }
        keys.extend_from_slice(rest);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn order_is_natural_with_any_common_prefix() {
        let ends = ["", "0", "%31", "01", "1", "2", "10", "a", "partition-9", "partition-10", "é"];
        for prefix in ["", "a-long-common-prefix-"] {
            for count in 0..=ends.len() {
                let expected: Vec<_> =
                    ends[..count].iter().map(|end| format!("{prefix}{end}")).collect();
                let mut names: Vec<_> = expected.iter().rev().cloned().collect();
                sort(&mut names);
                assert_eq!(names, expected);
            }
        }
    }
}
