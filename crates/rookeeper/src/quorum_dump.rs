//! `rookeeper quorum-dump`.

use std::fs;
use std::path::PathBuf;
use std::process::ExitCode;

use command::{CommandError, CommandResult, outln};
use server::capture::{Chunk, messages};

#[derive(clap::Args)]
pub(crate) struct Arguments {
    /// Capture file with one line per chunk: MS quorum|election CONNECTION FROM>TO BYTES, with
    /// BYTES in hexadecimal.
    #[arg(value_name = "FILE")]
    capture: PathBuf,
}

pub(crate) fn run(arguments: &Arguments) -> CommandResult<ExitCode> {
    dump(arguments).map_err(CommandError::new)?;
    Ok(ExitCode::SUCCESS)
}

fn dump(arguments: &Arguments) -> Result<(), String> {
    let shown = arguments.capture.display();
    let text =
        fs::read_to_string(&arguments.capture).map_err(|error| format!("{shown}: {error}"))?;
    let mut chunks: Vec<Chunk> = Vec::new();
    for (number, line) in (1..).zip(text.lines()) {
        chunks.push(line.parse().map_err(|error| format!("{shown}, line {number}: {error}"))?);
    }
    for message in messages(&chunks) {
        outln!("{message}");
    }
    Ok(())
}
