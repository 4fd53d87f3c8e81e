//! JSON settings. Numbers keep their spelling, so `1.10` does not become `1.1`.

use std::fmt;

use formats::yaml::{DEPTH_MAX, Map, Node};
use serde::Deserializer;
use serde::de::{MapAccess, Visitor};
use serde_json::value::RawValue;

use super::tree::flatten;

pub(super) fn parse(
    text: &str,
    warnings: &mut Vec<String>,
) -> Result<Vec<(String, String)>, String> {
    let value = serde_json::from_str(text).and_then(|raw| convert(raw, 0));
    flatten(value.map_err(|error| describe_error(text, &error))?, warnings)
}

/// Adds the cause of a common mistake, of which the parser's message gives only the place.
fn describe_error(text: &str, error: &serde_json::Error) -> String {
    let line = text.lines().nth(error.line().saturating_sub(1)).unwrap_or_default();
    let rest = line.get(error.column().saturating_sub(1)..).unwrap_or_default();
    let cause = match rest.chars().next() {
        _ if text.trim().is_empty() => return "the file is empty".to_owned(),
        Some('/' | '#') if error.is_syntax() => "; JSON has no comments",
        Some('`') => "; remove the fence of the Markdown block",
        Some('}' | ']') if error.is_syntax() => "; look for a stray comma or a missing value",
        Some(other) if error.is_syntax() && !other.is_ascii() => {
            "; retype that non-ASCII character"
        }
        _ => "",
    };
    format!("invalid JSON: {error}{cause}")
}

fn convert(raw: &RawValue, depth: usize) -> serde_json::Result<Node> {
    if depth > DEPTH_MAX {
        return Err(serde::de::Error::custom("nested too deeply"));
    }
    let text = raw.get();
    Ok(match text.as_bytes().first() {
        Some(b'{') => {
            let entries = serde_json::Deserializer::from_str(text).deserialize_map(Entries)?;
            let convert = |(key, raw)| Ok((key, convert(raw, depth + 1)?));
            Node::Map(Map(entries.into_iter().map(convert).collect::<serde_json::Result<_>>()?))
        }
        Some(b'[') => {
            let items = serde_json::from_str::<Vec<&RawValue>>(text)?.into_iter();
            Node::List(items.map(|raw| convert(raw, depth + 1)).collect::<Result<_, _>>()?)
        }
        Some(b'"') => Node::Text(serde_json::from_str(text)?),
        Some(b'n') => Node::Null,
        _ => Node::Text(text.to_owned()),
    })
}

/// Collects the entries of an object, duplicates included, which a map would hide.
struct Entries;

impl<'de> Visitor<'de> for Entries {
    type Value = Vec<(String, &'de RawValue)>;

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("an object")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Self::Value, A::Error> {
        std::iter::from_fn(|| map.next_entry().transpose()).collect()
    }
}
