//! Fetches kazoo's source package with pip, and creates the Python environments.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result};

use super::pins::{CHDB, KAZOO, PYTHON};
use super::{Item, client, ensure_fetched, is_fetched, lock, text};
use crate::workspace::cache;

pub(super) fn items() -> Vec<Item> {
    let source = Item {
        name: format!("{KAZOO} (PyPI)"),
        folder: cache().join("kazoo"),
        recipe: KAZOO.into(),
        make: Box::new(unpack_kazoo),
    };
    vec![source, environment("venv", PYTHON), environment("chdb", CHDB)]
}

fn environment(name: &str, packages: &'static [&str]) -> Item {
    Item {
        name: format!("Python {name} (PyPI)"),
        folder: cache().join(name),
        recipe: packages.join(" "),
        make: Box::new(|folder| make_environment(folder, packages)),
    }
}

/// Installs packages in `.cache/NAME` unless they are there, and returns its interpreter.
///
/// # Errors
/// Returns an error if the download fails.
pub fn python_with(name: &str, packages: &'static [&str]) -> Result<PathBuf> {
    let item = environment(name, packages);
    if !is_fetched(&item) {
        fs::create_dir_all(cache())?;
        let _lock = lock()?;
        ensure_fetched(&item)?;
    }
    Ok(item.folder.join("bin/python"))
}

fn unpack_kazoo(folder: &Path) -> Result<()> {
    let quiet = ["-m", "pip", "download", "--quiet", "--no-deps", "--no-binary", "kazoo", KAZOO];
    client("python3", folder, &quiet)?;
    let archive = fs::read_dir(folder)?
        .flatten()
        .find(|entry| entry.path().extension().is_some_and(|end| end == "gz"));
    let archive = archive.context("pip downloaded no archive")?.path();
    client("tar", folder, &["--extract", "--strip-components=1", "--file", text(&archive)?])
}

fn make_environment(folder: &Path, packages: &[&str]) -> Result<()> {
    client("python3", folder, &["-m", "venv", "."])?;
    let install =
        [&["-m", "pip", "install", "--quiet", "--disable-pip-version-check"], packages].concat();
    client(text(&folder.join("bin/python"))?, folder, &install)
}
