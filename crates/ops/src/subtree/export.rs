//! The file that `export` writes and `import` reads: a JSON array with one object per znode.
//!
//! Version 0.1.0 refuses a file with the field `counter`, so by default an entry has it only if its
//! children do not imply the counter.

use rookeeper_client::validate_path;
use tools::{CommandError, CommandResult, decode_text, escape_json};

use super::counters::{STEPS_MAX, children_by_parent};
use super::{Counters, NodeCopy, Znodes};
use crate::NodeContent;
use crate::acl;

/// Formats znodes. Also returns a notice if their counters may keep an import from succeeding.
pub fn format(znodes: &Znodes, counters: Counters) -> CommandResult<(String, Option<String>)> {
    let (parents, mut steps) = (children_by_parent(znodes), 0);
    let mut all = Vec::with_capacity(znodes.len());
    for (path, node) in znodes {
        node.check_acl_not_masked(path)?;
        let mut content = NodeContent::new(path, node.data.as_deref());
        if node.has_restricted_acl() {
            content.acl = node.acl.iter().flatten().map(acl::text).collect();
        }
        let children = parents.get(path.as_str()).copied().unwrap_or_default();
        let counter = node.counter.unwrap_or(0).max(children.count);
        let is_stated = match counters {
            Counters::All => counter > 0,
            Counters::Sequential => counter != children.above_highest.max(children.count),
            Counters::None => false,
        };
        content.counter = is_stated.then_some(counter);
        steps += u64::from(counter - children.count);
        all.push(content);
    }
    let notice = (steps > u64::from(STEPS_MAX)).then(|| {
        format!(
            "the sequence counters are too large to reach on Apache ZooKeeper and on Rookeeper 0.1.0 \
             ({steps} creates; the limit is {STEPS_MAX}), so an import there will need --no-counters"
        )
    });
    let text = serde_json::to_string_pretty(&all);
    Ok((escape_json(&text.map_err(CommandError::new)?), notice))
}

/// Parses and validates a whole file. Each returned path is empty or a valid absolute path, so
/// appending it to a target cannot lead outside of the target.
pub fn parse(bytes: &[u8]) -> Result<Znodes, String> {
    let text = decode_text(bytes)?;
    if text.trim().is_empty() {
        return Err("the file is empty".to_owned());
    }
    let entries: Vec<NodeContent> =
        serde_json::from_str(&text).map_err(|error| error.to_string())?;
    let mut znodes = Znodes::new();
    for (number, entry) in (1..).zip(&entries) {
        let located = |reason| format!("entry {number}, path {:?}: {reason}", entry.path);
        let (path, node) = parse_entry(entry).map_err(located)?;
        if znodes.insert(path, node).is_some() {
            return Err(located("the path appears twice".to_owned()));
        }
    }
    Ok(znodes)
}

fn parse_entry(entry: &NodeContent) -> Result<(String, NodeCopy), String> {
    let path = match entry.path.as_str() {
        "" | "/" => "",
        path => validate_path(path).map(|()| path).map_err(|error| error.to_string())?,
    };
    let acl = entry.acl.iter().map(|text| acl::parse_entry_strictly(text));
    let acl = Some(acl.collect::<Result<Vec<_>, _>>()?).filter(|acl| !acl.is_empty());
    Ok((path.to_owned(), NodeCopy { data: entry.data()?, acl, version: 0, counter: entry.counter }))
}

/// Parses the input as an export. Its paths and data must survive another export.
///
/// # Panics
/// Panics if they do not, or if a path could lead outside of an import's target.
pub fn fuzz(bytes: &[u8]) {
    let Ok(znodes) = parse(bytes) else { return };
    for path in znodes.keys() {
        assert!(path.is_empty() || path.starts_with('/') && path.split('/').all(|it| it != ".."));
    }
    let Ok((text, _)) = format(&znodes, Counters::All) else { return };
    let content =
        |all: Znodes| all.into_iter().map(|(path, node)| (path, node.data)).collect::<Vec<_>>();
    assert_eq!(parse(text.as_bytes()).map(content), Ok(content(znodes)));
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

    #[test]
    fn null_and_empty_data_stay_distinct() {
        let node = |data| NodeCopy { data, ..NodeCopy::default() };
        let znodes = Znodes::from([(String::new(), node(None)), ("/a".into(), node(Some(vec![])))]);
        let saved_on_windows = format!(
            "\u{feff}{}",
            format(&znodes, Counters::Sequential).unwrap().0.replace('\n', "\r\n")
        );
        assert_eq!(parse(saved_on_windows.as_bytes()), Ok(znodes));
    }
}
