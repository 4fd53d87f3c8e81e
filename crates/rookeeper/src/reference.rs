//! `rookeeper completions` and `rookeeper man`, generated from the command line's definition.

#[cfg(test)]
#[cfg(target_os = "linux")]
mod pages;

use std::path::PathBuf;
use std::process::ExitCode;
use std::{fs, io};

use command::{CommandError, CommandResult, write_output};

#[derive(clap::Args)]
pub(crate) struct Completions {
    /// The shell to generate completions for.
    shell: clap_complete::Shell,
}

#[derive(clap::Args)]
pub(crate) struct Man {
    /// Write one page per subcommand into this directory. Without it, the main page is printed.
    #[arg(value_name = "DIR", value_hint = clap::ValueHint::DirPath)]
    directory: Option<PathBuf>,
}

pub(crate) fn completions(arguments: &Completions, all: &clap::Command) -> CommandResult<ExitCode> {
    // The generator would offer the hidden subcommands too.
    let mut command = clap::Command::new("rookeeper")
        .version(env!("CARGO_PKG_VERSION"))
        .args(all.get_arguments())
        .subcommands(all.get_subcommands().filter(|it| !it.is_hide_set()));
    // The generator panics on a write error, so it does not get stdout.
    let mut script = Vec::new();
    clap_complete::generate(arguments.shell, &mut command, "rookeeper", &mut script);

    let mut script = String::from_utf8_lossy(&script).into_owned();
    if arguments.shell == clap_complete::Shell::Bash {
        script = script.replace("complete -F _rookeeper ", "complete -F _rookeeper_with_znodes ");
        script += cli::common::completion::BASH_FUNCTION;
    }
    write_output(script.as_bytes());
    Ok(ExitCode::SUCCESS)
}

pub(crate) fn man(arguments: &Man, command: clap::Command) -> CommandResult<ExitCode> {
    let Err(error) = write_pages(arguments, command) else { return Ok(ExitCode::SUCCESS) };
    let place = arguments.directory.as_ref().map(|path| format!(" to {}", path.display()));
    Err(CommandError::new(format!("cannot write man pages{}: {error}", place.unwrap_or_default())))
}

fn write_pages(arguments: &Man, command: clap::Command) -> io::Result<()> {
    if let Some(directory) = &arguments.directory {
        fs::create_dir_all(directory)?;
        return clap_mangen::generate_to(command, directory);
    }
    let mut page = Vec::new();
    clap_mangen::Man::new(command).render(&mut page)?;
    write_output(&page);
    Ok(())
}
