//! YAML settings. This uses the parser's events, so that scalars keep their spelling: `1.10` and
//! `007` are stored as written.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::str::Chars;

use yaml_rust2::parser::{Event, Parser};
use yaml_rust2::scanner::TScalarStyle;

use super::tree::{DEPTH_MAX, Value};
use super::{ODD_SEPARATORS, check_not_conditional, is_odd_space};

/// Limit for the memory of all copies that anchors and aliases make.
const COPIED_BYTES_MAX: usize = 64 << 20;

/// The tags of YAML's own types, such as `!!str`.
const STANDARD_TAGS: [&str; 10] =
    ["str", "int", "float", "bool", "null", "binary", "timestamp", "seq", "map", "set"];

/// Returns the settings of all documents, in order.
pub(super) fn parse(
    text: &str,
    warnings: &mut Vec<String>,
) -> Result<Vec<(String, String)>, String> {
    let mut reader = Reader {
        parser: Parser::new_from_str(text),
        lines: text.lines().collect(),
        line: 1,
        anchors: HashMap::new(),
        unused_anchors: BTreeMap::new(),
        copied_bytes: 0,
        warnings,
    };

    let mut documents = Vec::new();
    loop {
        match reader.next()? {
            Event::StreamEnd => break,
            Event::StreamStart | Event::DocumentStart | Event::DocumentEnd => {}
            event => documents.push(reader.read_value(event, 0)?.flatten(reader.warnings)?),
        }
    }

    for key in reader.unused_anchors.values() {
        reader.warnings.push(format!("{key}: the word after & is an anchor; quote it to keep it"));
    }

    documents.retain(|settings| !settings.is_empty());
    if documents.len() > 1 {
        documents.iter().flatten().try_for_each(|(key, _)| check_not_conditional(key))?;
    }

    let settings = documents.concat();
    let mut seen = HashSet::new();
    for (key, _) in settings.iter().filter(|(key, _)| !seen.insert(key)) {
        warnings.push(format!("{key} replaces the value of an earlier document"));
    }
    Ok(settings)
}

fn is_key_character(character: char) -> bool {
    character.is_ascii_alphanumeric() || "-_.[]".contains(character)
}

/// Finds a look-alike of indentation, of the space after `-` or `key:`, or of a key's colon.
fn find_false_syntax(text: &str) -> Option<char> {
    let after_colon = text.split_once(':').filter(|(key, _)| !key.contains(' ')).map(|it| it.1);
    let places = [Some(text), text.strip_prefix('-'), after_colon].into_iter().flatten();
    let space = places.filter_map(|rest| rest.chars().next()).find(|it| is_odd_space(*it));

    // Chinese prose has full-width colons, so only one after an ASCII key counts.
    let after_key = text.trim_start_matches(is_key_character).trim_start().chars().next();
    space.or(after_key.filter(|it| ODD_SEPARATORS.contains(it)))
}

struct Reader<'a> {
    parser: Parser<Chars<'a>>,
    lines: Vec<&'a str>,
    /// The line of the last event.
    line: usize,
    anchors: HashMap<usize, Value>,
    /// The keys of the scalars whose anchor has no alias, such as `password: &secret`.
    unused_anchors: BTreeMap<usize, String>,
    copied_bytes: usize,
    warnings: &'a mut Vec<String>,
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
            Event::Scalar(_, _, _, Some(tag))
            | Event::SequenceStart(_, Some(tag))
            | Event::MappingStart(_, Some(tag))
                if tag.handle == "!" || !STANDARD_TAGS.contains(&tag.suffix.as_str()) =>
            {
                // The tag's name is left out, because it may be a password that starts with `!`.
                return Err(self.error("unknown tag; put a value that starts with ! in quotes"));
            }
            Event::Scalar(text, style, anchor, tag) => {
                let is_null = style == TScalarStyle::Plain
                    && tag.is_none_or(|tag| tag.suffix != "str")
                    && matches!(text.as_str(), "~" | "null" | "Null" | "NULL");
                (if is_null { Value::Null } else { Value::Text(text) }, anchor)
            }
            Event::SequenceStart(anchor, _) => (self.read_list(depth)?, anchor),
            Event::MappingStart(anchor, _) => (self.read_map(depth)?, anchor),
            Event::Alias(anchor) => {
                self.unused_anchors.remove(&anchor);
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
                event => {
                    self.check_item(&event)?;
                    items.push(self.read_value(event, depth + 1)?);
                }
            }
        }
    }

    fn read_map(&mut self, depth: usize) -> Result<Value, String> {
        let mut entries = Vec::new();
        let mut merged = Vec::new();
        let mut keys = HashSet::new();
        loop {
            let key = match self.next()? {
                Event::MappingEnd => break,
                event => self.read_key(event, depth)?,
            };
            if key != "<<" && !keys.insert(key.clone()) {
                return Err(self.error(&format!("{key} is set twice")));
            }

            let key_line = self.line;
            let event = self.next()?;
            // Text on the line of its key is a value, whatever it looks like.
            if self.line > key_line {
                self.check_syntax(&event)?;
            }
            self.check_scalar(&key, key_line, &event);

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

    /// Checks a list item, unless it is prose in which a full-width colon is usual, as in Chinese.
    fn check_item(&self, event: &Event) -> Result<(), String> {
        let is_prose = |text: &str| {
            text.contains(|it: char| it.is_alphabetic() && !it.is_ascii())
                && !text.contains(is_odd_space)
        };

        match event {
            Event::Scalar(text, ..) if is_prose(text) => Ok(()),
            _ => self.check_syntax(event),
        }
    }

    /// Refuses unquoted text that only looks like a setting or a list item. It would be stored
    /// under another key, and `--prune` would delete the intended one.
    fn check_syntax(&self, event: &Event) -> Result<(), String> {
        let Event::Scalar(text, TScalarStyle::Plain, ..) = event else { return Ok(()) };
        let Some(character) = find_false_syntax(text) else { return Ok(()) };
        Err(self.error(&format!(
            "U+{:04X} is not a space or a colon in YAML; retype it, or put the text in quotes",
            u32::from(character)
        )))
    }

    /// Warns of a value that loses text for want of quotes: `color: #fff` or `password: &secret`.
    fn check_scalar(&mut self, key: &str, key_line: usize, value: &Event) {
        let Event::Scalar(text, TScalarStyle::Plain, anchor, _) = value else { return };
        // `port:8080` below its parent lacks a space, but `host:2181` may be meant as a value.
        let rest = text.trim_start_matches(is_key_character);
        if self.line > key_line && rest.starts_with([':', '=']) && !text.contains("://") {
            let line = self.line;
            self.warnings.push(format!(
                "line {line} is the value of {key}; a nested key needs a colon and a space"
            ));
        }

        if *anchor != 0 {
            self.unused_anchors.insert(*anchor, key.to_owned());
        }
        let line = self.lines.get(key_line.saturating_sub(1)).copied().unwrap_or_default();
        let comment = line.split_once(" #").map(|(_, comment)| comment);
        if comment.is_some_and(|it| it.starts_with(|first: char| !first.is_whitespace())) {
            self.warnings.push(format!(
                "line {key_line}: {key}: the text from # on is a comment; quote it to keep it"
            ));
        }
    }

    /// Spring writes a key that is a number or a boolean in brackets: `errors[404]`.
    fn read_key(&mut self, event: Event, depth: usize) -> Result<String, String> {
        self.check_syntax(&event)?;

        let is_plain = matches!(event, Event::Scalar(_, TScalarStyle::Plain, _, None));
        let is_number = |key: &str| key.parse::<f64>().is_ok_and(f64::is_finite);
        let is_typed = |key: &str| is_plain && (is_number(key) || key.parse::<bool>().is_ok());
        match self.read_value(event, depth + 1)? {
            Value::Text(key) if is_typed(&key) => {
                let line = self.line;
                self.warnings.push(format!("line {line}: the key {key} is stored as [{key}]"));
                Ok(format!("[{key}]"))
            }
            Value::Text(key) => Ok(key),
            _ => Err(self.error("a key is null, a list or a mapping; put it in quotes")),
        }
    }
}
