//! A size-limited buffer for the responses to four-letter words.

use std::fmt;

/// A response buffer with a size limit.
///
/// A write beyond the limit fails, so that a loop over a million watches ends early through `?`.
pub struct BoundedText {
    text: String,
    bytes_max: usize,
    is_full: bool,
}

/// Builds a response of at most `bytes_max` bytes, plus a final notice if it was truncated.
pub fn answer(bytes_max: usize, write: impl FnOnce(&mut BoundedText) -> fmt::Result) -> String {
    let mut text = BoundedText { text: String::new(), bytes_max, is_full: false };
    // The only error is a full buffer, which `is_full` records.
    let _ = write(&mut text);
    text.finish()
}

/// The last line of an incomplete response, which `rookeeper 4lw` looks for.
pub(super) fn truncation_notice(bytes: usize) -> String {
    format!("The response is truncated at {bytes} bytes.\n")
}

impl BoundedText {
    fn finish(mut self) -> String {
        if self.is_full {
            let lines = self.text.rfind('\n').map_or(0, |end| end + 1);
            self.text.truncate(lines);
            self.text += &truncation_notice(self.bytes_max);
        }
        self.text
    }
}

impl fmt::Write for BoundedText {
    fn write_str(&mut self, more: &str) -> fmt::Result {
        self.is_full |= self.text.len() + more.len() > self.bytes_max;
        if self.is_full {
            return Err(fmt::Error);
        }
        self.text.push_str(more);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::fmt::Write;

    use super::*;

    #[test]
    fn response_within_limit_is_complete() {
        assert_eq!(answer(4, |out| out.write_str("imok")), "imok");
    }

    #[test]
    fn long_response_is_truncated_at_a_line_with_a_notice() {
        let mut written = 0;
        let text = answer(10, |out| {
            for line in 0..1000 {
                writeln!(out, "a{line}")?;
                written += 1;
            }
            Ok(())
        });
        assert_eq!(text, "a0\na1\na2\nThe response is truncated at 10 bytes.\n");
        assert_eq!(written, 3);
    }
}
