//! Reads the lines of a shell script, in UTF-8 or UTF-16 and with any line ending.

use std::collections::VecDeque;
use std::io::{self, BufRead};

use command::eprint_line;
use formats::text::{check_line, decode_text, is_utf16};

use crate::common::connection::jvm_property;

/// What the shell prints for each line of a script. In Apache's shell, `JLine` decides this.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Echo {
    /// As without `JLine`.
    Nothing,
    /// As with `JLine` 3.
    Prompt,
    /// As with `JLine` 2 and earlier.
    PromptAndLine,
}

impl Echo {
    pub(crate) fn from_jvm_flags() -> Echo {
        match jvm_property("rookeeper.jline").as_deref() {
            None => Echo::Nothing,
            Some("2") => Echo::PromptAndLine,
            Some("3") => Echo::Prompt,
            Some(_) => {
                eprint_line("warning: -Drookeeper.jline has no effect; set it to 2 or 3");
                Echo::Nothing
            }
        }
    }
}

/// The lines of a script. UTF-8 is read line by line, so that another program can drive the shell
/// interactively.
pub(crate) struct Script<R> {
    input: R,
    /// Lines that were read and not yet returned.
    pending: VecDeque<Vec<u8>>,
    line_number: usize,
    has_ended: bool,
}

impl<R: BufRead> Script<R> {
    pub(crate) fn new(input: R) -> Self {
        Script { input, pending: VecDeque::new(), line_number: 0, has_ended: false }
    }

    /// The number of the line that was returned last, from 1.
    pub(crate) fn line_number(&self) -> usize {
        self.line_number
    }

    fn read_more(&mut self) -> io::Result<()> {
        let mut bytes = Vec::new();
        if self.input.read_until(b'\n', &mut bytes)? == 0 {
            self.has_ended = true;
            return Ok(());
        }

        if self.line_number == 0 && is_utf16(&bytes) {
            self.input.read_to_end(&mut bytes)?;
            bytes = decode_text(&bytes).map_err(io::Error::other)?.into_bytes();
        }

        for line in bytes.strip_suffix(b"\n").unwrap_or(&bytes).split(|byte| *byte == b'\n') {
            // A lone carriage return ends a line too, as it does in Apache's shell.
            let lines = line.strip_suffix(b"\r").unwrap_or(line).split(|byte| *byte == b'\r');
            self.pending.extend(lines.map(Vec::from));
        }
        Ok(())
    }
}

impl<R: BufRead> Iterator for Script<R> {
    type Item = Result<String, String>;

    fn next(&mut self) -> Option<Self::Item> {
        if self.pending.is_empty()
            && !self.has_ended
            && let Err(error) = self.read_more()
        {
            self.has_ended = true;
            return Some(Err(format!("cannot read the script: {error}")));
        }

        let line = self.pending.pop_front()?;
        self.line_number += 1;

        let number = self.line_number;
        let line = str::from_utf8(&line).map_err(|_| {
            format!("line {number} is not valid UTF-8; save the script as UTF-8, or use -b or -x")
        });
        Some(line.and_then(|line| check_line(line, number)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_saved_form_gives_the_same_lines() {
        let utf16 = "\u{feff}ls /\r\nget /é\r\n".encode_utf16().flat_map(u16::to_le_bytes);
        let texts = ["ls /\nget /é", "\u{feff}ls /\r\nget /é\r\n", "ls /\rget /é\r"];
        for bytes in texts.map(Vec::from).into_iter().chain([utf16.collect()]) {
            let lines: Result<Vec<_>, _> = Script::new(bytes.as_slice()).collect();
            assert_eq!(lines.unwrap(), ["ls /", "get /é"], "{bytes:?}");
        }
    }

    #[test]
    fn an_invalid_line_is_named_and_the_next_is_read() {
        let lines: Vec<_> = Script::new(&b"\nset /a \xe9\nls /"[..]).collect();
        assert!(lines[1].as_ref().unwrap_err().starts_with("line 2 is not valid UTF-8"));
        assert_eq!(lines[2].as_deref(), Ok("ls /"));
    }

    #[test]
    fn no_line_of_utf16_without_a_mark_is_returned() {
        let wide = Vec::from_iter("ls /\r\nls /a\r\n".encode_utf16().flat_map(u16::to_le_bytes));
        for line in Script::new(wide.as_slice()) {
            assert!(line.unwrap_err().contains("UTF-16 without a byte order mark"));
        }
    }
}
