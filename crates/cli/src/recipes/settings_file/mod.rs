//! The files that `rookeeper config apply` reads: Java properties, YAML and JSON.

mod json;
mod properties;
mod tree;
mod yaml;

use std::path::Path;

use formats::text::{decode_lossy, decode_text, is_odd_space};

pub(super) use properties::format_line;

#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub(crate) enum Format {
    Properties,
    Yaml,
    Json,
}

/// The contents of a settings file.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct SettingsFile {
    /// Keys and values in file order. If a key appears twice, the last value wins.
    pub(crate) settings: Vec<(String, String)>,
    /// Warnings about text that may not be parsed as its author intended.
    pub(super) warnings: Vec<String>,
}

/// Parses a file. Without a `format`, its name or else its content decides.
///
/// # Errors
/// A message that names the cause, and the line where there is one.
pub(crate) fn parse(
    path: &Path,
    bytes: &[u8],
    format: Option<Format>,
) -> Result<SettingsFile, String> {
    let mut file = SettingsFile::default();
    let format = format.unwrap_or_else(|| {
        choose_format(path, &with_line_feeds(&decode_lossy(bytes)), &mut file.warnings)
    });

    let text = match format {
        Format::Properties => properties::decode(bytes, &mut file.warnings)?,
        Format::Yaml | Format::Json => decode_text(bytes)?,
    };
    let text = with_line_feeds(&text);
    match format {
        Format::Properties => properties::parse(&text, &mut file)?,
        Format::Yaml => file.settings = yaml::parse(&text, &mut file.warnings)?,
        Format::Json => file.settings = json::parse(&text, &mut file.warnings)?,
    }

    file.warnings
        .extend(file.settings.iter().filter_map(|(key, value)| find_look_alike(key, value)));
    if file.settings.is_empty() {
        file.warnings.push("the file has no settings".to_owned());
    }
    Ok(file)
}

fn with_line_feeds(text: &str) -> String {
    text.replace("\r\n", "\n").replace('\r', "\n")
}

/// What an input method types for `:` and `=`.
const ODD_SEPARATORS: [char; 4] = ['：', '﹕', '∶', '＝'];

/// The warning for a setting with a character that was probably meant as syntax.
fn find_look_alike(key: &str, value: &str) -> Option<String> {
    let before_comment = value.split('#').next().unwrap_or(value);
    let problem = if key.contains(is_odd_space) {
        "contains a non-ASCII space"
    } else if key.contains(ODD_SEPARATORS) || value.starts_with(ODD_SEPARATORS) {
        "has a non-ASCII : or =, which does not end a key"
    } else if value.starts_with(is_odd_space) || before_comment.ends_with(is_odd_space) {
        "has a non-ASCII space as part of its value"
    } else {
        return None;
    };
    Some(format!("the key {key:?} {problem}"))
}

/// Selects the format by the extension, or else by the shape of the text.
fn choose_format(path: &Path, text: &str, warnings: &mut Vec<String>) -> Format {
    let extension = path.extension().unwrap_or_default().to_ascii_lowercase();
    let is_stream = path == Path::new("-") || platform::file::is_descriptor(path);
    let mut warn = |choice: &str| warnings.push(format!("read as {choice}; see --format"));

    match (extension.to_str().unwrap_or_default(), find_shape(text)) {
        ("yml" | "yaml", _) => Format::Yaml,
        ("json", _) | (_, Shape::Json) => Format::Json,
        ("properties", Shape::Colons) | (_, Shape::Other) => Format::Properties,
        ("properties", Shape::Yaml) => {
            warn("properties, but it looks like YAML");
            Format::Properties
        }
        (_, Shape::Yaml) => Format::Yaml,
        (_, Shape::Colons) if is_stream => {
            warn("YAML, but properties can look the same");
            Format::Yaml
        }
        (_, Shape::Colons) => {
            warn("properties, but it looks like YAML");
            Format::Properties
        }
    }
}

enum Shape {
    /// It starts like an object or an array.
    Json,
    /// It starts a document with `---`, or has a value on the lines below its key.
    Yaml,
    /// It has only `key: value`, which is valid both in YAML and in properties.
    Colons,
    Other,
}

fn find_shape(text: &str) -> Shape {
    let inside = text.trim_start().strip_prefix(['{', '[']).unwrap_or_default();
    if inside.trim_start().starts_with(['"', '{', '}', ']']) {
        return Shape::Json;
    }

    let lines = text.lines().map(|line| line.split(" #").next().unwrap_or(line).trim_end());
    let lines = Vec::from_iter(lines.filter(|line| !line.is_empty() && !line.starts_with('#')));
    let starts_document = |line: &&str| line.split([' ', '\t']).next() == Some("---");
    if lines.iter().any(starts_document) || lines.windows(2).any(|it| nests(it[0], it[1])) {
        return Shape::Yaml;
    }

    let continues = |line: &str| line.starts_with([' ', '\t', ']', '}', '.']);
    match lines.split_first() {
        Some((first, rest)) if has_colon(first) => {
            let is_uniform = rest.iter().all(|line| has_colon(line) || continues(line));
            if is_uniform { Shape::Colons } else { Shape::Other }
        }
        _ => Shape::Other,
    }
}

/// True if the line starts with a key and a colon, as YAML needs them.
fn has_colon(line: &str) -> bool {
    let ends_key = |(at, _): &(usize, &str)| line[at + 1..].chars().next().is_none_or(is_blank);
    line.match_indices(':').find(ends_key).is_some_and(|(at, _)| !line[..at].contains('='))
}

/// True if the value of the key on `line` goes on in `next`, as it does only in YAML.
fn nests(line: &str, next: &str) -> bool {
    let is_indented = next.starts_with(is_blank);
    let continues = match line.rsplit(is_blank).next().unwrap_or(line) {
        last if last.ends_with(':') => is_indented || next.starts_with('-'),
        "|" | "|-" | "|+" | ">" | ">-" | ">+" | "[" | "{" => is_indented,
        // Properties may be indented too, and a backslash continues their line.
        last => is_indented && !last.ends_with('\\') && !next.contains([':', '=']),
    };
    has_colon(line) && continues
}

fn is_blank(character: char) -> bool {
    matches!(character, ' ' | '\t')
}

/// Returns the reason to refuse a key that makes its document depend on a Spring profile.
fn check_not_conditional(key: &str) -> Result<(), String> {
    match key.starts_with("spring.config.activate.") || key == "spring.profiles" {
        true => Err(format!(
            "the file has several documents, and {key} makes one conditional; \
             apply each profile from its own file, to APPLICATION,PROFILE"
        )),
        false => Ok(()),
    }
}

#[cfg(test)]
mod tests;
