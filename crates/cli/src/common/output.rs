//! Command output: lines of text, or one line of JSON with `--json`.

use std::io::{self, IsTerminal};
use std::process::ExitCode;

use command::{CommandResult, eprint_line, print_line, write_output};
use formats::escape::{escape_bytes, escape_field, escape_json};
use ops::stat_json;
use rookeeper_client::Stat;
use serde_json::Value;
use unicode_width::UnicodeWidthStr;

use crate::common::dump;

/// The result of a command, as text and as JSON.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct CommandOutput {
    pub(crate) lines: Vec<String>,
    pub(crate) value: Value,
}

impl CommandOutput {
    /// Output with one line of text.
    pub(crate) fn new(line: impl Into<String>, value: Value) -> CommandOutput {
        CommandOutput { lines: vec![line.into()], value }
    }

    /// Output that is printed only in JSON mode.
    pub(crate) fn json_only(value: Value) -> CommandOutput {
        CommandOutput { lines: Vec::new(), value }
    }

    /// Output with one line and one JSON array element per item.
    pub(crate) fn list(all: impl IntoIterator<Item = (String, Value)>) -> CommandOutput {
        let (lines, values) = all.into_iter().unzip();
        CommandOutput { lines, value: Value::Array(values) }
    }

    /// Like [`list`](Self::list), but escapes each line so that stored text cannot forge a row.
    pub(crate) fn rows(all: impl IntoIterator<Item = (String, Value)>) -> CommandOutput {
        CommandOutput::list(
            all.into_iter().map(|(row, value)| (escape_field(&row).into_owned(), value)),
        )
    }

    pub(crate) fn print(&self, as_json: bool) {
        if as_json {
            print_line(&escape_json(&self.value.to_string()));
        } else if !self.lines.is_empty() {
            print_line(&self.lines.join("\n"));
        }
    }

    /// Adds the znode's stat to the JSON, and also to the text if `print_stat` is set.
    pub(crate) fn with_stat(mut self, stat: &Stat, print_stat: bool) -> CommandOutput {
        if print_stat {
            self.lines.push(dump::stat(stat));
        }
        self.value["stat"] = stat_json(stat);
        self
    }
}

/// Prints a line for each of many paths, or one JSON array of them, without holding the output.
pub(crate) struct PathPrinter {
    as_json: bool,
    text: String,
    is_first: bool,
}

impl PathPrinter {
    /// The output is written in pieces of about this size.
    const PIECE_BYTES: usize = 64 << 10;

    pub(crate) fn new(as_json: bool) -> PathPrinter {
        PathPrinter { as_json, text: String::from(if as_json { "[" } else { "" }), is_first: true }
    }

    /// Adds a path, escaped so that it cannot forge a row.
    pub(crate) fn push(&mut self, path: &str) {
        self.push_row(path, &[&escape_field(path)]);
    }

    /// Adds a path whose line consists of `parts`.
    pub(crate) fn push_row(&mut self, path: &str, parts: &[&str]) {
        if self.as_json {
            self.text += if std::mem::take(&mut self.is_first) { "" } else { "," };
            self.text += &escape_json(&Value::from(path).to_string());
        } else {
            self.text.extend(parts.iter().copied());
            self.text.push('\n');
        }

        self.flush_if_full();
    }

    /// Adds any JSON value to the array, on a line of its own.
    pub(crate) fn push_json_line(&mut self, json: &str) {
        self.text += if std::mem::take(&mut self.is_first) { "\n" } else { ",\n" };
        self.text += &escape_json(json);
        self.flush_if_full();
    }

    fn flush_if_full(&mut self) {
        if self.text.len() >= PathPrinter::PIECE_BYTES {
            self.flush();
        }
    }

    pub(crate) fn finish(mut self) {
        self.text += if self.as_json { "]\n" } else { "" };
        self.flush();
    }

    fn flush(&mut self) {
        match self.text.strip_suffix('\n') {
            Some(lines) => print_line(lines),
            None => write_output(self.text.as_bytes()),
        }
        self.text.clear();
    }
}

/// Prints a znode's data: unchanged for a pipe or a file, and escaped for a terminal.
pub(crate) fn print_data(data: &[u8]) {
    if !io::stdout().is_terminal() {
        write_output(data);
    } else if !data.is_empty() {
        print_line(&escape_bytes(data.strip_suffix(b"\n").unwrap_or(data)));
    }
}

/// Ends a command that stands in for one of Apache's tools. Scripts compare their stderr too, so
/// the error is printed as it is.
pub(crate) fn exit_like_apache(result: CommandResult) -> ExitCode {
    let Err(error) = result else { return ExitCode::SUCCESS };
    if !error.text.is_empty() {
        eprint_line(&error.text);
    }
    error.exit_code.into()
}

/// Draws a bar for each long operation on a subtree.
pub(crate) fn show_progress() {
    ops::Progress::observe(|label, total| {
        let mut bar = command::Progress::items(label, total);
        Box::new(move |done, found| {
            if found > 0 {
                bar.extend(found);
            }
            bar.advance(done);
        })
    });
}

/// Prints notices and draws bars on stderr.
pub(crate) struct StderrObserver;

impl inspect::Observer for StderrObserver {
    fn notice(&self, line: &str) {
        eprint_line(line);
    }

    fn begin(&self, label: &'static str, bytes: Option<u64>) -> inspect::OnBytes {
        match bytes {
            Some(bytes) => command::Progress::bytes(label, bytes).into_callback(),
            None => command::Progress::stream(label).into_callback(),
        }
    }
}

/// Formats a size as `du -h` does, such as `1.5M`.
pub(crate) fn show_bytes(bytes: u64) -> String {
    let units = [("G", 1 << 30), ("M", 1 << 20), ("K", 1 << 10)];
    let Some((unit, size)) = units.into_iter().find(|(_, size)| bytes >= *size) else {
        return format!("{bytes}B");
    };

    let count = bytes as f64 / size as f64;
    format!("{count:.*}{unit}", usize::from(count < 10.0))
}

/// Formats each row as a line, with every column as wide as its widest cell.
pub(crate) fn align_columns<const N: usize>(rows: &[[String; N]]) -> Vec<String> {
    let width = |column: usize| rows.iter().map(|row| row[column].width()).max().unwrap_or(0);
    let widths: [usize; N] = std::array::from_fn(width);
    let line = |row: &[String; N]| {
        // `format!` pads by characters, but a Chinese character takes two columns.
        let pad =
            |(cell, width): (&String, usize)| cell.clone() + &" ".repeat(width - cell.width());
        let cells = row.iter().zip(widths).map(pad);
        cells.collect::<Vec<_>>().join("  ").trim_end().to_owned()
    };
    rows.iter().map(line).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn columns_are_aligned_by_their_width_on_a_terminal() {
        let rows = [["/配置", "1"], ["/café", "2"], ["/a", "3"]].map(|row| row.map(String::from));
        assert_eq!(align_columns(&rows), ["/配置  1", "/café  2", "/a     3"]);
    }

    #[test]
    fn json_output_always_includes_stat() {
        let output = CommandOutput::json_only(serde_json::json!({ "path": "/a" }))
            .with_stat(&Stat::default(), false);
        assert!(output.lines.is_empty());
        assert_eq!(output.value["stat"]["cZxid"], "0x0");
    }
}
