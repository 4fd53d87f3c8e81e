//! cargo-auditable, which embeds the list of a binary's crates. conda-forge has no build of it.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use anyhow::Result;

use super::pins::CARGO_AUDITABLE;
use super::{Item, fetch_on_demand};
use crate::process::run_quiet;
use crate::workspace::cache;

const PROGRAM: &str = "cargo-auditable";

/// Time limit for compiling the program, which takes about a minute on two cores.
const COMPILE_DEADLINE: Duration = Duration::from_secs(1200);

/// Compiles the program into the cache, unless it is there. Returns its path.
pub fn cargo_auditable() -> Result<PathBuf> {
    let folder = fetch_on_demand(Item {
        name: format!("{PROGRAM} {CARGO_AUDITABLE}"),
        folder: cache().join(PROGRAM),
        recipe: CARGO_AUDITABLE.into(),
        make: Box::new(compile),
    })?;
    Ok(folder.join("bin").join(PROGRAM))
}

fn compile(folder: &Path) -> Result<()> {
    let mut install = Command::new("cargo");
    install.args(["install", "--locked", "--debug", PROGRAM, "--version", CARGO_AUDITABLE]);
    run_quiet(install.arg("--root").arg(folder), COMPILE_DEADLINE)
}
