//! `rookeeper purge`: takes the directories from a `zoo.cfg`, or as `zkCleanup.sh` does.

use command::{CommandError, CommandResult};
use inspect::retention_file;

use crate::server_config::{configure_existing, take_config};

#[derive(clap::Args)]
#[expect(missing_docs, reason = "a doc comment would replace the help of the subcommand")]
pub struct Arguments {
    /// The server's zoo.cfg, which names its directories.
    #[arg(long, value_name = "ZOO.CFG")]
    config: Option<String>,

    /// The directories, unless --config names them, and -n COUNT.
    #[arg(value_name = "ARGUMENTS", trailing_var_arg = true, allow_hyphen_values = true)]
    words: Vec<String>,
}

/// Removes the old snapshots and logs.
pub fn run(arguments: &Arguments) -> CommandResult {
    let mut words = arguments.words.clone();
    let Some(file) = take_config(arguments.config.as_deref(), &mut words)? else {
        return tools::purge(&words, None);
    };
    if !matches!(words.as_slice(), [option, _] if option == "-n") {
        return Err(CommandError::usage("with --config, pass -n COUNT and no directory"));
    }

    let config = configure_existing(&[file])?;
    let bytes_max = config.history.retention_bytes_max;
    let retention = config.history.retention_ms.map(|it| retention_file::from_now(it, bytes_max));

    let dirs = config.dirs.options();
    let dirs = [dirs.data_log_dir, dirs.data_dir].map(|dir| dir.display().to_string());
    tools::purge(&[dirs.to_vec(), words].concat(), retention)
}
