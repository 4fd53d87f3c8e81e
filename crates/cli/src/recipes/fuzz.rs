//! Entry points for fuzzing the files that commands read.

use std::path::Path;

use crate::recipes::settings_file::{self, Format};

/// Parses the input as a file of `config apply`: in each format, and in the one that is detected.
pub fn settings(bytes: &[u8]) {
    for format in [None, Some(Format::Properties), Some(Format::Yaml), Some(Format::Json)] {
        let _ = settings_file::parse(Path::new("-"), bytes, format);
    }
}
