//! Reads the parts of a pattern that stand for one character: literals, escapes and classes. An
//! error is the end of a sentence that begins with "the pattern".

use super::DEPTH_MAX;
use super::char_set::CharSet;

/// The flags that matter for one line of ASCII.
#[derive(Clone, Copy, Default)]
pub(super) struct Flags {
    pub(super) ignores_case: bool,
    pub(super) allows_comments: bool,
}

/// A part of a class. Only a literal can be the end of a range.
enum Item {
    Literal(char),
    Set(CharSet),
}

pub(super) struct Reader {
    characters: Vec<char>,
    position: usize,
    pub(super) flags: Flags,
}

impl Reader {
    pub(super) fn new(pattern: &str) -> Reader {
        Reader {
            characters: unquote(pattern).chars().collect(),
            position: 0,
            flags: Flags::default(),
        }
    }

    /// Returns the next character, after any blanks and comments that `(?x)` allows.
    pub(super) fn peek(&mut self) -> Option<char> {
        let mut is_comment = false;
        while self.flags.allows_comments
            && let Some(next) = self.peek_raw(0)
            && (is_comment || next == '#' || next.is_ascii_whitespace())
        {
            is_comment = (is_comment || next == '#') && next != '\n';
            self.position += 1;
        }
        self.peek_raw(0)
    }

    pub(super) fn peek_raw(&self, ahead: usize) -> Option<char> {
        self.characters.get(self.position + ahead).copied()
    }

    pub(super) fn take(&mut self) -> Option<char> {
        self.peek().inspect(|_| self.position += 1)
    }

    /// Skips `text` if it comes next.
    pub(super) fn eat(&mut self, text: &str) -> bool {
        let is_next = self.peek().is_some()
            && text.chars().enumerate().all(|(ahead, it)| self.peek_raw(ahead) == Some(it));
        if is_next {
            self.position += text.len();
        }
        is_next
    }

    /// Returns the text before `end`, and skips that too.
    pub(super) fn take_until(&mut self, end: char) -> Result<String, String> {
        let rest = &self.characters[self.position..];
        let len = rest.iter().position(|it| *it == end).ok_or_else(|| format!("lacks a {end}"))?;
        self.position += len + 1;
        Ok(rest[..len].iter().collect())
    }

    /// Reads up to `digits_max` digits, as long as their value stays within `value_max`.
    pub(super) fn take_number(
        &mut self,
        radix: u32,
        digits_max: usize,
        value_max: u32,
    ) -> Option<u32> {
        let mut number = None;
        for _ in 0..digits_max {
            let digit = self.peek_raw(0).and_then(|it| it.to_digit(radix));
            let longer =
                digit.and_then(|it| number.unwrap_or(0_u32).checked_mul(radix)?.checked_add(it));
            let Some(longer) = longer.filter(|it| *it <= value_max) else { break };

            number = Some(longer);
            self.position += 1;
        }
        number
    }

    /// Reads a literal, an escape or a class.
    pub(super) fn take_set(&mut self) -> Result<CharSet, String> {
        if self.eat("[") {
            return self.take_class(1);
        }

        Ok(match self.take_item()? {
            Item::Literal(literal) => self.fold(CharSet::range(literal, literal)),
            Item::Set(set) => set,
        })
    }

    /// Reads a class after its `[`. It is an intersection of unions, and `^` negates all of that.
    fn take_class(&mut self, depth: usize) -> Result<CharSet, String> {
        if depth > DEPTH_MAX {
            return Err("is nested too deeply".into());
        }

        let is_negated = self.eat("^");
        let mut intersection = CharSet::ALL;
        let mut union = None;

        // A `]` in the first place is a literal.
        let mut is_first = true;
        while std::mem::take(&mut is_first) || !self.eat("]") {
            if self.peek().is_none() {
                return Err("lacks a ]".into());
            }

            if self.eat("&&") {
                intersection = intersection & union.take().unwrap_or(CharSet::ALL);
            } else {
                let part =
                    if self.eat("[") { self.take_class(depth + 1) } else { self.take_range() };
                union = Some(union.unwrap_or(CharSet::NONE) | part?);
            }
        }

        let set = intersection & union.unwrap_or(CharSet::ALL);
        Ok(if is_negated { !set } else { set })
    }

    /// Reads a range, or a single item. A dash is a literal unless it is between two literals, so
    /// `[\w-.]` has no range.
    fn take_range(&mut self) -> Result<CharSet, String> {
        let first = match self.take_item()? {
            Item::Literal(first) => first,
            Item::Set(set) => return Ok(set),
        };

        if self.peek() != Some('-') || matches!(self.peek_raw(1), Some('[' | ']')) {
            return Ok(self.fold(CharSet::range(first, first)));
        }

        self.position += 1;
        match self.take_item()? {
            Item::Literal(last) if first <= last => Ok(self.fold(CharSet::range(first, last))),
            Item::Literal(_) | Item::Set(_) => Err(format!("has an invalid range after {first}")),
        }
    }

    fn take_item(&mut self) -> Result<Item, String> {
        let first = self.take().ok_or("ends too early")?;
        if first != '\\' {
            return Ok(Item::Literal(first));
        }

        let letter = self.peek_raw(0).ok_or("ends with a backslash")?;
        self.position += 1;
        if let Some(set) = CharSet::of_escape(letter) {
            return Ok(Item::Set(set));
        }
        if matches!(letter, 'p' | 'P') {
            let set = self.take_property()?;
            return Ok(Item::Set(if letter == 'P' { !set } else { set }));
        }

        let code = self.take_code(letter);
        let code =
            code.ok_or_else(|| format!("has the invalid or unsupported escape \\{letter}"))?;
        // A surrogate is no `char`. Like any other character beyond ASCII, it matches nothing.
        Ok(Item::Literal(char::from_u32(code).unwrap_or(char::MAX)))
    }

    /// Reads the rest of an escape that stands for one character, and returns its code.
    fn take_code(&mut self, letter: char) -> Option<u32> {
        match letter {
            'a' => Some(0x07),
            't' => Some(0x09),
            'n' => Some(0x0a),
            'f' => Some(0x0c),
            'r' => Some(0x0d),
            'e' => Some(0x1b),
            'c' => self.take().map(|control| u32::from(control) ^ 0x40),
            '0' => self.take_number(8, 3, 0xff),
            'u' => self.take_number(16, 4, 0xffff),
            'x' if self.eat("{") => u32::from_str_radix(&self.take_until('}').ok()?, 16).ok(),
            'x' => self.take_number(16, 2, 0xff),
            _ => (!letter.is_ascii_alphanumeric()).then_some(letter.into()),
        }
    }

    fn take_property(&mut self) -> Result<CharSet, String> {
        let name =
            if self.eat("{") { self.take_until('}')? } else { String::from_iter(self.take()) };
        let set = CharSet::of_property(&name);
        Ok(self.fold(set.ok_or_else(|| format!("has the unsupported class \\p{{{name:.40}}}"))?))
    }

    fn fold(&self, set: CharSet) -> CharSet {
        if self.flags.ignores_case { set.with_both_cases() } else { set }
    }
}

/// Replaces the characters between `\Q` and `\E` with escapes, which are valid in a class too.
fn unquote(pattern: &str) -> String {
    let mut unquoted = String::new();
    let mut rest = pattern;
    while let Some((before, after)) = rest.split_once('\\') {
        unquoted += before;

        if let Some(after) = after.strip_prefix('Q') {
            let (quoted, after) = after.split_once(r"\E").unwrap_or((after, ""));
            unquoted.extend(quoted.chars().map(|it| format!(r"\x{{{:x}}}", u32::from(it))));
            rest = after;
        } else {
            // The escaped character may be a backslash, which then begins no quotation.
            let mut characters = after.chars();
            unquoted.push('\\');
            unquoted.extend(characters.next());
            rest = characters.as_str();
        }
    }
    unquoted + rest
}
