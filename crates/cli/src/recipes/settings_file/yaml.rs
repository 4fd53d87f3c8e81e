//! YAML settings, with checks for text that YAML reads otherwise than its author expects.

use std::collections::{BTreeMap, HashSet};

use formats::text::is_odd_space;
use formats::yaml::{self, Dialect, Event, Place, TScalarStyle};

use super::tree::flatten;
use super::{ODD_SEPARATORS, check_not_conditional};

/// The tags of YAML's own types, such as `!!str`.
const STANDARD_TAGS: [&str; 10] =
    ["str", "int", "float", "bool", "null", "binary", "timestamp", "seq", "map", "set"];

/// Returns the settings of all documents, in order.
pub(super) fn parse(
    text: &str,
    warnings: &mut Vec<String>,
) -> Result<Vec<(String, String)>, String> {
    let mut checks =
        Checks { lines: text.lines().collect(), unused_anchors: BTreeMap::new(), warnings };
    let roots = yaml::parse(text, &mut checks)?;
    for key in checks.unused_anchors.into_values() {
        warnings.push(format!("{key}: the word after & is an anchor; quote it to keep it"));
    }

    let documents = roots.into_iter().map(|root| flatten(root, warnings));
    let mut documents = documents.collect::<Result<Vec<_>, _>>()?;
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

/// Refuses unquoted text that only looks like a setting or a list item. It would be stored under
/// another key, and `--prune` would delete the intended one.
fn check_syntax(text: &str) -> Result<(), String> {
    let Some(character) = find_false_syntax(text) else { return Ok(()) };
    Err(format!(
        "U+{:04X} is not a space or a colon in YAML; retype it, or put the text in quotes",
        u32::from(character)
    ))
}

/// True for text in which a full-width colon is usual, as in Chinese.
fn is_prose(text: &str) -> bool {
    text.contains(|it: char| it.is_alphabetic() && !it.is_ascii()) && !text.contains(is_odd_space)
}

fn is_number_or_boolean(text: &str) -> bool {
    text.parse::<f64>().is_ok_and(f64::is_finite) || text.parse::<bool>().is_ok()
}

struct Checks<'a> {
    lines: Vec<&'a str>,
    /// The keys of the scalars whose anchor has no alias, such as `password: &secret`.
    unused_anchors: BTreeMap<usize, String>,
    warnings: &'a mut Vec<String>,
}

impl Dialect for Checks<'_> {
    const BYTES_MAX: usize = 64 << 20;
    const REFUSES_REPEATED_KEYS: bool = true;

    fn inspect(&mut self, event: &mut Event, place: Place<'_>, line: usize) -> Result<(), String> {
        if let Event::Scalar(.., Some(tag))
        | Event::SequenceStart(_, Some(tag))
        | Event::MappingStart(_, Some(tag)) = event
            && (tag.handle == "!" || !STANDARD_TAGS.contains(&tag.suffix.as_str()))
        {
            // The tag's name is left out, because it may be a password that starts with `!`.
            return Err("unknown tag; put a value that starts with ! in quotes".to_owned());
        }
        if let Event::Alias(anchor) = event {
            self.unused_anchors.remove(anchor);
        }

        let Event::Scalar(text, style @ TScalarStyle::Plain, anchor, tag) = event else {
            return Ok(());
        };
        match place {
            // Spring writes such a key in brackets: `errors[404]`.
            Place::Key if tag.is_none() && is_number_or_boolean(text) => {
                self.warnings.push(format!("line {line}: the key {text} is stored as [{text}]"));
                *text = format!("[{text}]");
            }
            Place::Root => {}
            Place::Item if is_prose(text) => {}
            Place::Key | Place::Item => check_syntax(text)?,
            Place::Value { key, key_line } => {
                // Text on the line of its key is a value, whatever it looks like.
                if line > key_line {
                    self.check_value_below(key, text, line)?;
                }
                self.check_lost_text(key, key_line, *anchor);
            }
        }

        // `key:` plainly means the empty value, and needs no warning as `null` does.
        if text.is_empty() {
            *style = TScalarStyle::SingleQuoted;
        }
        Ok(())
    }
}

impl Checks<'_> {
    /// Checks a value on a later line than its key, which may be meant as a nested setting.
    fn check_value_below(&mut self, key: &str, text: &str, line: usize) -> Result<(), String> {
        // `port:8080` lacks a space, but `host:2181` may be meant as a value.
        let rest = text.trim_start_matches(is_key_character);
        if rest.starts_with([':', '=']) && !text.contains("://") {
            self.warnings.push(format!(
                "line {line} is the value of {key}; a nested key needs a colon and a space"
            ));
        }
        check_syntax(text)
    }

    /// Warns of a value that loses text for want of quotes: `color: #fff` or `password: &secret`.
    fn check_lost_text(&mut self, key: &str, key_line: usize, anchor: usize) {
        if anchor != 0 {
            self.unused_anchors.insert(anchor, key.to_owned());
        }

        let line = self.lines.get(key_line.saturating_sub(1)).copied().unwrap_or_default();
        let comment = line.split_once(" #").map(|(_, comment)| comment);
        if comment.is_some_and(|it| it.starts_with(|first: char| !first.is_whitespace())) {
            self.warnings.push(format!(
                "line {key_line}: {key}: the text from # on is a comment; quote it to keep it"
            ));
        }
    }
}
