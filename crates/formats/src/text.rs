//! Decoding of text files. A file is in UTF-8, unless a byte order mark says that it is in UTF-16.
//!
//! No result has a mark at the start of a line, where joining two files leaves one.

use alloc::{borrow::ToOwned, format, string::String, vec::Vec};

use encoding_rs::{Encoding, UTF_8};

/// True if the bytes start with the byte order mark of UTF-16.
#[must_use]
pub fn is_utf16(bytes: &[u8]) -> bool {
    Encoding::for_bom(bytes).is_some_and(|(encoding, _)| encoding != UTF_8)
}

/// The bytes after the byte order mark, if there is one.
#[must_use]
pub fn after_mark(bytes: &[u8]) -> &[u8] {
    &bytes[Encoding::for_bom(bytes).map_or(0, |(_, length)| length)..]
}

/// Decodes a file whose every character counts.
///
/// # Errors
/// Names the first line that is not text in the file's encoding.
pub fn decode_text(bytes: &[u8]) -> Result<String, String> {
    let (text, encoding, is_malformed) = UTF_8.decode(bytes);
    check_no_nul(&text, 1)?;

    if is_malformed {
        let before = text.split(char::REPLACEMENT_CHARACTER).next().unwrap_or_default();
        let line = before.split('\n').count();
        return Err(format!(
            "line {line} is not valid {}; save the file as UTF-8",
            encoding.name()
        ));
    }

    check_no_ctrl_z(&text)?;
    Ok(without_marks(&text))
}

/// Checks line `number` of a stream that is read line by line, and removes its mark.
///
/// # Errors
/// Fails where [`decode_text`] would for the whole stream.
pub fn check_line(line: &str, number: usize) -> Result<String, String> {
    check_no_nul(line, number)?;
    check_no_ctrl_z(line)?;
    Ok(without_marks(line))
}

/// Decodes a file whose comments may be in any charset, and replaces invalid text.
///
/// # Errors
/// Fails for a binary file, and for UTF-16 without a mark.
pub fn decode_leniently(bytes: &[u8]) -> Result<String, String> {
    let text = decode_lossy(bytes);
    check_no_nul(&text, 1)?;
    Ok(text)
}

/// Decodes bytes that are only searched, and replaces invalid text.
#[must_use]
pub fn decode_lossy(bytes: &[u8]) -> String {
    without_marks(&UTF_8.decode(bytes).0)
}

/// Decodes a properties file. Like Java's resource bundles, one that is not Unicode is ISO-8859-1.
///
/// # Errors
/// Fails for a binary file, and for UTF-16 without a mark.
pub fn decode_properties(bytes: &[u8]) -> Result<String, String> {
    if is_utf16(bytes) {
        return decode_text(bytes);
    }

    let text = decode_leniently(bytes)?;
    Ok(if str::from_utf8(bytes).is_ok() { text } else { decode_latin1(after_mark(bytes)) })
}

fn without_marks(text: &str) -> String {
    text.trim_start_matches('\u{feff}').replace("\n\u{feff}", "\n")
}

/// Every ASCII character of UTF-16 has a zero byte, which is valid UTF-8 too.
fn check_no_nul(text: &str, first_line: usize) -> Result<(), String> {
    let Some((before, _)) = text.split_once('\0') else { return Ok(()) };
    Err(format!(
        "line {} has a NUL character, so it is binary, or UTF-16 without a byte order mark; \
         save the file as UTF-8",
        first_line + before.matches('\n').count()
    ))
}

/// Checks the end of a file. The invisible character would become a part of the last value.
///
/// # Errors
/// Names the character.
pub fn check_no_ctrl_z(text: &str) -> Result<(), String> {
    match text.ends_with('\x1a') {
        true => Err("the file ends with Ctrl-Z, as in DOS; delete that character".to_owned()),
        false => Ok(()),
    }
}

/// True for the spaces of web pages and input methods, which no format treats as white space.
#[must_use]
pub fn is_odd_space(character: char) -> bool {
    character.is_whitespace() && !character.is_ascii()
        || matches!(character, '\u{200b}' | '\u{2060}' | '\u{feff}')
}

/// Decodes ISO-8859-1.
#[must_use]
pub fn decode_latin1(bytes: &[u8]) -> String {
    encoding_rs::mem::decode_latin1(bytes).into_owned()
}

/// Reverses [`decode_latin1`]. Other characters become `?`, as in Java.
#[must_use]
pub fn encode_latin1(text: &str) -> Vec<u8> {
    text.chars().map(|character| u8::try_from(character).unwrap_or(b'?')).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    type Decoder = fn(&[u8]) -> Result<String, String>;
    const DECODERS: [Decoder; 3] = [decode_text, decode_leniently, decode_properties];

    fn utf16(text: &str) -> [Vec<u8>; 2] {
        [u16::to_le_bytes, u16::to_be_bytes].map(|it| text.encode_utf16().flat_map(it).collect())
    }

    #[test]
    fn every_encoding_gives_the_same_text() {
        let (clean, joined) = ("a=你🦀\nb\n", "\u{feff}a=你🦀\n\u{feff}b\n");
        let [little, big] = utf16(joined);
        for bytes in [clean.as_bytes(), joined.as_bytes(), &little, &big] {
            for decode in DECODERS {
                assert_eq!(decode(bytes).as_deref(), Ok(clean), "{bytes:?}");
            }
        }
    }

    #[test]
    fn another_encoding_is_refused_with_its_line() {
        assert!(decode_text(b"a\ncaf\xe9").unwrap_err().starts_with("line 2 is not valid UTF-8"));
        assert!(decode_text(b"\xff\xfea").unwrap_err().contains("UTF-16"));
        assert!(decode_text(b"a=1\x1a").unwrap_err().contains("Ctrl-Z"));
    }

    #[test]
    fn utf16_without_a_mark_is_refused() {
        // PowerShell's `>>` appends UTF-16 to a file in any encoding.
        let appended = b"a=1\nb\0=\x002\0".to_vec();
        for bytes in [utf16("a=1"), utf16("é=你")].concat().iter().chain([&appended]) {
            for decode in DECODERS {
                let error = decode(bytes).unwrap_err();
                assert!(error.contains("UTF-16 without a byte order mark"), "{error}");
            }
        }
    }

    #[test]
    fn properties_that_are_not_unicode_are_latin1() {
        for bytes in [&b"a=caf\xe9"[..], b"\xef\xbb\xbfa=caf\xe9"] {
            assert_eq!(decode_properties(bytes).as_deref(), Ok("a=café"));
        }
    }
}
