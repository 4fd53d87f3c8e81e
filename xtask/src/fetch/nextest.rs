//! cargo-nextest: from `PATH`, else conda-forge's build, else compiled from crates.io.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::LazyLock;
use std::time::Duration;

use anyhow::Result;

use super::pins::NEXTEST;
use super::{DEADLINE, Item, conda};
use crate::process::run_quiet;
use crate::workspace::{cache, root};

const PROGRAM: &str = "cargo-nextest";

/// Time limit for compiling nextest, which takes about ten minutes on two cores.
const COMPILE_DEADLINE: Duration = Duration::from_secs(3600);

/// True if `PATH` has a version that `.config/nextest.toml` accepts.
pub(super) static IS_ON_PATH: LazyLock<bool> = LazyLock::new(|| {
    let mut check = Command::new(PROGRAM);
    check.current_dir(root()).args(["nextest", "show-config", "version"]);
    run_quiet(&mut check, DEADLINE).is_ok()
});

/// The path of the nextest program.
#[must_use]
pub fn nextest() -> PathBuf {
    if *IS_ON_PATH { PROGRAM.into() } else { cache().join("nextest/bin").join(PROGRAM) }
}

pub(super) fn item() -> Item {
    Item {
        name: format!("{PROGRAM} {NEXTEST}"),
        folder: cache().join("nextest"),
        recipe: NEXTEST.into(),
        make: Box::new(make),
    }
}

fn make(folder: &Path) -> Result<()> {
    let Err(error) = conda::install(folder, &[&format!("{PROGRAM}={NEXTEST}")]) else {
        return Ok(());
    };
    println!("fetch: no prebuilt {PROGRAM}: {error:#}");
    println!("fetch: compiling it takes minutes; to avoid that, put it or micromamba on PATH");
    let mut install = Command::new("cargo");
    install.args(["install", "--locked", "--debug", PROGRAM, "--version", NEXTEST]);
    run_quiet(install.arg("--root").arg(folder), COMPILE_DEADLINE)
}
