//! Keeps the passwords in arguments and variables out of errors, also out of clap's.

use std::ffi::OsString;

use clap::error::{ContextKind, ContextValue, ErrorKind};
use command::secrets;
use formats::secrets::is_secret_key;

/// Records the secrets that the user has passed to this process.
pub(crate) fn remember(line: &[OsString]) {
    let variables =
        std::env::vars_os().filter(|it| it.0.to_string_lossy().starts_with("ROOKEEPER_"));
    for word in line.iter().cloned().chain(variables.map(|it| it.1)) {
        let word = word.to_string_lossy();
        // The value of `--ensemble` has options of its own.
        shlex::split(&word).iter().flatten().for_each(|it| secrets::remember(it));
        secrets::remember(&word);
    }
}

/// Prints clap's error or help, and exits.
pub(crate) fn exit(error: clap::Error, line: &[OsString]) -> ! {
    let error = hide_credentials(error, line);

    let text = error.to_string();
    if !error.use_stderr() || secrets::hide(&text) == text {
        error.exit();
    }
    command::eprint_line(text.trim_end());
    std::process::exit(error.exit_code())
}

/// Hides a rejected word that may be a secret, and names its position instead. A word that could
/// not be parsed has no form by which to find its password.
pub(crate) fn hide_credentials(mut error: clap::Error, line: &[OsString]) -> clap::Error {
    let words: Vec<_> = line.iter().map(|word| word.to_string_lossy()).collect();
    // The word is the rest of a value, as in `--auth digest user:password`.
    let follows_auth = |text: &str| {
        !text.starts_with('-')
            && words.windows(3).any(|it| {
                it[2] == text
                    && (it[0] == "--auth" || it[1].starts_with("--auth=") || is_secret_key(&it[1]))
            })
    };

    for kind in [ContextKind::InvalidValue, ContextKind::InvalidArg, ContextKind::InvalidSubcommand]
    {
        // An empty value has a message of its own.
        if let Some(text) = error.get(kind).map(ToString::to_string).filter(|it| !it.is_empty())
            && (may_be_secret(&error, kind, &text) || follows_auth(&text))
        {
            error.insert(kind, ContextValue::String(formats::secrets::HIDDEN.into()));
            error.remove(ContextKind::Suggested);
            if let Some(position) = words.iter().rposition(|word| *word == text) {
                let tip = format!("argument {position} is not shown, because it may be a secret");
                error.insert(ContextKind::Suggested, ContextValue::StyledStrs(vec![tip.into()]));
            }
        }
    }
    error
}

/// Judges one part of an error. Mistyped names of options and commands, and paths, are shown.
fn may_be_secret(error: &clap::Error, part: ContextKind, text: &str) -> bool {
    match part {
        ContextKind::InvalidValue => {
            let option = error.get(ContextKind::InvalidArg).map(ToString::to_string);
            option.is_some_and(|it| it.starts_with("--auth ") || it.contains("=VALUE"))
                || error.kind() == ErrorKind::TooManyValues
                // The value of `--ensemble` has options of its own.
                || text.contains(" --auth")
        }
        ContextKind::InvalidArg => {
            error.kind() == ErrorKind::UnknownArgument && !text.starts_with(['-', '/'])
        }
        _ => !text.chars().all(|it| it.is_ascii_alphabetic() || it == '-'),
    }
}

#[cfg(test)]
mod tests {
    use clap::{Command, CommandFactory};

    use super::*;

    /// Each subcommand by itself, and followed by each of its options.
    fn prefixes(command: &Command) -> Vec<Vec<String>> {
        let options =
            command.get_arguments().filter_map(|it| Some(vec![format!("--{}", it.get_long()?)]));
        let rests = options.chain(command.get_subcommands().flat_map(prefixes)).chain([Vec::new()]);
        rests.map(|rest| [vec![command.get_name().to_owned()], rest].concat()).collect()
    }

    #[test]
    fn no_help_shows_the_value_of_a_variable() {
        let mut commands = vec![crate::Arguments::command()];
        while let Some(command) = commands.pop() {
            for argument in command.get_arguments().filter(|it| it.get_env().is_some()) {
                assert!(argument.is_hide_env_values_set(), "{command}: {}", argument.get_id());
            }
            commands.extend(command.get_subcommands().cloned());
        }
    }

    #[test]
    fn no_option_repeats_a_password() {
        let (mut binary, mut hidden) = (crate::Arguments::command(), 0);
        for value in [
            "digest:a:hunter2:cdrwa",
            "http://a:hunter2@host",
            "x.password=hunter2",
            "password:hunter2",
        ] {
            remember(&[value.into()]);
            for prefix in prefixes(&crate::Arguments::command()) {
                let line: Vec<OsString> =
                    prefix.iter().map(Into::into).chain([value.into()]).collect();
                let Err(error) = binary.try_get_matches_from_mut(&line) else { continue };
                let text = secrets::hide(&hide_credentials(error, &line).to_string());
                assert!(!text.contains("hunter2"), "{line:?}: {text}");
                hidden += usize::from(text.contains(formats::secrets::HIDDEN));
            }
        }
        assert!(hidden > 100, "{hidden}");
    }
}
