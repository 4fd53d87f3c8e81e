//! The table of shell commands, and their dispatch.

mod copying;
mod ensemble;
mod help;
mod odd_spaces;
mod old_syntax;
mod quotas;
mod reading;
mod session;
mod subtree;
mod watching;
mod writing;

use command::options::{OptionSpec, Options, ParsedArgs};
use command::{CommandError, CommandResult, eprint_line};
use formats::secrets::HIDDEN;
use rookeeper_client::PathError;

use crate::common::hints::values::TRAILING_SLASH;
use crate::shell::Shell;

/// The exit code for an unknown command, as in POSIX shells.
const COMMAND_NOT_FOUND: u8 = 127;

/// The function that executes a command.
type Handler = fn(&mut Shell, &ParsedArgs) -> CommandResult;

/// The definition of a shell command.
pub struct Command {
    name: &'static str,
    /// The usage text that follows the name.
    usage: &'static str,
    /// The accepted options.
    pub options: Options,
    /// The minimum number of arguments.
    words_min: usize,
    /// The maximum number of arguments. Further ones are ignored with a warning.
    words_max: usize,
    /// The position of the argument that names a znode to create.
    new_path: Option<usize>,
    /// True if the command needs no session.
    is_offline: bool,
    run: Handler,
    /// True if Apache's shell lacks this command.
    pub is_extension: bool,
}

impl Command {
    const fn new(
        name: &'static str,
        usage: &'static str,
        words_min: usize,
        run: Handler,
    ) -> Command {
        let options = Options::NONE;
        let words_max = words_min;
        Command {
            name,
            usage,
            options,
            words_min,
            words_max,
            new_path: None,
            is_offline: false,
            run,
            is_extension: false,
        }
    }

    const fn max_words(mut self, words_max: usize) -> Command {
        self.words_max = words_max;
        self
    }

    const fn with_options(mut self, all: &'static [OptionSpec]) -> Command {
        self.options = Options::any(all);
        self
    }

    const fn with_one_of(mut self, all: &'static [OptionSpec]) -> Command {
        self.options = Options::one(all);
        self
    }

    const fn creating(mut self, position: usize) -> Command {
        self.new_path = Some(position);
        self
    }

    const fn required(mut self) -> Command {
        self.options.is_required = true;
        self
    }

    const fn offline(mut self) -> Command {
        self.is_offline = true;
        self
    }

    const fn extension(mut self) -> Command {
        self.is_extension = true;
        self
    }

    /// Returns one line that says what the command does.
    #[must_use]
    pub fn summary(&self) -> &'static str {
        help::topic(self).0
    }

    /// Returns the name, followed by the options and arguments.
    #[must_use]
    pub fn usage(&self) -> String {
        format!("{} {}", self.name, self.usage)
    }
}

/// Returns all commands, sorted by name.
pub fn all() -> impl Iterator<Item = &'static Command> {
    let tables = [
        copying::COMMANDS,
        ensemble::COMMANDS,
        quotas::COMMANDS,
        reading::COMMANDS,
        session::COMMANDS,
        subtree::COMMANDS,
        watching::COMMANDS,
        writing::COMMANDS,
    ];
    let mut all: Vec<&Command> = tables.into_iter().flatten().collect();
    all.sort_by_key(|command| command.name);
    all.into_iter()
}

pub(crate) fn find(name: &str) -> Option<&'static Command> {
    all().find(|command| command.name == name)
}

/// True for `help ...` and `COMMAND --help`, which need no server.
pub(crate) fn is_help_request(words: &[String]) -> bool {
    match words {
        [name, ..] if name == "help" => true,
        [_, option] => option == "--help",
        _ => false,
    }
}

/// True if Apache's shell lacks the command, so no existing script expects a banner or watch
/// events.
pub(crate) fn is_extension(name: &str) -> bool {
    all().any(|command| command.name == name && command.is_extension)
}

pub(crate) fn names() -> impl Iterator<Item = &'static str> {
    all().map(|command| command.name)
}

/// Returns the options of a command, for tab completion.
pub(crate) fn options(name: &str) -> Vec<String> {
    let options = find(name).map_or(&[][..], |command| command.options.all);
    options.iter().map(|option| format!("-{} ", option.name)).collect()
}

/// Parses and executes one command line, of whose `words` the `unquoted` ones had no quotes.
pub(crate) fn execute(shell: &mut Shell, words: &[String], unquoted: &[String]) -> CommandResult {
    let words = &old_syntax::translate(words);
    let name = words.first().map_or("", String::as_str);
    odd_spaces::check_command_word(name).map_err(|it| it.with_exit_code(COMMAND_NOT_FOUND))?;

    if let Some(Command { new_path: Some(position), options, .. }) = find(name)
        && let Ok(args) = options.parse(words)
    {
        odd_spaces::check_new_path(args.word(*position), unquoted)?;
    }

    dispatch(shell, name, words).map_err(|error| odd_spaces::explain(error, unquoted))
}

fn dispatch(shell: &mut Shell, name: &str, words: &[String]) -> CommandResult {
    let Some(command) = find(name) else {
        return Err(report_unknown(shell, name).with_exit_code(COMMAND_NOT_FOUND));
    };
    if words.get(1).is_some_and(|option| option == "--help") {
        help::describe(command);
        return Ok(());
    }

    if !command.is_offline
        && let Err(error) = shell.client()
    {
        // The exit code must not depend on whether the rejection arrives before the command.
        if shell.has_login_failed() {
            return Err(error);
        }
        // Apache's shell treats this as a success. Strict mode does not.
        return shell.soft_fail_stdout(error);
    }

    let exit_code = if command.is_extension { CommandError::USAGE } else { 1 };
    // A password may look like an option or a path.
    let has_password = name == "addauth";
    let args = command.options.parse(words);
    let args = args.map_err(|text| match text.split_once("Exception: ") {
        _ if has_password => command.usage(),
        Some((_, cause)) if shell.is_interactive => format!("{cause}\n{}", command.usage()),
        _ => text,
    });
    let args = args.map_err(|text| CommandError::new(text).with_exit_code(exit_code))?;
    if args.words.len() <= command.words_min {
        return Err(CommandError::new(command.usage()));
    }

    // `-file` takes the place of the data word.
    let words_max = command.words_max.saturating_sub(args.has("file").into());
    if let Some(extra @ [_, ..]) = args.words.get(words_max + 1..) {
        // Any word but a path may be the rest of a secret.
        let is_path = |word: &str| word.starts_with('/') && !has_password;
        let shown = extra.iter().map(|word| if is_path(word) { word.as_str() } else { HIDDEN });
        let extra = Vec::from_iter(shown).join(" ");
        if command.is_extension {
            let text = format!(
                "{name} does not take the extra words `{extra}`; usage: {}",
                command.usage()
            );
            return Err(CommandError::usage(text));
        }

        let advice = match has_password {
            true => "write USER:PASSWORD as one word",
            false => "quote a value that contains spaces",
        };
        eprint_line(&format!("warning: {name} ignores the extra words `{extra}`; {advice}"));
    }

    // Scripts compare stderr with that of Apache's shell.
    let takes_hints = command.is_extension || shell.is_interactive || shell.is_strict();
    (command.run)(shell, &args).map_err(|error| match command.name {
        _ if takes_hints && error.text.ends_with(&PathError::TrailingSlash.to_string()) => {
            error.advise(TRAILING_SLASH)
        }
        "create" if args.has("c") => error.requiring("a container", "3.5"),
        "config" if error.code == Some(rookeeper_client::ErrorCode::NoNode) => {
            error.advise("config needs ZooKeeper 3.5 or later")
        }
        "reconfig" => error.requiring(name, "3.5"),
        "addWatch" | "watch" | "getAllChildrenNumber" | "getEphemerals" => {
            error.requiring(name, "3.6")
        }
        "whoami" => error.requiring(name, "3.7"),
        _ => error,
    })
}

/// Scripts get the text of Apache's shell. At a prompt, its usage would bury the hint.
fn report_unknown(shell: &Shell, name: &str) -> CommandError {
    let hint = help::hint(name);
    if shell.is_interactive {
        let hint = if hint.is_empty() { "\n`help` lists the commands." } else { &hint };
        return CommandError::new(format!("Command not found: {name}{hint}"));
    }

    eprint_line("ZooKeeper -server host:port -client-configuration properties-file cmd args");
    all().for_each(|command| eprint_line(&format!("\t{}", command.usage())));
    CommandError::new(format!("Command not found: Command not found {name}{hint}"))
}

/// Parses a number. The error has the text of Java's `NumberFormatException`.
fn parse_number<T: std::str::FromStr>(text: &str) -> CommandResult<T> {
    text.parse().map_err(|_| CommandError::new(format!("For input string: \"{text}\"")))
}
