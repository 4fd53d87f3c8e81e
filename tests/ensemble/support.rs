//! What both programs share.

use std::fs;
use std::path::Path;

use anyhow::Result;

/// Returns the file names that start with `prefix`, in zxid order.
pub fn names(files: &Path, prefix: &str) -> Result<Vec<String>> {
    let mut names = Vec::new();
    for entry in fs::read_dir(files)? {
        let name = entry?.file_name().to_string_lossy().into_owned();
        names.extend(name.starts_with(prefix).then_some(name));
    }
    names.sort_by_key(|name| (name.len(), name.clone()));
    Ok(names)
}
