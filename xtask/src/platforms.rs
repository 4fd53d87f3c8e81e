//! Builds for macOS and Windows on Linux, and `xtask release-check platforms`.

use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;
use std::{env, fs};

use anyhow::{Context, Result, ensure};

use crate::cargo;
use crate::fetch::{self, pins};
use crate::process::{self, run_quiet};
use crate::workspace::{BIN, root, target};

pub(crate) const MACOS: &str = "aarch64-apple-darwin";
pub(crate) const WINDOWS: &str = "x86_64-pc-windows-gnu";

const DEADLINE: Duration = Duration::from_secs(3600);

/// Wine 8 lacks this library, from which Rust gets random numbers.
const RANDOM_LIBRARY: &str =
    "LIBRARY bcryptprimitives\nEXPORTS\nProcessPrng=advapi32.SystemFunction036\n";

/// A target directory of its own, so that these builds wait for no other.
fn folder() -> PathBuf {
    target().join("platforms")
}

fn python() -> Result<PathBuf> {
    fetch::python_with("zig", pins::ZIG)
}

/// A cargo subcommand for another system. Fetches Rust's library for it, and the C compiler.
pub(crate) fn cross(subcommand: &str, triple: &str) -> Result<Command> {
    run_quiet(
        Command::new("rustup").current_dir(root()).args(["target", "add", triple]),
        DEADLINE,
    )?;
    let python = python()?;
    let mut cargo = Command::new(python.with_file_name("cargo-zigbuild"));
    cargo.current_dir(root()).env("CARGO_ZIGBUILD_PYTHON_PATH", python);
    cargo.args(subcommand.split(' ')).args(["--locked", "--target", triple]);
    cargo.env("CARGO_TARGET_DIR", folder());
    Ok(cargo)
}

fn run(command: &mut Command) -> Result<()> {
    let status = process::run(command, DEADLINE)?;
    ensure!(status.success(), "`{}` failed with {status}", process::name(command));
    Ok(())
}

/// Runs suites of `xtask ci` on another binary.
fn run_suites(binary: &Path, selection: &str) -> Result<()> {
    run(Command::new(env::current_exe()?)
        .args(["ci", "--only"])
        .args(selection.split(' '))
        .env(BIN, binary))
}

/// Links the binary for macOS, runs its code paths on Linux, and runs the one for Windows in Wine.
pub fn check() -> Result<()> {
    ensure!(fetch::is_on_path("wine"), "wine is missing; run apt-get install wine wine64");
    run(&mut cross("build --bin rookeeper", MACOS)?)?;
    let mut build = cargo::command("build --locked --bin rookeeper --features platform/portable");
    run(build.env("CARGO_TARGET_DIR", folder()))?;
    let portable = folder().join("debug/rookeeper");
    run_suites(&portable, "portable,disk/crash,ensemble/history")?;
    run_suites(&portable, "commands/recipes --test child_processes")?;
    run_suites(&portable, "local_ensemble")?;

    let wine = prepare_wine().context("cannot prepare Wine")?;
    let mut test = cross("test -p rookeeper -p rookeeper-platform --lib --test portable", WINDOWS)?;
    run(test.env("CARGO_TARGET_X86_64_PC_WINDOWS_GNU_RUNNER", &wine).env_remove(BIN))?;
    let windows = write_script(
        "rookeeper",
        &format!(r#""$here/wine" "$here/{WINDOWS}/debug/rookeeper.exe""#),
    )?;
    run_suites(&windows, "clients/kazoo")?;
    run(&mut cargo::test_build("build --example wine"))?;
    run(Command::new(cargo::test_program("examples/wine")).arg(portable).arg(windows))
}

/// Creates a Wine installation, and returns the script that runs a program in it.
fn prepare_wine() -> Result<PathBuf> {
    let wine = write_script(
        "wine",
        r#"env WINEPREFIX="$here/prefix" WINEDEBUG=-all LC_ALL=C.UTF-8 wine"#,
    )?;
    run(Command::new(&wine).args(["winecfg", "-v", "win10"]))?;
    let library = folder().join("prefix/drive_c/windows/system32/bcryptprimitives.dll");
    if !library.exists() {
        fs::write(folder().join("random.def"), RANDOM_LIBRARY)?;
        fs::write(folder().join("empty.c"), "")?;
        let arguments = "-m ziglang cc -target x86_64-windows-gnu -shared empty.c random.def -o";
        run(Command::new(python()?).current_dir(folder()).args(arguments.split(' ')).arg(library))?;
    }
    Ok(wine)
}

fn write_script(name: &str, command: &str) -> Result<PathBuf> {
    let path = folder().join(name);
    fs::write(&path, format!("#!/bin/sh\nhere=${{0%/*}}\nexec {command} \"$@\"\n"))?;
    fs::set_permissions(&path, fs::Permissions::from_mode(0o755))?;
    Ok(path)
}
