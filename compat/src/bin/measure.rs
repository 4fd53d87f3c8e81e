//! The program that `cargo xtask bench` runs.

use std::process::{Command, ExitCode};
use std::time::Duration;

use anyhow::{Result, ensure};
use clap::Parser;
use compat::measure::{Plan, clients, document, record::RecordStore, rows::ROWS};
use compat::{process, workspace};

const FETCH_DEADLINE: Duration = Duration::from_secs(3600);

/// Benchmark Rookeeper against Apache ZooKeeper and a null server.
#[derive(Parser)]
#[command(bin_name = "cargo xtask bench")]
struct Arguments {
    /// Rows to measure (default: all).
    rows: Vec<String>,
    /// Number of rounds per row.
    #[arg(long)]
    rounds: Option<u32>,
    /// Run each row once at reduced scale, and record nothing.
    #[arg(long)]
    smoke: bool,
    /// List the rows.
    #[arg(long)]
    list: bool,
    /// Compare client libraries against one server and print a table.
    #[arg(long)]
    clients: bool,
    /// Regenerate the page from existing records without measuring.
    #[arg(long)]
    page: bool,
}

fn main() -> ExitCode {
    match run() {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("bench: {error:#}");
            ExitCode::FAILURE
        }
    }
}

fn run() -> Result<()> {
    process::end_children_on_interrupt()?;
    let arguments = Arguments::parse();
    if arguments.list {
        for row in ROWS {
            println!(
                "{:<14} {} ({}, {} rounds)",
                row.id, row.title, row.setup.name, row.setup.rounds
            );
        }
        return Ok(());
    }
    if arguments.page {
        let docs = workspace::root().join("docs");
        return document::write(&docs, &RecordStore::open(docs.join("benchmarks/records.jsonl"))?);
    }
    if arguments.clients {
        fetch()?;
        workspace::build_release()?;
        return clients::compare();
    }
    let plan = Plan { rows: arguments.rows, rounds: arguments.rounds, smoke: arguments.smoke };
    // Report an unknown row before anything is built.
    plan.setups()?;
    fetch()?;
    // A smoke run records nothing, so it may use any binary.
    if !plan.smoke || std::env::var_os(workspace::BIN).is_none() {
        workspace::build_release()?;
    }
    plan.run()
}

fn fetch() -> Result<()> {
    let mut cargo = Command::new("cargo");
    cargo.current_dir(workspace::root()).args(["xtask", "fetch"]);
    ensure!(process::run(&mut cargo, FETCH_DEADLINE)?.success(), "`cargo xtask fetch` failed");
    Ok(())
}
