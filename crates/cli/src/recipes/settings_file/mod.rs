//! The files that `rookeeper config apply` reads: Java properties, YAML and JSON.

mod encoding;
mod json;
mod properties;
mod tree;
mod yaml;

use std::collections::HashSet;
use std::path::Path;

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
    let text = encoding::decode(bytes, &mut file.warnings)?;
    match format.or_else(|| detect_format(path, &text, &mut file.warnings)) {
        Some(Format::Properties) => properties::parse(&text, &mut file)?,
        Some(Format::Yaml) => file.settings = yaml::parse(&text, &mut file.warnings)?,
        Some(Format::Json) => file.settings = json::parse(&text, &mut file.warnings)?,
        None => parse_flat(&text, is_stream(path), &mut file)?,
    }

    file.warnings
        .extend(file.settings.iter().filter_map(|(key, value)| find_look_alike(key, value)));
    if file.settings.is_empty() {
        file.warnings.push("the file has no settings".to_owned());
    }
    Ok(file)
}

/// What an input method types for `:` and `=`.
const ODD_SEPARATORS: [char; 4] = ['：', '﹕', '∶', '＝'];

/// True for the spaces of web pages and input methods, which no format treats as white space.
fn is_odd_space(character: char) -> bool {
    character.is_whitespace() && !character.is_ascii()
        || matches!(character, '\u{200b}' | '\u{2060}' | '\u{feff}')
}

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

/// Returns `None` for a text that may be either properties or YAML.
fn detect_format(path: &Path, text: &str, warnings: &mut Vec<String>) -> Option<Format> {
    let extension = path.extension().unwrap_or_default().to_ascii_lowercase();
    match extension.to_str() {
        Some("yml" | "yaml") => Some(Format::Yaml),
        Some("json") => Some(Format::Json),
        _ if looks_like_json(text) => Some(Format::Json),
        Some("properties") => {
            if looks_like_yaml(text) {
                warnings.push("read as properties, but it looks like YAML; see --format".into());
            }
            Some(Format::Properties)
        }
        _ => looks_like_yaml(text).then_some(Format::Yaml),
    }
}

/// True for standard input and for a shell's process substitution.
fn is_stream(path: &Path) -> bool {
    path == Path::new("-") || platform::file::is_descriptor(path)
}

/// Parses a text without nesting. `key: value` is valid in both formats. It is YAML in a stream,
/// and properties in a named file. If the formats disagree about a key, a warning names it.
fn parse_flat(text: &str, is_stream: bool, file: &mut SettingsFile) -> Result<(), String> {
    let mut warnings = Vec::new();
    let as_yaml = yaml::parse(text, &mut warnings);
    // YAML reads `message=Error: none` as the key `message=Error`.
    let is_yaml = |all: &[(String, String)]| !all.iter().any(|(key, _)| key.contains('='));
    match as_yaml {
        Ok(settings) if !settings.is_empty() && is_yaml(&settings) => {
            let mut other = SettingsFile::default();
            if properties::parse(text, &mut other).is_ok() {
                let choice = match is_stream {
                    true => "read as YAML; as properties",
                    false => "read as properties; as YAML",
                };
                file.warnings.extend(describe_disagreement(choice, &settings, &other.settings));
                if !is_stream {
                    return properties::parse(text, file);
                }
            }

            file.warnings.append(&mut warnings);
            file.settings = settings;
            Ok(())
        }
        Err(error) if starts_like_yaml(text) => {
            properties::parse(text, file).map_err(|_| error.clone())?;
            file.warnings.push(format!("read as properties, because it is not YAML ({error})"));
            Ok(())
        }
        _ => properties::parse(text, file),
    }
}

fn describe_disagreement(
    choice: &str,
    yaml: &[(String, String)],
    properties: &[(String, String)],
) -> Option<String> {
    let same: HashSet<_> = properties.iter().collect();
    let keys = yaml.iter().filter(|setting| !same.contains(setting)).map(|(key, _)| key.as_str());
    let keys: Vec<&str> = keys.collect();
    (!keys.is_empty()).then(|| {
        let keys = keys.join(", ");
        format!("{choice}, {keys} would differ; --format selects the format")
    })
}

/// True if the first setting has the form `key: value`.
fn starts_like_yaml(text: &str) -> bool {
    let first = text.lines().map(str::trim).find(|line| !line.is_empty() && !line.starts_with('#'));
    first.and_then(|line| line.split_once(": ")).is_some_and(|(key, _)| !key.contains('='))
}

fn looks_like_json(text: &str) -> bool {
    let inside = text.trim_start().strip_prefix(['{', '[']);
    inside.is_some_and(|inside| inside.trim_start().starts_with(['"', '{', '}', ']']))
}

/// True if the text starts a YAML document, or nests a line below `key:`.
fn looks_like_yaml(text: &str) -> bool {
    let lines = text.lines().map(|line| line.split(" #").next().unwrap_or(line).trim_end());
    let lines: Vec<&str> =
        lines.filter(|line| !line.is_empty() && !line.starts_with('#')).collect();
    let nests = |pair: &[&str]| {
        pair[0].ends_with(':') && !pair[0].contains('=') && pair[1].starts_with([' ', '\t', '-'])
    };
    lines.first() == Some(&"---") || lines.windows(2).any(nests)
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
