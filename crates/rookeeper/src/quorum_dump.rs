//! `rookeeper quorum-dump`.

use std::fs;
use std::path::PathBuf;
use std::process::ExitCode;

use server::capture::{Chunk, messages};
use tools::outln;

#[derive(clap::Args)]
pub(crate) struct Arguments {
    /// Capture file with one line per chunk: MS quorum|election CONNECTION FROM>TO BYTES, with
    /// BYTES in hexadecimal.
    #[arg(value_name = "FILE")]
    capture: PathBuf,
}

pub(crate) fn run(arguments: &Arguments) -> ExitCode {
    let shown = arguments.capture.display();
    let text = match fs::read_to_string(&arguments.capture) {
        Ok(text) => text,
        Err(error) => {
            eprintln!("{shown}: {error}");
            return ExitCode::FAILURE;
        }
    };
    let mut chunks: Vec<Chunk> = Vec::new();
    for (number, line) in text.lines().enumerate() {
        match line.parse() {
            Ok(chunk) => chunks.push(chunk),
            Err(error) => {
                eprintln!("{shown}, line {}: {error}", number + 1);
                return ExitCode::FAILURE;
            }
        }
    }
    for message in messages(&chunks) {
        outln!("{message}");
    }
    ExitCode::SUCCESS
}
