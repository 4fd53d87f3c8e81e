//! YAML settings. This uses the parser's events, so that scalars keep their spelling: `1.10` and
//! `007` are stored as written.

use std::collections::{HashMap, HashSet};
use std::str::Chars;

use yaml_rust2::parser::{Event, Parser};
use yaml_rust2::scanner::TScalarStyle;

use super::check_not_conditional;
use super::tree::{DEPTH_MAX, Value};

/// Limit for the memory of all copies that anchors and aliases make.
const COPIED_BYTES_MAX: usize = 64 << 20;

/// Returns the settings of all documents, in order.
pub(super) fn parse(text: &str) -> Result<Vec<(String, String)>, String> {
    let parser = Parser::new_from_str(text);
    let mut reader = Reader { parser, line: 1, anchors: HashMap::new(), copied_bytes: 0 };
    let mut documents = Vec::new();
    loop {
        match reader.next()? {
            Event::StreamEnd => break,
            Event::StreamStart | Event::DocumentStart | Event::DocumentEnd => {}
            event => documents.push(reader.read_value(event, 0)?.flatten()?),
        }
    }
    documents.retain(|settings| !settings.is_empty());
    if documents.len() > 1 {
        documents.iter().flatten().try_for_each(|(key, _)| check_not_conditional(key))?;
    }
    Ok(documents.concat())
}

struct Reader<'a> {
    parser: Parser<Chars<'a>>,
    /// The line of the last event.
    line: usize,
    anchors: HashMap<usize, Value>,
    copied_bytes: usize,
}

impl Reader<'_> {
    fn next(&mut self) -> Result<Event, String> {
        let (event, marker) = self.parser.next_token().map_err(|error| {
            format!("line {}: invalid YAML: {}", error.marker().line(), error.info())
        })?;
        self.line = marker.line();
        Ok(event)
    }

    fn error(&self, text: &str) -> String {
        format!("line {}: {text}", self.line)
    }

    fn read_value(&mut self, event: Event, depth: usize) -> Result<Value, String> {
        if depth > DEPTH_MAX {
            return Err(self.error("nested too deeply"));
        }
        let (value, anchor) = match event {
            Event::Scalar(_, _, _, Some(tag)) if tag.handle == "!" => {
                let name = tag.suffix;
                return Err(self.error(&format!("unknown tag !{name}; put the value in quotes")));
            }
            Event::Scalar(text, style, anchor, tag) => {
                let is_null = style == TScalarStyle::Plain
                    && tag.is_none_or(|tag| tag.suffix != "str")
                    && matches!(text.as_str(), "~" | "null" | "Null" | "NULL");
                (Value::Text(if is_null { String::new() } else { text }), anchor)
            }
            Event::SequenceStart(anchor, _) => (self.read_list(depth)?, anchor),
            Event::MappingStart(anchor, _) => (self.read_map(depth)?, anchor),
            Event::Alias(anchor) => {
                let value = self.anchors.get(&anchor).cloned();
                let value = value.ok_or_else(|| self.error("an alias refers to itself"))?;
                self.count_copy(&value, depth)?;
                return Ok(value);
            }
            _ => return Err(self.error("expected a value")),
        };
        if anchor != 0 {
            self.count_copy(&value, depth)?;
            self.anchors.insert(anchor, value.clone());
        }
        Ok(value)
    }

    fn count_copy(&mut self, value: &Value, depth: usize) -> Result<(), String> {
        let (bytes, inner_depth) = value.measure();
        self.copied_bytes += bytes;
        match self.copied_bytes > COPIED_BYTES_MAX || depth + inner_depth > DEPTH_MAX {
            true => Err(self.error("aliases expand to too much data")),
            false => Ok(()),
        }
    }

    fn read_list(&mut self, depth: usize) -> Result<Value, String> {
        let mut items = Vec::new();
        loop {
            match self.next()? {
                Event::SequenceEnd => return Ok(Value::List(items)),
                event => items.push(self.read_value(event, depth + 1)?),
            }
        }
    }

    fn read_map(&mut self, depth: usize) -> Result<Value, String> {
        let (mut entries, mut merged, mut keys) = (Vec::new(), Vec::new(), HashSet::new());
        loop {
            let key = match self.next()? {
                Event::MappingEnd => break,
                event => self.read_key(event, depth)?,
            };
            if key != "<<" && !keys.insert(key.clone()) {
                return Err(self.error(&format!("{key} is set twice")));
            }
            let event = self.next()?;
            match self.read_value(event, depth + 1)? {
                Value::List(maps) if key == "<<" => merged.extend(maps),
                map if key == "<<" => merged.push(map),
                value => entries.push((key, value)),
            }
        }
        for map in merged {
            let Value::Map(inherited) = map else { return Err(self.error("<< needs a mapping")) };
            entries.extend(inherited.into_iter().filter(|(key, _)| keys.insert(key.clone())));
        }
        Ok(Value::Map(entries))
    }

    /// Spring writes a key that is a number or a boolean in brackets: `errors[404]`.
    fn read_key(&mut self, event: Event, depth: usize) -> Result<String, String> {
        let is_plain = matches!(event, Event::Scalar(_, TScalarStyle::Plain, _, None));
        let is_number = |key: &str| key.parse::<f64>().is_ok_and(f64::is_finite);
        let is_typed = |key: &str| is_plain && (is_number(key) || key.parse::<bool>().is_ok());
        match self.read_value(event, depth + 1)? {
            Value::Text(key) if is_typed(&key) => Ok(format!("[{key}]")),
            Value::Text(key) => Ok(key),
            _ => Err(self.error("a key is a list or a mapping; put it in quotes")),
        }
    }
}
