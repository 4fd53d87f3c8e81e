//! The program behind `cargo xtask bench`. It benchmarks Rookeeper, Apache ZooKeeper and a null
//! server in alternation, with load from `rookeeper bench`.
//!
//! [`rows::ROWS`] defines what is measured, [`workloads`] implements it, and a [`Plan`] runs it.
//! Each measurement is recorded at once under `target/`, and [`page`] publishes the records.

// What is measured.
mod row;
mod rows;
mod subject;

// The results.
mod machine;
mod record;
mod summary;

// Measuring and publishing.
mod clients;
mod page;
mod plan;
mod workloads;

use std::process::{Command, ExitCode};
use std::time::Duration;

use anyhow::{Result, ensure};
use clap::Parser;
use compat::{process, workspace};

use crate::plan::Plan;
use crate::record::RecordStore;
use crate::rows::ROWS;

const FETCH_DEADLINE: Duration = Duration::from_secs(3600);

/// Benchmark Rookeeper against Apache ZooKeeper and a null server.
#[derive(Parser)]
#[command(bin_name = "cargo xtask bench")]
struct Arguments {
    /// Ids of the rows to measure. Without any, measure all rows and publish them.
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
    /// Publish the recorded results in docs/benchmarks.md without measuring.
    #[arg(long)]
    page: bool,
    /// Measure only the TLS rows, and publish only their section.
    #[arg(long, conflicts_with_all = ["rows", "list", "clients"])]
    tls: bool,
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
                "{:<16} {} ({}; {} rounds)",
                row.id, row.title, row.setup.name, row.setup.rounds
            );
        }
        return Ok(());
    }
    if arguments.page {
        return publish(arguments.tls);
    }
    if arguments.clients {
        fetch()?;
        workspace::build_release()?;
        return clients::compare();
    }
    let is_published = arguments.rows.is_empty();
    let tls_rows = ROWS.iter().filter(|row| row.setup.uses_tls).map(|row| row.id.to_owned());
    let rows = if arguments.tls { tls_rows.collect() } else { arguments.rows };
    let plan = Plan { rows, rounds: arguments.rounds, smoke: arguments.smoke };
    // Report an unknown row before anything is built.
    plan.setups()?;
    fetch()?;
    // A smoke run records nothing, so it may use any binary.
    if !plan.smoke || std::env::var_os(workspace::BIN).is_none() {
        workspace::build_release()?;
    }
    if plan.smoke {
        return plan.smoke();
    }
    plan.run()?;
    if is_published { publish(arguments.tls) } else { Ok(()) }
}

fn publish(is_tls_only: bool) -> Result<()> {
    let write = if is_tls_only { page::write_tls } else { page::write };
    write(&workspace::root().join("docs"), &RecordStore::open(record::path())?)?;
    println!("wrote docs/benchmarks.md");
    Ok(())
}

fn fetch() -> Result<()> {
    let mut cargo = Command::new("cargo");
    cargo.current_dir(workspace::root()).args(["xtask", "fetch"]);
    ensure!(process::run(&mut cargo, FETCH_DEADLINE)?.success(), "`cargo xtask fetch` failed");
    Ok(())
}
