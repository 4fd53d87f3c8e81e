//! How the binary under test was built: its mutants, allocator, panics and optimization.

#![cfg(target_os = "linux")]

use std::os::unix::process::ExitStatusExt;
use std::process::Output;
use std::{env, fs};

use anyhow::{Result, ensure};
use harness::workspace::{BIN, binary};
use harness::{Runner, Workspace};
use rustix::process::Signal;

/// True only for the test build of `cargo xtask`, which proves that these checks detect mutants.
fn expects_mutants() -> bool {
    cfg!(rookeeper_mutants) && is_built_with_the_tests()
}

fn is_built_with_the_tests() -> bool {
    env::var_os(BIN).is_none_or(|it| it == env!("CARGO_BIN_EXE_rookeeper"))
}

fn version(variables: &[(&str, &str)]) -> Result<Output> {
    let output = Runner::rookeeper().arg("--version").envs(variables.iter().copied()).output()?;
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

/// The standard library panics if it cannot print the error of the image's `keytool`.
#[test]
fn a_panic_aborts_the_process() -> Result<()> {
    let script = "exec rookeeper image keytool . -- -unknown 2> /dev/full";
    let status = Workspace::without_server().command(script).status()?;
    assert_eq!(status.signal(), Some(Signal::ABORT.as_raw()), "{status}");
    Ok(())
}

#[test]
fn an_unoptimized_server_and_benchmark_say_so_once() {
    let here = Workspace::new();
    let log = here.server.as_ref().unwrap().log();
    let stderr = here.run("rookeeper create /b; rookeeper bench clear /b", 0).stderr;

    let [in_log, in_bench] = [log, stderr].map(|it| it.matches("is unoptimized").count());
    assert_eq!(in_log, in_bench);
    if is_built_with_the_tests() {
        assert_eq!(in_log, usize::from(env!("ROOKEEPER_OPT_LEVEL") == "0"));
    }
}
