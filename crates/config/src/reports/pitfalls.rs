//! Warnings for `zoo.cfg` values that Java reads differently from what their author meant.
//!
//! The values stay as Java reads them, so both servers use the same directories and settings.

use formats::properties::{Entry, escape_unicode};
use formats::text::encode_latin1;

use crate::Notice;
use crate::error::redact;
use crate::settings::Setting;

/// Returns the warnings for one entry of the file.
pub fn check_entry(entry: &Entry, setting: &Setting) -> Vec<Notice> {
    // A wrong encoding can produce control characters, which must not reach the log.
    let printable = setting.value.replace(char::is_control, "\u{fffd}");
    let setting = Setting { value: printable, ..setting.clone() };
    let checks = [inline_comment, wrong_encoding, lost_backslash, quotes, shell_syntax];
    checks.iter().filter_map(|check| check(entry)).map(|text| setting.warning(text)).collect()
}

fn is_directory(entry: &Entry) -> bool {
    matches!(entry.key.as_str(), "dataDir" | "dataLogDir")
}

fn inline_comment(entry: &Entry) -> Option<String> {
    let mut later_words = entry.value.split([' ', '\t']).skip(1);
    let has_comment = later_words.any(|word| word.starts_with('#') || word.starts_with("//"))
        || (is_directory(entry) && entry.value.contains('#'));
    has_comment.then(|| "the comment is part of the value; move it to a line of its own".to_owned())
}

fn wrong_encoding(entry: &Entry) -> Option<String> {
    const RULE: &str = "the file is read as ISO-8859-1, as in Java";
    let raw = &encode_latin1(&entry.raw_value);
    match std::str::from_utf8(raw) {
        Ok(text) if text.is_ascii() => None,
        Ok(text) if redact(&entry.key, text) == text => Some(format!(
            "{RULE}, so the UTF-8 text {text:?} is garbled; write {}",
            escape_unicode(text.trim_end_matches([' ', '\t']))
        )),
        // One accented letter is ISO-8859-1. A run of such bytes is an encoding such as GBK.
        Err(_) if !raw.windows(3).any(|run| run.iter().all(|byte| !byte.is_ascii())) => None,
        _ => Some(format!("{RULE}, so other encodings are garbled; use \\uXXXX escapes")),
    }
}

fn lost_backslash(entry: &Entry) -> Option<String> {
    let mut bytes = entry.raw_value.bytes();
    while bytes.any(|byte| byte == b'\\') {
        if bytes.next().is_some_and(|escaped| !b"\\u:=#! ".contains(&escaped)) {
            return Some("a single backslash starts an escape and is lost; write \\\\ or /".into());
        }
    }
    None
}

fn quotes(entry: &Entry) -> Option<String> {
    let is_quoted = |quote| entry.value.strip_prefix(quote).is_some_and(|it| it.ends_with(quote));
    (is_quoted('"') || is_quoted('\''))
        .then(|| "the quotes are part of the value; remove them".to_owned())
}

fn shell_syntax(entry: &Entry) -> Option<String> {
    (is_directory(entry) && (entry.value.starts_with('~') || entry.value.contains('$')))
        .then(|| "~ and $VARIABLE are not expanded; write the full path".to_owned())
}

#[cfg(test)]
mod tests {
    use crate::{ServerConfig, Severity, fixtures};

    /// Returns the configuration and its warnings.
    fn read(lines: &str) -> (ServerConfig, String) {
        let config = fixtures::config(1, &format!("clientPort=2181\n{lines}"), "").unwrap();
        let warnings = config.notices.iter().filter(|notice| notice.severity == Severity::Warning);
        let warnings = warnings.map(|notice| format!("{notice}\n")).collect();
        (config, warnings)
    }

    #[cfg(unix)]
    #[test]
    fn a_misread_directory_keeps_javas_value_and_gets_a_warning() {
        for (written, directory, warning) in [
            ("/data # the data", "/data # the data", "the comment is part of the value"),
            ("/data#old", "/data#old", "the comment is part of the value"),
            ("/数据", "/æ\u{95}°æ\u{8d}®", r"is garbled; write /\u6570\u636e"),
            (r"/zk\data", "/zkdata", "a single backslash"),
            ("\"/data\"", "/srv/\"/data\"", "the quotes are part of the value"),
            ("~/data", "/srv/~/data", "are not expanded"),
        ] {
            let (config, warnings) = read(&format!("dataDir={written}"));
            assert_eq!(config.dirs.data_dir, std::path::Path::new(directory));
            assert!(warnings.contains("line 2") && warnings.contains(warning), "{warnings}");
        }
    }

    #[test]
    fn correct_values_get_no_warning() {
        let lines = "# 数据\ndataDir=/\\u6570 a\\\\b\\:c\n4lw.commands.whitelist=ruok, mntr,";
        assert_eq!(read(lines).1, "");
    }

    #[test]
    fn a_whitelist_with_spaces_enables_nothing() {
        let (config, warnings) = read("dataDir=/data\n4lw.commands.whitelist=ruok mntr,stats");
        assert!(!config.whitelist.allows(crate::Word::Ruok));
        assert!(warnings.contains("\"ruok mntr\" enables nothing; separate"), "{warnings}");
        assert!(warnings.contains("\"stats\" enables nothing"), "{warnings}");
    }

    #[test]
    fn a_misspelled_server_line_adds_no_member() {
        let (config, warnings) = read("dataDir=/data\nServer.1=a:1:2\nserver2=b:1:2");
        assert_eq!(config.ensemble, None);
        for hint in ["adds no member; write server.1", "adds no member; write server.2"] {
            assert!(warnings.contains(hint), "{warnings}");
        }
    }

    #[test]
    fn a_password_is_not_shown() {
        let warnings = read("dataDir=/data\nssl.keyStore.password=pässword").1;
        assert!(warnings.contains("garbled") && !warnings.contains("00e4"), "{warnings}");
    }
}
