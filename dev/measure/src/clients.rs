//! Benchmarks client libraries against one Rookeeper server.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use harness::client::Session;
use harness::process::run;
use harness::workspace::{self, cache, root};
use harness::{Kind, Server, Settings};
use wire::CreateMode;

use crate::summary::Spread;

const ROUNDS: usize = 5;
const SECONDS: &str = "3";
const IDLE: &str = "1000";
const BUILD_DEADLINE: Duration = Duration::from_secs(1800);

/// The number of requests in flight and the title of each table row.
const GETS: [(&str, &str); 2] =
    [("1", "sequential gets per second"), ("64", "gets per second, 64 in flight")];

/// A benchmark program for one client library.
struct Library {
    name: &'static str,
    args: Vec<PathBuf>,
}

impl Library {
    /// Runs the program and parses the number that it prints.
    fn measure(&self, args: &[&str]) -> Result<f64> {
        let mut command = Command::new(&self.args[0]);
        command.env("LD_LIBRARY_PATH", debian().join("usr/lib/x86_64-linux-gnu"));
        command.env("PYTHONPATH", cache().join("kazoo"));
        let output = command.args(&self.args[1..]).args(args).output()?;
        let stderr = String::from_utf8_lossy(&output.stderr);
        ensure!(output.status.success(), "{} {args:?}: {}: {stderr}", self.name, output.status);
        Ok(String::from_utf8(output.stdout)?.trim().parse()?)
    }
}

/// Measures each library in turn and prints a table.
///
/// # Errors
/// Returns an error if a program fails to build or run.
pub fn compare() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let server = Server::start(Kind::rookeeper(), &Settings::new(folder.path()))?;
    let address = server.addr().to_string();
    Session::open(server.addr(), 30_000)?.create("/value", &[b'x'; 100], CreateMode::Persistent)?;
    let libraries = build(folder.path())?;
    println!(
        "| {ROUNDS} alternating rounds | {} |",
        libraries.each_ref().map(|it| it.name).join(" | ")
    );
    println!("|---|{}", "---|".repeat(libraries.len()));
    for (outstanding, title) in GETS {
        let mut found = libraries.each_ref().map(|_| Vec::new());
        for _ in 0..ROUNDS {
            for (library, found) in libraries.iter().zip(&mut found) {
                found.push(library.measure(&[&address, "get", outstanding, SECONDS])?);
            }
        }
        let cells = found.iter().map(|found| cell(found, 1.0)).collect::<Result<Vec<_>>>()?;
        println!("| {title} | {} |", cells.join(" | "));
    }
    let idle = libraries[..2].iter().map(|library| {
        let found = (0..ROUNDS).map(|_| library.measure(&[&address, "idle", IDLE]));
        cell(&found.collect::<Result<Vec<_>>>()?, 1024.0)
    });
    println!("| KB per idle client | {} | | |", idle.collect::<Result<Vec<_>>>()?.join(" | "));
    Ok(())
}

/// Formats the median with the minimum and maximum.
fn cell(found: &[f64], unit: f64) -> Result<String> {
    let Spread { min, median, max } = Spread::of(found).context("no measurements")?;
    Ok(format!("{:.0} ({:.0}–{:.0})", median / unit, min / unit, max / unit))
}

fn debian() -> PathBuf {
    cache().join("deb")
}

/// Builds the programs for `rookeeper-client`, the `zookeeper-client` crate, Apache's C client and
/// kazoo.
fn build(folder: &Path) -> Result<[Library; 4]> {
    let source = root().join("dev/clients/benchmark");
    let mut cargo = Command::new("cargo");
    cargo.args(["build", "--release", "--quiet", "--locked", "--manifest-path"]);
    cargo.arg(source.join("Cargo.toml")).arg("--target-dir").arg(root().join("target/clients"));
    ensure!(run(&mut cargo, BUILD_DEADLINE)?.success(), "failed to build the Rust clients");
    let rust = root().join("target/clients/release/clients");

    let c = folder.join("client");
    let mut cc = Command::new("cc");
    cc.args(["-O2", "-DTHREADED", "-o"]).arg(&c).arg(source.join("client.c"));
    cc.arg("-I").arg(debian().join("usr/include"));
    cc.arg("-L").arg(debian().join("usr/lib/x86_64-linux-gnu")).arg("-lzookeeper_mt");
    ensure!(run(&mut cc, BUILD_DEADLINE)?.success(), "failed to build the C client");

    let python = workspace::cache().join("venv/bin/python");
    Ok([
        Library { name: "`rookeeper-client`", args: vec![rust.clone(), "ours".into()] },
        Library { name: "crate `zookeeper-client`", args: vec![rust, "crate".into()] },
        Library { name: "C", args: vec![c] },
        Library { name: "kazoo", args: vec![python, source.join("client.py")] },
    ])
}
