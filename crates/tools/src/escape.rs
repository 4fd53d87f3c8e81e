//! Escaping of stored text, so that it can neither control a terminal nor forge a row of output.

use std::borrow::Cow;
use std::io::{self, IsTerminal};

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

/// Applies [`escape_lines`] if stdout is a terminal. Text for a pipe or a file stays unchanged.
#[must_use]
pub fn escape_on_terminal(text: &str) -> Cow<'_, str> {
    if io::stdout().is_terminal() { escape_lines(text) } else { Cow::Borrowed(text) }
}

/// True for control characters, Unicode line separators and bidirectional overrides.
fn is_unsafe(character: char) -> bool {
    character.is_control() || matches!(character, '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
}

fn escape<'a>(text: &'a str, allowed: &[char]) -> Cow<'a, str> {
    let needs_escape = |character: char| is_unsafe(character) && !allowed.contains(&character);
    if !text.contains(needs_escape) {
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
    use super::*;

    #[test]
    fn a_field_cannot_contain_control_characters() {
        let escaped = escape_field("a\nb\t\x1b[2J\u{9b}\u{202e}你好");
        assert_eq!(escaped, r"a\nb\t\u{1b}[2J\u{9b}\u{202e}你好");
    }

    #[test]
    fn lines_keep_newlines_and_tabs() {
        assert_eq!(escape_lines("a\n\tb\r\x07"), "a\n\tb\\r\\u{7}");
    }
}
