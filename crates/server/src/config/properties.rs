//! Parses `zoo.cfg` as `java.util.Properties` does, and records the line of every key.
//!
//! The encoding is ISO-8859-1. `#` and `!` start a comment line. `=`, `:` or white space ends a
//! key. A trailing backslash continues the line. `\uXXXX` is a UTF-16 unit; `\t`, `\n`, `\r` and
//! `\f` are control characters; before any other character, the backslash is dropped. If a key
//! appears twice, the last value wins.

/// A key, its value and its line.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Entry {
    /// The key without the white space around it.
    pub key: String,
    /// The value without the white space around it.
    pub value: String,
    /// The bytes of the value as written, before escapes are resolved.
    pub raw_value: Vec<u8>,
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
        let mut properties = Self::default();
        for line in logical_lines(bytes) {
            properties.put(line.entry()?);
        }
        Ok(properties)
    }

    /// Parses text that is not limited to ISO-8859-1, so that paths and passwords keep their
    /// characters.
    ///
    /// # Errors
    /// Those of [`Self::parse`].
    pub fn parse_unicode(text: &str) -> Result<Self, MalformedEscape> {
        let escape = |unit: u16| match u8::try_from(unit) {
            Ok(byte @ ..0x80) => vec![byte],
            _ => format!("\\u{unit:04x}").into_bytes(),
        };
        Self::parse(&text.encode_utf16().flat_map(escape).collect::<Vec<_>>())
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
struct LogicalLine {
    number: usize,
    /// The number of the last line that continues it.
    last_number: usize,
    bytes: Vec<u8>,
}

impl LogicalLine {
    fn entry(&self) -> Result<Entry, MalformedEscape> {
        let (key, value) = split_key(&self.bytes);
        let text = |raw| unescape(raw).ok_or(MalformedEscape { line: self.number });
        Ok(Entry {
            key: trimmed(&text(key)?),
            value: trimmed(&text(value)?),
            raw_value: value.to_vec(),
            line: self.number,
        })
    }
}

/// Returns the file without the entries whose key `is_removed` selects. All other lines keep their
/// bytes, and a line that is appended to the result begins a new entry.
pub(super) fn remove_entries(
    bytes: &[u8],
    is_removed: impl Fn(&str) -> bool,
) -> Result<Vec<u8>, MalformedEscape> {
    let mut lines = natural_lines(bytes);
    for line in logical_lines(bytes) {
        if is_removed(&line.entry()?.key) {
            lines[line.number - 1..line.last_number].fill(b"");
        }
    }
    let mut text = lines.concat();
    if text.last().is_some_and(|last| *last != b'\n') {
        text.push(b'\n');
    }
    if strip_continuation(strip_line_end(&text)).1 {
        text.push(b'\n');
    }
    Ok(text)
}

/// Writes text so that it is read back unchanged as a value.
pub(super) fn escape(text: &str) -> String {
    let escape_unit = |unit: u16| match u8::try_from(unit) {
        Ok(b'\\') => r"\\".to_owned(),
        Ok(byte @ b' '..=b'~') => char::from(byte).into(),
        _ => format!("\\u{unit:04x}"),
    };
    text.encode_utf16().map(escape_unit).collect()
}

/// Splits after each `\n`, `\r` or `\r\n`.
fn natural_lines(bytes: &[u8]) -> Vec<&[u8]> {
    let mut lines = Vec::new();
    let mut rest = bytes;
    while !rest.is_empty() {
        let end = rest.iter().position(|byte| matches!(byte, b'\n' | b'\r'));
        let end =
            end.map_or(rest.len(), |at| at + 1 + usize::from(rest[at..].starts_with(b"\r\n")));
        let (line, tail) = rest.split_at(end);
        lines.push(line);
        rest = tail;
    }
    lines
}

fn strip_line_end(line: &[u8]) -> &[u8] {
    let line = line.strip_suffix(b"\n").unwrap_or(line);
    line.strip_suffix(b"\r").unwrap_or(line)
}

fn logical_lines(bytes: &[u8]) -> Vec<LogicalLine> {
    let mut logical = Vec::new();
    let mut open: Option<LogicalLine> = None;
    for (index, natural) in natural_lines(bytes).into_iter().enumerate() {
        let text = skip_blanks(strip_line_end(natural));
        if open.is_none() && (text.is_empty() || matches!(text[0], b'#' | b'!')) {
            continue;
        }
        let (text, continues) = strip_continuation(text);
        let number = index + 1;
        let mut line =
            open.take().unwrap_or(LogicalLine { number, last_number: number, bytes: Vec::new() });
        line.last_number = number;
        line.bytes.extend_from_slice(text);
        if continues {
            open = Some(line);
        } else {
            logical.push(line);
        }
    }
    logical.extend(open);
    logical.retain(|line| !line.bytes.is_empty());
    logical
}

/// An odd number of trailing backslashes continues the line. The last backslash is removed.
fn strip_continuation(line: &[u8]) -> (&[u8], bool) {
    let backslashes = line.iter().rev().take_while(|byte| **byte == b'\\').count();
    let continues = backslashes % 2 == 1;
    (&line[..line.len() - usize::from(continues)], continues)
}

/// Splits the raw key from the raw value at the first unescaped separator.
fn split_key(line: &[u8]) -> (&[u8], &[u8]) {
    let end = key_length(line);
    let (key, rest) = line.split_at(end);
    let rest = skip_blanks(rest);
    let value = match rest.first() {
        Some(b'=' | b':') => skip_blanks(&rest[1..]),
        _ => rest,
    };
    (key, value)
}

fn key_length(line: &[u8]) -> usize {
    let mut escaped = false;
    for (index, byte) in line.iter().enumerate() {
        if !escaped && (matches!(byte, b'=' | b':') || is_blank(*byte)) {
            return index;
        }
        escaped = !escaped && *byte == b'\\';
    }
    line.len()
}

/// Resolves escapes. Returns `None` if a `\u` lacks its four digits.
fn unescape(raw: &[u8]) -> Option<String> {
    let mut units: Vec<u16> = Vec::with_capacity(raw.len());
    let mut rest = raw;
    while let Some((&byte, tail)) = rest.split_first() {
        rest = tail;
        if byte != b'\\' {
            units.push(u16::from(byte));
            continue;
        }
        let Some((&escaped, tail)) = rest.split_first() else {
            break;
        };
        rest = tail;
        if escaped == b'u' {
            let (digits, tail) = rest.split_at_checked(4)?;
            units.push(hex_unit(digits)?);
            rest = tail;
        } else {
            units.push(u16::from(control(escaped)));
        }
    }
    Some(String::from_utf16_lossy(&units))
}

fn control(escaped: u8) -> u8 {
    match escaped {
        b't' => b'\t',
        b'n' => b'\n',
        b'r' => b'\r',
        b'f' => 0x0c,
        other => other,
    }
}

fn hex_unit(digits: &[u8]) -> Option<u16> {
    digits.iter().try_fold(0, |unit: u16, digit| {
        let value = char::from(*digit).to_digit(16)?;
        Some(unit << 4 | u16::try_from(value).ok()?)
    })
}

fn is_blank(byte: u8) -> bool {
    matches!(byte, b' ' | b'\t' | 0x0c)
}

fn skip_blanks(line: &[u8]) -> &[u8] {
    let blanks = line.iter().take_while(|byte| is_blank(**byte)).count();
    &line[blanks..]
}

/// Java's `String.trim`: strips characters up to U+0020 from both ends.
fn trimmed(text: &str) -> String {
    text.trim_matches(|c| c <= ' ').to_owned()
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
