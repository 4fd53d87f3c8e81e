//! Cargo commands, and the test build with mutants.
//!
//! Cargo compiles a crate again for each profile, feature set and set of flags. Every command
//! on the test build therefore gets its arguments from here.

use std::env;
use std::path::PathBuf;
use std::process::Command;

use anyhow::{Result, ensure};
use serde_json::Value;

use crate::workspace::{root, target};

/// Compiles the mutants in (see `base::Mutant`).
const MUTANTS_FLAG: &str = "--cfg=rookeeper_mutants";

/// Cargo in the repository's root, with these space-separated arguments.
#[must_use]
pub fn command(arguments: &str) -> Command {
    let mut cargo = Command::new("cargo");
    cargo.current_dir(root()).args(arguments.split_whitespace());
    cargo
}

/// A cargo subcommand on the test build: the whole workspace, in the `ci` profile, with mutants.
#[must_use]
pub fn test_build(subcommand: &str) -> Command {
    let mut cargo = command(subcommand);
    cargo.args(["--workspace", "--profile=ci", "--features=rookeeper-sim/xtask"]);
    // Cargo ignores RUSTFLAGS if the encoded form is set.
    let (variable, separator) = match env::var_os("CARGO_ENCODED_RUSTFLAGS") {
        Some(_) => ("CARGO_ENCODED_RUSTFLAGS", "\x1f"),
        None => ("RUSTFLAGS", " "),
    };
    let given = env::var(variable).ok().filter(|flags| !flags.is_empty());
    let flags = given.map(|flags| flags + separator).unwrap_or_default() + MUTANTS_FLAG;
    cargo.env(variable, flags);
    cargo.env("JEMALLOC_OVERRIDE", allocator_library());
    cargo
}

/// The copy of the release build's jemalloc that the test build links. Compiling it a second time
/// would take minutes.
#[must_use]
pub fn allocator_library() -> PathBuf {
    test_program("jemalloc/libjemalloc_pic.a")
}

/// A program of the test build.
#[must_use]
pub fn test_program(name: &str) -> PathBuf {
    target().join("ci").join(name)
}

/// The packages of the workspace, as `cargo metadata` describes them.
pub(crate) fn packages() -> Result<Vec<Value>> {
    let output = command("metadata --no-deps --format-version 1 --offline").output()?;
    ensure!(output.status.success(), "cargo metadata: {}", String::from_utf8_lossy(&output.stderr));
    let mut metadata: Value = serde_json::from_slice(&output.stdout)?;
    Ok(serde_json::from_value(metadata["packages"].take())?)
}
