//! Prints the messages in a capture of the traffic between members, as the harness records it.

use std::fs;
use std::io::{self, Write};
use std::path::PathBuf;

use anyhow::{Context, Result};
use capture::{Chunk, messages};
use clap::Parser;

#[derive(Parser)]
struct Arguments {
    /// Capture file with one line per chunk: MS quorum|election CONNECTION FROM>TO BYTES, with
    /// BYTES in hexadecimal.
    #[arg(value_name = "FILE")]
    capture: PathBuf,
}

fn main() -> Result<()> {
    let path = Arguments::parse().capture;
    let shown = path.display();
    let text = fs::read_to_string(&path).with_context(|| format!("cannot read {shown}"))?;

    let mut chunks: Vec<Chunk> = Vec::new();
    for (number, line) in (1..).zip(text.lines()) {
        chunks.push(line.parse().with_context(|| format!("{shown}, line {number}"))?);
    }

    for message in messages(&chunks) {
        writeln!(io::stdout(), "{message}")?;
    }
    Ok(())
}
