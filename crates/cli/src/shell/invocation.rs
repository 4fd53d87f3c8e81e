//! The command line of `rookeeper shell`.
//!
//! An unknown option is an error, except for one that only announces the command (C-053).

use std::ffi::OsString;
use std::time::Duration;

use command::{CommandError, CommandResult};

use crate::common::connection::ConnectionOptions;
use crate::common::session::SESSION_TIMEOUT;
use crate::shell::commands;

/// The options of `zkCli.sh` that have one dash, and their names here.
const APACHE_OPTIONS: [(&str, &str); 4] = [
    ("-server", "--server"),
    ("-timeout", "--timeout-ms"),
    ("-waitforconnection", "--wait-for-connection"),
    ("-client-configuration", "--client-configuration"),
];

const AFTER_HELP: &str = "\
The spellings of zkCli.sh work too: -server SERVERS, -timeout MILLISECONDS, -waitforconnection and \
-client-configuration FILE. `rookeeper shell help` lists the commands.

Examples:
  rookeeper shell --server zoo1:2181
  rookeeper shell tree -L 2 /app
  rookeeper shell --json --stop-on-error < script.txt";

/// The options of the shell, and the command to run.
#[derive(Clone, Debug, clap::Args)]
#[command(args_override_self = true, after_help = AFTER_HELP)]
pub struct Invocation {
    /// Print each result as one line of JSON. The exit code is not 0 if any command failed.
    #[arg(long = "json")]
    pub(crate) prints_json: bool,

    /// Stop a script at the first command that fails, and exit with its code.
    #[arg(short = 'e', long = "stop-on-error")]
    pub(crate) stops_on_error: bool,

    /// Accept a server in read-only mode.
    #[arg(short = 'r', long = "read-only")]
    pub(crate) may_be_read_only: bool,

    /// Wait up to the session timeout for a server before the first command.
    #[arg(long = "wait-for-connection")]
    pub(crate) waits_for_connection: bool,

    #[arg(long, hide = true, value_name = "MILLISECONDS", overrides_with = "timeout")]
    timeout_ms: Option<u64>,

    /// A command and its arguments. Without one, commands are read from standard input.
    #[arg(trailing_var_arg = true)]
    pub(crate) command: Vec<String>,

    #[command(flatten)]
    pub(crate) connection: ConnectionOptions,
}

impl Invocation {
    pub(crate) fn session_timeout(&self) -> Duration {
        let timeout = self.connection.timeout.unwrap_or(SESSION_TIMEOUT);
        self.timeout_ms.map_or(timeout, Duration::from_millis)
    }

    /// True if the banner and watch events are suppressed.
    pub(crate) fn is_brief(&self) -> bool {
        self.prints_json || self.command.first().is_some_and(|name| commands::is_extension(name))
    }

    /// Rejects an option of the shell that follows the command. The shell would first connect to
    /// another server than the user means, and report that one's trouble.
    pub(crate) fn check_option_order(&self) -> CommandResult {
        let Some(command) = self.command.first().and_then(|name| commands::find(name)) else {
            return Ok(());
        };
        if command.options.parse(&self.command).is_ok() {
            return Ok(());
        }

        let shell = <Invocation as clap::Args>::augment_args(clap::Command::new(""));
        let find_own = |word: &String| {
            let name = word.split('=').next()?;
            let name = APACHE_OPTIONS.iter().find(|it| it.0 == name).map_or(name, |it| it.1);
            let long = name.strip_prefix("--")?.trim_end_matches("-ms");
            shell.get_arguments().filter_map(clap::Arg::get_long).find(|it| *it == long)
        };
        let is_of_command = |word: &&String| {
            command.options.all.iter().any(|it| word.strip_prefix('-') == Some(it.name))
        };
        let words = self.command.iter().take_while(|word| *word != "--");
        let Some(long) = words.filter(|word| !is_of_command(word)).find_map(find_own) else {
            return Ok(());
        };

        let text = format!(
            "--{long} is an option of the shell, so write it before the command: \
             `rookeeper shell [OPTIONS] {} ...`",
            self.command[0]
        );
        // Apache's shell exits with 1 after an unknown option.
        let exit_code = if command.is_extension { CommandError::USAGE } else { 1 };
        Err(CommandError::new(text).with_exit_code(exit_code))
    }

    /// True if every failure sets the exit code, even one after which Apache's shell exits with 0.
    pub(crate) fn is_strict(&self) -> bool {
        self.prints_json || self.stops_on_error
    }
}

/// Rewrites the options of `zkCli.sh`, such as `-server`, for clap. The command stays unchanged.
pub fn translate_shell_arguments(arguments: impl IntoIterator<Item = OsString>) -> Vec<OsString> {
    let mut rest = arguments.into_iter().peekable();
    let mut translated = Vec::new();
    let shell = <Invocation as clap::Args>::augment_args(clap::Command::new(""));
    let with_value = shell.get_arguments().filter(|it| it.get_action().takes_values());
    let with_value: Vec<_> = with_value.filter_map(clap::Arg::get_long).collect();

    while let Some(argument) = rest.next() {
        let Some(text) = argument.to_str().filter(|text| text.starts_with('-')) else {
            translated.extend(["--".into(), argument]);
            break;
        };
        if rest.peek().and_then(|it| it.to_str()).is_some_and(|next| announces(text, next)) {
            continue;
        }

        let (name, value) = text.split_at(text.find('=').unwrap_or(text.len()));
        let apache = APACHE_OPTIONS.iter().find(|(apache, _)| *apache == name);
        let name = apache.map_or(name, |(_, ours)| ours);

        // clap would read a misspelled `-sever` as five short options, and report only `-s`.
        let dash = if name.len() > 3 && !name.starts_with("--") && !name.starts_with("-D") {
            "-"
        } else {
            ""
        };
        translated.push(format!("{dash}{name}{value}").into());

        if name == "--" {
            break;
        }
        let takes_value =
            name == "-D" || name.strip_prefix("--").is_some_and(|it| with_value.contains(&it));
        if value.is_empty() && takes_value {
            translated.extend(rest.next());
        }
    }

    translated.extend(rest);
    translated
}

/// True if `option` only says that the shell command `next` follows, as in `-cmd ls /` or
/// `-create create /a`. Scripts have these because Apache's shell skips what it does not know.
fn announces(option: &str, next: &str) -> bool {
    (matches!(option, "-cmd" | "-c") || option.strip_prefix('-') == Some(next))
        && commands::names().any(|name| name == next)
}

#[cfg(test)]
mod tests {
    use clap::{CommandFactory, FromArgMatches, Parser};

    use super::*;

    #[derive(Parser)]
    #[command(no_binary_name = true)]
    struct Line {
        #[command(flatten)]
        invocation: Invocation,
    }

    fn read(line: &str) -> Result<Invocation, clap::Error> {
        let arguments = translate_shell_arguments(line.split(' ').map(OsString::from));
        let command = crate::common::without_variables(Line::command());
        Line::from_arg_matches(&command.try_get_matches_from(arguments)?)
            .map(|line| line.invocation)
    }

    #[test]
    fn options_end_at_the_command() {
        let invocation = read("-server a:1 -timeout 500 -r --json set -s /a -- -server").unwrap();
        assert_eq!(invocation.session_timeout().as_millis(), 500);
        assert!(invocation.may_be_read_only && !invocation.waits_for_connection);
        assert!(invocation.prints_json);
        assert_eq!(invocation.command, ["set", "-s", "/a", "--", "-server"]);
        assert!(read("export /").unwrap().is_brief() && !read("get /").unwrap().is_brief());
    }

    #[test]
    fn every_spelling_of_the_server_is_read() {
        for options in
            ["-server b:2", "-server=b:2", "--server b:2", "--server=b:2", "-server a -server b:2"]
        {
            assert_eq!(read(&format!("{options} ls /")).unwrap().connection.server, "b:2");
        }
        assert_eq!(read("--timeout 7").unwrap().session_timeout().as_secs(), 7);
    }

    #[test]
    fn an_option_that_announces_the_command_is_skipped() {
        for option in ["-cmd", "-c", "-create"] {
            let invocation = read(&format!("-server b:2 {option} create -c /a")).unwrap();
            assert_eq!(invocation.connection.server, "b:2");
            assert_eq!(invocation.command, ["create", "-c", "/a"]);
        }
        for line in ["-cmd", "-c zoo.cfg ls /", "-dryrun delete /a", "-ls delete /a", "-a a"] {
            assert_eq!(read(line).unwrap_err().exit_code(), 2, "{line}");
        }
    }

    #[test]
    fn invalid_options_are_usage_errors() {
        for line in ["-sever a ls /", "--servr=a ls /", "-x ls /", "-server", "-timeout x ls /"] {
            assert_eq!(read(line).unwrap_err().exit_code(), 2, "{line}");
        }
    }
}
