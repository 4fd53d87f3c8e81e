//! The shell's commands for subtrees as subcommands, such as `rookeeper export`.
//!
//! Summaries, options and handlers come from the shell's table. The session, error messages and
//! exit codes are those of the other direct subcommands.

use clap::error::ErrorKind;
use clap::{Arg, ArgAction, ArgMatches, Args, FromArgMatches, ValueHint};
use command::options::OptionSpec;
use command::{ClosedOutput, CommandResult, on_closed_output};
use rookeeper_client::Client;

use super::{Options, close_session, explain_session_error, open_session, parse_path, report};
use crate::shell::Shell;
use crate::shell::commands;
use crate::shell::invocation::Invocation;

/// The name and help of a positional argument.
type Positional = (&'static str, &'static str);

const ROOT: Positional = ("PATH", "Path of the subtree");
const SOURCE: Positional = ("SOURCE", "Path of the subtree");
const TARGET: Positional = ("TARGET", "The path that the subtree's root gets, not its parent");

/// The shell commands that are subcommands too.
const SUBCOMMANDS: [(&str, &[Positional]); 6] = [
    ("tree", &[ROOT]),
    ("cp", &[SOURCE, TARGET]),
    ("mv", &[SOURCE, TARGET]),
    ("diff", &[("LEFT", "Path of one subtree"), ("RIGHT", "Path of the other subtree")]),
    ("export", &[ROOT, ("FILE", "The file to write. If it is - or omitted, standard output")]),
    ("import", &[("FILE", "A file that export wrote, or - for standard input"), TARGET]),
];

/// One of the subcommands for subtrees.
pub struct SubtreeCommand {
    /// The command line for the shell.
    words: Vec<String>,
    options: Options,
}

impl SubtreeCommand {
    /// Runs the subcommand and returns its exit code.
    #[must_use]
    pub fn run(self) -> u8 {
        on_closed_output(ClosedOutput::Fail);
        self.execute().map_or_else(|error| report(&error), |()| 0)
    }

    fn execute(self) -> CommandResult {
        let Options { json, connection } = self.options;
        let invocation = Invocation::for_subcommand(self.words.clone(), connection.clone(), json);
        let mut shell = Shell::new(invocation, "")?;

        let result = shell.wait(open_session(&connection))?.and_then(|client| {
            shell.use_session(client.clone());
            let result = commands::execute(&mut shell, &self.words);
            let result = result.map_err(|error| explain_session_error(&client, error));
            shell.wait(close_session(&client))?;
            shell.wait(connection.explain(result))?
        });

        shell.shut_down();
        result
    }
}

fn lookup(name: &str) -> Option<(&'static commands::Command, &'static [Positional])> {
    let (_, positionals) = SUBCOMMANDS.iter().find(|(it, _)| *it == name)?;
    Some((commands::find(name)?, positionals))
}

fn define(name: &'static str) -> Option<clap::Command> {
    let (command, positionals) = lookup(name)?;
    let positionals = positionals.iter().enumerate().map(|(index, &(name, help))| {
        let arg = Arg::new(name).help(help).required(index < command.words_min);
        match name {
            "FILE" => arg.value_hint(ValueHint::FilePath),
            _ => arg.value_parser(parse_path),
        }
    });
    let options = command.options.all.iter().map(define_option);

    let subcommand =
        Options::augment_args(clap::Command::new(name).args(positionals).args(options))
            .about(command.summary().trim_end_matches('.'))
            .after_help(format!("Example:\n  rookeeper {}", command.example()));
    Some(subcommand)
}

/// The shell's `diff -server` needs another name here, since `--server` is a connection option.
fn option_id(option: &OptionSpec) -> &'static str {
    if option.name == "server" { "right-server" } else { option.name }
}

fn define_option(option: &OptionSpec) -> Arg {
    let id = option_id(option);
    let arg = Arg::new(id).help(option.description);
    let arg = if let Ok(letter) = id.parse::<char>() { arg.short(letter) } else { arg.long(id) };
    match option.name {
        "L" => arg
            .value_name("DEPTH")
            .value_parser(|text: &str| text.parse::<usize>().map(|_| text.to_owned())),
        "server" => arg
            .value_name("SERVERS")
            .value_parser(|text: &str| Client::connect(text).servers().map(|_| text.to_owned())),
        _ if option.takes_value => arg,
        _ => arg.action(ArgAction::SetTrue),
    }
}

/// Returns an option as the shell spells it, if it was given.
fn shell_option(option: &OptionSpec, matches: &ArgMatches) -> Option<String> {
    let id = option_id(option);
    let name = option.name;
    if option.takes_value {
        matches.get_one::<String>(id).map(|value| format!("-{name}={value}"))
    } else {
        matches.get_flag(id).then(|| format!("-{name}"))
    }
}

impl clap::Subcommand for SubtreeCommand {
    fn augment_subcommands(parent: clap::Command) -> clap::Command {
        parent.subcommands(SUBCOMMANDS.iter().filter_map(|(name, _)| define(name)))
    }

    fn augment_subcommands_for_update(parent: clap::Command) -> clap::Command {
        Self::augment_subcommands(parent)
    }

    fn has_subcommand(name: &str) -> bool {
        lookup(name).is_some()
    }
}

impl FromArgMatches for SubtreeCommand {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        let unknown = || clap::Error::new(ErrorKind::InvalidSubcommand);
        let (name, matches) = matches.subcommand().ok_or_else(unknown)?;
        let (command, positionals) = lookup(name).ok_or_else(unknown)?;
        let mut words = vec![name.to_owned()];
        words.extend(command.options.all.iter().filter_map(|it| shell_option(it, matches)));
        words.push("--".to_owned());
        words.extend(
            positionals.iter().filter_map(|(id, _)| matches.get_one::<String>(id)).cloned(),
        );
        Ok(SubtreeCommand { words, options: Options::from_arg_matches(matches)? })
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        *self = Self::from_arg_matches(matches)?;
        Ok(())
    }
}
