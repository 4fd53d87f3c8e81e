//! Parses a file as `java.util.Properties` does, and records the line of every key.
//!
//! The encoding is ISO-8859-1. `#` and `!` start a comment line. `=`, `:` or white space ends a
//! key. A trailing backslash continues the line. `\uXXXX` is a UTF-16 unit; `\t`, `\n`, `\r` and
//! `\f` are control characters; before any other character, the backslash is dropped. If a key
//! appears twice, the last value wins.

use alloc::{borrow::ToOwned, format, string::String, vec::Vec};

use crate::text::{decode_latin1, encode_latin1};

/// The white space of the format.
pub const BLANKS: [char; 3] = [' ', '\t', '\x0c'];

/// A key, its value and its line.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Entry {
    /// The key without the white space around it.
    pub key: String,
    /// The value without the white space around it.
    pub value: String,
    /// The value as written, before escapes are resolved.
    pub raw_value: String,
    /// The number of the line on which the entry begins, from 1.
    pub line: usize,
}

/// A `\u` without four hexadecimal digits, which is the format's only syntax error.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct MalformedEscape {
    /// The number of the line on which the entry begins, from 1.
    pub line: usize,
}

/// The entries of a properties file, each key once, in the order of their lines.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Properties {
    entries: Vec<Entry>,
    shadowed: Vec<Entry>,
}

impl Properties {
    /// Parses a whole file.
    ///
    /// # Errors
    /// [`MalformedEscape`] with the line of the entry. Java also rejects such a file.
    pub fn parse(bytes: &[u8]) -> Result<Self, MalformedEscape> {
        Self::parse_unicode(&decode_latin1(bytes))
    }

    /// Parses text that is not limited to ISO-8859-1, so that paths and passwords keep their
    /// characters.
    ///
    /// # Errors
    /// Those of [`Self::parse`].
    pub fn parse_unicode(text: &str) -> Result<Self, MalformedEscape> {
        let mut properties = Self::default();
        for line in logical_lines(text).iter().filter(|line| !line.text.is_empty()) {
            properties.put(line.entry()?);
        }
        Ok(properties)
    }

    /// The effective entries, in line order.
    #[must_use]
    pub fn entries(&self) -> &[Entry] {
        &self.entries
    }

    /// Entries that a later line with the same key replaced.
    #[must_use]
    pub fn shadowed(&self) -> &[Entry] {
        &self.shadowed
    }

    /// The entry of a key.
    #[must_use]
    pub fn get(&self, key: &str) -> Option<&Entry> {
        self.entries.iter().find(|entry| entry.key == key)
    }

    fn put(&mut self, entry: Entry) {
        if let Some(at) = self.entries.iter().position(|old| old.key == entry.key) {
            self.shadowed.push(self.entries.remove(at));
        }
        self.entries.push(entry);
    }
}

/// A non-comment line with its continuations joined. Escapes are not yet resolved.
pub struct LogicalLine {
    /// The number of its first line, from 1.
    pub number: usize,
    /// The number of the last line that continues it.
    pub last_number: usize,
    /// The text. It is empty if the lines have only the backslashes that continue them.
    pub text: String,
}

impl LogicalLine {
    /// Splits the line and resolves its escapes. ZooKeeper then applies Java's `String.trim`.
    pub fn entry(&self) -> Result<Entry, MalformedEscape> {
        let (key, rest) = self.text.split_at(key_length(&self.text));
        let value = skip_separator(rest);
        let line = self.number;
        let text = |raw| {
            let units = unescape(raw, |_| {}).ok_or(MalformedEscape { line })?;
            Ok(String::from_utf16_lossy(&units).trim_matches(|c| c <= ' ').to_owned())
        };
        Ok(Entry { key: text(key)?, value: text(value)?, raw_value: value.to_owned(), line })
    }
}

/// Returns the file without the entries whose key `is_removed` selects. All other lines keep their
/// bytes, and a line that is appended to the result begins a new entry.
pub fn remove_entries(
    bytes: &[u8],
    is_removed: impl Fn(&str) -> bool,
) -> Result<Vec<u8>, MalformedEscape> {
    let text = decode_latin1(bytes);
    let mut lines = natural_lines(&text);
    for line in logical_lines(&text) {
        if is_removed(&line.entry()?.key) {
            lines[line.number - 1..line.last_number].fill("");
        }
    }

    let mut text = lines.concat();
    if text.ends_with(|last| last != '\n') {
        text.push('\n');
    }
    if strip_line_end(&text).1 {
        text.push('\n');
    }
    Ok(encode_latin1(&text))
}

/// Writes text so that it is read back unchanged as a value.
#[must_use]
pub fn escape(text: &str) -> String {
    escape_unicode(&text.replace('\\', r"\\"))
}

/// Writes all but printable ASCII as `\uXXXX`.
#[must_use]
pub fn escape_unicode(text: &str) -> String {
    let escape_unit = |unit: u16| match u8::try_from(unit) {
        Ok(byte @ b' '..=b'~') => char::from(byte).into(),
        _ => format!("\\u{unit:04x}"),
    };
    text.encode_utf16().map(escape_unit).collect()
}

/// Splits after each `\n`, `\r` or `\r\n`.
fn natural_lines(mut rest: &str) -> Vec<&str> {
    let mut lines = Vec::new();
    while !rest.is_empty() {
        let after = |at: usize| at + 1 + usize::from(rest[at..].starts_with("\r\n"));
        let (line, tail) = rest.split_at(rest.find(['\n', '\r']).map_or(rest.len(), after));
        lines.push(line);
        rest = tail;
    }
    lines
}

/// Removes the line ending. An odd number of backslashes before it continues the line: then the
/// last of them is removed too, and the flag is true.
fn strip_line_end(line: &str) -> (&str, bool) {
    let line = line.strip_suffix('\n').unwrap_or(line);
    let line = line.strip_suffix('\r').unwrap_or(line);
    let continues = (line.len() - line.trim_end_matches('\\').len()) % 2 == 1;
    (&line[..line.len() - usize::from(continues)], continues)
}

/// Joins continued lines, and drops comments and blank lines.
#[must_use]
pub fn logical_lines(text: &str) -> Vec<LogicalLine> {
    let mut lines = Vec::<LogicalLine>::new();
    let mut is_continued = false;
    for (number, natural) in (1..).zip(natural_lines(text)) {
        let (text, continues) = strip_line_end(natural.trim_start_matches(BLANKS));
        match lines.last_mut().filter(|_| is_continued) {
            Some(line) => {
                line.text.push_str(text);
                line.last_number = number;
            }
            None if text.starts_with(['#', '!']) || (text.is_empty() && !continues) => continue,
            None => lines.push(LogicalLine { number, last_number: number, text: text.to_owned() }),
        }
        is_continued = continues;
    }
    lines
}

/// The length of the key that begins a logical line, in bytes.
#[must_use]
pub fn key_length(line: &str) -> usize {
    find_unescaped(line, "=: \t\x0c").unwrap_or(line.len())
}

/// Returns the value in the text that follows a key.
#[must_use]
pub fn skip_separator(rest: &str) -> &str {
    let rest = rest.trim_start_matches(BLANKS);
    rest.strip_prefix(['=', ':']).unwrap_or(rest).trim_start_matches(BLANKS)
}

/// The position of the first of the `wanted` characters that no backslash escapes.
#[must_use]
pub fn find_unescaped(line: &str, wanted: &str) -> Option<usize> {
    let mut is_escaped = false;
    line.find(|character| {
        let is_found = !is_escaped && wanted.contains(character);
        is_escaped = !is_escaped && character == '\\';
        is_found
    })
}

/// Resolves escapes into UTF-16 units, and calls `on_literal` with each escaped character that
/// stands for itself. Returns `None` if a `\u` lacks its four digits.
pub fn unescape(text: &str, mut on_literal: impl FnMut(char)) -> Option<Vec<u16>> {
    let mut units = Vec::with_capacity(text.len());
    let mut characters = text.chars();
    while let Some(mut character) = characters.next() {
        if character == '\\' {
            character = match characters.next() {
                Some('u') => {
                    let add = |unit: u32, _| Some(unit << 4 | characters.next()?.to_digit(16)?);
                    units.push((0..4).try_fold(0, add)?.try_into().ok()?);
                    continue;
                }
                Some('n') => '\n',
                Some('r') => '\r',
                Some('t') => '\t',
                Some('f') => '\x0c',
                other => other.inspect(|other| on_literal(*other)).unwrap_or('\\'),
            };
        }
        units.extend_from_slice(character.encode_utf16(&mut [0; 2]));
    }
    Some(units)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(input: &[u8], expect: &[(&str, &str, usize)]) {
        let properties = Properties::parse(input).expect("readable");
        let got: Vec<_> = properties
            .entries()
            .iter()
            .map(|e| (e.key.as_str(), e.value.as_str(), e.line))
            .collect();
        assert_eq!(got, expect, "{:?}", String::from_utf8_lossy(input));
    }

    #[test]
    fn separators_and_white_space() {
        check(
            b"a=b\nc:d\ne f\n g = h \nij\n",
            &[("a", "b", 1), ("c", "d", 2), ("e", "f", 3), ("g", "h", 4), ("ij", "", 5)],
        );
        check(b"a\t:\t=b", &[("a", "=b", 1)]);
        check(b"\x0ca\x0cb", &[("a", "b", 1)]);
    }

    #[test]
    fn every_line_end_counts_once() {
        check(
            b"a=1\r\n\r\nb=2\rc=3\n\nd=4",
            &[("a", "1", 1), ("b", "2", 3), ("c", "3", 4), ("d", "4", 6)],
        );
    }

    #[test]
    fn comments_do_not_continue_but_entries_do() {
        check(
            b"# x \\\na=1\n! y\nb=2\\\n   3\\\n# 4\nc=5",
            &[("a", "1", 2), ("b", "23# 4", 4), ("c", "5", 7)],
        );
        check(b"a=b\\\n\nc=d", &[("a", "b", 1), ("c", "d", 3)]);
        check(b"a=b\\\\\nc=d\\", &[("a", "b\\", 1), ("c", "d", 2)]);
    }

    #[test]
    fn escapes() {
        check(br"a\=\:\ b=c\d\\e", &[("a=: b", "cd\\e", 1)]);
        check(br"a=\u0041\u00e9\ud83d\ude00x\tx", &[("a", "Aé😀x\tx", 1)]);
        assert_eq!(Properties::parse_unicode(r"a=数\é").unwrap().entries()[0].value, "数é");
        check(b"a=caf\xe9", &[("a", "café", 1)]);
        assert_eq!(Properties::parse(b"\n\na=\\u00g1"), Err(MalformedEscape { line: 3 }));
        assert_eq!(Properties::parse(b"a=\\u00"), Err(MalformedEscape { line: 1 }));
    }

    #[test]
    fn last_duplicate_wins_and_first_is_shadowed() {
        let properties = Properties::parse(b"a=1\nb=2\na=3").expect("readable");
        assert_eq!(properties.get("a").map(|e| (e.value.as_str(), e.line)), Some(("3", 3)));
        assert_eq!(properties.shadowed().len(), 1);
    }
}
