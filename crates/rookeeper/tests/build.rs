//! How the binary under test was built: without mutants, and with our allocator options.

#![cfg(target_os = "linux")]

use std::process::{Command, Output};
use std::{env, fs};

use anyhow::{Result, ensure};
use compat::workspace::{BIN, binary};

/// True only for the test build of `cargo xtask`, which proves that these checks detect mutants.
fn expects_mutants() -> bool {
    cfg!(rookeeper_mutants) && env::var_os(BIN).is_none()
}

fn version(variables: &[(&str, &str)]) -> Result<Output> {
    let output =
        Command::new(binary()).arg("--version").envs(variables.iter().copied()).output()?;
    ensure!(output.status.success(), "{output:?}");
    Ok(output)
}

/// `cargo test` builds the binary together with the simulator, as `--workspace` does.
#[test]
fn the_binary_contains_no_mutants() -> Result<()> {
    let switch = b"ROOKEEPER_MUTANT";
    let has_switch = fs::read(binary())?.windows(switch.len()).any(|bytes| bytes == switch);
    assert_eq!(has_switch, expects_mutants());
    let version = String::from_utf8(version(&[])?.stdout)?;
    assert_eq!(version.contains(".mutants"), expects_mutants(), "{version}");
    Ok(())
}

#[test]
fn the_allocator_has_our_options() -> Result<()> {
    let output = version(&[("_RJEM_MALLOC_CONF", "confirm_conf:true")])?;
    let report = String::from_utf8(output.stderr)?;
    for option in ["narenas:1", "tcache_gc_incr_bytes:1048576"] {
        assert!(report.contains(&format!("Set conf value: {option}\n")), "{report}");
    }
    Ok(())
}
