//! Guesses the charset of a value, and encodes characters for the editor, since a browser can
//! encode only UTF-8.

use std::borrow::Cow;

use encoding_rs::{Encoding, GBK};
use serde_json::json;

use super::{Arguments, Reply};
use crate::error::ApiError;

/// The limit on one request, because encoding a Chinese character searches a table.
const CHARACTERS_MAX: usize = 256;

/// The most bytes that are left of a character that is cut off.
const PARTIAL_BYTES_MAX: usize = 3;

/// Names the charset of `data`, which is not UTF-8. With `isCut`, it may end within a character.
pub(super) fn detect(arguments: &Arguments) -> Reply {
    let bytes = arguments.bytes("data")?.unwrap_or_default();
    let cut_max = if arguments.flag("isCut") { PARTIAL_BYTES_MAX.min(bytes.len()) } else { 0 };
    let found = (0..=cut_max).find_map(|cut| guess(&bytes[..bytes.len() - cut]));
    Ok(json!({ "charset": found.map(|(encoding, _)| encoding.name()) }))
}

/// Returns the bytes of each character of `text`, or null for one that the charset lacks.
pub(super) fn encode(arguments: &Arguments) -> Reply {
    let encoding = Encoding::for_label(arguments.text("charset")?.as_bytes());
    let encoding = encoding.ok_or_else(|| ApiError::invalid("unknown charset"))?;
    let text = arguments.text("text")?;
    if text.chars().count() > CHARACTERS_MAX {
        return Err(ApiError::invalid(format!("text has more than {CHARACTERS_MAX} characters")));
    }

    let codes = text.chars().map(|character| {
        // The encoder substitutes silently, as `\` for `¥` in Shift_JIS.
        let character = character.to_string();
        let bytes = encoding.encode(&character).0.into_owned();
        let is_exact = encoding.decode_without_bom_handling(&bytes).0 == character;
        is_exact.then_some(bytes)
    });
    Ok(json!({ "codes": Vec::from_iter(codes) }))
}

/// Converts a value whose charset can be guessed. Other values stay.
pub(super) fn to_utf8(bytes: &[u8]) -> Cow<'_, [u8]> {
    if str::from_utf8(bytes).is_ok() {
        return bytes.into();
    }
    guess(bytes).map_or(bytes.into(), |(_, text)| text.into_owned().into_bytes().into())
}

/// Recognizes a byte order mark, and common Chinese text in GBK. Also returns the text.
fn guess(bytes: &[u8]) -> Option<(&'static Encoding, Cow<'_, str>)> {
    let (encoding, start) = Encoding::for_bom(bytes).unwrap_or((GBK, 0));
    let text = encoding.decode_without_bom_handling_and_without_replacement(&bytes[start..])?;

    let is_binary = text.contains(|it: char| it.is_control() && !"\t\n\r".contains(it));
    let is_text = !is_binary && (encoding != GBK || is_common_chinese(bytes, &text));
    is_text.then_some((encoding, text))
}

/// Both bytes of a common character are above ASCII, unlike an accent before a Latin letter.
fn is_common_chinese(bytes: &[u8], text: &str) -> bool {
    let high = bytes.iter().filter(|byte| !byte.is_ascii()).count();
    10 * high >= 18 * text.chars().filter(|it| !it.is_ascii()).count()
        && text.contains(|it| matches!(it, '\u{3400}'..='\u{9fff}'))
        && !text.contains(|it| matches!(it, '\u{e000}'..='\u{f8ff}'))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn chinese_is_converted_and_latin_or_binary_data_is_not() {
        for bytes in [&b"a=\xb1\xb1\xbe\xa9"[..], b"\xff\xfea\0=\0\x17\x53\xac\x4e"] {
            assert_eq!(to_utf8(bytes), "a=北京".as_bytes());
        }
        for bytes in [&b"M\xfcnchen"[..], b"\0\xb1\xb1"] {
            assert_eq!(to_utf8(bytes), bytes);
        }
    }

    fn call(operation: fn(&Arguments) -> Reply, body: &serde_json::Value) -> Reply {
        operation(&Arguments::parse(body.to_string().as_bytes()).unwrap())
    }

    #[test]
    fn a_sample_may_end_within_a_character() {
        // The bytes are b1 b1 be.
        for (is_cut, charset) in [(true, json!("GBK")), (false, json!(null))] {
            let reply = call(detect, &json!({ "data": "sbG+", "isCut": is_cut })).unwrap();
            assert_eq!(reply["charset"], charset);
        }
    }

    #[test]
    fn a_character_is_encoded_exactly_or_not_at_all() {
        let reply = call(encode, &json!({ "charset": "Shift_JIS", "text": "本¥😀" })).unwrap();
        assert_eq!(reply["codes"], json!([[0x96, 0x7b], null, null]));

        let long = "a".repeat(CHARACTERS_MAX + 1);
        assert!(call(encode, &json!({ "charset": "GBK", "text": long })).is_err());
    }
}
