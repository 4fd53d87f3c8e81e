//! Entry points for fuzzing the files that commands read.

use std::path::Path;

use crate::export_file;
use crate::node_copy::Counters;
use crate::recipes::settings_file::{self, Format};

/// Parses the input as an export. Its paths and data must survive another export.
///
/// # Panics
/// Panics if they do not, or if a path could lead outside of an import's target.
pub fn export(bytes: &[u8]) {
    let Ok(znodes) = export_file::parse(bytes) else { return };
    for path in znodes.keys() {
        assert!(path.is_empty() || path.starts_with('/') && path.split('/').all(|it| it != ".."));
    }
    let Ok((text, _)) = export_file::format(&znodes, Counters::All) else { return };
    let content = |all: crate::node_copy::Znodes| {
        all.into_iter().map(|(path, node)| (path, node.data)).collect::<Vec<_>>()
    };
    assert_eq!(export_file::parse(text.as_bytes()).map(content), Ok(content(znodes)));
}

/// Parses the input as a file of `config apply`: in each format, and in the one that is detected.
pub fn settings(bytes: &[u8]) {
    for format in [None, Some(Format::Properties), Some(Format::Yaml), Some(Format::Json)] {
        let _ = settings_file::parse(Path::new("-"), bytes, format);
    }
}
