//! `rookeeper read-setting`, with which the scripts in `bin` read `zoo.cfg`.

use std::ffi::OsString;
use std::process::ExitCode;

use command::CommandResult;
use formats::properties::logical_lines;
use formats::text::{decode_latin1, encode_latin1};

/// Print the value of a key in a configuration file, or nothing if the key or the file is missing.
#[derive(clap::Args)]
pub struct Arguments {
    key: String,
    file: OsString,
    /// Print the bytes as written, which is how Apache's scripts read a value.
    #[arg(long)]
    raw: bool,
}

impl Arguments {
    /// Prints the value. A missing key or file is no failure.
    pub(super) fn run(&self) -> CommandResult<ExitCode> {
        let Arguments { key, file, raw } = self;

        // A script must be able to stop a server whose file has become invalid. A start reports it.
        let text = decode_latin1(&config::read_options_file(file.as_ref()).unwrap_or_default());
        let entries = logical_lines(&text).into_iter().filter_map(|line| line.entry().ok());
        if let Some(entry) = entries.rev().find(|entry| entry.key == *key) {
            let value =
                if *raw { encode_latin1(&entry.raw_value) } else { entry.value.into_bytes() };
            command::write_output(&[value.trim_ascii_end(), b"\n"].concat());
        }
        Ok(ExitCode::SUCCESS)
    }
}
