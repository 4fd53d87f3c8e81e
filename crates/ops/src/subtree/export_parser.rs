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
    let mut json = serde_json::Deserializer::from_reader(BufReader::new(input));
    let mut entries = Entries::default();
    if let Err(error) = json.deserialize_seq(&mut entries).and_then(|()| json.end()) {
        return Err(entries.refusal.unwrap_or_else(|| describe_error(&error)));
    }

    let describe = |Duplicate { index, path }| locate(index, &path, "the path appears twice");
    entries.znodes.finish().map_err(describe)
}

fn describe_error(error: &serde_json::Error) -> String {
    // serde_json reveals the kind of a syntax error only in its text.
    let text = error.to_string();
    if text.starts_with("invalid unicode code point") {
        return format!("line {} is not valid UTF-8; save the file as UTF-8", error.line());
    }
    text
}

fn locate(index: usize, path: &str, reason: &str) -> String {
    format!("entry {}, path {path:?}: {reason}", index + 1)
}

/// Collects the elements of the file's array.
#[derive(Default)]
struct Entries {
    znodes: ZnodesBuilder,
    /// Why an entry with valid JSON was refused.
    refusal: Option<String>,
}

impl<'de> Visitor<'de> for &mut Entries {
    type Value = ();

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("a sequence")
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut array: A) -> Result<(), A::Error> {
        let mut index = 0;
        while let Some(entry) = array.next_element::<NodeContent>()? {
            let (path, node) = parse_entry(&entry).map_err(|reason| {
                A::Error::custom(self.refusal.insert(locate(index, &entry.path, &reason)))
            })?;
            self.znodes.push(path, node);
            index += 1;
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
    Ok((path, NodeCopy { data, acl, version: 0, counter: entry.counter }))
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
