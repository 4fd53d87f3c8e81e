//! Regular expressions with the syntax and the captures of `java.util.regex`, for the rule files
//! that users have written for Java. Rust's engines read character classes differently, and lack
//! lookaround, possessive quantifiers and backreferences.
//!
//! A pattern is compiled to a list of steps, which a backtracking matcher runs.
//!
//! # Invariants
//! - The text is one line of ASCII, as every bean's is. So a character class is a bit set, and the
//!   flags for line breaks and Unicode change nothing.
//! - The size of a compiled pattern and the work of one match are bounded.

mod char_set;
mod matcher;
mod parser;
mod reader;

use self::char_set::CharSet;
use self::matcher::Matcher;

/// The most capturing groups, without the whole match.
const GROUPS_MAX: usize = 32;

/// The deepest nesting of groups or classes, which the parser and the matcher follow by recursion.
const DEPTH_MAX: usize = 50;

/// A slot holds a position in the text. Each group has two, and then each depth has one, for the
/// start of its loop's current round.
const GROUP_SLOTS: usize = 2 * (1 + GROUPS_MAX);
const SLOTS: usize = GROUP_SLOTS + DEPTH_MAX + 1;

/// The rules have exceeded their time, or a match its limit of work.
#[derive(Debug, thiserror::Error)]
#[error("the rules take too long; remove those that are not for ZooKeeper")]
pub(super) struct TooSlow;

/// One instruction of the matcher. Targets are relative, so a repetition can copy its operand.
#[derive(Clone, Copy)]
enum Step {
    Char(CharSet),
    /// Goes to the first target, and to the second if that fails.
    Fork(isize, isize),
    Jump(isize),
    /// Stores the position in a slot.
    Save(usize),
    /// Leaves a loop if its round, which began at the position in `slot`, has consumed nothing.
    ExitIfEmpty {
        slot: usize,
        exit: isize,
    },
    Start,
    End,
    WordBoundary(bool),
    Backreference {
        group: usize,
        ignores_case: bool,
    },
    /// Runs the next `len` steps, which end with `Accept`, and never backtracks into them.
    Isolated {
        kind: Isolated,
        len: usize,
    },
    Accept,
}

#[derive(Clone, Copy)]
enum Isolated {
    Atomic,
    /// A lookahead, which must have this result.
    Ahead(bool),
    /// A lookbehind, which must have this result.
    Behind(bool),
}

/// A compiled regular expression.
pub(super) struct Pattern {
    steps: Vec<Step>,
    /// The name of each group, beginning with the whole match.
    names: Vec<Option<String>>,
}

impl Pattern {
    pub(super) fn compile(text: &str) -> Result<Pattern, String> {
        parser::parse(text).map_err(|error| format!("the pattern {error}"))
    }

    /// Returns the groups, if the pattern matches the whole line.
    pub(super) fn match_whole(&self, line: &str) -> Result<Option<Groups<'_>>, TooSlow> {
        let Some(slots) = Matcher::new(&self.steps, line.as_bytes()).find_slots()? else {
            return Ok(None);
        };

        let text_of = |group: usize| line.get(slots[2 * group]?..slots[2 * group + 1]?);
        let texts = (0..self.names.len()).map(|group| text_of(group).unwrap_or("").to_owned());
        Ok(Some(Groups { names: &self.names, texts: texts.collect() }))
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

    /// Each row has a pattern, a line, and the groups that Java captures. The suite `admin` runs
    /// patterns of each kind in the real agents.
    #[test]
    fn groups_are_those_of_java() {
        for (pattern, line, expected) in [
            (r"([\w-.]+)(.*)", "a-b.c/d", Some("a-b.c|/d")),
            (r"([a-z&&[^c]]+)(.*)", "abcd", Some("ab|cd")),
            (r"([[:alpha:]]+)(.*)", "a:lb", Some("a:l|b")),
            (r"(a*+)a", "aa", None),
            (r"(.*)+", "aa", Some("")),
            (r"(a|ab)(?<=b)(?!d)(c)", "abc", Some("ab|c")),
            (r"(?i)(a)\1(?-i:B)", "aAB", Some("a")),
            (r"(\Q.*\E+)", ".**", Some(".**")),
            (r"(?:(a)x|ab)", "ab", Some("")),
        ] {
            let compiled = Pattern::compile(pattern).unwrap();
            let groups = compiled.match_whole(line).unwrap().map(|it| it.texts[1..].join("|"));
            assert_eq!(groups.as_deref(), expected, "{pattern}");
        }
    }

    #[test]
    fn backtracking_is_bounded() {
        let line = "a".repeat(200);
        let is_match = |pattern| {
            let compiled = Pattern::compile(pattern).unwrap();
            compiled.match_whole(&line).map(|groups| groups.is_some()).ok()
        };

        assert_eq!(is_match("(a*)*(a+)+b"), Some(false));
        assert_eq!(is_match(r"(a*)*(a+)+\1b"), None);
    }

    #[test]
    fn an_invalid_pattern_names_its_fault() {
        for (pattern, fault) in [
            ("(a", "lacks a )"),
            ("a)", "has a ) too many"),
            ("[a", "lacks a ]"),
            ("[z-a]", "invalid range"),
            ("a**", "nothing to repeat"),
            ("a{2,1}", "invalid count"),
            ("(?:(?:a{99}){99}){99}", "size limit"),
            (r"\y", r"\y"),
            (r"\p{IsKlingon}", "IsKlingon"),
            (r"\k<a>", "no group"),
            (&"(?:".repeat(99), "too deeply"),
            (&"[".repeat(99), "too deeply"),
        ] {
            let error = Pattern::compile(pattern).err().expect(pattern);
            assert!(error.contains(fault), "{pattern}: {error}");
        }
    }
}
