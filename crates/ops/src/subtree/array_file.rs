//! Reads a file with a JSON array one entry at a time, so that memory never holds its text.

use std::fmt;
use std::io::{BufReader, Read};

use formats::text::{after_mark, decode_text, is_utf16};
use serde::de::{DeserializeOwned, Deserializer as _, Error as _, SeqAccess, Visitor};

use super::foreign_files;

/// The number of bytes that are examined for the format and the encoding.
const HEAD_BYTES: u64 = 64 << 10;

/// The part of a file that is in memory at a time.
const BLOCK_BYTES: usize = 2 << 20;

/// Passes each entry to `add`, with its index. `writer` is the command that writes such files.
pub(crate) fn parse<T: DeserializeOwned>(
    mut input: impl Read,
    writer: &str,
    mut add: impl FnMut(usize, T) -> Result<(), String>,
) -> Result<(), String> {
    let entries = Entries { add: &mut add, count: 0, refusal: None };

    let mut head = Vec::new();
    input.by_ref().take(HEAD_BYTES).read_to_end(&mut head).map_err(|error| error.to_string())?;
    foreign_files::check(&head, writer)?;

    // A terminal must not be read again after its end. UTF-16 is rare, and is converted as a whole.
    let is_complete = (head.len() as u64) < HEAD_BYTES;
    if is_complete || is_utf16(&head) {
        if !is_complete {
            input.read_to_end(&mut head).map_err(|error| error.to_string())?;
        }
        let text = decode_text(&head)?;
        if text.trim().is_empty() {
            return Err("the file is empty".to_owned());
        }
        drop(head);
        return parse_utf8(&mut text.as_bytes(), entries);
    }

    parse_utf8(&mut after_mark(&head).chain(input), entries)
}

fn parse_utf8<T: DeserializeOwned>(
    input: &mut dyn Read,
    mut entries: Entries<'_, T>,
) -> Result<(), String> {
    let (rest, skipped) = parse_in_blocks(input, &mut entries)?;

    let mut json =
        serde_json::Deserializer::from_reader(BufReader::new(rest.as_slice().chain(input)));
    if let Err(error) = json.deserialize_seq(&mut entries).and_then(|()| json.end()) {
        return Err(entries.refusal.unwrap_or_else(|| describe_error(&error, skipped)));
    }
    Ok(())
}

/// The part of a file that is parsed already.
#[derive(Clone, Copy, Default)]
struct Skipped {
    lines: usize,
    /// The bytes after those lines.
    columns: usize,
}

/// Takes entries while they are valid and another follows, because serde_json parses a slice three
/// times as fast as a reader. Returns what it has read beyond them, as the start of an array.
fn parse_in_blocks<T: DeserializeOwned>(
    input: &mut dyn Read,
    entries: &mut Entries<'_, T>,
) -> Result<(Vec<u8>, Skipped), String> {
    let mut block = Vec::new();
    let mut skipped = Skipped::default();
    loop {
        let room = BLOCK_BYTES.saturating_sub(block.len()) as u64;
        input.take(room).read_to_end(&mut block).map_err(|error| error.to_string())?;
        let Some(mut rest) = block.trim_ascii_start().strip_prefix(b"[") else { break };

        let mut comma = 0;
        while let Some((entry, after_comma)) = split_entry(rest) {
            entries.add(entry)?;
            rest = after_comma;
            comma = block.len() - rest.len() - 1;
        }
        if comma == 0 {
            break;
        }

        let mut lines = block[..comma].rsplit(|byte| *byte == b'\n');
        let columns = lines.next().map_or(0, <[u8]>::len);
        skipped = match lines.count() {
            0 => Skipped { columns: skipped.columns + columns, ..skipped },
            count => Skipped { lines: skipped.lines + count, columns },
        };
        block.drain(..comma);
        block[0] = b'[';
    }
    Ok((block, skipped))
}

/// Returns the first entry and what follows its comma, if another entry starts there.
fn split_entry<T: DeserializeOwned>(text: &[u8]) -> Option<(T, &[u8])> {
    let mut values = serde_json::Deserializer::from_slice(text).into_iter();
    let entry = values.next()?.ok()?;
    let rest = text[values.byte_offset()..].trim_ascii_start().strip_prefix(b",")?;
    rest.trim_ascii_start().starts_with(b"{").then_some((entry, rest))
}

fn describe_error(error: &serde_json::Error, skipped: Skipped) -> String {
    let line = skipped.lines + error.line();
    let column = error.column() + if error.line() == 1 { skipped.columns } else { 0 };

    // serde_json reveals the kind of a syntax error only in its text.
    let text = error.to_string();
    match text.rsplit_once(" at line ").filter(|_| error.line() > 0) {
        Some(("invalid unicode code point", _)) => {
            format!("line {line} is not valid UTF-8; save the file as UTF-8")
        }
        Some((cause, _)) => format!("{cause} at line {line} column {column}"),
        None => text,
    }
}

/// Describes why an entry is refused.
pub(crate) fn locate(index: usize, path: &str, reason: &str) -> String {
    format!("entry {}, path {path:?}: {reason}", index + 1)
}

/// Collects the elements of the file's array.
struct Entries<'a, T> {
    add: &'a mut dyn FnMut(usize, T) -> Result<(), String>,
    count: usize,
    /// Why an entry with valid JSON was refused.
    refusal: Option<String>,
}

impl<T> Entries<'_, T> {
    fn add(&mut self, entry: T) -> Result<(), String> {
        (self.add)(self.count, entry)?;
        self.count += 1;
        Ok(())
    }
}

impl<'de, T: DeserializeOwned> Visitor<'de> for &mut Entries<'_, T> {
    type Value = ();

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("a sequence")
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut array: A) -> Result<(), A::Error> {
        while let Some(entry) = array.next_element()? {
            self.add(entry).map_err(|reason| A::Error::custom(self.refusal.insert(reason)))?;
        }
        Ok(())
    }
}
