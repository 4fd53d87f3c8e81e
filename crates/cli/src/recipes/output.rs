//! Output of stored text, which must neither control a terminal nor forge a row.

use std::borrow::Cow;
use std::sync::LazyLock;
use std::sync::mpsc::{SyncSender, sync_channel};
use std::thread;
use std::time::Duration;

use command::eprint_line;
use formats::escape::escape_field;

/// How long [`report_without_blocking`] waits for its line to be written.
const REPORT_TIMEOUT: Duration = Duration::from_millis(50);

/// How many lines may wait for a stalled reader of stderr. Later ones are dropped.
const PENDING_REPORTS_MAX: usize = 64;

/// Joins the fields with tabs, and escapes control characters in them.
pub(super) fn row(fields: &[&str]) -> String {
    fields.iter().map(|field| escape_field(field)).collect::<Vec<_>>().join("\t")
}

/// Returns the same JSON value on one line, without control characters.
pub(super) fn json_line(json: &str) -> String {
    // Valid JSON has these three only as white space, and other control characters only in strings.
    unicode_escaped(&json.replace(['\n', '\r', '\t'], " "))
}

/// Replaces control characters by `\uXXXX`, which JSON and Java properties both read.
pub(super) fn unicode_escaped(text: &str) -> String {
    let mut escaped = String::with_capacity(text.len());
    for character in text.chars() {
        match escape_field(character.encode_utf8(&mut [0; 4])) {
            Cow::Borrowed(safe) => escaped.push_str(safe),
            Cow::Owned(_) => escaped.push_str(&format!("\\u{:04x}", u32::from(character))),
        }
    }
    escaped
}

/// Prints one line to stderr.
pub(super) fn report(text: &str) {
    eprint_line(&format!("rookeeper: {}", escape_field(text)));
}

/// Prints a line on stderr while a command may run. A full pipe must not keep this process from
/// pinging, or from stopping the command.
pub fn report_without_blocking(text: &str) {
    /// A line, and a sender that is dropped once it is written.
    type Line = (String, SyncSender<()>);
    static LINES: LazyLock<SyncSender<Line>> = LazyLock::new(|| {
        let (sender, lines) = sync_channel::<Line>(PENDING_REPORTS_MAX);
        let write_all = move || lines.iter().for_each(|(text, _written)| report(&text));
        // Without the thread, the lines are dropped.
        let _ = thread::Builder::new().name("stderr".into()).spawn(write_all);
        sender
    });

    let (written, wait) = sync_channel(0);
    if LINES.try_send((text.to_owned(), written)).is_ok() {
        let _ = wait.recv_timeout(REPORT_TIMEOUT);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn json_keeps_its_value() {
        let json = "{\n\t\"a\": \"\u{9b}\u{202e}é\\n\"\r\n}";
        let parse = |text: &str| serde_json::from_str::<serde_json::Value>(text).unwrap();
        assert_eq!(json_line(json), r#"{  "a": "\u009b\u202eé\n"  }"#);
        assert_eq!(parse(&json_line(json)), parse(json));
    }
}
