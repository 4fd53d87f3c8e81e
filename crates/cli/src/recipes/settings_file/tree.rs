//! Nested settings, and their flattening to Spring's keys such as `server.hosts[0]`.

use std::collections::HashSet;

/// Limit for nesting, which bounds the recursion.
pub(super) const DEPTH_MAX: usize = 64;

#[derive(Clone, Debug)]
pub(super) enum Value {
    Text(String),
    /// Stored as the empty text.
    Null,
    List(Vec<Value>),
    Map(Vec<(String, Value)>),
}

impl Value {
    /// Returns the settings of a document.
    ///
    /// # Errors
    /// If the document is not a map, or two values have the same flattened key.
    pub(super) fn flatten(
        self,
        warnings: &mut Vec<String>,
    ) -> Result<Vec<(String, String)>, String> {
        let mut settings = Vec::new();
        match self {
            Value::Map(entries) => flatten_entries("", entries, &mut settings, warnings),
            Value::Null => {}
            Value::Text(text) if text.is_empty() => {}
            _ => return Err("expected keys with values at the top level".to_owned()),
        }

        let mut seen = HashSet::new();
        match settings.iter().find(|(key, _)| key.is_empty() || !seen.insert(key)) {
            Some((key, _)) if key.is_empty() => Err("a key is empty".to_owned()),
            Some((key, _)) => Err(format!("{key} is set twice")),
            None => Ok(settings),
        }
    }

    /// An estimate of the memory in bytes, and the depth of nesting.
    pub(super) fn measure(&self) -> (usize, usize) {
        let add = |(bytes, depth): (usize, usize), (key, value): (&str, &Value)| {
            let (inner_bytes, inner_depth) = value.measure();
            (bytes + key.len() + inner_bytes, depth.max(inner_depth + 1))
        };
        let own = (size_of::<Value>(), 0);
        match self {
            Value::Null => own,
            Value::Text(text) => (own.0 + text.len(), 0),
            Value::List(items) => items.iter().map(|item| ("", item)).fold(own, add),
            Value::Map(entries) => entries.iter().map(|(key, it)| (&**key, it)).fold(own, add),
        }
    }

    fn flatten_into(
        self,
        key: String,
        settings: &mut Vec<(String, String)>,
        warnings: &mut Vec<String>,
    ) {
        match self {
            Value::Text(text) => settings.push((key, text)),
            Value::List(items) if !items.is_empty() => {
                for (index, item) in items.into_iter().enumerate() {
                    item.flatten_into(format!("{key}[{index}]"), settings, warnings);
                }
            }
            Value::Null | Value::List(_) => {
                let what = if matches!(self, Value::Null) { "null" } else { "an empty list" };
                warnings.push(format!("{key} is {what}, and is stored as the empty value"));
                settings.push((key, String::new()));
            }
            Value::Map(entries) if entries.is_empty() => {
                warnings.push(format!("{key} is an empty mapping, and is not stored"));
            }
            Value::Map(entries) => flatten_entries(&key, entries, settings, warnings),
        }
    }
}

fn flatten_entries(
    prefix: &str,
    entries: Vec<(String, Value)>,
    settings: &mut Vec<(String, String)>,
    warnings: &mut Vec<String>,
) {
    for (key, value) in entries {
        let dot = if prefix.is_empty() || key.starts_with('[') { "" } else { "." };
        value.flatten_into(format!("{prefix}{dot}{key}"), settings, warnings);
    }
}
