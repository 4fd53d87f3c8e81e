//! The pattern of a rule, which is written in Java's syntax and matched by `fancy_regex`.
//!
//! # Invariants
//! - The size of a compiled pattern and the backtracking of one match are bounded.
//! - A compiled pattern keeps the memory of its matches, which can be megabytes, and its copies
//!   share that. So a rule keeps only text, and compiles it for each scrape.

use fancy_regex::{BytesMode, Error, Expr, Regex, RegexBuilder};

use super::java_syntax;

/// The most capturing groups, without the whole match.
const GROUPS_MAX: usize = 32;

/// The most parts of a pattern whose counts are written out. The library's own limit is for each
/// piece between two lookarounds or backreferences, and not for their sum.
const PARTS_MAX: usize = 2560;

/// The limit on the automaton of one such piece, and on its cache.
const PIECE_BYTES_MAX: usize = 256 << 10;

const BACKTRACKS_MAX: usize = 1_000_000;

/// The rules have exceeded their time, or a match its limit of backtracking.
#[derive(Debug, thiserror::Error)]
#[error("the rules take too long; remove those that are not for ZooKeeper")]
pub struct TooSlow;

/// A regular expression that is known to compile.
pub(super) struct Pattern {
    translated: String,
}

impl Pattern {
    pub(super) fn parse(text: &str) -> Result<Pattern, String> {
        let body = java_syntax::translate(text).map_err(|error| format!("the pattern {error}"))?;
        let tree = Expr::parse_tree(&body).map_err(describe)?;
        if count_parts(&tree.expr) > PARTS_MAX {
            return Err("the pattern exceeds the size limit".into());
        }

        let pattern = Pattern { translated: format!("^(?:{body})$") };
        if pattern.build().map_err(describe)?.captures_len() > 1 + GROUPS_MAX {
            return Err(format!("the pattern has more than {GROUPS_MAX} groups"));
        }
        Ok(pattern)
    }

    /// Repeats what has succeeded in `parse`, so it does not fail.
    pub(super) fn compile(&self) -> Result<Matcher, TooSlow> {
        let regex = self.build().map_err(|_| TooSlow)?;
        let names = regex.capture_names().map(|name| name.map(String::from)).collect();
        Ok(Matcher { regex, names })
    }

    fn build(&self) -> Result<Regex, Error> {
        RegexBuilder::new(&self.translated)
            .bytes_mode(BytesMode::Ascii)
            .unicode_mode(false)
            .delegate_size_limit(PIECE_BYTES_MAX)
            .delegate_dfa_size_limit(PIECE_BYTES_MAX)
            .backtrack_limit(BACKTRACKS_MAX)
            // Nested repetitions stay as they are written, since their form decides the captures.
            .optimize(false)
            .build()
    }
}

/// The parser has bounded the depth of this recursion.
fn count_parts(expression: &Expr) -> usize {
    let parts = expression.children_iter().map(count_parts).fold(0, usize::saturating_add);
    let copies = if let Expr::Repeat { lo, hi, .. } = *expression {
        if hi == usize::MAX { lo } else { hi }
    } else {
        1
    };
    parts.saturating_mul(copies.max(1)).saturating_add(1)
}

/// Leaves out the position, which is one in the translation.
fn describe(error: Error) -> String {
    if let Error::ParseError(_, cause) = error {
        return format!("the pattern is invalid: {cause}");
    }
    format!("the pattern is not supported: {error}")
}

/// A compiled pattern.
pub(super) struct Matcher {
    regex: Regex,
    /// The name of each group, beginning with the whole match.
    names: Vec<Option<String>>,
}

impl Matcher {
    /// Returns the groups, if the pattern matches the whole line.
    pub(super) fn match_whole(&self, line: &str) -> Result<Option<Groups<'_>>, TooSlow> {
        let Some(captures) = self.regex.captures(line.as_bytes()).map_err(|_| TooSlow)? else {
            return Ok(None);
        };

        let texts = captures.iter().map(|group| group.map_or(&[][..], |it| it.as_bytes()));
        let texts = texts.map(|text| String::from_utf8_lossy(text).into_owned()).collect();
        Ok(Some(Groups { names: &self.names, texts }))
    }
}

/// What a match has captured. A group that took no part in it is empty.
pub(super) struct Groups<'p> {
    names: &'p [Option<String>],
    texts: Vec<String>,
}

impl Groups<'_> {
    /// The text of a group, if the pattern has it. Group 0 is the whole line.
    pub(super) fn get(&self, number: usize) -> Option<&str> {
        self.texts.get(number).map(String::as_str)
    }

    /// The text of a named group, if the pattern has it.
    pub(super) fn named(&self, name: &str) -> Option<&str> {
        self.get(self.names.iter().position(|it| it.as_deref() == Some(name))?)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each row has a pattern, a line, and the groups that Java captures. The suite `metrics` runs
    /// patterns of each kind in the real agents.
    #[test]
    fn groups_are_those_of_java() {
        for (pattern, line, expected) in [
            (r"([\w-.]+)(.*)", "a-b.c/d", Some("a-b.c|/d")),
            (r"([a-z&&[^c]]+)(.*)", "abcd", Some("ab|cd")),
            (r"([[:alpha:]]+)(.*)", "a:lb", Some("a:l|b")),
            (r"(a*+)a", "aa", None),
            (r"(?P<n>a)(b)\2\k<n>", "abba", Some("a|b")),
            (r"(?x: a [ b] ) (c)", "ab c", Some("c")),
            (r"([+--]+)\b(\w)", "+,-a", Some("+,-|a")),
            (r"(a|ab)(?<=b)(?!d)(c)", "abc", Some("ab|c")),
            (r"(?i)(a)\1(?-i:B)", "aAB", Some("a")),
            (r"(\Q.*\E+)", ".**", Some(".**")),
            (r"(?:(a)x|ab)", "ab", Some("")),
        ] {
            let compiled = Pattern::parse(pattern).unwrap().compile().unwrap();
            let groups = compiled.match_whole(line).unwrap().map(|it| it.texts[1..].join("|"));
            assert_eq!(groups.as_deref(), expected, "{pattern}");
        }
    }

    #[test]
    fn backtracking_is_bounded() {
        let line = "a".repeat(200);
        let is_match = |pattern| {
            let compiled = Pattern::parse(pattern).unwrap().compile().unwrap();
            compiled.match_whole(&line).map(|groups| groups.is_some()).ok()
        };

        assert_eq!(is_match("(a*)*(a+)+b"), Some(false));
        assert_eq!(is_match(r"(a*)*(a+)+\1b"), None);
    }

    #[test]
    fn an_invalid_pattern_names_its_fault() {
        for (pattern, fault) in [
            ("(a", "parenthesis"),
            ("a)", "has a ) too many"),
            ("[a", "lacks a ]"),
            ("[z-a]", "invalid range"),
            ("a**", "nothing to repeat"),
            ("a{2,1}", "invalid count"),
            ("(?:(?:a{99}){99}){99}", "size limit"),
            (r"\y", r"\y"),
            (r"\p{IsKlingon}", "IsKlingon"),
            (r"\k<a>", "back reference"),
            (r"(?:(?:\b{99}){99}){99}", "size limit"),
            ("a{1}{2}", "nothing to repeat"),
            ("a{,2}", "invalid count"),
            ("[a&&]", "operand"),
            ("(*FAIL)", "nothing to repeat"),
            (&"(?:".repeat(99), "too deeply"),
            (&("[".repeat(999) + "a" + &"]".repeat(999)), "not supported"),
        ] {
            let error = Pattern::parse(pattern).err().expect(pattern);
            assert!(error.contains(fault), "{pattern}: {error}");
        }
    }
}
