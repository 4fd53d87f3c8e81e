//! The command line of `doctor`. A mistake in it is a usage error, and gets no verdict.

use std::path::{Path, PathBuf};

use cli::common::server_config::{read_command_line, take_config};
use command::{CommandError, CommandResult};
use config::{ConfigError, USAGE};

#[derive(clap::Args)]
#[command(after_help = "Examples:
  rookeeper doctor --config conf/zoo.cfg
  rookeeper doctor -Djute.maxbuffer=4194304 /etc/zookeeper/zoo.cfg")]
pub(crate) struct Arguments {
    /// The server's zoo.cfg.
    #[arg(long, value_name = "ZOO.CFG")]
    config: Option<String>,

    /// Print every detail, with the differences from Apache ZooKeeper.
    #[arg(long)]
    all: bool,

    /// Print the verdict and each check as JSON.
    #[arg(long)]
    json: bool,

    /// The arguments of `rookeeper server`: a zoo.cfg file and any -Dname=value properties.
    #[arg(
        value_name = "ZOO.CFG",
        required_unless_present = "config",
        trailing_var_arg = true,
        allow_hyphen_values = true
    )]
    words: Vec<String>,
}

/// What to check.
pub(super) struct Request {
    /// The arguments of `rookeeper server`.
    pub(super) words: Vec<String>,
    /// The configuration file among them.
    file: Option<PathBuf>,
    pub(super) shows_all: bool,
    pub(super) prints_json: bool,
}

impl Request {
    pub(super) fn parse(arguments: &Arguments) -> CommandResult<Request> {
        // clap leaves the options after the first property or operand in `words`.
        let mut words = arguments.words.clone();
        let shows_all = arguments.all || words.iter().any(|it| it == "--all");
        let prints_json = arguments.json || words.iter().any(|it| it == "--json");
        words.retain(|it| it != "--all" && it != "--json");

        let config = take_config(arguments.config.as_deref(), &mut words)
            .map_err(|error| usage_error(&error.text))?;
        let needs_file = config.is_some();
        words.extend(config);

        let line = match read_command_line(&words) {
            Ok(line) => line,
            // The server would not start with such a file of options, so that is the verdict.
            Err(ConfigError::MissingOptions { .. } | ConfigError::Unreadable { .. }) => {
                return Ok(Request { words, file: None, shows_all, prints_json });
            }
            Err(error) => return Err(usage_error(&error.to_string())),
        };
        let file = match &line.operands[..] {
            [file] if matches!(Path::new(file).try_exists(), Ok(false)) => {
                return Err(usage_error(&format!("{file} does not exist")));
            }
            [file] if Path::new(file).is_dir() => {
                return Err(usage_error(&format!("{file} is a directory; name the zoo.cfg")));
            }
            [file] => Some(PathBuf::from(file)),
            [] if !needs_file => None,
            [port, _, rest @ ..]
                if !needs_file && rest.len() <= 2 && port.parse::<u16>().is_ok() =>
            {
                None
            }
            _ => return Err(usage_error("name one configuration file")),
        };
        Ok(Request { words, file, shows_all, prints_json })
    }

    /// True if the configuration is a file, and not a pipe.
    pub(super) fn can_read_again(&self) -> bool {
        self.file.as_ref().is_some_and(|file| file.is_file())
    }
}

/// Ends the text with the usage of `doctor`, in place of that of the server.
fn usage_error(text: &str) -> CommandError {
    CommandError::usage(command::secrets::hide(text.trim_end_matches(USAGE).trim_end()))
        .with_line("Usage: rookeeper doctor [--all] [--json] [-Dname=value ...] --config ZOO.CFG")
}
