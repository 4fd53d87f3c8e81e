//! Option parsing compatible with Apache Commons CLI, which ZooKeeper's shell and toolkits use.
//! Options may appear anywhere, may be bundled (`-sR`), and end at `--`.

/// The definition of an option.
#[derive(Clone, Copy, Debug)]
pub struct OptionSpec {
    /// The name after one dash: a letter or a word.
    pub name: &'static str,
    /// The name after two dashes; empty if there is none.
    pub long: &'static str,
    /// True if the option takes a value.
    pub takes_value: bool,
    /// The help text.
    pub description: &'static str,
}

/// Defines an option without a value.
#[must_use]
pub const fn flag(name: &'static str, description: &'static str) -> OptionSpec {
    OptionSpec { name, long: "", takes_value: false, description }
}

/// Defines an option with a value.
#[must_use]
pub const fn value(name: &'static str, description: &'static str) -> OptionSpec {
    OptionSpec { name, long: "", takes_value: true, description }
}

impl OptionSpec {
    /// Adds a long name.
    #[must_use]
    pub const fn with_long(mut self, long: &'static str) -> OptionSpec {
        self.long = long;
        self
    }
}

/// The options of a command.
#[derive(Clone, Copy, Debug)]
pub struct Options {
    /// The accepted options.
    pub all: &'static [OptionSpec],
    /// True if the options are mutually exclusive.
    pub only_one: bool,
    /// True if at least one option must be given.
    pub is_required: bool,
}

impl Options {
    /// Accepts no options.
    pub const NONE: Options = Options::any(&[]);

    /// Accepts any combination of the options.
    #[must_use]
    pub const fn any(all: &'static [OptionSpec]) -> Options {
        Options { all, only_one: false, is_required: false }
    }

    /// Accepts at most one of the options.
    #[must_use]
    pub const fn one(all: &'static [OptionSpec]) -> Options {
        Options { all, only_one: true, is_required: false }
    }
}

/// A parsed command line.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ParsedArgs {
    /// The positional arguments. In the shell, the first is the command name.
    pub words: Vec<String>,
    options: Vec<(&'static str, String)>,
}

impl ParsedArgs {
    /// True if the option was given.
    #[must_use]
    pub fn has(&self, name: &str) -> bool {
        self.value(name).is_some()
    }

    /// Returns the value of an option, or `None` if it was not given. A flag has an empty value.
    #[must_use]
    pub fn value(&self, name: &str) -> Option<&str> {
        let mut args = self.options.iter();
        args.find_map(|(option, value)| (*option == name).then_some(value.as_str()))
    }

    /// Returns the positional argument at `index`, or an empty string if there is none.
    #[must_use]
    pub fn word(&self, index: usize) -> &str {
        self.words.get(index).map_or("", String::as_str)
    }
}

impl Options {
    /// Separates options from positional arguments.
    ///
    /// # Errors
    /// Returns the message of Commons CLI, including the exception class, as ZooKeeper prints it.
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
