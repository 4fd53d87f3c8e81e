//! The format of `java.util.Properties`, which `config get` prints and `config apply` reads.

use std::collections::HashMap;

use formats::properties::{self, BLANKS, LogicalLine, find_unescaped, key_length, skip_separator};
use formats::text::{decode_properties, decode_text, is_utf16};

use super::super::output::unicode_escaped;
use super::{SettingsFile, check_not_conditional};

const DROPPED_BACKSLASH: &str = "a single backslash is dropped; write \\\\ to keep it";

/// Formats a setting as one line, which Java and [`parse`] read back unchanged.
pub(in super::super) fn format_line(key: &str, value: &str) -> String {
    let key = escape(key).replace('=', "\\=").replace(':', "\\:").replace(' ', "\\ ");
    let before_key = if key.starts_with(['#', '!']) { "\\" } else { "" };
    let before_value = if value.starts_with(' ') { "\\" } else { "" };
    format!("{before_key}{key}={before_value}{}", escape(value))
}

fn escape(text: &str) -> String {
    let text = text.replace('\\', "\\\\").replace('\n', "\\n");
    unicode_escaped(&text.replace('\r', "\\r").replace('\t', "\\t"))
}

/// Decodes Unicode, or else ISO-8859-1, which is Java's traditional encoding for properties.
pub(super) fn decode(bytes: &[u8], warnings: &mut Vec<String>) -> Result<String, String> {
    let Some(error) = str::from_utf8(bytes).err().filter(|_| !is_utf16(bytes)) else {
        return decode_text(bytes);
    };
    let text = decode_properties(bytes)?;

    // GBK and the extra characters of Windows-1252 would be stored garbled.
    let line = bytes[..error.valid_up_to()].split(|byte| *byte == b'\n').count();
    let has_control = bytes.iter().any(|byte| (0x80..0xa0).contains(byte));
    if has_control || bytes.windows(4).any(|run| run.iter().all(|byte| !byte.is_ascii())) {
        return Err(format!("line {line} is neither UTF-8 nor ISO-8859-1; save the file as UTF-8"));
    }

    warnings.push(format!("line {line} is not UTF-8, so the file is read as ISO-8859-1"));
    Ok(text)
}

/// Adds the settings of `text`, whose lines end with `\n`, to `file`.
pub(super) fn parse(text: &str, file: &mut SettingsFile) -> Result<(), String> {
    let lines = logical_lines(text, &mut file.warnings);
    let all_have_equals = lines.iter().all(|line| find_unescaped(&line.text, "=").is_some());
    let has_documents = text.lines().any(|line| matches!(line.trim_end(), "#---" | "!---"));

    let mut seen = HashMap::new();
    for LogicalLine { number, text: line, .. } in &lines {
        let mut warnings = Vec::new();
        let setting = parse_line(line, all_have_equals, &mut warnings);
        let (key, value) = setting.map_err(|error| format!("line {number}: {error}"))?;

        if has_documents {
            check_not_conditional(&key)?;
        }
        if let Some(earlier) = seen.insert(key.clone(), number) {
            warnings.push(format!("{key} replaces the value of line {earlier}"));
        }

        warnings.dedup();
        file.warnings.extend(warnings.iter().map(|warning| format!("line {number}: {warning}")));
        file.settings.push((key, value));
    }
    Ok(())
}

/// Returns the lines that have settings, and warns of continuations that look unintended.
fn logical_lines(text: &str, warnings: &mut Vec<String>) -> Vec<LogicalLine> {
    // With the added empty line, a backslash at the very end continues too.
    let text = format!("{text}\n\n");
    let natural = Vec::from_iter(text.lines());
    let mut lines = properties::logical_lines(&text);
    lines.retain(|line| !natural[line.number - 1].trim().is_empty());

    for number in lines.iter().flat_map(|line| line.number..line.last_number) {
        // `dir=C:\\data\` takes in the next setting, or loses its last character.
        let next = natural[number];
        if next.is_empty() || (!next.starts_with(BLANKS) && next.contains('=')) {
            let advice = "a final backslash continues the line; write \\\\ to keep it";
            warnings.push(format!("line {number}: {advice}"));
        }
    }
    lines
}

fn parse_line(
    line: &str,
    all_have_equals: bool,
    warnings: &mut Vec<String>,
) -> Result<(String, String), String> {
    if line.starts_with("//") {
        return Err("// does not start a comment in properties or JSON".to_owned());
    }
    if line.starts_with(';') {
        warnings.push("; does not start a comment, and is part of the key".to_owned());
    }

    let end = key_length(line);
    let end = match unescaped_key_end(line, end).filter(|_| all_have_equals) {
        Some(equals) => {
            warnings.push(format!(
                "the key is read as {:?}, although Java would end it after {:?}; \
                 escape spaces and colons in a key, or write = after it",
                &line[..equals],
                &line[..end]
            ));
            equals
        }
        None => end,
    };

    let key = &line[..end];
    let rest = line[end..].trim_start_matches(BLANKS);
    if key.is_empty() || rest.is_empty() {
        return Err("expected key=value; for an empty value, write key=".to_owned());
    }

    let value = skip_separator(rest);
    let is_quoted = value.strip_prefix('"').and_then(|rest| rest.strip_suffix('"'));
    if is_quoted.is_some_and(|inside| !inside.contains('"')) {
        warnings.push("the quotes are part of the value".to_owned());
    }
    if rest.starts_with(':') && value.contains(" #") {
        warnings.push("the text from # on is part of the value, not a comment".to_owned());
    }
    if is_windows_path(value) {
        warnings.push(DROPPED_BACKSLASH.to_owned());
    }

    Ok((unescape(key, warnings)?, unescape(value, warnings)?))
}

/// True for `C:\temp`, whose `\t` is a valid escape.
fn is_windows_path(value: &str) -> bool {
    let rest = value.strip_prefix(|drive: char| drive.is_ascii_alphabetic());
    rest.and_then(|it| it.strip_prefix(":\\"))
        .is_some_and(|it| it.starts_with(['n', 'r', 't', 'f']))
}

/// Returns the end of a key with unescaped spaces or colons, if the line may have one. Files that
/// the first `config get` saved have such keys, never with a slash. Java's rule would cut them
/// short, and `--prune` would then delete the settings that the file was saved to keep.
fn unescaped_key_end(line: &str, java_end: usize) -> Option<usize> {
    let key = line[..find_unescaped(line, "=")?].trim_end_matches(BLANKS);
    (key.len() > java_end && !key.contains('/') && !key.contains(": ")).then_some(key.len())
}

fn unescape(text: &str, warnings: &mut Vec<String>) -> Result<String, String> {
    let units = properties::unescape(text, |escaped| {
        warnings.extend((!" =:#!\\".contains(escaped)).then(|| DROPPED_BACKSLASH.to_owned()));
    });
    let units = units.ok_or("\\u needs four hexadecimal digits; write \\\\ for a backslash")?;
    String::from_utf16(&units).map_err(|_| "a \\u escape is half of a surrogate pair".to_owned())
}
