//! Decodes and orders the names of znodes.

use std::borrow::Cow;

use percent_encoding::percent_decode_str;

/// Decodes a URL-encoded name, such as Dubbo's.
pub(super) fn decode(name: &str) -> Cow<'_, str> {
    percent_decode_str(name).decode_utf8().unwrap_or(Cow::Borrowed(name))
}

/// Sorts in natural order. Names with equal keys, such as `01` and `1`, are in byte order.
pub(super) fn sort(names: &mut [String]) {
    names.sort_unstable();
    names.sort_by_cached_key(|name| natural_key(name));
}

/// A key that orders decoded names by their bytes, and the numbers in them by value.
fn natural_key(name: &str) -> Vec<u8> {
    let (name, mut key) = (decode(name), Vec::with_capacity(name.len() + 3));
    for run in name.as_bytes().chunk_by(|one, next| one.is_ascii_digit() == next.is_ascii_digit()) {
        let rest = &run[run.iter().take_while(|byte| **byte == b'0').count()..];
        if run[0].is_ascii_digit() {
            key.push(b'0');
            key.extend(u16::try_from(rest.len()).unwrap_or(u16::MAX).to_be_bytes());
        }
        key.extend_from_slice(rest);
    }
    key
}
