//! The program behind `cargo xtask bench`. It benchmarks Rookeeper, Apache ZooKeeper and a null
//! server in alternation, with load from `rookeeper bench`.
//!
//! [`rows::all`] defines what is measured, [`workloads`] implements it, and a [`Plan`] runs it.
//! Each round is recorded at once under `target/`, and [`page`] publishes the records.

// What is measured.
mod cloud_cases;
mod grid;
mod java;
mod published;
mod row;
mod rows;
mod setups;
mod subject;

// The results.
mod machine;
mod record;
mod recorder;
mod steal;
mod summary;
mod targets;

// Measuring and publishing.
mod clients;
mod gray;
mod instructions;
mod page;
mod plan;
mod workloads;

use std::process::{Command, ExitCode};
use std::time::Duration;

use anyhow::{Result, ensure};
use clap::Parser;
use harness::{process, workspace};

use crate::plan::Plan;
use crate::record::RecordStore;
use crate::row::Section;
use crate::subject::Subject;

const FETCH_DEADLINE: Duration = Duration::from_secs(3600);

/// Benchmark Rookeeper against Apache ZooKeeper and a null server.
#[derive(Parser)]
#[command(bin_name = "cargo xtask bench")]
#[command(after_help = "ROOKEEPER_BIN names a binary to measure in place of a new release build.")]
struct Arguments {
    /// Ids of the rows to measure. Without any, measure all, and publish them.
    rows: Vec<String>,
    /// Number of rounds per row.
    #[arg(long)]
    rounds: Option<u32>,
    /// Measure only this server, as when two builds are compared.
    #[arg(long, value_name = "SERVER", requires = "rows", conflicts_with = "section")]
    only: Option<Subject>,
    /// Measure Apache ZooKeeper 3.9 beside 3.10 on these rows, to choose the baseline.
    #[arg(long, requires = "rows", conflicts_with_all = ["only", "section"])]
    compare_java: bool,
    /// Total time for repeating rounds with over 10% CPU steal. There is no limit by default.
    #[arg(long, value_name = "MINUTES")]
    repeat_minutes: Option<u32>,
    /// Run each row once at reduced scale, and record nothing.
    #[arg(long)]
    smoke: bool,
    /// List the rows.
    #[arg(long)]
    list: bool,
    /// Compare client libraries against one server and print a table.
    #[arg(long)]
    clients: bool,
    /// Print the instructions that each kind of request costs, counted by valgrind's callgrind.
    #[arg(long, exclusive = true)]
    instructions: bool,
    /// Publish the recorded results in docs/benchmarks.md without measuring.
    #[arg(long)]
    page: bool,
    /// Measure only the rows that the benchmark's pages show, and publish them.
    #[arg(long, conflicts_with_all = ["rows", "list", "clients", "page", "section", "targets"])]
    published: bool,
    /// Measure the rows that have a performance target, compare them with it, and publish nothing.
    #[arg(long, conflicts_with_all = ["rows", "list", "clients", "page", "section"])]
    targets: bool,
    /// Measure and print only this group of rows.
    #[arg(long, value_name = "NAME", conflicts_with_all = ["list", "clients", "page"])]
    section: Option<Section>,
    /// Run one gray failure as the router of a new network. The program passes this to itself.
    #[arg(long, hide = true, exclusive = true)]
    gray_trial: Option<String>,
    /// Run one setup as the router of a new network. The program passes this to itself.
    #[arg(long, hide = true, exclusive = true)]
    routed: Option<String>,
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
    if let Some(setup) = &arguments.routed {
        return workloads::routed::serve(setup);
    }
    if let Some(trial) = &arguments.gray_trial {
        return gray::run_trial(trial);
    }
    if arguments.list {
        list_rows();
        return Ok(());
    }
    let section = arguments.section;
    let is_gray = section == Some(Section::GrayFailures);
    ensure!(
        section.is_none() || is_gray || arguments.rows.is_empty(),
        "name rows without --section; only gray failures take both"
    );
    if arguments.page {
        return publish();
    }
    if arguments.instructions {
        workspace::use_release_build()?;
        return instructions::print_counts();
    }
    if arguments.clients {
        fetch()?;
        workspace::use_release_build()?;
        return clients::compare();
    }
    let mut repeat_budget =
        arguments.repeat_minutes.map_or(Duration::MAX, |it| Duration::from_secs(60) * it);
    if is_gray {
        let scenarios = gray::select(&arguments.rows)?;
        fetch()?;
        workspace::use_release_build()?;
        let rounds = arguments.rounds.unwrap_or(1);
        return gray::run(&scenarios, 0..rounds, arguments.smoke, &mut repeat_budget);
    }
    measure_rows(arguments, repeat_budget)
}

fn measure_rows(arguments: Arguments, repeat_budget: Duration) -> Result<()> {
    let Arguments { section, rounds, only, .. } = arguments;
    let is_published = arguments.rows.is_empty() && !arguments.targets && section.is_none();
    let rows = match section {
        Some(section) => {
            let rows = rows::all().filter(|row| row.setup.section == section);
            rows.map(|row| row.id.to_owned()).collect()
        }
        None if arguments.targets => targets::rows().map(str::to_owned).collect(),
        None if arguments.published => published::ids().map(str::to_owned).collect(),
        None => arguments.rows,
    };
    let plan = Plan {
        rows,
        rounds,
        only,
        compares_java: arguments.compare_java,
        is_for_page: arguments.published,
        has_gray_failures: is_published,
    };
    // An unknown row is reported before anything is built.
    let subjects: Vec<_> = plan.setups()?.iter().flat_map(|(setup, _)| setup.subjects).collect();
    let needs_browser = plan.rows.iter().any(|id| id.starts_with("UI"));
    if needs_browser || subjects.contains(&&Subject::Java) {
        fetch()?;
    }
    workspace::use_release_build()?;
    if arguments.smoke {
        return plan.smoke();
    }
    let mut failures = plan.run(repeat_budget)?;
    if is_published {
        failures.extend(publish().err().map(|error| format!("{error:#}")));
    }
    ensure!(
        failures.is_empty(),
        "{}\nThe same command repeats only what failed.",
        failures.join("\n")
    );
    Ok(())
}

fn list_rows() {
    for row in rows::all() {
        println!("{:<16} {} ({}; {} rounds)", row.id, row.title, row.setup.name, row.setup.rounds);
    }
    for scenario in gray::SCENARIOS {
        println!("--section gray-failures {:<20} {}", scenario.id, scenario.title);
    }
}

fn publish() -> Result<()> {
    let store = RecordStore::open(record::path())?;
    let docs = workspace::root().join("docs");

    let missing = page::write_main(&docs, &store)?;
    println!("wrote docs/benchmarks.md");
    page::write_ensembles(&docs, &store)?;
    println!("wrote docs/benchmarks/ensembles.md");

    ensure!(missing.is_empty(), "docs/benchmarks.md lacks these rows: {}", missing.join(" "));
    Ok(())
}

fn fetch() -> Result<()> {
    let mut cargo = Command::new("cargo");
    cargo.current_dir(workspace::root()).args(["xtask", "fetch"]);
    ensure!(process::run(&mut cargo, FETCH_DEADLINE)?.success(), "`cargo xtask fetch` failed");
    Ok(())
}
