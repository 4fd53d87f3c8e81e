//! The commands that we suggest to a user.

use std::fmt::{self, Display};

/// A command line that is built from values, and quoted for a POSIX shell.
#[derive(Clone, Debug)]
pub struct Suggestion(String);

impl Suggestion {
    /// Begins with fixed words that need no quotes, such as `rookeeper cluster add`.
    #[must_use]
    pub fn new(start: &'static str) -> Suggestion {
        Suggestion(start.to_owned())
    }

    /// Appends one word.
    #[must_use]
    pub fn arg(self, word: impl Display) -> Suggestion {
        Suggestion(format!("{self} {}", quote(word)))
    }

    /// Appends `option=value`, as a value that starts with a dash needs.
    #[must_use]
    pub fn arg_with_value(self, option: &'static str, value: impl Display) -> Suggestion {
        Suggestion(format!("{self} {option}={}", quote(value)))
    }

    /// Appends each of the words.
    #[must_use]
    pub fn args(self, words: impl IntoIterator<Item = impl Display>) -> Suggestion {
        words.into_iter().fold(self, Suggestion::arg)
    }
}

fn quote(word: impl Display) -> String {
    // No argument of a process can have a NUL, and no path of a znode.
    let word = word.to_string().replace('\0', "\u{fffd}");
    shlex::try_quote(&word).expect("only a NUL cannot be quoted").into_owned()
}

impl Display for Suggestion {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_shell_reads_the_same_words() {
        let words = ["/a b", "it's", "$(id)", "a;b", ""];
        let line = Suggestion::new("rookeeper get").args(words).to_string();
        assert_eq!(shlex::split(&line).unwrap()[2..], words);
    }
}
