//! Runs worlds from seeds; one that fails can be replayed and read.

use std::ops::RangeInclusive;
use std::process::ExitCode;
use std::time::Instant;

use base::Mutant;
use clap::Parser;
use clap::builder::RangedU64ValueParser;
use sim::{Plan, Recipe, Summary, find_seed, plan_for_mutant, run, run_many, shrink, with_mutant};

/// Lives through simulated worlds and checks what clients saw
#[derive(Parser)]
#[command(name = "sim")]
struct Arguments {
    /// Replay this seed with as few faults as still make it fail, and print what happened
    #[arg(long, value_name = "N")]
    seed: Option<u64>,
    /// Run so many seeds
    #[arg(long, value_name = "COUNT", default_value_t = 100)]
    seeds: u64,
    /// The first of them
    #[arg(long, value_name = "N", default_value_t = 1)]
    from: u64,
    /// Plant a bug first, for the simulator to find; "all" hunts for each in turn
    #[arg(long, value_name = "NAME", value_parser = mutants)]
    mutant: Option<SelectedMutants>,
    /// Have clients use a recipe together, on the client library: this one, or each in turn
    #[arg(long, value_name = "NAME", num_args = 0..=1)]
    recipe: Option<Option<Recipe>>,
    /// Have an operator restore or wipe a majority, and then return the stale members
    #[arg(long, conflicts_with_all = ["recipe", "voters", "clients"])]
    restore: bool,
    /// Run no worlds but those with so many servers that vote, seven at most
    #[arg(long, value_name = "COUNT", value_parser = within(1..=7))]
    voters: Option<usize>,
    /// Run no worlds but those with so many clients, eight at most
    #[arg(long, value_name = "COUNT", value_parser = within(1..=8))]
    clients: Option<usize>,
}

fn within(range: RangeInclusive<u64>) -> RangedU64ValueParser<usize> {
    RangedU64ValueParser::new().range(range)
}

#[derive(Clone)]
struct SelectedMutants(Vec<Mutant>);

/// The bugs of that name.
fn mutants(name: &str) -> Result<SelectedMutants, String> {
    let is_selected = |mutant: &&Mutant| name == "all" || mutant.name() == name;
    let found: Vec<Mutant> = Mutant::ALL.iter().filter(is_selected).copied().collect();
    if found.is_empty() {
        let names: Vec<&str> = Mutant::ALL.iter().map(|mutant| mutant.name()).collect();
        return Err(format!("there are {}, or all", names.join(", ")));
    }
    Ok(SelectedMutants(found))
}

fn main() -> ExitCode {
    let arguments = Arguments::parse();
    let make_plan = |seed| match arguments.recipe {
        None if arguments.restore => Plan::for_restore(seed),
        None => Plan::from_seed(seed),
        Some(None) => Plan::for_any_recipe(seed),
        Some(Some(recipe)) => Plan::for_recipe(seed, recipe),
    };
    match (arguments.seed, arguments.mutant) {
        (Some(seed), Some(SelectedMutants(mutants))) => {
            let mutant = mutants[0];
            with_mutant(mutant, || replay(plan_for_mutant(mutant, seed)))
        }
        (Some(seed), None) => replay(make_plan(seed)),
        (None, Some(SelectedMutants(mutants))) => {
            find_mutants(&mutants, arguments.from, arguments.seeds)
        }
        (None, None) => {
            let seeds = (arguments.from..).filter(|seed| {
                let plan = Plan::from_seed(*seed);
                arguments.voters.is_none_or(|voters| plan.voters == voters)
                    && arguments.clients.is_none_or(|clients| plan.clients == clients)
            });
            let seeds: Vec<u64> =
                seeds.take(usize::try_from(arguments.seeds).unwrap_or(usize::MAX)).collect();
            run_seeds(make_plan, &seeds)
        }
    }
}

fn replay(plan: Plan) -> ExitCode {
    let (plan, seed) = (shrink(&plan), plan.seed);
    let report = run(&Plan { is_traced: true, ..plan });
    print!("{}", report.trace);
    match report.violation {
        Some(violation) => {
            println!("seed {seed}: {violation}");
            ExitCode::FAILURE
        }
        None => {
            println!("seed {seed}: {} answers are as they should be", report.checked);
            ExitCode::SUCCESS
        }
    }
}

fn run_seeds(make_plan: impl Fn(u64) -> Plan + Sync, seeds: &[u64]) -> ExitCode {
    let started = Instant::now();
    let Summary { seconds, checked, failed, .. } = run_many(make_plan, seeds.iter().copied());
    let took = started.elapsed().as_secs_f64();
    failed.iter().for_each(|(seed, violation)| println!("seed {seed}: {violation}"));
    println!(
        "{} seeds, {seconds} simulated seconds, {checked} answers in {took:.1} s; {} failed",
        seeds.len(),
        failed.len()
    );
    let (seconds, checked) = (seconds as f64 / took, checked as f64 / took);
    println!("in one second: {seconds:.0} simulated seconds, {checked:.0} answers");
    if failed.is_empty() { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

/// A line of a table for each bug: how many worlds it took to find it, and how it showed.
fn find_mutants(mutants: &[Mutant], from: u64, count: u64) -> ExitCode {
    println!("| bug | what | worlds | seed | found by |");
    println!("|---|---|---|---|---|");
    let mut missed = 0;
    for mutant in mutants {
        let (name, what) = (mutant.name(), mutant.what());
        match find_seed(*mutant, from..from + count) {
            Some(detection) => {
                let (runs, seed) = (detection.seed - from + 1, detection.seed);
                println!("| {name} | {what} | {runs} | {seed} | {} |", detection.violation.rule);
            }
            None => {
                missed += 1;
                println!("| {name} | {what} | not in {count} | | |");
            }
        }
    }
    if missed == 0 { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}
