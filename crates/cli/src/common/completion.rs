//! Completes the paths of znodes for bash.
//!
//! Any client can name a znode, so the shell gets each name escaped, and never expands it.

use std::process::ExitCode;
use std::sync::mpsc;
use std::time::Duration;

use clap::{Arg, ArgMatches, Command, FromArgMatches};
use command::{CommandError, CommandResult, write_output};
use formats::escape::escape_field;

use super::connection::ConnectionOptions;
use super::session::with_session;

/// Wraps the function that clap generates. `read` splits the lines without expanding them.
pub const BASH_FUNCTION: &str = r#"
_rookeeper_with_znodes() {
    local program=${1/#\~/$HOME} paths
    if paths=$("$program" complete-path -- "${COMP_LINE:0:COMP_POINT}" "$2" 2>/dev/null); then
        compopt -o nospace +o default +o bashdefault 2>/dev/null || true
        IFS=$'\n' read -r -d '' -a COMPREPLY <<< "$paths" || true
    else
        _rookeeper "$@"
    fi
}
"#;

/// The limit on everything that a Tab waits for: files, name servers, the session and the list.
const TIMEOUT: Duration = Duration::from_secs(1);

/// Stands for the word at the cursor, so that the parser shows which argument gets it.
const CURSOR: &str = "/rookeeper-cursor";

/// The names of the values that are paths of znodes.
const PATH_VALUES: [&str; 5] = ["PATH", "SOURCE", "TARGET", "LEFT", "RIGHT"];

/// Print the completions of a znode's path. Exit with 1 if the cursor is at another kind of word.
#[derive(clap::Args)]
pub struct CompletePath {
    /// The command line up to the cursor.
    line: String,
    /// The end of the line that bash replaces with a completion.
    replaced: String,
}

/// A command line whose last word is being typed.
struct Typed {
    words: Vec<String>,
    prefix: String,
    is_in_quotes: bool,
}

impl CompletePath {
    /// Prints nothing if the servers do not answer in time.
    pub fn run(self, binary: fn() -> Command) -> CommandResult<ExitCode> {
        let (sender, result) = mpsc::sync_channel(1);
        let complete = move || sender.send(self.complete(binary()));
        std::thread::Builder::new().spawn(complete).map_err(CommandError::new)?;

        match result.recv_timeout(TIMEOUT) {
            Ok(None) => return Ok(ExitCode::FAILURE),
            Ok(Some(lines)) => write_output(lines.as_bytes()),
            Err(_) => {}
        }
        Ok(ExitCode::SUCCESS)
    }

    /// Returns `None` unless the cursor is at the path of a znode.
    fn complete(&self, binary: Command) -> Option<String> {
        // Completions that differ in an escaped character have its backslash in common.
        let (line, replaced) = (trim_escape(&self.line), trim_escape(&self.replaced));
        let typed = Typed::split(line)?;
        let matches = typed.match_path(binary)?;

        let paths = list_paths(&matches, &typed.prefix).unwrap_or_default();
        let rests = paths.iter().filter_map(|path| path.strip_prefix(&typed.prefix));
        let rests = rests.filter_map(|rest| escape(rest, typed.is_in_quotes));
        Some(rests.map(|rest| format!("{replaced}{rest}\n")).collect())
    }
}

/// Removes a last backslash that escapes nothing yet.
fn trim_escape(text: &str) -> &str {
    let backslashes = text.len() - text.trim_end_matches('\\').len();
    &text[..text.len() - backslashes % 2]
}

impl Typed {
    fn split(line: &str) -> Option<Typed> {
        ["", "'", "\""].into_iter().find_map(|quote| {
            let mut words = shlex::split(&format!("{line}{CURSOR}{quote}"))?;
            let prefix = words.pop()?.strip_suffix(CURSOR)?.to_owned();
            words.push(CURSOR.to_owned());
            Some(Typed { words, prefix, is_in_quotes: !quote.is_empty() })
        })
    }

    /// Returns the arguments of the subcommand, if it takes the last word as a znode's path.
    fn match_path(&self, binary: Command) -> Option<ArgMatches> {
        if !self.prefix.is_empty() && !self.prefix.starts_with('/') {
            return None;
        }

        let mut binary = binary.ignore_errors(true);
        let all = binary.try_get_matches_from_mut(&self.words).ok()?;
        let mut command = &binary;
        let mut matches = &all;
        while let Some((name, inner)) = matches.subcommand() {
            command = command.find_subcommand(name)?;
            matches = inner;
        }

        let has_cursor = |argument: &&Arg| {
            let values = matches.try_get_many::<String>(argument.get_id().as_str());
            values.ok().flatten().is_some_and(|mut values| values.any(|value| value == CURSOR))
        };
        let argument = command.get_arguments().find(has_cursor)?;
        let value_name = argument.get_value_names()?.first()?;

        let is_in_shell = command.get_name() == "shell" && argument.is_positional();
        let is_path =
            PATH_VALUES.contains(&value_name.as_str()) || (is_in_shell && !self.prefix.is_empty());
        let has_session = command.get_arguments().any(|it| it.get_id() == "auth");
        (is_path && has_session).then(|| matches.clone())
    }
}

/// Lists the children of the last complete name in `prefix`, with the options of the line.
fn list_paths(matches: &ArgMatches, prefix: &str) -> CommandResult<Vec<String>> {
    let connection = ConnectionOptions::from_arg_matches(matches).map_err(CommandError::usage)?;
    let parent = prefix.rsplit_once('/').map_or("", |(parent, _)| parent);

    let mut names = with_session(&connection, async |client| {
        let children = client.children(if parent.is_empty() { "/" } else { parent }).await;
        Ok(children.map_err(CommandError::new)?.names)
    })?;
    names.sort();
    Ok(names.iter().map(|name| format!("{parent}/{name}")).collect())
}

/// Returns text that bash reads as it is. There is none for a character that would control the
/// terminal, or that is special within the quotes that the user has opened.
fn escape(text: &str, is_in_quotes: bool) -> Option<String> {
    if escape_field(text) != text {
        return None;
    }
    if is_in_quotes {
        return (!text.contains(['\'', '"', '$', '`', '\\', '!'])).then(|| text.to_owned());
    }

    let mut escaped = String::new();
    for character in text.chars() {
        if character.is_ascii() && !character.is_alphanumeric() && !"/._-+,%".contains(character) {
            escaped.push('\\');
        }
        escaped.push(character);
    }
    Some(escaped)
}
