//! Paths in `zoo.cfg` as people type them on Windows (C-225).
//!
//! Java reads `D:\zk\data` as `D:zkdata`, and garbles Chinese names. On Windows, such a value is
//! escaped before the file is parsed.

use formats::properties::{escape, escape_unicode, key_length, skip_separator, unescape};

/// The ends of the keys whose values are paths.
const PATH_KEYS: [&str; 5] = ["Dir", "File", ".file", ".location", "Path"];

/// Returns the file for this system's parser. `on_change` gets the number of each changed line, and
/// the value as Java needs it.
pub(crate) fn prepare(bytes: &[u8], mut on_change: impl FnMut(usize, &str)) -> Vec<u8> {
    let mut prepared = Vec::new();
    for (number, line) in (1..).zip(bytes.split_inclusive(|byte| *byte == b'\n')) {
        let text = platform::IS_WINDOWS.then(|| platform::host::decode_text(line)).flatten();
        match text.as_deref().and_then(escape_path) {
            Some((key, value)) => {
                on_change(number, &value);
                prepared.extend(format!("{key}={value}\r\n").bytes());
            }
            None => prepared.extend(line),
        }
    }
    prepared
}

/// Returns the key and the escaped value of a line with a path that Java would misread.
fn escape_path(line: &str) -> Option<(&str, String)> {
    let line = line.trim();
    let (key, rest) = line.split_at(key_length(line));
    if key.starts_with(['#', '!']) || !PATH_KEYS.iter().any(|end| key.ends_with(end)) {
        return None;
    }
    let typed = skip_separator(rest);
    // Explorer copies a path with quotes.
    let value = typed.trim_matches('"');
    let escaped = if is_escaped(value) { escape_unicode(value) } else { escape(value) };
    (escaped != typed).then_some((key, escaped))
}

/// True if each backslash begins an escape that a program would write in a path.
fn is_escaped(value: &str) -> bool {
    let mut characters = value.chars();
    while characters.any(|it| it == '\\') {
        if !characters.next().is_some_and(|it| "\\u:= ".contains(it)) {
            return false;
        }
    }
    unescape(value, |_| {}).is_some()
}

#[cfg(test)]
mod tests {
    use formats::properties::Properties;

    use super::*;

    /// C-225
    #[test]
    fn a_path_is_read_as_typed() {
        for path in
            [r"D:\zk\data", r"C:\users", r"D:\temp\new\", r"..\数据", "D:/数据", r"\\host\zk"]
        {
            let line = format!("dataDir = {path}\r\n");
            let (key, value) = escape_path(&line).unwrap();
            let file = Properties::parse(format!("{key}={value}\nnext=1").as_bytes()).unwrap();
            assert_eq!(file.get("dataDir").unwrap().value, path);
        }
    }

    #[test]
    fn escaped_paths_and_other_keys_stay() {
        for line in
            [r"dataDir=D\:\\zk\\\u6570", "dataDir=D:/zk", r"#dataDir=D:\zk", r"password=a\tb"]
        {
            assert_eq!(escape_path(line), None, "{line}");
        }
    }
}
