//! The file that `export` writes and `import` reads: a JSON array with one object per znode.

use std::collections::BTreeMap;

use rookeeper_client::validate_path;
use tools::{decode_text, escape_json};

use crate::acl;
use crate::error::ShellError;
use crate::node_copy::NodeCopy;
use crate::output::NodeContent;

/// Formats znodes, given by their paths relative to the exported root.
pub fn format(znodes: &BTreeMap<String, NodeCopy>) -> Result<String, ShellError> {
    let content = |(path, node): (&String, &NodeCopy)| {
        node.check_acl_not_masked(path)?;
        let mut content = NodeContent::new(path, node.data.as_deref());
        if node.has_restricted_acl() {
            content.acl = node.acl.iter().flatten().map(acl::text).collect();
        }
        Ok(content)
    };
    let all = znodes.iter().map(content).collect::<Result<Vec<NodeContent>, ShellError>>()?;
    let text = serde_json::to_string_pretty(&all);
    text.map(|text| escape_json(&text)).map_err(|error| ShellError::new(error.to_string()))
}

/// Parses and validates a whole file. Each returned path is empty or a valid absolute path, so
/// appending it to a target cannot lead outside of the target.
pub fn parse(bytes: &[u8]) -> Result<BTreeMap<String, NodeCopy>, String> {
    let text = decode_text(bytes)?;
    if text.trim().is_empty() {
        return Err("the file is empty".to_owned());
    }
    let entries: Vec<NodeContent> =
        serde_json::from_str(&text).map_err(|error| error.to_string())?;
    let mut znodes = BTreeMap::new();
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
    Ok((path.to_owned(), NodeCopy { data: entry.data()?, acl, version: 0 }))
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
            (r#"{"path":"","text":"","acl":["world:anyone:rx"]}"#, "ACL entry"),
        ] {
            let error = parse(format!("[{entries}]").as_bytes()).unwrap_err();
            assert!(error.contains(cause), "{entries}: {error}");
        }
    }

    #[test]
    fn null_and_empty_data_stay_distinct() {
        let node = |data| NodeCopy { data, acl: None, version: 0 };
        let znodes =
            BTreeMap::from([(String::new(), node(None)), ("/a".into(), node(Some(vec![])))]);
        let saved_on_windows =
            format!("\u{feff}{}", format(&znodes).unwrap().replace('\n', "\r\n"));
        assert_eq!(parse(saved_on_windows.as_bytes()), Ok(znodes));
    }
}
