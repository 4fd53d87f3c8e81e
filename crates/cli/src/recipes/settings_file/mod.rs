//! The files that `rookeeper config apply` reads: Java properties, YAML and JSON.

mod encoding;
mod json;
mod properties;
mod tree;
mod yaml;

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
    match format.unwrap_or_else(|| detect_format(path, &text)) {
        Format::Properties => properties::parse(&text, &mut file)?,
        Format::Yaml => file.settings = yaml::parse(&text)?,
        Format::Json => file.settings = json::parse(&text)?,
    }
    // Indentation that is copied from a web page consists of no-break spaces.
    let is_odd_space = |character: char| character.is_whitespace() && !character.is_ascii();
    for (key, _) in file.settings.iter().filter(|(key, _)| key.contains(is_odd_space)) {
        file.warnings.push(format!("the key {key:?} contains a non-ASCII space"));
    }
    if file.settings.is_empty() {
        file.warnings.push("the file has no settings".to_owned());
    }
    Ok(file)
}

fn detect_format(path: &Path, text: &str) -> Format {
    let extension = path.extension().unwrap_or_default().to_ascii_lowercase();
    match extension.to_str() {
        Some("yml" | "yaml") => Format::Yaml,
        Some("json") => Format::Json,
        _ if looks_like_json(text) => Format::Json,
        Some("properties") => Format::Properties,
        _ if looks_like_yaml(text) => Format::Yaml,
        _ => Format::Properties,
    }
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
