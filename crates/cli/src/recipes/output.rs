//! Output of stored text, which must neither control a terminal nor forge a row.

use std::borrow::Cow;
use std::sync::LazyLock;
use std::sync::mpsc::{SyncSender, sync_channel};
use std::thread;
use std::time::Duration;

use command::{eprint_line, print_line};
use formats::escape::escape_field;
use ops::NodeContent;
use serde_json::{Value, json};

/// How long [`report_without_blocking`] waits for its line to be written.
const REPORT_TIMEOUT: Duration = Duration::from_millis(50);

/// How many lines may wait for a stalled reader of stderr. Later ones are dropped.
const PENDING_REPORTS_MAX: usize = 64;

// How a subcommand prints its results. A doc comment would replace its help.
#[derive(Clone, Copy, clap::Args)]
pub struct Printer {
    /// Print each result as one line of JSON.
    #[arg(long)]
    pub(super) json: bool,
}

impl Printer {
    /// Prints one result: its fields as a row, or its JSON.
    pub(super) fn print(self, fields: &[&str], json: &Value) {
        print_line(&if self.json { json_line(&json.to_string()) } else { row(fields) });
    }

    /// Prints one result whose text has any number of lines.
    pub(super) fn print_lines(self, lines: &[String], json: &Value) {
        if self.json {
            return self.print(&[], json);
        }
        lines.iter().for_each(|line| print_line(&row(&[line])));
    }
}

/// The JSON of data at `path`, with the keys of `rookeeper get --json`.
pub(super) fn data_json(path: &str, data: &[u8]) -> Value {
    json!(NodeContent::new(path, Some(data)))
}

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
