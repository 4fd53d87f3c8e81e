//! The files of an installation, which `xtask dist` packs and the tests run.

use std::fs;
use std::path::Path;

use anyhow::{Context, Result};

use crate::workspace::root;

/// Folders and files that are copied unchanged.
const PARTS: &[&str] = &[
    "bin",
    "conf",
    "deploy",
    "docs",
    "README.md",
    "README.zh-CN.md",
    "CHANGELOG.md",
    "SECURITY.md",
    "LICENSE",
];

/// Creates an installation in `folder` with this binary.
///
/// # Errors
/// Returns an error if a file cannot be copied.
pub fn lay_out(folder: &Path, binary: &Path) -> Result<()> {
    for part in PARTS {
        copy(&root().join(part), &folder.join(part))?;
    }
    let installed = folder.join("bin/rookeeper");
    fs::copy(binary, installed).with_context(|| binary.display().to_string())?;
    Ok(())
}

/// Copies a file or a folder, without the scripts for Windows.
fn copy(from: &Path, to: &Path) -> Result<()> {
    if !from.is_dir() {
        return fs::copy(from, to).map(drop).with_context(|| from.display().to_string());
    }
    fs::create_dir_all(to)?;
    for entry in fs::read_dir(from)? {
        let entry = entry?;
        if entry.path().extension().is_none_or(|it| it != "cmd") {
            copy(&entry.path(), &to.join(entry.file_name()))?;
        }
    }
    Ok(())
}
