//! Splits a command line into words.

/// Splits a line at whitespace, as Apache's shell does. Single or double quotes group words. A
/// quote inside a word is literal, and an unclosed opening quote is dropped.
pub(crate) fn split(line: &str) -> Vec<String> {
    split_checked(line).0
}

/// Like [`split`], and also returns true if an unclosed quote was dropped.
pub(crate) fn split_checked(line: &str) -> (Vec<String>, bool) {
    let mut words = Vec::new();
    let mut has_unclosed_quote = false;
    let mut rest = line.trim_ascii();

    while let Some(first) = rest.chars().next() {
        let quoted = matches!(first, '"' | '\'').then(|| &rest[1..]);
        match quoted.map(|inner| (inner, inner.split_once(first))) {
            Some((_, Some((word, after)))) => {
                words.push(word.to_owned());
                rest = after;
            }
            Some((inner, None)) => {
                rest = inner;
                has_unclosed_quote = true;
            }
            None => {
                let end =
                    rest.find(|letter: char| letter.is_ascii_whitespace()).unwrap_or(rest.len());
                words.push(rest[..end].to_owned());
                rest = &rest[end..];
            }
        }
        rest = rest.trim_ascii_start();
    }
    (words, has_unclosed_quote)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quotes_keep_words_together() {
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
