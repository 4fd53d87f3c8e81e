//! Options of a command, read as Apache Commons CLI does for ZooKeeper's shell and toolkits: they may stand anywhere, be bundled (`-sR`), and end at `--`.

/// An option that a command has.
#[derive(Clone, Copy, Debug)]
pub struct OptionSpec {
    /// A letter, or a word behind one dash.
    pub name: &'static str,
    /// A word behind two dashes; empty if it has none.
    pub long: &'static str,
    /// Whether a value stands behind it.
    pub takes_value: bool,
    /// What it is for.
    pub description: &'static str,
}

/// One without a value.
#[must_use]
pub const fn flag(name: &'static str, description: &'static str) -> OptionSpec {
    OptionSpec { name, long: "", takes_value: false, description }
}

/// One with a value.
#[must_use]
pub const fn value(name: &'static str, description: &'static str) -> OptionSpec {
    OptionSpec { name, long: "", takes_value: true, description }
}

impl OptionSpec {
    /// It has a long name as well.
    #[must_use]
    pub const fn with_long(mut self, long: &'static str) -> OptionSpec {
        self.long = long;
        self
    }
}

/// The options of a command.
#[derive(Clone, Copy, Debug)]
pub struct Options {
    /// They.
    pub all: &'static [OptionSpec],
    /// Whether only one of them may be given.
    pub only_one: bool,
    /// Whether one has to be.
    pub is_required: bool,
}

impl Options {
    /// There are none.
    pub const NONE: Options = Options::any(&[]);

    /// Any of these.
    #[must_use]
    pub const fn any(all: &'static [OptionSpec]) -> Options {
        Options { all, only_one: false, is_required: false }
    }

    /// One of these at most.
    #[must_use]
    pub const fn one(all: &'static [OptionSpec]) -> Options {
        Options { all, only_one: true, is_required: false }
    }
}

/// What was given: the words, the command first, and the options apart.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ParsedArgs {
    /// The words.
    pub words: Vec<String>,
    options: Vec<(&'static str, String)>,
}

impl ParsedArgs {
    /// Whether an option was given.
    #[must_use]
    pub fn has(&self, name: &str) -> bool {
        self.value(name).is_some()
    }

    /// What was given with an option.
    #[must_use]
    pub fn value(&self, name: &str) -> Option<&str> {
        let mut args = self.options.iter();
        args.find_map(|(option, value)| (*option == name).then_some(value.as_str()))
    }

    /// A word behind the command's name; usages say how many there have to be.
    #[must_use]
    pub fn word(&self, index: usize) -> &str {
        self.words.get(index).map_or("", String::as_str)
    }
}

impl Options {
    /// Sorts words and options.
    ///
    /// # Errors
    /// What Commons CLI says, its class included: people have seen it for years.
    pub fn parse(self, words: &[String]) -> Result<ParsedArgs, String> {
        let mut args = ParsedArgs::default();
        let mut rest = words.iter();
        while let Some(word) = rest.next() {
            if word == "--" {
                args.words.extend(rest.by_ref().cloned());
            } else if word.len() < 2 || !word.starts_with('-') {
                args.words.push(word.clone());
            } else {
                let mut next = || rest.next().cloned();
                self.parse_option(word, &mut next, &mut args)?;
            }
        }
        if self.is_required && args.options.is_empty() {
            let all: Vec<String> = self
                .all
                .iter()
                .map(|option| format!("-{} {}", option.name, option.description))
                .collect();
            return Err(exception(
                "MissingOption",
                &format!("Missing required option: [{}]", all.join(", ")),
            ));
        }
        Ok(args)
    }

    fn parse_option(
        self,
        word: &str,
        next: &mut dyn FnMut() -> Option<String>,
        args: &mut ParsedArgs,
    ) -> Result<(), String> {
        let unknown = || exception("UnrecognizedOption", &format!("Unrecognized option: {word}"));
        let text = &word[1..];
        let (whole, value) = match text.split_once('=') {
            Some((name, value)) => (name, Some(value.to_owned())),
            None => (text, None),
        };
        let long = whole.strip_prefix('-').filter(|long| !long.is_empty());
        let named =
            long.and_then(|long| self.all.iter().copied().find(|option| option.long == long));
        if long.is_some() && named.is_none() {
            return Err(unknown());
        }
        if let Some(option) = named.or_else(|| self.find(whole)) {
            return self.take(option, value, next, args);
        }
        for (index, letter) in text.char_indices() {
            let remainder = &text[index + letter.len_utf8()..];
            let option =
                self.find(&text[index..text.len() - remainder.len()]).ok_or_else(unknown)?;
            if option.takes_value && !remainder.is_empty() {
                return self.take(option, Some(remainder.to_owned()), next, args);
            }
            self.take(option, None, next, args)?;
        }
        Ok(())
    }

    fn find(self, name: &str) -> Option<OptionSpec> {
        self.all.iter().copied().find(|option| option.name == name)
    }

    fn take(
        self,
        option: OptionSpec,
        value: Option<String>,
        next: &mut dyn FnMut() -> Option<String>,
        args: &mut ParsedArgs,
    ) -> Result<(), String> {
        let name = option.name;
        if let Some((other, _)) =
            args.options.first().filter(|(other, _)| self.only_one && *other != name)
        {
            let text = format!(
                "The option '{name}' was specified but an option from this group has already been selected: '{other}'"
            );
            return Err(exception("AlreadySelected", &text));
        }
        let value = match value {
            None if option.takes_value => next().ok_or_else(|| {
                exception("MissingArgument", &format!("Missing argument for option: {name}"))
            })?,
            value => value.unwrap_or_default(),
        };
        args.options.push((name, value));
        Ok(())
    }
}

fn exception(class: &str, text: &str) -> String {
    format!("org.apache.commons.cli.{class}Exception: {text}")
}

#[cfg(test)]
mod tests {
    use super::*;

    const SOME: Options =
        Options::any(&[flag("s", ""), flag("R", ""), value("v", ""), value("add", "")]);

    fn read(options: Options, line: &str) -> Result<ParsedArgs, String> {
        options.parse(&line.split_whitespace().map(String::from).collect::<Vec<_>>())
    }

    #[test]
    fn options_may_appear_anywhere() {
        let args = read(SOME, "set /a -sR x -v 3 -add=y -- -z").unwrap();
        assert_eq!(args.words, ["set", "/a", "x", "-z"]);
        assert!(args.has("s") && args.has("R"));
        assert_eq!((args.value("v"), args.value("add")), (Some("3"), Some("y")));
        assert_eq!(read(SOME, "set -sv7").unwrap().value("v"), Some("7"));
    }

    #[test]
    fn errors_are_those_of_commons_cli() {
        let parse_error = |options, line| read(options, line).unwrap_err();
        assert!(
            parse_error(SOME, "set -q")
                .ends_with("UnrecognizedOptionException: Unrecognized option: -q")
        );
        assert!(parse_error(SOME, "set -v").ends_with("Missing argument for option: v"));
        const LIMITS: &[OptionSpec] = &[value("n", "num"), value("b", "bytes")];
        let one = Options { is_required: true, ..Options::one(LIMITS) };
        assert!(parse_error(one, "x -n 1 -b 2").ends_with("already been selected: 'n'"));
        assert!(parse_error(one, "x").ends_with("Missing required option: [-n num, -b bytes]"));
    }
}
