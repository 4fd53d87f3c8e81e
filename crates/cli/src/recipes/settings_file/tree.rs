//! Flattens nested settings to Spring's keys, such as `server.hosts[0]`.

use std::collections::HashSet;

use formats::yaml::{Map, Node};

/// Returns the settings of a document.
///
/// # Errors
/// If the document is not a map, or two values have the same flattened key.
pub(super) fn flatten(
    root: Node,
    warnings: &mut Vec<String>,
) -> Result<Vec<(String, String)>, String> {
    let mut settings = Vec::new();
    match root {
        Node::Map(map) => flatten_map("", map, &mut settings, warnings),
        Node::Null => {}
        Node::Text(text) if text.is_empty() => {}
        _ => return Err("expected keys with values at the top level".to_owned()),
    }

    let mut seen = HashSet::new();
    match settings.iter().find(|(key, _)| key.is_empty() || !seen.insert(key)) {
        Some((key, _)) if key.is_empty() => Err("a key is empty".to_owned()),
        Some((key, _)) => Err(format!("{key} is set twice")),
        None => Ok(settings),
    }
}

fn flatten_node(
    key: String,
    node: Node,
    settings: &mut Vec<(String, String)>,
    warnings: &mut Vec<String>,
) {
    match node {
        Node::Text(text) => settings.push((key, text)),
        Node::List(items) if !items.is_empty() => {
            for (index, item) in items.into_iter().enumerate() {
                flatten_node(format!("{key}[{index}]"), item, settings, warnings);
            }
        }
        Node::Null | Node::List(_) => {
            let what = if node == Node::Null { "null" } else { "an empty list" };
            warnings.push(format!("{key} is {what}, and is stored as the empty value"));
            settings.push((key, String::new()));
        }
        Node::Map(map) if map.0.is_empty() => {
            warnings.push(format!("{key} is an empty mapping, and is not stored"));
        }
        Node::Map(map) => flatten_map(&key, map, settings, warnings),
    }
}

fn flatten_map(
    prefix: &str,
    map: Map,
    settings: &mut Vec<(String, String)>,
    warnings: &mut Vec<String>,
) {
    for (key, node) in map.0 {
        let dot = if prefix.is_empty() || key.starts_with('[') { "" } else { "." };
        flatten_node(format!("{prefix}{dot}{key}"), node, settings, warnings);
    }
}
