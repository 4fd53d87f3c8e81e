//! Programs and compilers from conda-forge, installed with micromamba.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Result, ensure};

use super::pins::Program;
use super::{DEADLINE, Item, client, fetch_on_demand, is_fetched, text};
use crate::process::run_quiet;
use crate::workspace::{cache, root};

/// A command for a program, in the repository's root. It is the pinned version from conda-forge,
/// which is fetched on first use. Without micromamba, it is the program on `PATH`.
///
/// # Errors
/// Returns an error if the download fails, or if neither micromamba nor the program is on `PATH`.
pub fn program(pin: &Program) -> Result<Command> {
    let Program { name, package } = *pin;
    let path = if is_fetched(&item(name, &[package])) || is_on_path("micromamba") {
        conda_environment(name, &[package])?.join("bin").join(name)
    } else {
        ensure!(
            is_on_path(name),
            "{name} is missing; put it on PATH, or micromamba to fetch {package} from conda-forge"
        );
        name.into()
    };
    let mut command = Command::new(path);
    command.current_dir(root());
    Ok(command)
}

/// Installs conda-forge packages in `.cache/conda/NAME` unless they are there, and returns that
/// folder.
///
/// # Errors
/// Returns an error if micromamba is missing or the download fails.
pub fn conda_environment(name: &str, packages: &[&str]) -> Result<PathBuf> {
    fetch_on_demand(item(name, packages))
}

fn item(name: &str, packages: &[&str]) -> Item {
    let recipe = packages.join(" ");
    Item {
        name: format!("{name} (conda-forge)"),
        folder: cache().join("conda").join(name),
        recipe: recipe.clone(),
        make: Box::new(move |folder| install(folder, &recipe.split(' ').collect::<Vec<_>>())),
    }
}

/// Installs packages in an empty folder.
pub(super) fn install(folder: &Path, packages: &[&str]) -> Result<()> {
    ensure!(is_on_path("micromamba"), "micromamba is not on PATH; see mamba.readthedocs.io");
    // micromamba refuses a prefix that exists and is not an environment.
    fs::remove_dir(folder)?;
    let create = ["create", "--yes", "--quiet", "--override-channels", "--channel=conda-forge"];
    client("micromamba", &cache(), &[&create[..], &["--prefix", text(folder)?], packages].concat())
}

/// True if the shell finds a program of this name.
#[must_use]
pub fn is_on_path(name: &str) -> bool {
    run_quiet(Command::new("/bin/sh").args(["-c", "command -v \"$0\"", name]), DEADLINE).is_ok()
}
