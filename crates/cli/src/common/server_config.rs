//! Reads a server's configuration from the arguments of a command.

use std::path::{Path, PathBuf};

use command::{CommandError, CommandResult};
use config::{CommandLine, ConfigError, ServerConfig, SystemEnv, USUAL_PORT};
use storage::DirectoryOptions;

use crate::common::connection::jvm_variable;
use crate::common::local::read_member_config;

/// The data directory of a server that is started without a configuration.
const DEFAULT_DATA_DIR: &str = "rookeeper-data";

// The directories of a server. A doc comment would replace the help of the subcommand.
#[derive(clap::Args)]
pub(crate) struct Location {
    /// The server's zoo.cfg, which names its directories.
    #[arg(long, value_name = "ZOO.CFG")]
    pub(crate) config: Option<String>,

    /// The server's dataDir.
    #[arg(long, value_name = "DIR")]
    pub(crate) data_dir: Option<PathBuf>,

    /// The server's dataLogDir [default: --data-dir].
    #[arg(long, value_name = "DIR", requires = "data_dir", conflicts_with = "config")]
    pub(crate) data_log_dir: Option<PathBuf>,
}

impl Location {
    pub(crate) fn names_log_dir(&self) -> bool {
        self.config.is_some() || self.data_log_dir.is_some()
    }

    /// The configuration, if one is named, and the directories.
    pub(crate) fn resolve(
        &self,
    ) -> inspect::Result<(Option<ServerConfig>, Option<DirectoryOptions>)> {
        if let Some(path) = &self.config {
            let config = configure_existing(std::slice::from_ref(path)).map_err(|it| it.text)?;
            let dirs = config.dirs.options();
            return Ok((Some(config), Some(dirs)));
        }
        let Some(data_dir) = &self.data_dir else { return Ok((None, None)) };
        let absolute = |dir: &Path| std::path::absolute(dir).map_err(|error| error.to_string());
        let data_log_dir = absolute(self.data_log_dir.as_ref().unwrap_or(data_dir))?;
        let data_dir = absolute(data_dir)?;
        Ok((None, Some(DirectoryOptions { data_dir, data_log_dir, autocreate: true })))
    }
}

/// Parses a server's arguments, together with the JVM flags in the environment.
pub fn read_command_line(words: &[String]) -> Result<CommandLine, ConfigError> {
    CommandLine::read(words, jvm_variable)
}

/// Reads the configuration of a server that starts in the current directory.
pub fn read_config(line: &CommandLine) -> Result<ServerConfig, ConfigError> {
    if line.operands.is_empty() {
        read_default_config(USUAL_PORT, line)
    } else {
        ServerConfig::from_args(line, &this_machine()?)
    }
}

/// Like [`read_config`], for a server without operands that serves on `port`.
pub fn read_default_config(port: u16, line: &CommandLine) -> Result<ServerConfig, ConfigError> {
    ServerConfig::default_for(Path::new(DEFAULT_DATA_DIR), port, line, &this_machine()?)
}

fn this_machine() -> Result<SystemEnv, ConfigError> {
    SystemEnv::current().map_err(|error| {
        ConfigError::Usage(format!("the working directory cannot be used: {error}"))
    })
}

/// Like [`read_config`], for an existing server, which may run in another directory.
pub fn read_existing_config(line: &CommandLine) -> Result<ServerConfig, ConfigError> {
    match &line.operands[..] {
        [file] if Path::new(file).exists() => read_member_config(Path::new(file), line),
        _ => read_config(line),
    }
}

/// Applies [`read_existing_config`] to the arguments of a command.
pub(crate) fn configure_existing(words: &[String]) -> CommandResult<ServerConfig> {
    let config = read_command_line(words).and_then(|line| read_existing_config(&line));
    config.map_err(|error| config_error(&error))
}

/// An invalid configuration as the error of a command, with a server's exit code.
#[must_use]
pub fn config_error(error: &ConfigError) -> CommandError {
    CommandError::new(error).with_exit_code(error.exit_code())
}

/// The value of `--config`, as [`take_option`] finds it.
pub fn take_config(parsed: Option<&str>, words: &mut Vec<String>) -> CommandResult<Option<String>> {
    take_option("--config", "the path of a zoo.cfg", parsed, words)
}

/// The value of the option `name`: `parsed`, or else removed from the trailing `words`, in which
/// clap looks for no options. `wanted` describes the value.
pub fn take_option(
    name: &str,
    wanted: &str,
    parsed: Option<&str>,
    words: &mut Vec<String>,
) -> CommandResult<Option<String>> {
    let found = words.iter().position(|word| word.split('=').next() == Some(name));
    let Some(at) = found else { return Ok(parsed.map(str::to_owned)) };
    if parsed.is_some() {
        return Err(CommandError::usage(format!("{name} is given twice")));
    }

    let option = words.remove(at);
    match option.split_once('=') {
        Some((_, value)) => Ok(Some(value.to_owned())),
        None if at < words.len() => Ok(Some(words.remove(at))),
        None => Err(CommandError::usage(format!("{name} needs {wanted}"))),
    }
}
