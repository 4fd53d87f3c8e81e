//! Splits the texts from which a JVM takes its options: variables, `@` files and
//! `-XX:VMOptionsFile`.

use std::fs::File;
use std::io::{self, Read};
use std::iter::Peekable;
use std::path::Path;
use std::str::Chars;

/// The quotes of the JVM's own variables and files.
pub(crate) const QUOTES: &str = "'\"";

const FILE_BYTES_MAX: u64 = 4 << 20;

/// Reads a file of options. It must be a regular file, because a pipe could block.
///
/// # Errors
/// Any I/O error, or if the file is too large.
pub fn read_options_file(path: &Path) -> io::Result<Vec<u8>> {
    let metadata = path.metadata()?;
    if !metadata.is_file() || metadata.len() > FILE_BYTES_MAX {
        return Err(io::Error::other(format!("not a file of at most {FILE_BYTES_MAX} bytes")));
    }
    let mut bytes = Vec::new();
    File::open(path)?.take(FILE_BYTES_MAX).read_to_end(&mut bytes)?;
    Ok(bytes)
}

/// Splits `text` at whitespace outside `quotes`, and removes those. The JVM has no escapes here.
pub(crate) fn split_words(text: &str, quotes: &str) -> Vec<String> {
    let mut words = Vec::new();
    let mut word = String::new();
    let mut open = None;
    for c in text.chars() {
        match open {
            Some(quote) if c == quote => open = None,
            None if quotes.contains(c) => open = Some(c),
            None if c.is_whitespace() => words.push(std::mem::take(&mut word)),
            _ => word.push(c),
        }
    }

    words.push(word);
    words.retain(|word| !word.is_empty());
    words
}

/// Splits an `@` file of the `java` launcher, which has comments, and escapes within quotes.
pub(crate) fn split_argument_file(text: &str) -> Vec<String> {
    let mut words = Vec::new();
    let mut word = String::new();
    let mut chars = text.chars().peekable();
    while let Some(c) = chars.next() {
        match c {
            '#' => while next_in_line(&mut chars).is_some() {},
            '"' | '\'' => read_quoted(&mut chars, c, &mut word),
            _ if c.is_ascii_whitespace() => words.push(std::mem::take(&mut word)),
            _ => word.push(c),
        }
    }

    words.push(word);
    words.retain(|word| !word.is_empty());
    words
}

fn next_in_line(chars: &mut Peekable<Chars<'_>>) -> Option<char> {
    chars.next_if(|c| !matches!(c, '\n' | '\r'))
}

/// Reads up to the closing quote or the end of the line. A backslash there joins the next line.
fn read_quoted(chars: &mut Peekable<Chars<'_>>, quote: char, word: &mut String) {
    while let Some(c) = next_in_line(chars).filter(|c| *c != quote) {
        if c != '\\' {
            word.push(c);
            continue;
        }
        match next_in_line(chars) {
            None => while chars.next_if(char::is_ascii_whitespace).is_some() {},
            Some('n') => word.push('\n'),
            Some('r') => word.push('\r'),
            Some('t') => word.push('\t'),
            Some('f') => word.push('\x0c'),
            Some(other) => word.push(other),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn argument_files_have_comments_escapes_and_joined_lines() {
        let text =
            "# -Dno\r\n-Da=\"x #\\t\\\"\" -Db=c:\\t # -Dno\n'-Dc=1\\\r\n   2' \"-Dd=open\n-De";
        let expected = ["-Da=x #\t\"", "-Db=c:\\t", "-Dc=12", "-Dd=open", "-De"];
        assert_eq!(split_argument_file(text), expected);
    }
}
