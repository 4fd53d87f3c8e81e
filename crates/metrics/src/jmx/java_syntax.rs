//! Translates a pattern of `java.util.regex` to the syntax of `fancy_regex`, for one line of ASCII.
//!
//! Each literal except a letter or digit becomes `\xHH`, so that it is not taken for syntax that
//! only Rust has. An error is the end of a sentence that begins with "the pattern".

/// What can follow the `(` of a group that captures nothing and sets no flag.
const OPENINGS: [&str; 5] = ["?>", "?=", "?!", "?<=", "?<!"];

/// The escapes that are not valid in a class, each with its translation.
const OUTSIDE_CLASSES: [(&str, &str); 12] = [
    ("A", r"\A"),
    ("G", r"\A"),
    ("Z", r"\z"),
    ("z", r"\z"),
    ("R", r"[\n-\r]"),
    ("X", "."),
    ("B", r"\B"),
    ("b{start}", r"\b{start}"),
    ("b{end}", r"\b{end}"),
    ("b{start-half}", r"\b{start-half}"),
    ("b{end-half}", r"\b{end-half}"),
    ("b", r"\b"),
];

/// The names for `\p{...}`, each list with the ASCII characters of that class.
const PROPERTIES: [(&str, &str); 16] = [
    ("Lower IsLowercase javaLowerCase Ll IsLl", "a-z"),
    ("Upper IsUppercase javaUpperCase Lu IsLu", "A-Z"),
    ("Alpha IsAlphabetic IsLetter IsLatin javaLetter L IsL", "a-zA-Z"),
    ("Digit IsDigit javaDigit N Nd IsN IsNd", "0-9"),
    ("Alnum javaLetterOrDigit", "a-zA-Z0-9"),
    ("XDigit", "a-fA-F0-9"),
    ("Punct", "[:punct:]"),
    ("P IsP IsPunctuation", "[:punct:]&&[^$+<=>^`|~]"),
    ("Pc IsPc", "_"),
    ("S IsS", "$+<=>^`|~"),
    ("Graph", "[:graph:]"),
    ("Print", "[:print:]"),
    ("Cntrl", "[:cntrl:]"),
    ("Space IsWhite_Space javaWhitespace", r"\s"),
    ("Blank", r" \t"),
    ("ASCII", "[:ascii:]"),
];

/// A literal, or the translation of an escape such as `\w`.
enum Item {
    Literal(u32),
    Set(String),
}

impl Item {
    fn text(self) -> String {
        match self {
            Item::Set(text) => text,
            Item::Literal(code) => {
                // No line has the byte 0xff, which stands for every character beyond ASCII.
                let byte = u8::try_from(code).ok().filter(u8::is_ascii).unwrap_or(u8::MAX);
                let is_plain = byte.is_ascii_alphanumeric();
                if is_plain { char::from(byte).into() } else { format!(r"\x{byte:02x}") }
            }
        }
    }
}

struct Reader<'a> {
    rest: &'a str,
    /// Whether `(?x)` is in force here, and in each group around this one.
    allows_comments: bool,
    outer_allows_comments: Vec<bool>,
    /// The number of capturing groups that have begun.
    groups: u32,
}

pub(super) fn translate(pattern: &str) -> Result<String, String> {
    let rest = &unquote(pattern);
    let mut reader =
        Reader { rest, allows_comments: false, outer_allows_comments: Vec::new(), groups: 0 };

    let mut translated = String::new();
    while let Some(next) = reader.take() {
        let has_operand = translated.ends_with(|it: char| it.is_alphanumeric())
            || translated.ends_with(['.', ')', ']', '^', '$']);

        translated += &match next {
            '*' | '{' if !has_operand => return Err(format!("has nothing to repeat at a {next}")),
            '.' | '^' | '$' | '|' | '*' | '+' | '?' => next.into(),
            '{' => reader.take_count()?,
            '[' => reader.take_class()?,
            '(' => reader.take_opening()?,
            ')' => {
                let outer = reader.outer_allows_comments.pop();
                reader.allows_comments = outer.ok_or("has a ) too many")?;
                next.into()
            }
            '\\' => reader.take_escape_outside_class()?,
            _ => Item::Literal(next.into()).text(),
        };
    }
    Ok(translated)
}

impl<'a> Reader<'a> {
    /// Takes the next character, after any blanks and comments that `(?x)` allows.
    fn take(&mut self) -> Option<char> {
        while self.allows_comments {
            self.rest = self.rest.trim_ascii_start();
            let Some(comment) = self.rest.strip_prefix('#') else { break };
            self.rest = comment.split_once('\n').map_or("", |(_, after)| after);
        }
        self.take_raw()
    }

    fn take_raw(&mut self) -> Option<char> {
        self.rest.chars().next().inspect(|next| self.rest = &self.rest[next.len_utf8()..])
    }

    /// Skips `text` if it comes next.
    fn eat(&mut self, text: &str) -> bool {
        self.rest.strip_prefix(text).inspect(|after| self.rest = after).is_some()
    }

    /// Returns the text before `end`, and skips that too.
    fn take_until(&mut self, end: char) -> Result<&'a str, String> {
        let (text, after) = self.rest.split_once(end).ok_or_else(|| format!("lacks a {end}"))?;
        self.rest = after;
        Ok(text)
    }

    /// Reads the longest number that has up to `digits_max` digits and is at most `value_max`.
    fn take_number(&mut self, radix: u32, digits_max: usize, value_max: u32) -> Option<u32> {
        let digits = self.rest.chars().take(digits_max).take_while(|it| it.is_digit(radix)).count();
        let (len, number) = (1..=digits).rev().find_map(|len| {
            let number = u32::from_str_radix(&self.rest[..len], radix).ok()?;
            (number <= value_max).then_some((len, number))
        })?;
        self.rest = &self.rest[len..];
        Some(number)
    }

    /// Reads a count after its `{`. The library would take an invalid one for literal text.
    fn take_count(&mut self) -> Result<String, String> {
        let count = self.take_until('}')?.replace(' ', "");
        let (min, max) = count.split_once(',').unwrap_or((&count, ""));
        let max = if max.is_empty() { min } else { max };

        match (min.parse::<u32>(), max.parse::<u32>()) {
            (Ok(min), Ok(max)) if min <= max && !count.contains('+') => Ok(format!("{{{count}}}")),
            _ => Err(format!("has the invalid count {{{count:.40}}}")),
        }
    }

    /// Reads what follows a `(` and gives the kind of the group, its name or its flags.
    fn take_opening(&mut self) -> Result<String, String> {
        self.outer_allows_comments.push(self.allows_comments);
        if let Some(opening) = OPENINGS.iter().find(|it| self.eat(it)) {
            return Ok(format!("({opening}"));
        }

        let is_named = self.eat("?<") || self.eat("?P<");
        if is_named || !self.eat("?") {
            self.groups += 1;
            return Ok(if is_named {
                format!("(?<{}>", self.take_until('>')?)
            } else {
                "(".into()
            });
        }

        let mut is_on = true;
        let mut case_flag = "";
        loop {
            match self.take_raw().ok_or("lacks a )")? {
                '-' => is_on = false,
                'i' => case_flag = if is_on { "i" } else { "-i" },
                'x' => self.allows_comments = is_on,
                // The flags for line breaks and Unicode change nothing in one line of ASCII.
                'd' | 'm' | 's' | 'u' | 'R' | 'U' => {}
                ':' => return Ok(format!("(?{case_flag}:")),
                ')' => break,
                other => return Err(format!("has the unknown flag {other}")),
            }
        }

        // These flags began no group. The library wants at least one, and `s` has no effect.
        self.outer_allows_comments.pop();
        Ok(format!("(?s{case_flag})"))
    }

    /// Reads a class after its `[`. Nesting, `^` and `&&` mean the same in both syntaxes.
    fn take_class(&mut self) -> Result<String, String> {
        let mut class = String::from("[");
        let mut depth = 1;
        while depth > 0 {
            let is_first = class.ends_with('[') || class.ends_with("[^");
            match self.take().ok_or("lacks a ]")? {
                '^' if class.ends_with('[') => class.push('^'),
                '[' => {
                    depth += 1;
                    class.push('[');
                }
                ']' if !is_first => {
                    depth -= 1;
                    class.push(']');
                }
                '&' if self.eat("&") => {
                    if is_first || self.rest.starts_with([']', '&']) {
                        return Err("lacks an operand of &&".into());
                    }
                    class += "&&";
                }
                first => class += &self.take_range(first)?,
            }
        }
        Ok(class)
    }

    /// Reads a range or a single item. A dash is a literal unless it is between two literals, so
    /// `[\w-.]` has no range.
    fn take_range(&mut self, first: char) -> Result<String, String> {
        let first = self.take_item(first)?;
        let Item::Literal(low) = first else { return Ok(first.text()) };
        if self.rest.starts_with("-[") || self.rest.starts_with("-]") || !self.eat("-") {
            // The library finds `[:alpha:]` even with escaped colons, but not with ranges.
            return Ok(if low == u32::from(':') { ":-:".into() } else { first.text() });
        }

        let last = self.take().ok_or("lacks a ]")?;
        match self.take_item(last)? {
            last @ Item::Literal(high) if low <= high => Ok(first.text() + "-" + &last.text()),
            Item::Literal(_) | Item::Set(_) => Err("has an invalid range".into()),
        }
    }

    fn take_escape_outside_class(&mut self) -> Result<String, String> {
        if let Some((_, translation)) = OUTSIDE_CLASSES.iter().find(|(it, _)| self.eat(it)) {
            return Ok((*translation).into());
        }
        if self.eat("k<") {
            return Ok(format!(r"(?:\k<{}>)", self.take_until('>')?));
        }

        // A second digit belongs to a backreference only if such a group has begun.
        if !self.rest.starts_with('0')
            && let Some(group) = self.take_number(10, 2, self.groups.max(9))
        {
            return Ok(format!(r"(?:\{group})"));
        }
        self.take_item('\\').map(Item::text)
    }

    /// Reads the rest of the literal or escape that begins with `first`.
    fn take_item(&mut self, first: char) -> Result<Item, String> {
        if first != '\\' {
            return Ok(Item::Literal(first.into()));
        }

        let letter = self.take_raw().ok_or("ends with a backslash")?;
        let negation = if letter.is_ascii_uppercase() { "^" } else { "" };
        let members = match letter {
            'd' | 'D' => "0-9",
            'w' | 'W' => r"\w",
            's' | 'S' => r"\s",
            'h' | 'H' => r" \t",
            'v' | 'V' => r"\n-\r",
            'p' | 'P' => self.take_property()?,
            _ => {
                let literal = self.take_code(letter).map(Item::Literal);
                return literal.ok_or_else(|| format!(r"has the unsupported escape \{letter}"));
            }
        };
        Ok(Item::Set(format!("[{negation}{members}]")))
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
            'c' => self.take_raw().map(|control| u32::from(control) ^ 0x40),
            '0' => self.take_number(8, 3, 0xff),
            'x' | 'u' | 'U' if self.eat("{") => {
                u32::from_str_radix(self.take_until('}').ok()?, 16).ok()
            }
            'x' => self.take_number(16, 2, u32::MAX),
            'u' => self.take_number(16, 4, u32::MAX),
            'U' => self.take_number(16, 8, u32::MAX),
            _ => (!letter.is_ascii_alphanumeric()).then_some(letter.into()),
        }
    }

    fn take_property(&mut self) -> Result<&'static str, String> {
        let name = if self.eat("{") {
            self.take_until('}')?.into()
        } else {
            String::from_iter(self.take())
        };
        let property = PROPERTIES.iter().find(|(names, _)| names.split(' ').any(|it| it == name));
        let members = property.map(|(_, members)| *members);
        members.ok_or_else(|| format!(r"has the unsupported class \p{{{name:.40}}}"))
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
