//! Builds the trees of a YAML text, with aliases and merge keys, within limits.
//!
//! This uses the parser's events, because the loaders of the YAML libraries convert scalars. Here
//! they keep their spelling: `1.10`, `007` and `on` stay as written.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::{borrow::ToOwned, format, string::String, vec::Vec};
use core::str::Chars;

pub use yaml_rust2::parser::Event;
use yaml_rust2::parser::Parser;
pub use yaml_rust2::scanner::TScalarStyle;

/// The limit on nesting, which bounds the recursion.
pub const DEPTH_MAX: usize = 64;

/// An estimate of the memory of a node, without its text.
const NODE_BYTES: usize = 64;

/// A value of a document.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Node {
    /// `~`, `null`, or no value.
    Null,
    /// Any other scalar.
    Text(String),
    /// A sequence.
    List(Vec<Node>),
    /// A mapping.
    Map(Map),
}

/// Keys and values in file order, followed by those that `<<` merges in.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Map(pub Vec<(String, Node)>);

impl Map {
    /// The value of a key.
    #[must_use]
    pub fn get(&self, key: &str) -> Option<&Node> {
        self.0.iter().find(|(name, _)| name == key).map(|(_, value)| value)
    }

    /// The keys, in order.
    pub fn keys(&self) -> impl ExactSizeIterator<Item = &String> {
        self.0.iter().map(|(key, _)| key)
    }
}

impl Node {
    /// The memory, or `None` if the node has more than `depth` levels.
    fn bytes(&self, depth: usize) -> Option<usize> {
        let below = depth.checked_sub(1)?;
        let content = match self {
            Node::Null => Some(0),
            Node::Text(text) => Some(text.len()),
            Node::List(items) => items.iter().map(|item| item.bytes(below)).sum(),
            Node::Map(map) => {
                map.0.iter().map(|(key, it)| Some(key.len() + it.bytes(below)?)).sum()
            }
        };
        Some(NODE_BYTES + content?)
    }
}

/// Where a node is.
#[derive(Clone, Copy)]
pub enum Place<'a> {
    /// At the top of a document.
    Root,
    /// In a sequence.
    Item,
    /// Before a colon.
    Key,
    /// After a colon.
    Value {
        /// The key of the value.
        key: &'a str,
        /// The line of that key.
        key_line: usize,
    },
}

/// What differs between the kinds of files.
pub trait Dialect {
    /// The limit on the memory of the trees, with the copies that anchors and aliases make.
    const BYTES_MAX: usize;

    /// If false, the last value of a repeated key wins.
    const REFUSES_REPEATED_KEYS: bool;

    /// Checks the event that starts a node, and may change it.
    ///
    /// # Errors
    /// Returns the reason to refuse the file, without the line.
    fn inspect(&mut self, _: &mut Event, _: Place<'_>, _line: usize) -> Result<(), String> {
        Ok(())
    }
}

/// Returns the root of each document.
///
/// # Errors
/// Names the line and the cause.
pub fn parse(text: &str, dialect: &mut impl Dialect) -> Result<Vec<Node>, String> {
    let parser = Parser::new_from_str(text);
    let mut reader = Reader { parser, dialect, line: 1, anchors: BTreeMap::new(), bytes: 0 };

    let mut documents = Vec::new();
    loop {
        match reader.next()? {
            Event::StreamEnd => return Ok(documents),
            Event::StreamStart | Event::DocumentStart | Event::DocumentEnd => {}
            event => documents.push(reader.read_node(event, Place::Root, 0)?),
        }
    }
}

struct Reader<'a, D> {
    parser: Parser<Chars<'a>>,
    dialect: &'a mut D,
    /// The line of the last event.
    line: usize,
    anchors: BTreeMap<usize, Node>,
    bytes: usize,
}

impl<D: Dialect> Reader<'_, D> {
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

    fn read_node(
        &mut self,
        mut event: Event,
        place: Place<'_>,
        depth: usize,
    ) -> Result<Node, String> {
        self.spend((depth < DEPTH_MAX).then_some(NODE_BYTES))?;
        self.dialect.inspect(&mut event, place, self.line).map_err(|text| self.error(&text))?;

        let (node, anchor) = match event {
            Event::Scalar(text, style, anchor, tag) => {
                let is_null = style == TScalarStyle::Plain
                    && tag.is_none_or(|tag| tag.suffix != "str")
                    && matches!(text.as_str(), "" | "~" | "null" | "Null" | "NULL");
                (if is_null { Node::Null } else { Node::Text(text) }, anchor)
            }
            Event::SequenceStart(anchor, _) => (self.read_list(depth)?, anchor),
            Event::MappingStart(anchor, _) => (self.read_map(depth)?, anchor),
            Event::Alias(anchor) => {
                let node = self.anchors.get(&anchor).cloned();
                let node = node.ok_or_else(|| self.error("an alias refers to itself"))?;
                self.spend(node.bytes(DEPTH_MAX - depth))?;
                return Ok(node);
            }
            _ => return Err(self.error("expected a value")),
        };

        if anchor != 0 {
            self.spend(node.bytes(DEPTH_MAX))?;
            self.anchors.insert(anchor, node.clone());
        }
        Ok(node)
    }

    /// Counts memory. `None` stands for a node that is nested too deeply.
    fn spend(&mut self, bytes: Option<usize>) -> Result<(), String> {
        self.bytes += bytes.ok_or_else(|| self.error("nested too deeply"))?;
        if self.bytes > D::BYTES_MAX {
            return Err(self.error("too many values, with those that aliases repeat"));
        }
        Ok(())
    }

    fn read_list(&mut self, depth: usize) -> Result<Node, String> {
        let mut items = Vec::new();
        loop {
            match self.next()? {
                Event::SequenceEnd => return Ok(Node::List(items)),
                event => items.push(self.read_node(event, Place::Item, depth + 1)?),
            }
        }
    }

    fn read_map(&mut self, depth: usize) -> Result<Node, String> {
        let mut entries = Vec::new();
        let mut merged = Vec::new();
        let mut keys = BTreeSet::new();
        loop {
            let key = match self.next()? {
                Event::MappingEnd => break,
                event => self.read_node(event, Place::Key, depth + 1)?,
            };
            let Node::Text(key) = key else {
                return Err(self.error("a key is null, a list or a mapping; put it in quotes"));
            };
            if key != "<<" && !keys.insert(key.clone()) && D::REFUSES_REPEATED_KEYS {
                return Err(self.error(&format!("{key} is set twice")));
            }

            let place = Place::Value { key: &key, key_line: self.line };
            let event = self.next()?;
            match self.read_node(event, place, depth + 1)? {
                Node::List(maps) if key == "<<" => merged.extend(maps),
                map if key == "<<" => merged.push(map),
                value => entries.push((key, value)),
            }
        }

        keep_last_values(&mut entries);
        for map in merged {
            let Node::Map(inherited) = map else { return Err(self.error("<< needs a mapping")) };
            entries.extend(inherited.0.into_iter().filter(|(key, _)| keys.insert(key.clone())));
        }
        Ok(Node::Map(Map(entries)))
    }
}

fn keep_last_values(entries: &mut Vec<(String, Node)>) {
    let mut seen = BTreeSet::new();
    entries.reverse();
    entries.retain(|(key, _)| seen.insert(key.to_owned()));
    entries.reverse();
}
