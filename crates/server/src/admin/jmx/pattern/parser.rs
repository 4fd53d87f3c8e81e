//! Compiles the structure of a pattern to steps, by recursive descent: alternatives, groups and
//! repetitions. An error is the end of a sentence that begins with "the pattern".

use super::char_set::CharSet;
use super::reader::Reader;
use super::{DEPTH_MAX, GROUP_SLOTS, GROUPS_MAX, Isolated, Pattern, Step};

/// The limit on the steps of a compiled pattern, which then takes 80 KiB.
const STEPS_MAX: usize = 2560;

/// What follows the `(` of each group that is not backtracked into.
const ISOLATED: [(&str, Isolated); 5] = [
    ("?>", Isolated::Atomic),
    ("?=", Isolated::Ahead(true)),
    ("?!", Isolated::Ahead(false)),
    ("?<=", Isolated::Behind(true)),
    ("?<!", Isolated::Behind(false)),
];

/// The atoms that are one step, whatever the flags are.
const FIXED: [(&str, Step); 11] = [
    (".", Step::Char(CharSet::ALL)),
    (r"\X", Step::Char(CharSet::ALL)),
    (r"\R", Step::Char(CharSet::NONE)),
    ("^", Step::Start),
    (r"\A", Step::Start),
    (r"\G", Step::Start),
    ("$", Step::End),
    (r"\Z", Step::End),
    (r"\z", Step::End),
    (r"\b", Step::WordBoundary(true)),
    (r"\B", Step::WordBoundary(false)),
];

type Parsed = Result<Vec<Step>, String>;

struct Parser {
    reader: Reader,
    names: Vec<Option<String>>,
    depth: usize,
}

/// How often an atom is repeated.
#[derive(Clone, Copy)]
struct Count {
    min: usize,
    max: Option<usize>,
}

pub(super) fn parse(text: &str) -> Result<Pattern, String> {
    let mut parser = Parser { reader: Reader::new(text), names: vec![None], depth: 0 };
    let body = parser.take_alternatives()?;
    if parser.reader.peek().is_some() {
        return Err("has a ) too many".into());
    }

    let steps = [&capture(0, &body)[..], &[Step::End, Step::Accept]].concat();
    Ok(Pattern { steps, names: parser.names })
}

impl Parser {
    fn take_alternatives(&mut self) -> Parsed {
        let mut steps = self.take_sequence()?;
        while self.reader.eat("|") {
            let other = self.take_sequence()?;
            steps.insert(0, Step::Fork(1, offset(steps.len() + 2)));
            steps.push(Step::Jump(offset(other.len() + 1)));
            steps.extend(other);
            check_size(steps.len())?;
        }
        Ok(steps)
    }

    fn take_sequence(&mut self) -> Parsed {
        let mut steps = Vec::new();
        while !matches!(self.reader.peek(), None | Some('|' | ')')) {
            let atom = self.take_atom()?;
            steps.extend(self.take_repetition(atom)?);
            check_size(steps.len())?;
        }
        Ok(steps)
    }

    fn take_atom(&mut self) -> Parsed {
        if let Some((_, step)) = FIXED.iter().find(|(text, _)| self.reader.eat(text)) {
            return Ok(vec![*step]);
        }
        if self.reader.eat("(") {
            return self.take_group();
        }
        if let Some(group) = self.take_backreference()? {
            let ignores_case = self.reader.flags.ignores_case;
            return Ok(vec![Step::Backreference { group, ignores_case }]);
        }

        match self.reader.peek() {
            Some(sign @ ('*' | '+' | '?')) => Err(format!("has a {sign} with nothing to repeat")),
            // Java lets a count without an atom repeat the empty text.
            Some('{') => Ok(Vec::new()),
            _ => Ok(vec![Step::Char(self.reader.take_set()?)]),
        }
    }

    /// Reads `\k<name>` or `\1`, if one comes next, and returns the group's number.
    fn take_backreference(&mut self) -> Result<Option<usize>, String> {
        if self.reader.eat(r"\k<") {
            let name = Some(self.reader.take_until('>')?);
            let group = self.names.iter().position(|it| *it == name);
            return group.map(Some).ok_or_else(|| r"has no group for its \k".into());
        }

        if !matches!(self.reader.peek_raw(1), Some('1'..='9')) || !self.reader.eat(r"\") {
            return Ok(None);
        }

        // A second digit belongs to the number only if such a group has begun.
        let last = u32::try_from(self.names.len() - 1).unwrap_or(u32::MAX);
        Ok(self.reader.take_number(10, 2, last.max(9)).map(|group| group as usize))
    }

    /// Reads a group after its `(`.
    fn take_group(&mut self) -> Parsed {
        if let Some((_, kind)) = ISOLATED.iter().find(|(text, _)| self.reader.eat(text)) {
            return Ok(isolate(*kind, &self.take_body()?));
        }
        if self.reader.eat("?<") {
            let name = self.reader.take_until('>')?;
            return self.take_capture(Some(name));
        }
        if !self.reader.eat("?") {
            return self.take_capture(None);
        }

        // Flags without a body apply until the enclosing group ends.
        let outer_flags = self.reader.flags;
        self.take_flags()?;
        if self.reader.eat(")") {
            return Ok(Vec::new());
        }

        self.reader.eat(":");
        let body = self.take_body();
        self.reader.flags = outer_flags;
        body
    }

    /// Reads the flags before a `:` or a `)`.
    fn take_flags(&mut self) -> Result<(), String> {
        let mut is_on = true;
        while !matches!(self.reader.peek(), Some(':' | ')')) {
            match self.reader.take().ok_or("lacks a )")? {
                '-' => is_on = false,
                'i' => self.reader.flags.ignores_case = is_on,
                'x' => self.reader.flags.allows_comments = is_on,
                'c' | 'd' | 'm' | 's' | 'u' | 'U' => {}
                other => return Err(format!("has the unknown flag {other}")),
            }
        }
        Ok(())
    }

    fn take_capture(&mut self, name: Option<String>) -> Parsed {
        let group = self.names.len();
        if group > GROUPS_MAX {
            return Err(format!("has more than {GROUPS_MAX} groups"));
        }

        self.names.push(name);
        Ok(capture(group, &self.take_body()?))
    }

    /// Reads the content of a group, and its `)`.
    fn take_body(&mut self) -> Parsed {
        if self.depth == DEPTH_MAX {
            return Err("is nested too deeply".into());
        }

        let outer_flags = self.reader.flags;
        self.depth += 1;
        let body = self.take_alternatives()?;
        self.depth -= 1;

        if !self.reader.eat(")") {
            return Err("lacks a )".into());
        }
        self.reader.flags = outer_flags;
        Ok(body)
    }

    /// Applies the quantifier that may follow an atom.
    fn take_repetition(&mut self, atom: Vec<Step>) -> Parsed {
        let Some(count) = self.take_count()? else { return Ok(atom) };
        let is_lazy = self.reader.eat("?");
        let is_possessive = !is_lazy && self.reader.eat("+");

        // Java backtracks into no round of a possessive repetition, even to reach the minimum.
        let atom = if is_possessive { isolate(Isolated::Atomic, &atom) } else { atom };

        // The check comes first, because a count can be billions.
        let optional = count.max.map_or(1, |max| max - count.min);
        let mandatory_len = count.min.saturating_mul(atom.len());
        check_size(mandatory_len.saturating_add(optional.saturating_mul(atom.len() + 1)))?;

        let fork = |exit| if is_lazy { Step::Fork(exit, 1) } else { Step::Fork(1, exit) };
        let mut steps = atom.repeat(count.min);
        if count.max.is_some() {
            for remaining in (1..=optional).rev() {
                steps.push(fork(offset(remaining * (atom.len() + 1))));
                steps.extend(&atom);
            }
        } else {
            let round = self.guard_against_empty(atom);
            steps.push(fork(offset(round.len() + 2)));
            steps.extend(&round);
            steps.push(Step::Jump(-offset(round.len() + 1)));
        }

        Ok(if is_possessive { isolate(Isolated::Atomic, &steps) } else { steps })
    }

    /// As in Java, a round that consumes nothing keeps its captures and ends the loop.
    fn guard_against_empty(&self, atom: Vec<Step>) -> Vec<Step> {
        if matches!(atom[..], [Step::Char(_)]) {
            return atom;
        }

        let slot = GROUP_SLOTS + self.depth;
        [&[Step::Save(slot)], &atom[..], &[Step::ExitIfEmpty { slot, exit: 2 }]].concat()
    }

    fn take_count(&mut self) -> Result<Option<Count>, String> {
        for (sign, min, max) in [("?", 0, Some(1)), ("*", 0, None), ("+", 1, None)] {
            if self.reader.eat(sign) {
                return Ok(Some(Count { min, max }));
            }
        }
        if !self.reader.eat("{") {
            return Ok(None);
        }

        let text = self.reader.take_until('}')?;
        let invalid = || format!("has the invalid count {{{text:.40}}}");
        let parse = |number: &str| number.trim().parse::<usize>().map_err(|_| invalid());

        let (min, max) = text.split_once(',').unwrap_or((&text, &text));
        let min = parse(min)?;
        let max = if max.trim().is_empty() { None } else { Some(parse(max)?) };
        if max.is_some_and(|max| max < min) {
            return Err(invalid());
        }
        Ok(Some(Count { min, max }))
    }
}

fn capture(group: usize, body: &[Step]) -> Vec<Step> {
    [&[Step::Save(2 * group)], body, &[Step::Save(2 * group + 1)]].concat()
}

fn isolate(kind: Isolated, body: &[Step]) -> Vec<Step> {
    [&[Step::Isolated { kind, len: body.len() + 1 }], body, &[Step::Accept]].concat()
}

fn offset(steps: usize) -> isize {
    steps.cast_signed()
}

fn check_size(steps: usize) -> Result<(), String> {
    if steps > STEPS_MAX { Err("exceeds the size limit".into()) } else { Ok(()) }
}
