//! Splits a command line into words.

/// The words of a command.
#[derive(Default)]
pub(crate) struct Words {
    pub(crate) all: Vec<String>,
    /// Those that were typed without quotes.
    pub(crate) unquoted: Vec<String>,
    pub(crate) has_unclosed_quote: bool,
}

/// Splits a line at whitespace, as Apache's shell does. Single or double quotes group words. A
/// quote inside a word is literal, and an unclosed opening quote is dropped.
pub(crate) fn split(line: &str) -> Words {
    let mut words = Words::default();
    let mut rest = line.trim_ascii();

    while let Some(first) = rest.chars().next() {
        let quoted = matches!(first, '"' | '\'').then(|| &rest[1..]);
        match quoted.map(|inner| (inner, inner.split_once(first))) {
            Some((_, Some((word, after)))) => {
                words.all.push(word.to_owned());
                rest = after;
            }
            Some((inner, None)) => {
                rest = inner;
                words.has_unclosed_quote = true;
            }
            None => {
                let end =
                    rest.find(|letter: char| letter.is_ascii_whitespace()).unwrap_or(rest.len());
                words.all.push(rest[..end].to_owned());
                words.unquoted.push(rest[..end].to_owned());
                rest = &rest[end..];
            }
        }
        rest = rest.trim_ascii_start();
    }
    words
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quotes_keep_words_together() {
        let split = |line| split(line).all;
        assert_eq!(
            split("  create /a 'b  c' \"d 'e'\" f'g "),
            ["create", "/a", "b  c", "d 'e'", "f'g"]
        );
        assert_eq!(split("set /a \"open end"), ["set", "/a", "open", "end"]);
        assert_eq!(split("set /a ''"), ["set", "/a", ""]);
        assert_eq!(split("set /a 1\u{a0}kg\u{3000}"), ["set", "/a", "1\u{a0}kg\u{3000}"]);
        assert!(split("  ").is_empty());
    }
}
