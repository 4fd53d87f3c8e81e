//! Escaping of stored text, so that it can neither control a terminal nor forge a row of output.
//!
//! Apache's tools print such text raw (C-055).

use alloc::borrow::{Cow, ToOwned as _};
use alloc::string::String;
use core::fmt::Write as _;

/// Escapes every control character, newline and tab included. Use it for one field of a row.
#[must_use]
pub fn escape_field(text: &str) -> Cow<'_, str> {
    escape(text, &[])
}

/// Escapes control characters other than newline and tab. Use it for text of several lines.
#[must_use]
pub fn escape_lines(text: &str) -> Cow<'_, str> {
    escape(text, &['\n', '\t'])
}

/// Applies [`escape_lines`] to data that may not be UTF-8. Invalid bytes become `\xNN`.
#[must_use]
pub fn escape_bytes(bytes: &[u8]) -> String {
    let mut escaped = String::with_capacity(bytes.len());
    for chunk in bytes.utf8_chunks() {
        escaped.push_str(&escape_lines(chunk.valid()));
        escaped.extend(chunk.invalid().escape_ascii().map(char::from));
    }
    escaped
}

/// Escapes the control characters that JSON allows in strings. The result is equivalent JSON.
#[must_use]
pub fn escape_json(json: &str) -> String {
    // Most JSON has nothing to escape, and these two scans take a word at a time.
    if json.is_ascii() && !json.contains('\x7f') {
        return json.to_owned();
    }

    let mut escaped = String::with_capacity(json.len());
    for character in json.chars() {
        if character > '~' && is_unsafe(character) {
            let _ = write!(escaped, "\\u{:04x}", u32::from(character));
        } else {
            escaped.push(character);
        }
    }
    escaped
}

/// True for control characters, Unicode line separators and bidirectional overrides.
fn is_unsafe(character: char) -> bool {
    character.is_control() || matches!(character, '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
}

fn escape<'a>(text: &'a str, allowed: &[char]) -> Cow<'a, str> {
    let needs_escape = |character: char| is_unsafe(character) && !allowed.contains(&character);
    // Most text is printable ASCII, and a loop without an early exit is vectorized.
    let is_plain = text.bytes().fold(true, |is_plain, byte| is_plain & matches!(byte, b' '..=b'~'));
    if is_plain || !text.contains(needs_escape) {
        return Cow::Borrowed(text);
    }

    let mut escaped = String::with_capacity(text.len() + 8);
    for character in text.chars() {
        if needs_escape(character) {
            escaped.extend(character.escape_default());
        } else {
            escaped.push(character);
        }
    }
    Cow::Owned(escaped)
}

#[cfg(test)]
mod tests {
    use alloc::string::ToString as _;

    use super::*;

    #[test]
    fn a_field_cannot_contain_control_characters() {
        let escaped = escape_field("a\nb\t\x1b[2J\u{9b}\u{202e}你好");
        assert_eq!(escaped, r"a\nb\t\u{1b}[2J\u{9b}\u{202e}你好");
    }

    #[test]
    fn invalid_bytes_are_shown_in_hexadecimal() {
        assert_eq!(escape_bytes(b"a\xff\x1b\n"), "a\\xff\\u{1b}\n");
    }

    #[test]
    fn escaped_json_has_the_same_value() {
        let value = serde_json::json!(["\u{9b}2J\u{202e}\x7f\x1b你"]);
        let escaped = escape_json(&value.to_string());
        assert_eq!(escaped, r#"["\u009b2J\u202e\u007f\u001b你"]"#);
        assert_eq!(serde_json::from_str::<serde_json::Value>(&escaped).unwrap(), value);
    }

    #[test]
    fn lines_keep_newlines_and_tabs() {
        assert_eq!(escape_lines("a\n\tb\r\x07"), "a\n\tb\\r\\u{7}");
    }
}
