//! Reads an [export](super::export).

use std::io::Read;
use std::sync::Arc;

use rookeeper_client::validate_path;

use super::array_file::{self, locate};
use super::znode::NodeCopy;
use super::znodes::{Duplicate, Znodes, ZnodesBuilder};
use crate::{NodeContent, acl};

/// Parses and validates a whole file. Each returned path is empty or a valid absolute path, so
/// appending it to a target cannot lead outside of the target.
pub fn parse(input: impl Read) -> Result<Znodes, String> {
    let mut znodes = ZnodesBuilder::default();
    array_file::parse(input, "rookeeper export", |index, entry: NodeContent| {
        let (path, node) =
            parse_entry(&entry).map_err(|reason| locate(index, &entry.path, &reason))?;
        znodes.push(path, node);
        Ok(())
    })?;

    let describe = |Duplicate { index, path }| locate(index, &path, "the path appears twice");
    znodes.finish().map_err(describe)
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
