//! The files that a command reads.

use std::fs::File;
use std::io::{self, Read};

use command::{CommandError, CommandResult};

/// Opens a file that a command names. `-` is standard input.
pub(crate) fn open_input(name: &str) -> CommandResult<Box<dyn Read>> {
    if name == "-" {
        return Ok(Box::new(io::stdin()));
    }
    let file = File::open(name).map_err(|error| CommandError::new(format!("{name}: {error}")))?;
    Ok(Box::new(file))
}
