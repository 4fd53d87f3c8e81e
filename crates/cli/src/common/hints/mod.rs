//! Makes the error for a wrong guess say what to type.
//!
//! Users guess with the habits of `zkCli.sh`, etcdctl, git and the file utilities. A hint has only
//! fixed words and the names of our commands and options. It never repeats a word of the user,
//! which may be a password.
//!
//! - `commands`, `options`, `operands`: the words that clap rejects.
//! - `values`: slips in paths, addresses and credentials.

mod commands;
mod operands;
mod options;
pub mod values;

use std::ffi::OsString;

use clap::builder::StyledStr;
use clap::error::{ContextKind, ContextValue, ErrorKind};
use clap::{Arg, Command};

/// A command, and the hint for a required argument that it lacks.
const FOR_MISSING_ARGUMENT: [(&str, &str); 4] = [
    ("member list", "`rookeeper cluster list` lists the members of the ensemble"),
    ("backup", "a plain `rookeeper server` has its data in `--data-dir rookeeper-data`"),
    (
        "doctor",
        "name the server's file, as in `rookeeper doctor --config conf/zoo.cfg`; a plain `rookeeper \
         server` has none, so write `rookeeper doctor 2181 rookeeper-data`; `rookeeper status` \
         checks a running ensemble",
    ),
    ("undo", "`rookeeper history PATH` lists the changes, and prints the command to undo one"),
];

/// The command that has rejected a word.
struct Place<'a> {
    command: &'a Command,
    /// Its words after `rookeeper`, such as `queue take`.
    name: String,
}

impl<'a> Place<'a> {
    /// Follows the names of subcommands among `words`.
    fn find(binary: &'a Command, words: &[String]) -> Place<'a> {
        let mut command = binary;
        let mut names = Vec::new();
        for word in words.iter().skip(1) {
            if let Some(subcommand) = command.find_subcommand(word) {
                command = subcommand;
                names.push(subcommand.get_name());
            }
        }
        Place { command, name: names.join(" ") }
    }

    fn find_option(&self, long: &str) -> Option<&'a Arg> {
        self.command.get_arguments().find(|it| it.get_long() == Some(long))
    }

    fn render_usage(&self) -> StyledStr {
        self.command.clone().bin_name(format!("rookeeper {}", self.name)).render_usage()
    }
}

/// True if `word` is one of the `words`, which are separated by spaces.
fn is_one_of(word: &str, words: &str) -> bool {
    words.split(' ').any(|it| it == word)
}

/// Replaces the tips in clap's error for `line`, where we know better. `shell_usages` has the usage
/// line of each command of the shell.
#[must_use]
pub fn add(
    mut error: clap::Error,
    binary: &Command,
    line: &[OsString],
    shell_usages: &[String],
) -> clap::Error {
    let words = Vec::from_iter(line.iter().map(|word| word.to_string_lossy().into_owned()));
    let rejected = error.get(ContextKind::InvalidArg).or(error.get(ContextKind::InvalidSubcommand));
    let rejected = rejected.map(ToString::to_string).unwrap_or_default();
    let place_before =
        |end: Option<usize>| Place::find(binary, &words[..end.unwrap_or(words.len())]);

    let tips = match error.kind() {
        ErrorKind::InvalidSubcommand => {
            let place = place_before(words.iter().position(|word| *word == rejected));
            // A word that is no plain name may be a secret.
            if !rejected.chars().all(|it| it.is_ascii_alphabetic() || it == '-') {
                error.remove(ContextKind::InvalidSubcommand);
            }
            Some(vec![commands::hint(&place, &rejected, shell_usages)])
        }
        ErrorKind::UnknownArgument if rejected.starts_with('-') => {
            let place = place_before(words.iter().position(|word| word.starts_with(&rejected)));
            let has_similar = error.get(ContextKind::SuggestedArg).is_some();
            options::hint(binary, &place, &rejected, &words)
                .map(|tip| vec![tip])
                .or_else(|| (!has_similar).then(|| Vec::from_iter(options::hint_for_dash(&place))))
        }
        ErrorKind::UnknownArgument => {
            let position = words.iter().rposition(|word| *word == rejected);
            if !rejected.starts_with('/') {
                error.remove(ContextKind::InvalidArg);
            }
            position.map(|it| operands::hints(&place_before(position), &words, it))
        }
        ErrorKind::MissingRequiredArgument => {
            hint_for_missing_argument(&place_before(None)).map(|it| vec![it])
        }
        ErrorKind::ValueValidation => {
            hint_for_value(&place_before(None), &rejected).map(|it| vec![it])
        }
        _ => None,
    };

    if let Some(tips) = tips {
        error.remove(ContextKind::SuggestedSubcommand);
        // Clap's usage has the option that it would have suggested.
        if error.remove(ContextKind::SuggestedArg).is_some() {
            let usage = place_before(None).render_usage();
            error.insert(ContextKind::Usage, ContextValue::StyledStr(usage));
        }
        error.remove(ContextKind::Suggested);
        if !tips.is_empty() {
            let tips = tips.into_iter().map(Into::into).collect();
            error.insert(ContextKind::Suggested, ContextValue::StyledStrs(tips));
        }
    }
    error
}

/// Without a row for the command, the hint is the first example in its help.
fn hint_for_missing_argument(place: &Place<'_>) -> Option<String> {
    if let Some((_, tip)) = FOR_MISSING_ARGUMENT.iter().find(|row| row.0 == place.name) {
        return Some((*tip).to_owned());
    }

    let help = place.command.get_after_help().or(place.command.get_long_about())?.to_string();
    let start = format!("rookeeper {} ", place.name);
    let mut lines = help.lines().map(|line| line.trim().trim_start_matches("Example: "));
    let example = lines.find(|line| line.starts_with(&start) && !line.ends_with('\\'))?;
    Some(format!("for example: `{example}`"))
}

/// Returns the hint for an invalid value of `argument`, which is written as in the usage.
fn hint_for_value(place: &Place<'_>, argument: &str) -> Option<String> {
    if argument.ends_with("<IP:PORT>") {
        return Some("write an address and a port, such as 127.0.0.1:9000".to_owned());
    }
    if argument.ends_with("<ACL>") {
        let letters = "c for create, d for delete, r for read, w for write and a for admin";
        return Some(format!("the permissions are {letters}, as in world:anyone:r"));
    }

    // The operands may be swapped.
    let operands = place.command.get_positionals().filter(|it| !it.is_last_set());
    let names = Vec::from_iter(operands.filter_map(|it| Some(it.get_value_names()?[0].as_str())));
    (is_one_of(argument, "<PATH> <TARGET>") && names.len() > 1)
        .then(|| format!("the order is `rookeeper {} {}`", place.name, names.join(" ")))
}
