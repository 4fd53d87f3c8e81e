//! Decoding of text files as editors and Windows save them.

use alloc::{borrow::ToOwned, format, string::String, vec::Vec};

/// True if the bytes start like UTF-16: with its byte order mark, or with an ASCII character in it.
#[must_use]
pub fn is_utf16(bytes: &[u8]) -> bool {
    matches!(bytes, [0xff, 0xfe, ..] | [0xfe, 0xff, ..] | [1..0x80, 0, ..] | [0, 1..0x80, ..])
}

/// Decodes UTF-8 or UTF-16. Removes a leading byte order mark and a trailing Ctrl-Z.
///
/// # Errors
/// Names the first line that is in neither encoding.
pub fn decode_text(bytes: &[u8]) -> Result<String, String> {
    let text = if is_utf16(bytes) {
        decode_utf16(bytes).ok_or("the text is not valid UTF-16; save the file as UTF-8")?
    } else {
        decode_utf8(bytes)?
    };
    Ok(text.trim_start_matches('\u{feff}').trim_end_matches('\x1a').to_owned())
}

fn decode_utf8(bytes: &[u8]) -> Result<String, String> {
    core::str::from_utf8(bytes).map(str::to_owned).map_err(|error| {
        let line = bytes[..error.valid_up_to()].split(|byte| *byte == b'\n').count();
        format!("line {line} is not valid UTF-8; save the file as UTF-8")
    })
}

/// Decodes UTF-8, or UTF-16 with a byte order mark. Removes the mark, and replaces invalid text.
#[must_use]
pub fn decode_lossy(bytes: &[u8]) -> String {
    match bytes {
        [0xff, 0xfe, ..] | [0xfe, 0xff, ..] => String::from_utf16_lossy(&utf16_units(bytes)[1..]),
        [0xef, 0xbb, 0xbf, rest @ ..] | rest => String::from_utf8_lossy(rest).into_owned(),
    }
}

/// Decodes bytes that [`is_utf16`] accepts, including the mark. Returns `None` if they are damaged.
#[must_use]
pub fn decode_utf16(bytes: &[u8]) -> Option<String> {
    String::from_utf16(&utf16_units(bytes)).ok().filter(|_| bytes.len().is_multiple_of(2))
}

fn utf16_units(bytes: &[u8]) -> Vec<u16> {
    let is_big_endian = matches!(bytes, [0xfe | 0, ..]);
    let unit = if is_big_endian { u16::from_be_bytes } else { u16::from_le_bytes };
    bytes.as_chunks().0.iter().copied().map(unit).collect()
}

/// Decodes ISO-8859-1.
#[must_use]
pub fn decode_latin1(bytes: &[u8]) -> String {
    bytes.iter().copied().map(char::from).collect()
}

/// Reverses [`decode_latin1`]. Other characters become `?`, as in Java.
#[must_use]
pub fn encode_latin1(text: &str) -> Vec<u8> {
    text.chars().map(|character| u8::try_from(character).unwrap_or(b'?')).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_encoding_gives_the_same_text() {
        for text in ["a=你🦀\n", "\u{feff}a=你🦀\n", "a=你🦀\n\x1a"] {
            let little: Vec<u8> = text.encode_utf16().flat_map(u16::to_le_bytes).collect();
            let big: Vec<u8> = text.encode_utf16().flat_map(u16::to_be_bytes).collect();
            for bytes in [text.as_bytes(), &little, &big] {
                assert_eq!(decode_text(bytes).as_deref(), Ok("a=你🦀\n"), "{bytes:?}");
            }
        }
    }

    #[test]
    fn another_encoding_is_refused_with_its_line() {
        assert!(decode_text(b"a\ncaf\xe9").unwrap_err().starts_with("line 2 is not valid UTF-8"));
        assert!(decode_text(b"\xff\xfea").unwrap_err().contains("UTF-16"));
    }
}
