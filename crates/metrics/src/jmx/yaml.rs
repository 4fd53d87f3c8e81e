//! Reads a YAML document as the exporter's SnakeYAML does.

use formats::text::decode_leniently;
use formats::yaml::{self, Dialect, Map, Node};

struct SnakeYaml;

impl Dialect for SnakeYaml {
    const BYTES_MAX: usize = 16 << 20;
    const REFUSES_REPEATED_KEYS: bool = false;
}

/// Parses a file whose only document is a mapping, or empty.
pub(super) fn parse(bytes: &[u8]) -> Result<Map, String> {
    // The parser would take a NUL for the end, and these line breaks of YAML 1.1 for part of a
    // comment. Either could hide the key that protects the port. The decoder refuses a NUL.
    let text = decode_leniently(bytes)?.replace(['\u{85}', '\u{2028}', '\u{2029}'], "\n");

    let documents = yaml::parse(&text, &mut SnakeYaml)?;
    let mut documents = documents.into_iter().filter(|root| *root != Node::Null);
    match (documents.next(), documents.next()) {
        (None, _) => Ok(Map::default()),
        (Some(Node::Map(keys)), None) => Ok(keys),
        _ => Err("expected one document with keys such as rules".into()),
    }
}
