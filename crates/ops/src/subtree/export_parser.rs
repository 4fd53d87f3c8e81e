//! Reads an [export](super::export) one entry at a time, so that memory never holds its text.

use std::fmt;
use std::io::{BufReader, Read};
use std::sync::Arc;

use formats::text::{after_mark, decode_text, is_utf16};
use rookeeper_client::validate_path;
use serde::de::{Deserializer as _, Error as _, SeqAccess, Visitor};

use super::foreign_files;
use super::znode::NodeCopy;
use super::znodes::{Duplicate, Znodes, ZnodesBuilder};
use crate::{NodeContent, acl};

/// The number of bytes that are examined for the format and the encoding.
const HEAD_BYTES: u64 = 64 << 10;

/// The part of a file that is in memory at a time.
const BLOCK_BYTES: usize = 2 << 20;

/// Parses and validates a whole file. Each returned path is empty or a valid absolute path, so
/// appending it to a target cannot lead outside of the target.
pub fn parse(mut input: impl Read) -> Result<Znodes, String> {
    let mut head = Vec::new();
    input.by_ref().take(HEAD_BYTES).read_to_end(&mut head).map_err(|error| error.to_string())?;
    foreign_files::check(&head)?;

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
        return parse_utf8(&mut text.as_bytes());
    }

    parse_utf8(&mut after_mark(&head).chain(input))
}

fn parse_utf8(input: &mut dyn Read) -> Result<Znodes, String> {
    let mut entries = Entries::default();
    let (rest, skipped) = parse_in_blocks(input, &mut entries)?;

    let mut json =
        serde_json::Deserializer::from_reader(BufReader::new(rest.as_slice().chain(input)));
    if let Err(error) = json.deserialize_seq(&mut entries).and_then(|()| json.end()) {
        return Err(entries.refusal.unwrap_or_else(|| describe_error(&error, skipped)));
    }

    let describe = |Duplicate { index, path }| locate(index, &path, "the path appears twice");
    entries.znodes.finish().map_err(describe)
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
fn parse_in_blocks(
    input: &mut dyn Read,
    entries: &mut Entries,
) -> Result<(Vec<u8>, Skipped), String> {
    let mut block = Vec::new();
    let mut skipped = Skipped::default();
    loop {
        let room = BLOCK_BYTES.saturating_sub(block.len()) as u64;
        input.take(room).read_to_end(&mut block).map_err(|error| error.to_string())?;
        let Some(mut rest) = block.trim_ascii_start().strip_prefix(b"[") else { break };

        let mut comma = 0;
        while let Some((entry, after_comma)) = split_entry(rest) {
            entries.add(&entry)?;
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
fn split_entry(text: &[u8]) -> Option<(NodeContent, &[u8])> {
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

fn locate(index: usize, path: &str, reason: &str) -> String {
    format!("entry {}, path {path:?}: {reason}", index + 1)
}

/// Collects the elements of the file's array.
#[derive(Default)]
struct Entries {
    znodes: ZnodesBuilder,
    count: usize,
    /// Why an entry with valid JSON was refused.
    refusal: Option<String>,
}

impl Entries {
    fn add(&mut self, entry: &NodeContent) -> Result<(), String> {
        let (path, node) =
            parse_entry(entry).map_err(|reason| locate(self.count, &entry.path, &reason))?;
        self.znodes.push(path, node);
        self.count += 1;
        Ok(())
    }
}

impl<'de> Visitor<'de> for &mut Entries {
    type Value = ();

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("a sequence")
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut array: A) -> Result<(), A::Error> {
        while let Some(entry) = array.next_element::<NodeContent>()? {
            self.add(&entry).map_err(|reason| A::Error::custom(self.refusal.insert(reason)))?;
        }
        Ok(())
    }
}

fn parse_entry(entry: &NodeContent) -> Result<(&str, NodeCopy), String> {
    let path = match entry.path.as_str() {
        "" | "/" => "",
        path => validate_path(path).map(|()| path).map_err(|error| error.to_string())?,
    };

    let acl = entry.acl.iter().map(|text| acl::parse_entry_strictly(text));
    let acl = acl.collect::<Result<Vec<_>, _>>()?;
    let acl = (!acl.is_empty()).then(|| Arc::new(acl));

    let data = entry.data()?.map(Vec::into_boxed_slice);
    Ok((path, NodeCopy { data, acl, counter: entry.counter, ..NodeCopy::default() }))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn invalid_entries_are_refused_with_their_cause() {
        for (entries, cause) in [
            (r#"{"path":"","text":"","acls":[]}"#, "unknown field `acls`"),
            (r#"{"path":"","text":"a","text":"b"}"#, "duplicate field `text`"),
            (r#"{"path":"","text":""},{"path":"/","text":""}"#, "appears twice"),
            (r#"{"path":"db","text":""}"#, "must start with /"),
            (r#"{"path":"/../db","text":""}"#, "relative paths"),
            (r#"{"path":""}"#, "exactly one of"),
            (r#"{"path":"","text":"","base64":""}"#, "exactly one of"),
            (r#"{"path":"","text":"a","null":true}"#, "both data"),
            (r#"{"path":"","base64":"?"}"#, "invalid base64"),
            (r#"{"path":"","text":"","counter":-1}"#, "invalid value"),
            (r#"{"path":"","text":"","acl":["world:anyone:rx"]}"#, "ACL entry"),
        ] {
            let error = parse(format!("[{entries}]").as_bytes()).unwrap_err();
            assert!(error.contains(cause), "{entries}: {error}");
        }
    }

    /// A file that is too long to be read at once, with `last` as the text of its third line.
    fn long_file(last: &str) -> String {
        let long = "é".repeat(100_000);
        format!(
            "[\n{{\"path\":\"\",\"text\":\"{long}\"}},\n{{\"path\":\"/a\",\"text\":\"{last}\"}}]\n"
        )
    }

    #[test]
    fn a_long_file_may_be_saved_on_windows() {
        let clean = long_file("中");
        let expected = parse(clean.as_bytes());
        assert_eq!(expected.as_ref().map(Znodes::len), Ok(2));

        let marked = format!("\u{feff}{}", clean.replace('\n', "\r\n"));
        let wide: Vec<u8> = marked.encode_utf16().flat_map(u16::to_le_bytes).collect();
        assert!(parse(marked.as_bytes()) == expected);
        assert!(parse(wide.as_slice()) == expected);
    }

    #[test]
    fn an_error_after_several_blocks_has_its_place_in_the_file() {
        let text = "x".repeat(1000);
        let entries =
            Vec::from_iter((0..5000).map(|n| format!(r#"{{"path":"/{n}","text":"{text}"}}"#)));
        for (separator, end) in [(",", ",]"), (",\n ", ", {\"path\" 1}]"), ("\r\n,", "]]")] {
            let start = format!("\n[{}", entries.join(separator));
            assert_eq!(parse(format!("{start}]").as_bytes()).map(|it| it.len()), Ok(5000));

            let file = start + end;
            let expected =
                serde_json::from_reader::<_, Vec<NodeContent>>(file.as_bytes()).unwrap_err();
            assert_eq!(parse(file.as_bytes()).err(), Some(expected.to_string()));
        }
    }

    #[test]
    fn damage_at_the_end_of_a_long_file_is_refused() {
        let latin1 = long_file("?").bytes().map(|it| if it == b'?' { 0xe9 } else { it }).collect();
        for (bytes, cause) in [
            (latin1, "line 3 is not valid UTF-8"),
            (long_file("\x1a").into_bytes(), "control character"),
            ((long_file("") + "\x1a[]").into_bytes(), "trailing characters"),
            (long_file("").replace(']', "").into_bytes(), "EOF"),
        ] {
            let error = parse(Vec::as_slice(&bytes)).err().unwrap();
            assert!(error.contains(cause), "{error}");
        }
    }
}
