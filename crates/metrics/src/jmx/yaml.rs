//! Reads a YAML document as the exporter's SnakeYAML does: with aliases and merge keys, and with
//! the last value of a repeated key. Scalars keep their spelling.

use std::collections::{BTreeMap, HashMap};
use std::str::Chars;

use yaml_rust2::parser::{Event, Parser};
use yaml_rust2::scanner::TScalarStyle;

const DEPTH_MAX: usize = 32;

/// The limit on the memory of a document, with the copies that its anchors and aliases make.
const EXPANDED_BYTES_MAX: usize = 16 << 20;

/// An estimate of the memory of a node, without its text.
const NODE_BYTES: usize = 64;

pub(super) type Map = BTreeMap<String, Node>;

#[derive(Clone, Debug, PartialEq)]
pub(super) enum Node {
    Null,
    Text(String),
    List(Vec<Node>),
    Map(Map),
}

impl Node {
    /// The memory, or `None` if the node has more than `depth` levels.
    fn bytes(&self, depth: usize) -> Option<usize> {
        let below = depth.checked_sub(1)?;
        let content = match self {
            Node::Null => Some(0),
            Node::Text(text) => Some(text.len()),
            Node::List(items) => items.iter().map(|item| item.bytes(below)).sum(),
            Node::Map(map) => map.iter().map(|(key, it)| Some(key.len() + it.bytes(below)?)).sum(),
        };
        Some(NODE_BYTES + content?)
    }
}

/// Parses a file whose only document is a mapping, or empty.
pub(super) fn parse(text: &str) -> Result<Map, String> {
    // The parser would take a NUL for the end, and these line breaks of YAML 1.1 for part of a
    // comment. Either could hide the key that protects the port.
    if let Some((before, _)) = text.split_once('\0') {
        return Err(format!("line {} has a NUL character", before.matches('\n').count() + 1));
    }
    let text = text.replace(['\u{85}', '\u{2028}', '\u{2029}'], "\n");

    let parser = Parser::new_from_str(&text);
    let mut reader = Reader { parser, line: 1, anchors: HashMap::new(), bytes: 0 };

    let mut root = None;
    loop {
        match reader.next()? {
            Event::StreamEnd => return Ok(root.unwrap_or_default()),
            Event::StreamStart | Event::DocumentStart | Event::DocumentEnd => {}
            event => match reader.read_node(event, 0)? {
                Node::Null => {}
                Node::Map(map) if root.is_none() => root = Some(map),
                _ => return Err(reader.error("expected one document with keys such as rules")),
            },
        }
    }
}

struct Reader<'a> {
    parser: Parser<Chars<'a>>,
    /// The line of the last event.
    line: usize,
    anchors: HashMap<usize, Node>,
    bytes: usize,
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

    fn read_node(&mut self, event: Event, depth: usize) -> Result<Node, String> {
        self.spend((depth < DEPTH_MAX).then_some(NODE_BYTES))?;

        let (node, anchor) = match event {
            Event::Scalar(text, style, anchor, _) => {
                let is_null = matches!(text.as_str(), "" | "~" | "null" | "Null" | "NULL");
                let is_plain = style == TScalarStyle::Plain;
                (if is_null && is_plain { Node::Null } else { Node::Text(text) }, anchor)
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
        if self.bytes > EXPANDED_BYTES_MAX {
            return Err(self.error("too many values, with those that aliases repeat"));
        }
        Ok(())
    }

    fn read_list(&mut self, depth: usize) -> Result<Node, String> {
        let mut items = Vec::new();
        loop {
            match self.next()? {
                Event::SequenceEnd => return Ok(Node::List(items)),
                event => items.push(self.read_node(event, depth + 1)?),
            }
        }
    }

    fn read_map(&mut self, depth: usize) -> Result<Node, String> {
        let mut map = Map::new();
        loop {
            let key = match self.next()? {
                Event::MappingEnd => return Ok(Node::Map(map)),
                event => self.read_node(event, depth + 1)?,
            };
            let Node::Text(key) = key else { return Err(self.error("a key must be text")) };

            let event = self.next()?;
            match (key.as_str(), self.read_node(event, depth + 1)?) {
                ("<<", Node::List(all)) => {
                    all.into_iter().try_for_each(|it| self.merge(it, &mut map))?
                }
                ("<<", merged) => self.merge(merged, &mut map)?,
                (_, value) => drop(map.insert(key, value)),
            }
        }
    }

    /// Adds the keys that `map` lacks.
    fn merge(&self, merged: Node, map: &mut Map) -> Result<(), String> {
        let Node::Map(merged) = merged else { return Err(self.error("<< needs a mapping")) };
        for (key, value) in merged {
            map.entry(key).or_insert(value);
        }
        Ok(())
    }
}
