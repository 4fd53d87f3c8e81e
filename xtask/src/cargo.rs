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
    add_rustflag(&mut cargo, MUTANTS_FLAG);
    cargo
}

/// Adds one compiler flag, which may contain spaces, to those in the environment.
pub(crate) fn add_rustflag(cargo: &mut Command, flag: &str) {
    // Cargo ignores RUSTFLAGS if the encoded form is set.
    const ENCODED: &str = "CARGO_ENCODED_RUSTFLAGS";
    let plain = env::var("RUSTFLAGS").unwrap_or_default();
    let encoded = env::var(ENCODED).ok();
    let mut flags: Vec<&str> = match &encoded {
        Some(encoded) => encoded.split_terminator('\x1f').collect(),
        None => plain.split_whitespace().collect(),
    };
    flags.push(flag);
    if encoded.is_some() || flag.contains(char::is_whitespace) {
        cargo.env(ENCODED, flags.join("\x1f"));
    } else {
        cargo.env("RUSTFLAGS", flags.join(" "));
    }
}

/// A program of the test build.
#[must_use]
pub fn test_program(name: &str) -> PathBuf {
    target().join("ci").join(name)
}

/// The workspace, as `cargo metadata` describes it.
pub(crate) fn metadata() -> Result<Value> {
    let output = command("metadata --no-deps --format-version 1 --offline").output()?;
    ensure!(output.status.success(), "cargo metadata: {}", String::from_utf8_lossy(&output.stderr));
    Ok(serde_json::from_slice(&output.stdout)?)
}

/// The packages of the workspace.
pub(crate) fn packages() -> Result<Vec<Value>> {
    Ok(serde_json::from_value(metadata()?["packages"].take())?)
}
