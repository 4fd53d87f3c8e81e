//! Guesses the charset of a value, by the rules of the editor in `web/znode/charset.js`.

use std::borrow::Cow;

use encoding_rs::{Encoding, GBK};

/// Converts UTF-16 with a byte order mark, and common Chinese text in GBK. Other values stay.
pub(super) fn to_utf8(bytes: &[u8]) -> Cow<'_, [u8]> {
    if str::from_utf8(bytes).is_ok() {
        return bytes.into();
    }
    let (encoding, start) = Encoding::for_bom(bytes).unwrap_or((GBK, 0));
    let text = encoding.decode_without_bom_handling_and_without_replacement(&bytes[start..]);
    let is_text = |text: &Cow<'_, str>| {
        !text.contains(|it: char| it.is_control() && !"\t\n\r".contains(it))
            && (encoding != GBK || is_common_chinese(bytes, text))
    };
    text.filter(is_text).map_or(bytes.into(), |text| text.into_owned().into_bytes().into())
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
}
