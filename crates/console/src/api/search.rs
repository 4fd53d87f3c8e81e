//! Matches names and values, ignoring case. A regular expression does not backtrack, so its time is
//! at most proportional to its size times the length of the text.

use std::ops::Range;

use ops::subtree::matches_pattern;
use regex_lite::{Regex, RegexBuilder};

use super::{Arguments, compute, names};
use crate::error::ApiError;

const REGEX_LENGTH_MAX: usize = 1000;
const COMPILED_BYTES_MAX: usize = 32 << 10;

/// A regular expression searches longer text on another thread.
const INLINE_BYTES_MAX: usize = 2 << 10;

/// The characters on each side of a match that a search result shows, and those of the match.
const EXCERPT_MARGIN: usize = 40;
const MATCH_LENGTH_MAX: usize = 200;

/// The text before a match, the match, and the text after it.
type Excerpt = [String; 3];

#[derive(Clone)]
pub(super) enum Matcher {
    Lowercase(String),
    Regex(Regex),
}

impl Matcher {
    /// Returns the matcher for a field of the request, if it has that field.
    pub(super) fn parse(arguments: &Arguments, field: &str) -> Result<Option<Matcher>, ApiError> {
        let Ok(text) = arguments.text(field) else { return Ok(None) };
        if !arguments.flag("isRegex") {
            return Ok(Some(Matcher::Lowercase(fold(text))));
        }
        let invalid = |why| ApiError::invalid(format!("invalid regular expression: {why}"));
        if text.len() > REGEX_LENGTH_MAX {
            return Err(invalid(format!("it has more than {REGEX_LENGTH_MAX} bytes")));
        }

        // The library ignores case only in ASCII, where the case of an escape such as `\W` matters.
        let pattern: String =
            text.chars().map(|it| if it.is_ascii() { it } else { fold_character(it) }).collect();
        let mut builder = RegexBuilder::new(&pattern);
        builder.case_insensitive(true).multi_line(true).crlf(true).size_limit(COMPILED_BYTES_MAX);
        Ok(Some(Matcher::Regex(builder.build().map_err(|error| invalid(error.to_string()))?)))
    }

    /// True if the exact or the decoded name matches.
    pub(super) async fn matches_name(&self, name: &str) -> Result<bool, ApiError> {
        let decoded = names::decode(name);
        for form in std::iter::once(name).chain((decoded != name).then_some(&*decoded)) {
            let is_match = match self {
                Matcher::Lowercase(pattern) => {
                    // The `?` of a pasted URL is not meant as a wildcard.
                    let form = fold(form);
                    form.contains(pattern) || matches_pattern(&form, pattern)
                }
                Matcher::Regex(_) => self.search(form.into()).await?.is_some(),
            };
            if is_match {
                return Ok(true);
            }
        }
        Ok(false)
    }

    pub(super) async fn search(&self, data: Vec<u8>) -> Result<Option<Excerpt>, ApiError> {
        if data.len() <= INLINE_BYTES_MAX || matches!(self, Matcher::Lowercase(_)) {
            return Ok(self.excerpt(&data));
        }
        let matcher = self.clone();
        compute::on_thread(move || matcher.excerpt(&data)).await
    }

    /// Returns the first match with the text around it.
    pub(super) fn excerpt(&self, data: &[u8]) -> Option<Excerpt> {
        let data = super::charset::to_utf8(data);
        let text = String::from_utf8_lossy(&data);
        let found = self.find(&text)?;
        let start = found.start.saturating_sub(EXCERPT_MARGIN);
        let mut rest = text.chars().skip(start);
        let [before, matched, after] =
            [found.start - start, found.len().min(MATCH_LENGTH_MAX), EXCERPT_MARGIN]
                .map(|length| rest.by_ref().take(length).collect::<String>());
        let ellipsis = |is_cut: bool| if is_cut { "…" } else { "" };
        let before = format!("{}{before}", ellipsis(start > 0));
        Some([before, matched, after + ellipsis(rest.next().is_some())])
    }

    /// Returns the position of the first match, in characters.
    fn find(&self, text: &str) -> Option<Range<usize>> {
        let folded = fold(text);
        let (start, matched) = match self {
            Matcher::Lowercase(wanted) => {
                (folded[..folded.find(wanted)?].chars().count(), wanted.as_str())
            }
            Matcher::Regex(regex) => {
                let found = regex.find(&folded)?;
                (folded[..found.start()].chars().count(), found.as_str())
            }
        };
        Some(start..start + matched.chars().count())
    }
}

/// Removes the differences of case. Each character stays one, so positions in the text are kept.
fn fold(text: &str) -> String {
    if text.is_ascii() {
        text.to_ascii_lowercase()
    } else {
        text.chars().map(fold_character).collect()
    }
}

/// Goes by way of the upper case, which joins pairs such as σ and ς.
fn fold_character(character: char) -> char {
    let mut upper = character.to_uppercase();
    let upper = upper.next().filter(|_| upper.len() == 0).unwrap_or(character);
    upper.to_lowercase().next().unwrap_or(upper)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_excerpt_surrounds_the_match() {
        let data = format!("{}Needle{}", "é".repeat(100), "x".repeat(100));
        let expected = [format!("…{}", "é".repeat(40)), "Needle".into(), "x".repeat(40) + "…"];
        let matcher = Matcher::Lowercase("needle".into());
        assert_eq!(matcher.excerpt(data.as_bytes()), Some(expected));
        assert_eq!(matcher.excerpt(b"\xffhay"), None);
    }

    #[test]
    fn case_is_ignored_in_every_script() {
        for (pattern, is_regex, text, matched) in [
            ("école\\W", true, "L'ÉCOLE!", "ÉCOLE!"),
            ("[А-Я]+", true, "1 москва", "москва"),
            ("ΟΔΟΣ$", true, "οδος", "οδος"),
            ("ΟΔΟΣ", false, "İİ οδος", "οδος"),
        ] {
            let request = serde_json::json!({ "value": pattern, "isRegex": is_regex }).to_string();
            let matcher = Matcher::parse(&Arguments::parse(request.as_bytes()).unwrap(), "value");
            let excerpt = matcher.unwrap().unwrap().excerpt(text.as_bytes());
            assert_eq!(excerpt.map(|[_, it, _]| it).as_deref(), Some(matched), "{pattern}");
        }
    }
}
