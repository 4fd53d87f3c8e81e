//! Unsigned fields that some peers send as signed, and that the library would reject.
//!
//! A read-only domain controller puts its number in the upper half of a key version, sends the result
//! as a signed number, and expects it back in that form. Old clients do so with sequence numbers.

use kerbcore::der::{Der, TAG_SEQUENCE, context_tag, encode_integer, tlv};

/// The way from a `Ticket` to its key version.
pub(super) const KEY_VERSION: [u8; 2] = [3, 1];

/// Rewrites the integer that the field numbers in `path` lead to, if it is negative.
pub(super) fn to_unsigned(message: &[u8], path: &[u8]) -> Vec<u8> {
    let convert =
        |value| Some(i32::try_from(value).ok().filter(|it| *it < 0)?.cast_unsigned().into());
    rewrite(message, path, convert).unwrap_or_else(|| message.into())
}

/// Reverses [`to_unsigned`].
pub(super) fn to_signed(message: &[u8], path: &[u8]) -> Vec<u8> {
    let convert = |value| Some(u32::try_from(value).ok()?.cast_signed().into());
    rewrite(message, path, convert).unwrap_or_else(|| message.into())
}

/// Each level is a `SEQUENCE`, possibly within an application tag. `path` bounds the recursion.
fn rewrite(value: &[u8], path: &[u8], convert: fn(i64) -> Option<i64>) -> Option<Vec<u8>> {
    let Some((&number, rest)) = path.split_first() else {
        return convert(Der::new(value).read_integer().ok()?).map(encode_integer);
    };

    let (outer, mut content) = Der::new(value).read_tlv().ok()?;
    if outer != TAG_SEQUENCE {
        content = Der::new(content).expect(TAG_SEQUENCE).ok()?;
    }

    let mut fields = Der::new(content);
    let mut rewritten = Vec::new();
    while !fields.is_empty() {
        let (tag, field) = fields.read_tlv().ok()?;
        rewritten.extend(match tag == context_tag(number) {
            true => tlv(tag, &rewrite(field, rest, convert)?),
            false => tlv(tag, field),
        });
    }

    let sequence = tlv(TAG_SEQUENCE, &rewritten);
    Some(if outer == TAG_SEQUENCE { sequence } else { tlv(outer, &sequence) })
}
