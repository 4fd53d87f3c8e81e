//! Sets of ASCII characters, and the names that Java has for them.

use std::ops::{BitAnd, BitOr, Not};

const ASCII_MAX: u8 = 127;

#[derive(Clone, Copy)]
pub(super) struct CharSet(u128);

impl CharSet {
    pub(super) const NONE: CharSet = CharSet(0);
    pub(super) const ALL: CharSet = CharSet(u128::MAX);

    pub(super) fn range(first: char, last: char) -> CharSet {
        CharSet::of(|byte| (first..=last).contains(&char::from(*byte)))
    }

    fn of(is_member: impl Fn(&u8) -> bool) -> CharSet {
        CharSet((0..=ASCII_MAX).filter(is_member).fold(0, |bits, byte| bits | 1 << byte))
    }

    fn listed(bytes: &[u8]) -> CharSet {
        CharSet::of(|byte| bytes.contains(byte))
    }

    /// A byte beyond ASCII counts as DEL, so that `.` and negated classes match it.
    pub(super) fn contains(self, byte: u8) -> bool {
        self.0 >> byte.min(ASCII_MAX) & 1 == 1
    }

    pub(super) fn with_both_cases(self) -> CharSet {
        let has_either = |byte: &u8| {
            self.contains(byte.to_ascii_lowercase()) || self.contains(byte.to_ascii_uppercase())
        };
        CharSet::of(has_either)
    }

    /// The set of an escape such as `\d` or `\W`.
    pub(super) fn of_escape(letter: char) -> Option<CharSet> {
        let set = match letter.to_ascii_lowercase() {
            'd' => CharSet::of(u8::is_ascii_digit),
            'w' => CharSet::of(is_word),
            's' => CharSet::listed(b" \t\n\x0b\x0c\r"),
            'h' => CharSet::listed(b" \t"),
            'v' => CharSet::listed(b"\n\x0b\x0c\r"),
            _ => return None,
        };
        Some(if letter.is_ascii_uppercase() { !set } else { set })
    }

    /// The set of `\p{name}`: a POSIX class, a method of `Character`, or a Unicode category,
    /// property, script or block that has printable ASCII characters.
    pub(super) fn of_property(name: &str) -> Option<CharSet> {
        let prefixes = ["Is", "java", "gc=", "general_category=", "sc=", "script="];
        let bare = prefixes.iter().find_map(|prefix| name.strip_prefix(prefix)).unwrap_or(name);

        // With `Is`, punctuation is Unicode's, which leaves out the symbols.
        let symbols = CharSet::listed(b"$+<=>^`|~");
        let punctuation = CharSet::of(u8::is_ascii_punctuation);
        if name == "Punct" {
            return Some(punctuation);
        }

        Some(match bare.to_ascii_lowercase().replace('_', "").as_str() {
            "lower" | "lowercase" | "ll" => CharSet::of(u8::is_ascii_lowercase),
            "upper" | "uppercase" | "lu" => CharSet::of(u8::is_ascii_uppercase),
            "alpha" | "alphabetic" | "letter" | "l" | "lc" | "latin" => {
                CharSet::of(u8::is_ascii_alphabetic)
            }
            "digit" | "n" | "nd" => CharSet::of(u8::is_ascii_digit),
            "alnum" | "letterordigit" | "ld" => CharSet::of(u8::is_ascii_alphanumeric),
            "xdigit" | "hexdigit" => CharSet::of(u8::is_ascii_hexdigit),
            "word" => CharSet::of(is_word),
            "graph" => CharSet::of(u8::is_ascii_graphic),
            "print" => CharSet::range(' ', '~'),
            "cntrl" | "control" | "isocontrol" | "c" | "cc" => CharSet::of(u8::is_ascii_control),
            "space" | "whitespace" => CharSet::of_escape('s')?,
            "blank" => CharSet::of_escape('h')?,
            "spacechar" | "z" | "zs" => CharSet::listed(b" "),
            "punct" | "punctuation" | "p" => punctuation & !symbols,
            "pc" => CharSet::listed(b"_"),
            "pd" => CharSet::listed(b"-"),
            "ps" => CharSet::listed(b"([{"),
            "pe" => CharSet::listed(b")]}"),
            "po" => punctuation & !symbols & !CharSet::listed(b"_-([{)]}"),
            "s" => symbols,
            "sc" => CharSet::listed(b"$"),
            "sk" => CharSet::listed(b"^`"),
            "sm" => CharSet::listed(b"+<=>|~"),
            "ascii" | "all" | "l1" | "inbasiclatin" => CharSet::ALL,
            _ => return None,
        })
    }
}

pub(super) fn is_word(byte: &u8) -> bool {
    byte.is_ascii_alphanumeric() || *byte == b'_'
}

impl BitOr for CharSet {
    type Output = CharSet;

    fn bitor(self, other: CharSet) -> CharSet {
        CharSet(self.0 | other.0)
    }
}

impl BitAnd for CharSet {
    type Output = CharSet;

    fn bitand(self, other: CharSet) -> CharSet {
        CharSet(self.0 & other.0)
    }
}

impl Not for CharSet {
    type Output = CharSet;

    fn not(self) -> CharSet {
        CharSet(!self.0)
    }
}
